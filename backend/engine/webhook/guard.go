package webhook

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/leasehold/leasehold/backend/outgoing"
	"github.com/leasehold/leasehold/internal/dial"
)

// dialTimeout limits resolving a host and connecting to it.
const dialTimeout = 10 * time.Second

// guard opens connections. It checks each address just before the socket connects to it, so a name server cannot give another
// address after the check.
type guard struct {
	config config
	dev    bool // loopback hosts may be called without being listed, as on a -dev server
	dialer dial.Dialer
}

// addressError is the error for a forbidden address. An operator must change the configuration; a retry does not help.
type addressError struct {
	host string     // the host of the URL
	addr netip.Addr // the address that it has resolved to
	why  string     // what kind of address that is, such as "a link-local address"
}

func (e *addressError) Error() string {
	if e.host == e.addr.String() {
		return fmt.Sprintf("%s is %s: calls to it are blocked", e.addr, e.why)
	}
	return fmt.Sprintf("%s is %s, which is %s: "+
		"calls to it are blocked unless the address itself is in allowed_hosts", e.host, e.addr, e.why)
}

// dial connects to address, a host and port, if both the host and its resolved address are allowed.
func (g *guard) dial(ctx context.Context, network, address string) (net.Conn, error) {
	rawHost, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	host, err := outgoing.Host(rawHost)
	if err != nil {
		return nil, fmt.Errorf("host %w", err)
	}

	// config.permit has checked the URL by the same rule. Here it holds for every connection of the client.
	if !g.config.lists(host, port) && !(g.dev && dial.IsLoopback(host)) {
		return nil, fmt.Errorf("host %s is not in allowed_hosts", host)
	}

	check := func(resolved netip.AddrPort) error { return g.check(host, port, resolved.Addr()) }
	return g.dialer.Dial(ctx, network, address, dial.Options{Timeout: dialTimeout, Check: check})
}

// check returns an *addressError if an allowed host has resolved to an address that must not be called.
func (g *guard) check(host, port string, addr netip.Addr) error {
	// A loopback host may be called over plain http, so it must not lead to another machine.
	if dial.IsLoopback(host) && !addr.Unmap().IsLoopback() {
		return &addressError{host, addr, "not loopback"}
	}

	why := outgoing.Forbidden(addr)
	if why == "" {
		return nil
	}

	// A forbidden address may be called after all if the operator has listed the address itself, and not just a name for it.
	if addr.Zone() == "" && g.config.lists(addr.Unmap().String(), port) {
		return nil
	}
	return &addressError{host, addr, why}
}
