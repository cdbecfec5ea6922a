//go:build system

package failover_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/test/failover/faults"
	"github.com/leasehold/leasehold/test/harness"
)

// TestL8_HangingDiskOfTheLeader checks that a leader whose disk hangs gives up its leadership, that the others accept
// writes, and that the node rejoins when its disk works again. BenchmarkNextWrite measures how soon.
func TestL8_HangingDiskOfTheLeader(t *testing.T) {
	c := envStart(t, faults.Options{})
	ids := []string{c.write(1, envHour)}
	leader := c.leader()
	heal := c.strike("hanging disk of the leader", leader)
	ids = append(ids, c.write(c.others(leader)[0], envHour))
	c.eventually("another node leads", func() bool { return c.leads(leader) != 0 })
	heal()
	c.eventually("the log of the node says that its disk hung", func() bool { return strings.Contains(c.log(leader), "disk") })
	c.holds(ids)
}

// TestL11_FullDisks fills the disk of a follower, then of the leader, then of all nodes. (L11, S1)
func TestL11_FullDisks(t *testing.T) {
	c := envStart(t, faults.Options{DiskSize: 64 << 20}, harness.Steady()...)
	var ids []string
	many := func(node int) {
		t.Helper()
		for range 60 {
			ids = append(ids, c.write(node, envLarge))
		}
	}
	many(1)

	t.Log("a follower")
	c.awaitReserves()
	leader := c.leader()
	follower := c.others(leader)[0]
	heal := c.strike("full disk of a follower", follower)
	many(leader)
	if now := c.leader(); now != leader {
		t.Errorf("node %d leads, want %d as before", now, leader)
	}
	c.eventually("the follower's log says what is wrong", func() bool {
		return strings.Contains(c.log(follower), "no space left on device")
	})
	heal()
	c.holds(ids)

	t.Log("the leader")
	c.awaitReserves()
	leader = c.leader()
	heal = c.strike("full disk of the leader", leader)
	many(c.others(leader)[0])
	c.eventually("another node leads than the one with the full disk", func() bool { return c.leader() != leader })
	heal()
	c.holds(ids)

	t.Log("all")
	c.awaitReserves()
	heal = c.strike("full disks of all", 0)
	refused, told := 0, false
	c.eventually("writes are refused, and a response says why", func() bool {
		var r envReply
		harness.AcrossElections(harness.EvenIfDone, func() string {
			r = c.send(refused%3+1, "POST", "slots/a", envLarge)
			if r.status == http.StatusServiceUnavailable {
				return ""
			}
			return r.body
		})
		switch r.status {
		case http.StatusOK:
			ids = append(ids, r.field("lease_id"))
		case http.StatusServiceUnavailable:
			refused++
			told = told || strings.Contains(r.body, "the leader's disk is full")
		default:
			t.Fatalf("a write while all disks are full: got %v, want 503", r)
		}
		return refused >= 10 && told
	})

	for node := 1; node <= 3; node++ {
		if c.Pid(node) == 0 {
			t.Errorf("node %d ended", node)
		}
		id := ids[node]
		c.eventually(fmt.Sprintf("reads go on at node %d", node), func() bool {
			return c.send(node, "PUT", "sys/leases/lookup", `{"lease_id":"`+id+`"}`).status == http.StatusOK
		})
	}

	heal()
	ids = append(ids, c.write(1, envLarge))
	c.holds(ids)
	c.awaitReserves()
}

// awaitReserves waits until every node has its reserve of disk space. A node looks for free space once a second, so it may catch up
// before it has restored the reserve. If its disk were filled again then, it would have no room to follow the leader, which reads need.
func (c *envNodes) awaitReserves() {
	c.t.Helper()
	const reserve = 8 << 20 // bytes
	for node := 1; node <= c.Size(); node++ {
		c.eventually(fmt.Sprintf("node %d has its reserve", node), func() bool {
			info, err := os.Stat(filepath.Join(c.Dir(node), "data", "ballast"))
			return err == nil && info.Size() == reserve
		})
	}
}

// TestS21_PowerCuts cuts the power of one node, then of all, during writes. Every acknowledged write survives. (S1, S21)
func TestS21_PowerCuts(t *testing.T) {
	c := envStart(t, faults.Options{})
	for _, struck := range []string{"leader", "all"} {
		var ids []string
		got := make(chan string)
		stop := make(chan struct{})
		go func() {
			defer close(got)
			for i := 0; ; i++ {
				select {
				case <-stop:
					return
				default:
					if r := c.send(i%3+1, "POST", "slots/a", envHour); r.status == http.StatusOK {
						got <- r.field("lease_id")
					}
				}
			}
		}()

		for range 30 {
			ids = append(ids, <-got)
		}

		healed := make(chan struct{})
		go func() {
			defer close(healed)
			if struck == "all" {
				c.strike("power cut of all", 0)()
			} else {
				c.strike("power cut of the leader", c.leader())()
			}
		}()
		for more := true; more; {
			select {
			case id := <-got:
				ids = append(ids, id)
			case <-healed:
				more = false
			}
		}

		close(stop)
		for id := range got {
			ids = append(ids, id)
		}

		c.leader()
		c.holds(ids)
		t.Logf("%s: %d leases", struck, len(ids))
	}
}

// TestFailingSyncOfTheLeader checks that no write is acknowledged that was not synced. (S1, S21)
func TestFailingSyncOfTheLeader(t *testing.T) {
	c := envStart(t, faults.Options{})
	ids := []string{c.write(1, envHour)}
	leader := c.leader()
	heal := c.strike("failing sync at the leader", leader)
	for range 10 {
		ids = append(ids, c.write(c.others(leader)[0], envHour))
	}
	c.eventually("another node leads than the one whose disk fails", func() bool { return c.leads(leader) != 0 })
	heal()
	c.holds(ids)
}
