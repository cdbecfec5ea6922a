package httpapi

import (
	"cmp"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
)

const headerForwardedFor = "X-Forwarded-For"

// errForwardedFor refuses a request whose client cannot be determined. The proxy's own address must not be used instead, because a token
// may be bound to the proxy's network.
var errForwardedFor = lease.Invalidf("the proxy has sent an X-Forwarded-For whose entry for the client is not an IP address")

// Proxies are the networks of trusted proxies.
type Proxies []netip.Prefix

// trusts reports whether a connection, given by its remote address, comes from one of the proxies.
func (p Proxies) trusts(remote string) bool {
	at, err := netip.ParseAddrPort(remote)
	return err == nil && p.contains(at.Addr())
}

func (p Proxies) contains(addr netip.Addr) bool {
	return slices.ContainsFunc(p, func(network netip.Prefix) bool { return network.Contains(addr.Unmap()) })
}

// findClient replaces the address of a trusted proxy by that of its client, and notes if anybody else has sent X-Forwarded-For.
func (p Proxies) findClient(c *call) error {
	// An item has the result of its batch.
	if c.item != nil {
		return nil
	}
	entries := forwardedEntries(c.r.Header)
	if len(entries) == 0 {
		return nil
	}

	switch {
	case c.fromPeer:
		// The entry node has decided by its own settings. If it has trusted the proxy, it reports one of the entries as the client.
		c.untrustedProxy = !slices.ContainsFunc(entries, func(entry string) bool {
			from, ok := parseForwarded(entry)
			return ok && from.String() == c.addr
		})
	case p.trusts(c.r.RemoteAddr):
		return p.takeClient(c, entries)
	default:
		c.untrustedProxy = true
	}
	return nil
}

// forwardedEntries returns the entries of X-Forwarded-For. The header may have several lines, which form one list.
func forwardedEntries(h http.Header) (entries []string) {
	for _, line := range h[headerForwardedFor] {
		for entry := range strings.SplitSeq(line, ",") {
			if entry = strings.TrimSpace(entry); entry != "" {
				entries = append(entries, entry)
			}
		}
	}
	return entries
}

// takeClient sets the client's address from the entries that a trusted proxy has sent. Each proxy appends the address that it was called
// from, so the client is the last entry that is not a trusted proxy. The entries before that one are ignored, because the client can forge
// them. If all entries are trusted proxies, the first one is the client.
func (p Proxies) takeClient(c *call, entries []string) error {
	for _, entry := range slices.Backward(entries) {
		from, ok := parseForwarded(entry)
		if !ok {
			return errForwardedFor
		}

		c.addr = from.String()
		if !p.contains(from.Addr()) {
			break
		}
	}
	return nil
}

// parseForwarded reads an address with or without a port. The port of the result is 0 if there is none.
func parseForwarded(entry string) (_ netip.AddrPort, ok bool) {
	at, err := netip.ParseAddrPort(entry)
	addr := at.Addr()
	if err != nil {
		addr, err = netip.ParseAddr(strings.Trim(entry, "[]"))
	}
	return netip.AddrPortFrom(addr.Unmap().WithZone(""), at.Port()), err == nil
}

// forwardProxy prepares the headers of a request to the leader. The entries of an untrusted proxy are replaced, since one that names the
// proxy's own connection would look as if this node had trusted it.
func (q *request) forwardProxy(h http.Header) {
	if q.untrustedProxy {
		h.Set(headerForwardedFor, "unknown")
	}
}

// withProxyHint extends the hint for a token or a login that was refused behind an untrusted proxy. Every such refusal gets the same
// words, so they do not reveal whether the credentials are valid, or bound.
func (c *call) withProxyHint(hint string, err error) string {
	code := lease.CodeOf(err)
	refusesLogin := c.route != nil && c.route.Class == backend.Login && (code == lease.Denied || code == lease.Invalid)
	if !c.untrustedProxy || !(refusesLogin || c.refusesToken(err)) {
		return hint
	}

	return cmp.Or(hint, "check the credentials, or log in again") + ". If they are bound to networks, the nodes must trust the proxy " +
		"that has sent X-Forwarded-For: list it in x_forwarded_for_authorized_addrs, and set x_forwarded_for_client_addr = true"
}
