package gossip

import (
	"context"
	"net"
	"strings"

	"github.com/leasehold/leasehold/internal/dial"
)

// loopbackByAccident reports whether an address resolved to loopback without asking for it. Debian's /etc/hosts maps the machine's own
// name to 127.0.1.1, while other machines get its real address.
func loopbackByAccident(address string, resolved net.IP) bool {
	host, _, _ := net.SplitHostPort(address)
	return resolved.IsLoopback() && net.ParseIP(host) == nil && !strings.HasSuffix("."+strings.ToLower(host), ".localhost")
}

// outwardIP returns the address from which this machine reaches the known nodes, or else the first one of its interfaces. It returns
// nil if there is none, or if there are other known nodes and all are on loopback.
func (c Config) outwardIP() net.IP {
	ctx, cancel := context.WithTimeout(context.Background(), startLookupLimit)
	defer cancel()
	entries, err := resolveAll(ctx, c.Dialer, c.Known)
	oneMachine := err == nil && len(c.Known) > 1
	for _, entry := range entries {
		_, host, _ := splitEntry(entry)
		if net.ParseIP(host).IsLoopback() {
			continue
		}
		oneMachine = false
		// Connecting a UDP socket selects a route and sends nothing, so any port will do.
		if conn, err := c.Dialer.Dial(context.Background(), "udp", net.JoinHostPort(host, "9"), dial.Options{}); err == nil {
			local, ok := conn.LocalAddr().(*net.UDPAddr)
			conn.Close()
			if ok {
				return local.IP
			}
		}
	}
	if oneMachine {
		return nil
	}
	addrs, _ := net.InterfaceAddrs() // none after an error
	for _, addr := range addrs {
		if network, ok := addr.(*net.IPNet); ok && network.IP.IsGlobalUnicast() {
			return network.IP
		}
	}
	return nil
}
