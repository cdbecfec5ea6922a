//go:build system

package failover_test

import (
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/test/failover/faults"
)

// TestL14_Minority: a leader that is cut off, and a follower that is, refuse writes with 503, and their health
// endpoints report that there is no leader. The majority continues, and in the end all nodes have the same state. (L14, S1)
func TestL14_Minority(t *testing.T) {
	c := envStart(t, faults.Options{})
	var ids []string
	for _, name := range []string{"symmetric partition of the leader", "symmetric partition of a follower"} {
		cut := c.leader()
		if strings.HasSuffix(name, "follower") {
			cut = c.others(cut)[0]
		}

		heal := c.strike(name, cut)
		ids = append(ids, c.write(c.others(cut)[0], envHour))
		c.eventually("the node that is cut off says that nobody leads", func() bool {
			return c.health(cut) == http.StatusServiceUnavailable
		})

		for range 5 {
			r := c.send(cut, "POST", "slots/a", envHour)
			if r.status != http.StatusServiceUnavailable {
				t.Errorf("%s: write: got %v, want 503", name, r)
			}
			if !strings.Contains(r.body, "errors") {
				t.Errorf("%s: write: got %v, want an error in the body", name, r)
			}
		}
		if r := c.send(cut, "PUT", "sys/leases/lookup", `{"lease_id":"`+ids[0]+`"}`); r.status != http.StatusServiceUnavailable {
			t.Errorf("%s: read: got %v, want 503", name, r)
		}

		heal()
		c.holds(ids)
	}
}

// TestL9_ReturnedLeader cuts off a leader during many writes, which it can no longer commit. The others continue until they have
// taken a snapshot. The old leader then catches up, and no acknowledged write is lost. (L9, S1, S18)
func TestL9_ReturnedLeader(t *testing.T) {
	c := envStart(t, faults.Options{}, "LEASEHOLD_STORAGE__SNAPSHOT_THRESHOLD=100",
		"LEASEHOLD_STORAGE__SNAPSHOT_INTERVAL=1s", "LEASEHOLD_STORAGE__TRAILING_LOGS=100")
	for range 3 {
		ids := []string{c.write(1, envHour)}
		old := c.leader()

		var mu sync.Mutex
		var writers sync.WaitGroup
		acked := func(r envReply) {
			if r.status == http.StatusOK {
				mu.Lock()
				ids = append(ids, r.field("lease_id"))
				mu.Unlock()
			}
		}

		stop := make(chan struct{})
		for range 32 { // these write to the old leader, also while it is cut off
			writers.Go(func() {
				for {
					select {
					case <-stop:
						return
					default:
						r := c.send(old, "POST", "slots/a", envHour)
						acked(r)
						if r.status != http.StatusOK {
							time.Sleep(50 * time.Millisecond) // refusals come at once, and would take all processor time
						}
					}
				}
			})
		}
		c.eventually("the writers are at work", func() bool {
			mu.Lock()
			defer mu.Unlock()
			return len(ids) > 100
		})

		heal := c.strike("symmetric partition of the leader", old)
		before := len(snapshots(c.log(c.others(old)[0])))
		c.eventually("another node leads", func() bool { return c.leads(old) != 0 })
		c.eventually("the majority takes a snapshot", func() bool {
			for range 20 {
				acked(c.send(c.others(old)[0], "POST", "slots/b", envHour))
			}
			return len(snapshots(c.log(c.others(old)[0]))) >= before+2
		})

		close(stop)
		writers.Wait()
		heal()
		c.holds(ids)
	}
}

// snapshots returns the lines of a node's log that report a new snapshot.
func snapshots(log string) (lines []string) {
	for line := range strings.Lines(log) {
		if strings.Contains(line, "snapshot") {
			lines = append(lines, line)
		}
	}
	return lines
}
