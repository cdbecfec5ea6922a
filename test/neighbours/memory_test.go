//go:build manual

package neighbours

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/sleep"
)

// watchMemory follows the nodes' memory. stop describes the most that any node has had without mapped files, which the system can reclaim,
// and how many nodes have ended.
func (c *cluster) watchMemory() (stop func() string) {
	// The kernel keeps no peak of this memory.
	peaks := make([]int, len(c.Nodes))
	sample := func(node int) { peaks[node] = max(peaks[node], c.memoryOf(node, "RssAnon")) }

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

	return func() string {
		cancel()
		watching.Wait()

		killed := 0
		for node, address := range c.Nodes {
			sample(node)
			c.b.Logf("peak memory of node %d: %d MiB; leader: %t", node+1, peaks[node], address == c.leader)
			if c.memoryOf(node, "VmHWM") == 0 {
				killed++
			}
		}

		if killed > 0 {
			return fmt.Sprintf("**%d killed**", killed)
		}
		return fmt.Sprintf("%d MiB", slices.Max(peaks))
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
