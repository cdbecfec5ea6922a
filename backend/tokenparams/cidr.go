package tokenparams

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
)

// Permits reports whether a client is allowed by cidrs, which are addresses and networks in the form of Params. An empty list allows
// everybody. A client whose address is unknown is refused by every other list, and one behind an untrusted proxy by every network but /0.
// An IPv4 address mapped into IPv6 counts as IPv4; a zone is ignored.
func Permits(cidrs []string, client backend.ClientAddr) bool {
	if len(cidrs) == 0 {
		return true
	}
	addr := client.Unmap().WithZone("")

	return slices.ContainsFunc(cidrs, func(text string) bool {
		network, err := ParseCIDR(text)
		return err == nil && network.Contains(addr) && (!client.UntrustedProxy || network.Bits() == 0)
	})
}

// ParseCIDR reads a network ("10.0.0.0/8"; host bits are ignored) or a single address. IPv4 mapped into IPv6 becomes IPv4. The error says
// what to write instead, and does not quote the text.
func ParseCIDR(text string) (netip.Prefix, error) {
	var network netip.Prefix
	if strings.Contains(text, "/") {
		var err error
		if network, err = netip.ParsePrefix(text); err != nil {
			return netip.Prefix{}, errNoCIDR
		}
	} else {
		addr, err := netip.ParseAddr(text)
		if err != nil || addr.Zone() != "" {
			return netip.Prefix{}, errNoCIDR
		}
		network = netip.PrefixFrom(addr, addr.BitLen())
	}

	if addr := network.Addr(); addr.Is4In6() {
		// A shorter prefix would include addresses of both families.
		if network.Bits() < mappedBits {
			return netip.Prefix{}, errors.New("mixes IPv4 and IPv6: give an IPv4 network like 10.0.0.0/8 as such")
		}
		network = netip.PrefixFrom(addr.Unmap(), network.Bits()-mappedBits)
	}
	return network.Masked(), nil
}

// CheckCIDR returns why a text cannot be written as a bound network; nil if it can. Beyond ParseCIDR, it refuses a single host with a
// prefix that has lost a digit, such as 10.0.0.5/2 for /32 or /24.
func CheckCIDR(text string) error {
	if written, err := netip.ParsePrefix(text); err == nil && written.Bits() < minHostBits && written != written.Masked() {
		return fmt.Errorf("covers all of %s: correct the number after the slash, or write that network", written.Masked())
	}
	_, err := ParseCIDR(text)
	return err
}

// NetworkDefect returns the defect of a stored network that CheckCIDR refuses, without the Path; nil if there is none.
func (p *Params) NetworkDefect() *backend.Defect {
	for _, text := range p.WrittenCIDRs {
		if err := CheckCIDR(text); err != nil {
			return &backend.Defect{What: "is bound to the network " + text, Remedy: "it " + err.Error()}
		}
	}
	return nil
}

// minHostBits is the length of the shortest prefix that people write after the address of one of their hosts.
const minHostBits = 8

// mappedBits is the length of the prefix before the IPv4 address in an IPv6 address.
const mappedBits = 96

var errNoCIDR = errors.New("is neither an address nor a network: give one like 192.0.2.7, 10.0.0.0/8 or 2001:db8::/32")

// NormalCIDR returns the shortest form of an address or network, and other texts unchanged.
func NormalCIDR(text string) string {
	network, err := ParseCIDR(text)
	switch {
	case err != nil:
		return text
	case network.IsSingleIP():
		return network.Addr().String()
	}
	return network.String()
}

// shownCIDR returns an address or network as Vault shows it: like NormalCIDR, but with the host bits of a network.
func shownCIDR(text string) string {
	if network, err := netip.ParsePrefix(text); err == nil && !network.IsSingleIP() && !network.Addr().Is4In6() {
		return network.String()
	}
	return NormalCIDR(text)
}

// readCIDRs reads a list of addresses and networks, and fails the Reader if one is invalid. It removes duplicates, but keeps the
// order of the list, so that users recognize it.
func readCIDRs(in *field.Reader, name string) []string {
	// The texts are checked as they were sent, with their host bits. in.Strings reports a value that is no list.
	sent, _ := field.ParseStrings(in.Raw(name))
	for _, text := range sent {
		if err := CheckCIDR(text); err != nil {
			in.Failf("%s: %q %s", name, field.CleanText(text), err)
			return nil
		}
	}

	var clean []string
	for _, text := range in.Strings(name) {
		if !slices.Contains(clean, text) {
			clean = append(clean, text)
		}
		if len(clean) > MaxCIDRs {
			in.Failf("%s: more than the %d entries that are allowed: give larger networks", name, MaxCIDRs)
			return nil
		}
	}
	return clean
}
