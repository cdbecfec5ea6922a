package backend

import "net/netip"

// ClientAddr is where a request has come from.
type ClientAddr struct {
	// Addr is the address of the client's connection, or the one that a trusted proxy reports. It is invalid if unknown.
	netip.Addr
	// UntrustedProxy means that Addr has sent X-Forwarded-For without being trusted for it, so the client may be anywhere.
	UntrustedProxy bool
}

// String describes the address for the log entry of a refusal.
func (a ClientAddr) String() string {
	if a.UntrustedProxy {
		return a.Addr.String() + " (a proxy that is not trusted for X-Forwarded-For)"
	}
	return a.Addr.String()
}
