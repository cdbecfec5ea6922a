// Package porttest gives tests ports of loopback for programs that will listen on them later. A port that the kernel has chosen would not
// do: any connection could be given the same one in the meantime.
package porttest

import (
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
)

// The ports for tests are divided into blocks, so that each test process has its own. All are below 32768, where Linux's default range for
// outgoing connections begins. Otherwise such a connection could take a node's port while the node is stopped.
const (
	firstPort  = 20000
	portBlocks = 24
	blockSize  = 500
)

// portBlock listens on the first port of a block of ports, and so reserves the block for this process. It returns nil if no block
// is free.
var portBlock = sync.OnceValue(func() net.Listener {
	for i := range portBlocks {
		if l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", firstPort+i*blockSize)); err == nil {
			return l
		}
	}
	return nil
})

// lastPort counts the ports that FreeAddr has tried, so that it goes through the block in a circle.
var lastPort atomic.Uint32

// FreeAddr returns a loopback address on which nothing listens, by TCP or UDP. The next few hundred calls in this process return other
// addresses, and other test processes use other ports.
func FreeAddr(t testing.TB) string {
	t.Helper()
	block := portBlock()
	if block == nil {
		t.Fatalf("no free ports: %d to %d are all in use", firstPort, firstPort+portBlocks*blockSize-1)
	}

	// The first port of the block is the one that reserves it.
	first := block.Addr().(*net.TCPAddr).Port
	for range blockSize - 1 {
		addr := fmt.Sprintf("127.0.0.1:%d", first+1+int(lastPort.Add(1)%(blockSize-1)))
		if unused(addr) {
			return addr
		}
	}
	t.Fatalf("no free port from %d to %d", first+1, first+blockSize-1)
	return ""
}

// unused reports whether an address is free for both TCP and UDP.
func unused(addr string) bool {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return false
	}
	defer l.Close()

	p, err := net.ListenPacket("udp", addr)
	if err != nil {
		return false
	}
	return p.Close() == nil
}
