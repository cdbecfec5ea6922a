package clusterapi

import (
	"net/netip"
	"testing"
)

// TestT16_JoinAddresses checks that private addresses are accepted, since clusters use them, and that those of this machine
// are only accepted from callers on it.
func TestT16_JoinAddresses(t *testing.T) {
	for addr, verdict := range map[string]string{
		"10.0.0.1:8200": "anybody", "192.168.1.1:80": "anybody", "[fd00::1]:8200": "anybody", "203.0.113.1:443": "anybody",
		"127.0.0.1:8200": "local", "[::1]:8200": "local", "[::ffff:127.0.0.1]:1": "local",
		"169.254.169.254:80": "nobody", "[::ffff:169.254.169.254]:80": "nobody", "[fe80::1%eth0]:1": "nobody", "0.0.0.0:1": "nobody",
		"[::]:1": "nobody", "224.0.0.1:1": "nobody", "255.255.255.255:1": "nobody", "[ff02::1]:1": "nobody",
		"[fd00:ec2::254]:80": "nobody", "100.100.100.200:80": "nobody", "168.63.129.16:80": "nobody", "[64:ff9b::a9fe:a9fe]:80": "nobody",
	} {
		for _, local := range []bool{true, false} {
			err := leaderQuery{local: local}.check(netip.MustParseAddrPort(addr).Addr())
			if may := verdict == "anybody" || (verdict == "local" && local); may != (err == nil) {
				t.Errorf("%s, asked from this machine: %t: got %v, want it for %s", addr, local, err, verdict)
			}
		}
	}
}
