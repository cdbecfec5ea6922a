//go:build integration

package process

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/test/harness"
)

// TestEventsAfterAnInstalledSnapshot: a node that was away for so long that the leader no longer has the log for it, and one that is
// new, get a snapshot. Clients go on there after the last event that they know, without loss or repetition, or are told that some
// are missing. The history is there too.
func TestEventsAfterAnInstalledSnapshot(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	c.script("down")
	for node := range 3 {
		c.configureStorage(node+1, "snapshot_interval = \"200ms\"\nsnapshot_threshold = 20\ntrailing_logs = 1\n")
	}
	c.script("up")

	away := c.others(c.leader())[0]
	c.mount("slots")

	// happens issues and revokes leases, and returns the events about that.
	happens := func(n int) (events []string) {
		for range n {
			id := c.issue(c.leader(), "slots/a", `{"ttl":"1h"}`)
			c.must(204, c.leader(), "PUT", "sys/leases/revoke", `{"lease_id":"`+id+`","sync":true}`)
			events = append(events, "issued "+id, "revoked "+id)
		}
		return events
	}

	before := happens(3)
	got, seen := c.events(away, client.EventFilter{Since: time.Now().Add(-time.Hour)}, len(before))
	if !slices.Equal(got, before) {
		t.Fatalf("before: got %q, want %q", got, before)
	}

	c.script("kill", fmt.Sprint(away))

	// A request of up to 64 entries can wait for the node, and bring it that far without a snapshot. The leader keeps the entries after
	// its last snapshot but one. So that snapshot must be beyond the request's reach, as the one of the third round is.
	after := happens(2)
	for range 4 {
		missed := c.appliedIndex(c.leader())
		after = append(after, happens(19)...)
		for _, node := range c.others(away) { // either may lead when the node returns
			eventually(t, "a snapshot has entries of this round", func() bool { return c.snapshotIndex(node) > missed+1 })
		}
	}

	c.script("start", fmt.Sprint(away))
	c.stabilizeFor("1s")
	c.addNode(4)
	c.script("start", "4")
	eventually(t, "node 4 votes", func() bool { _, voter := c.membership("n4"); return voter })
	c.awaitSameState(1, 2, 3, 4)

	for _, node := range []int{away, 4} {
		if !strings.Contains(c.log(node), "Installed remote snapshot") {
			t.Fatalf("node %d got no snapshot, so this tests nothing:\n%s", node, c.log(node))
		}
		if got, _ := c.events(node, client.EventFilter{After: seen}, len(after)); !slices.Equal(got, after) {
			t.Errorf("node %d goes on with\n%s\nwant\n%s", node, strings.Join(got, "\n"), strings.Join(after, "\n"))
		}

		_, id, _ := strings.Cut(before[0], " ")
		var known client.Envelope[client.LeaseHistory]
		decode(t, c.must(200, node, "GET", "sys/leases/history/"+id, "").body, &known)
		h := known.Data
		if h.Living {
			t.Errorf("node %d: %s is living, want it ended", node, id)
		}
		if h.Cause != "revoked" {
			t.Errorf("node %d: cause of %s = %q, want revoked", node, id, h.Cause)
		}
		if len(h.Events) != 2 {
			t.Errorf("node %d: events of %s = %+v, want 2", node, id, h.Events)
		}
		if h.Requester == nil || h.Requester.Address != "127.0.0.1" {
			t.Errorf("node %d: requester of %s = %+v, want the address 127.0.0.1", node, id, h.Requester)
		}
	}

	// What is too old is dropped in whole parts, with the next entries.
	c.must(204, c.leader(), "POST", "sys/leases/history/config", `{"duration":"1s"}`)
	eventually(t, "the events are dropped", func() bool {
		happens(1)
		return c.send(away, "GET", "sys/leases/history/"+strings.TrimPrefix(before[0], "issued "), "").status == 404
	})
	for _, node := range []int{away, 4} {
		if got, _ := c.events(node, client.EventFilter{After: seen}, 1); !strings.HasPrefix(got[0], "gap") {
			t.Errorf("node %d goes on with %q, want a gap", node, got)
		}
	}
}

// appliedIndex returns the index of the last entry that a node has applied.
func (c *cluster) appliedIndex(node int) uint64 {
	c.t.Helper()
	var state client.StateHash
	decode(c.t, c.must(200, node, "GET", "sys/internal/state-hash", "").body, &state)
	return state.AppliedIndex
}

// snapshotComplete is what raft logs after it has taken a snapshot and truncated its log.
var snapshotComplete = regexp.MustCompile(`snapshot complete up to.* index=(\d+)`)

// snapshotIndex returns the index of a node's last own snapshot, 0 if it has taken none.
func (c *cluster) snapshotIndex(node int) (index uint64) {
	for _, match := range snapshotComplete.FindAllStringSubmatch(c.log(node), -1) {
		index, _ = strconv.ParseUint(match[1], 10, 64)
	}
	return index
}

// events returns the next events about slots/ that a node tells, and the ID of the last one.
func (c *cluster) events(node int, filter client.EventFilter, count int) (events []string, last string) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), harness.WaitLimit)
	defer cancel()
	at, err := client.New(client.Config{Address: c.Nodes[node-1], Token: c.Token})
	if err != nil {
		c.t.Fatal(err)
	}
	filter.Prefix = "slots"
	for e, err := range at.Events(ctx, filter) {
		if err != nil {
			c.t.Fatalf("node %d, after %d events: %v", node, len(events), err)
		}
		events, last = append(events, strings.TrimSpace(e.Type+" "+e.LeaseID)), e.ID
		if len(events) == count {
			break
		}
	}
	return events, last
}
