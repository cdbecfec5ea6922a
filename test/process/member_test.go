//go:build integration

package process

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// TestFourthNode: a node that finds the others by gossip joins as a non-voter, and becomes a voter after it has caught up. When
// it is removed, it exits with the reason, and cannot rejoin with its old state.
func TestFourthNode(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	c.mount("slots")
	id := c.issue(1, "slots/a", `{"ttl":"1h"}`)
	c.stabilizeFor("1h")
	c.addNode(4)
	c.script("start", "4")
	eventually(t, "node 4 is a member", func() bool { member, _ := c.membership("n4"); return member })
	if _, voter := c.membership("n4"); voter {
		t.Error("node 4 votes from the start, want it to catch up first")
	}
	c.stabilizeFor("1s")
	eventually(t, "node 4 votes", func() bool { _, voter := c.membership("n4"); return voter })
	if r := c.lookup(4, id); r.status != 200 {
		t.Errorf("lookup at node 4: got %v, want 200", r)
	}
	c.issue(4, "slots/b", `{"ttl":"1h"}`)
	c.awaitSameState(1, 2, 3, 4)

	c.must(204, 2, "PUT", "sys/storage/raft/remove-peer", `{"server_id":"n4"}`)
	const message = "this node was removed from the cluster, and its data is kept: to let it join again, " +
		"start it with an empty storage.path and a join token"
	eventually(t, "node 4 ends", func() bool { return c.pid(4) == 0 })
	if log := c.log(4); !strings.HasSuffix(strings.TrimSpace(log), "Error: "+message) {
		t.Errorf("the log of the removed node: got %q, want it to end with %q", log[max(0, len(log)-300):], message)
	}
	_, _ = c.Script("start", "4") // it may exit before or after it responds
	eventually(t, "node 4 ends again", func() bool { return c.pid(4) == 0 })
	if got := strings.Count(c.log(4), "Error: "+message); got != 2 {
		t.Errorf("node 4 said that it was removed %d times, want 2", got)
	}
	if member, _ := c.membership("n4"); member {
		t.Error("the removed node is a member again")
	}
	if err := os.RemoveAll(c.file(4, "data")); err != nil {
		t.Fatal(err)
	}
	c.script("start", "4")
	eventually(t, "node 4 is a member, with an empty directory", func() bool { member, _ := c.membership("n4"); return member })
}

// TestWipedFollower: a node that lost its disk gets all data again, and then its vote.
func TestWipedFollower(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	c.mount("slots")
	var ids []string
	for i := range 100 {
		ids = append(ids, c.issue(i%3+1, "slots/a", `{"ttl":"1h"}`))
	}
	c.stabilizeFor("1s")

	wiped := c.others(c.leader())[0]
	c.script("kill", fmt.Sprint(wiped))
	if err := os.RemoveAll(c.file(wiped, "data")); err != nil {
		t.Fatal(err)
	}

	c.script("start", fmt.Sprint(wiped))
	c.awaitSameState(1, 2, 3)
	for _, id := range ids {
		if r := c.lookup(wiped, id); r.status != 200 {
			t.Fatalf("the wiped node says %v of %s", r, id)
		}
	}

	eventually(t, "the wiped node votes again", func() bool { _, voter := c.membership(fmt.Sprintf("n%d", wiped)); return voter })
	for _, node := range c.others(wiped, c.leader()) { // the wiped node counts towards the majority
		c.script("kill", fmt.Sprint(node))
	}
	eventually(t, "the leader and the wiped node are a majority", func() bool {
		return c.send(wiped, "POST", "slots/b", `{"ttl":"1h"}`).status == 200
	})
}
