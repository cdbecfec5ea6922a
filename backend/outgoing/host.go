package outgoing

import (
	"errors"
	"net/netip"
	"strings"
)

// Host returns the canonical form of a host name or address: lower case, no dot at the end, and IPv4 for an IPv4 address mapped into IPv6.
// The error for an invalid host continues a sentence about it, as in "is not a host name".
func Host(host string) (string, error) {
	if addr, err := netip.ParseAddr(host); err == nil {
		return Addr(addr)
	}

	host = strings.TrimSuffix(strings.ToLower(host), ".")
	if host == "" || len(host) > 253 {
		return "", errors.New("is empty or longer than 253 bytes")
	}

	// Trimming the allowed characters from a label leaves something exactly if it has another character.
	labels := strings.Split(host, ".")
	for _, label := range labels {
		if label == "" || len(label) > 63 || strings.Trim(label, "abcdefghijklmnopqrstuvwxyz0123456789-_") != "" {
			return "", errors.New("is not a host name")
		}
	}

	// Some resolvers read 127.1, 0x7f.0.0.1 and 2130706433 as addresses, so a name must not end in a number.
	last := labels[len(labels)-1]
	if strings.Trim(last, "0123456789") == "" || strings.HasPrefix(last, "0x") {
		return "", errors.New("is neither a host name nor a complete address")
	}
	return host, nil
}

// Addr returns the canonical form of an address, as Host does. It refuses an address with a zone, and unspecified and multicast ones.
func Addr(addr netip.Addr) (string, error) {
	addr = addr.Unmap()
	switch {
	case addr.Zone() != "":
		return "", errors.New("names a network interface")
	case addr.IsUnspecified(), addr.IsMulticast():
		return "", errors.New("is not the address of a single host")
	}
	return addr.String(), nil
}
