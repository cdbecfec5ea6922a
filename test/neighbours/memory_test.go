//go:build manual

package neighbours

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/sleep"
)

// killAbove is the memory at which a node is killed, in MiB. A build that does not keep its limit could otherwise fill the machine.
const killAbove = 2048

// watchMemory follows the nodes' memory. stop returns the most that any node has had, in MiB: all resident memory, and that without mapped
// files, which the system can reclaim.
func (c *cluster) watchMemory() (stop func() (resident, anonymous int)) {
	resident := make([]int, len(c.Nodes))
	anonymous := make([]int, len(c.Nodes))

	// The kernel keeps no peak of the anonymous memory, and none at all of a node that has ended.
	sample := func(node int) {
		now := c.memoryOf(node, "RssAnon")
		anonymous[node] = max(anonymous[node], now)
		resident[node] = max(resident[node], c.memoryOf(node, "VmHWM"))

		if now > killAbove {
			c.b.Logf("node %d is killed at %d MiB", node+1, now)
			c.Script("kill", strconv.Itoa(node+1))
		}
	}

	ctx, cancel := context.WithCancel(c.b.Context())
	var watching sync.WaitGroup
	c.b.Cleanup(watching.Wait)
	for node := range c.Nodes {
		watching.Go(func() {
			for sleep.For(ctx, 100*time.Millisecond) == nil {
				sample(node)
			}
		})
	}

	return func() (int, int) {
		cancel()
		watching.Wait()

		for node, address := range c.Nodes {
			sample(node)
			ended := c.memoryOf(node, "VmHWM") == 0
			c.b.Logf("peak memory of node %d: %d MiB; leader: %t; ended: %t", node+1, resident[node], address == c.leader, ended)
		}
		return slices.Max(resident), slices.Max(anonymous)
	}
}

// memoryOf returns a field of a node's status in /proc, in MiB. It is 0 if the node has ended.
func (c *cluster) memoryOf(node int, field string) int {
	pid, _ := os.ReadFile(filepath.Join(c.Dir, fmt.Sprint("n", node+1), "pid"))
	return memoryOfProcess(strings.TrimSpace(string(pid)), field)
}

// memoryOfProcess is memoryOf for any process.
func memoryOfProcess(pid, field string) int {
	status, _ := os.ReadFile(filepath.Join("/proc", pid, "status"))
	_, value, _ := strings.Cut(string(status), field+":")

	var kib int
	fmt.Sscan(value, &kib)
	return kib >> 10
}
