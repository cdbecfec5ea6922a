//go:build faults

package failover_test

import (
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/test/failover/faults"
)

// linkWindow is how long each bad link lasts.
const linkWindow = 30 * time.Second

// TestL10_BadLinks covers one-way partitions, links that flap once a second, 30 % packet loss and a delay of 200 ms. While one of
// them lasts, which is less than a minute, the leader changes at most once, and writes continue through every node that can
// exchange packets with the others in both directions. No acknowledged write is lost. (L10, S1, S18)
func TestL10_BadLinks(t *testing.T) {
	c := envStart(t, faults.Options{})
	for _, link := range []struct{ name, aim string }{
		{"one-way partition: nobody's calls reach the leader", "leader"},
		{"one-way partition: the leader's calls reach nobody", "leader"},
		{"one-way partition: the calls of a follower reach nobody", "follower"},
		{"one-way partition: a follower hears nothing", "follower"},
		{"flapping link of the leader", "leader"},
		{"flapping link of a follower", "follower"},
		{"loss of 30 % of the packets", "all"},
		{"delay of 200 ms", "all"},
	} {

		t.Run(link.name, func(t *testing.T) {
			node := c.leader()
			switch link.aim {
			case "follower":
				node = c.others(node)[0]
			case "all":
				node = 0
			}

			c.write(1, envHour) // the cluster is healthy before
			before := len(c.leaders())
			writers := c.keepWriting()

			heal := c.strike(link.name, node)
			time.Sleep(linkWindow)
			leaders := c.leaders()
			changes := changesOf(leaders[before-1:])
			written := writers.count()
			c.eventually("writes go on during the fault", func() bool { return writers.count() > written })

			heal()
			ids, gap := writers.end()
			t.Logf("led by %v: %d changes of leader in %v, %d writes acknowledged, at most %v between two",
				leaders[before-1:], changes, linkWindow, len(ids), gap.Round(time.Millisecond))
			if changes > 1 {
				t.Errorf("the leader changed %d times in %v, want at most once", changes, linkWindow)
			}
			if len(leaders)-before > 2 {
				t.Errorf("a node began to lead %d times in %v, want at most twice", len(leaders)-before, linkWindow)
			}

			c.holds(ids)
		})
	}
}

// leaders returns the nodes that led, in order of their terms, as the nodes' logs show them. A node that led twice is in the list
// twice.
func (c *envNodes) leaders() (nodes []int) {
	c.t.Helper()
	led := map[int]int{}
	for node := 1; node <= 3; node++ {
		for _, m := range leadingTerm.FindAllStringSubmatch(c.log(node), -1) {
			term, err := strconv.Atoi(m[1])
			if err != nil {
				c.t.Fatal(err)
			}
			led[term] = node
		}
	}
	for _, term := range slices.Sorted(maps.Keys(led)) {
		nodes = append(nodes, led[term])
	}
	return nodes
}

var leadingTerm = regexp.MustCompile(`msg=leading .*term=(\d+)`)

// changesOf returns how often the leader in a list differs from the one before.
func changesOf(leaders []int) (changes int) {
	for i := 1; i < len(leaders); i++ {
		if leaders[i] != leaders[i-1] {
			changes++
		}
	}
	return changes
}

// writing is the state of keepWriting.
type writing struct {
	stop    chan struct{}
	running sync.WaitGroup

	mu   sync.Mutex // guards the fields below
	ids  []string
	last time.Time
	gap  time.Duration // the longest time without an acknowledged write
}

// keepWriting starts a writer at each node. They write until end is called.
func (c *envNodes) keepWriting() *writing {
	w := &writing{stop: make(chan struct{}), last: time.Now()}
	for node := 1; node <= 3; node++ {
		w.running.Go(func() {
			for {
				select {
				case <-w.stop:
					return
				case <-time.After(20 * time.Millisecond):
				}
				if r := c.send(node, "POST", "slots/a", envHour); r.status == http.StatusOK {
					w.acked(r.field("lease_id"))
				}
			}
		})
	}
	return w
}

func (w *writing) acked(id string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	w.ids, w.gap, w.last = append(w.ids, id), max(w.gap, now.Sub(w.last)), now
}

func (w *writing) count() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.ids)
}

// end stops the writers. It returns the acknowledged leases, and the longest time without an acknowledged write.
func (w *writing) end() (ids []string, gap time.Duration) {
	w.mu.Lock()
	gap = max(w.gap, time.Since(w.last))
	w.mu.Unlock()
	close(w.stop)
	w.running.Wait()
	return w.ids, gap
}
