package porttest

import (
	"net"
	"testing"
)

// TestFreeAddr: no two nodes get the same address, even if nothing listens there yet, and no node gets one that is in use.
func TestFreeAddr(t *testing.T) {
	seen := map[string]bool{}
	for range 200 {
		addr := FreeAddr(t)
		if seen[addr] {
			t.Fatalf("%s was given twice", addr)
		}
		seen[addr] = true
	}

	used, err := net.ListenPacket("udp", FreeAddr(t))
	if err != nil {
		t.Fatal(err)
	}
	defer used.Close()

	for range blockSize {
		if addr := FreeAddr(t); addr == used.LocalAddr().String() {
			t.Fatalf("%s was given while somebody listens there", addr)
		}
	}
}
