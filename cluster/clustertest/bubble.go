package clustertest

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/testonly/simnet"
)

// latency is the time that a message takes on the simulated network. If it took none, a loop of requests would never wait, and so would
// stop virtual time.
const latency = 200 * time.Microsecond

// Bubble runs a test in virtual time, as synctest.Test does. After the test's cleanups it lets time pass, because some goroutines
// of raft and memberlist notice only after a pause that they were shut down. A goroutine that is left after that fails the test.
func Bubble(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		// Cleanups run in reverse order, so this one comes after those of the test.
		t.Cleanup(func() { time.Sleep(5 * time.Minute) })
		test(t)
	})
}

// NewNetwork returns a network like that of a Cluster, for tests that open their nodes themselves.
func NewNetwork() *simnet.Network {
	network := simnet.New(1)
	network.SetLatency(latency)
	return network
}
