package dial

import (
	"net/netip"
	"strings"
)

// IsLoopback reports whether a host is a loopback address or "localhost". It resolves nothing.
func IsLoopback(host string) bool {
	if addr, err := netip.ParseAddr(host); err == nil {
		return addr.IsLoopback()
	}
	return strings.EqualFold(host, "localhost")
}
