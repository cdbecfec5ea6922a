//go:build system

package process

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// TestReplaceDeadMachines follows "Replace a dead machine" in docs/operate/members.md, command by command. Two machines die one after
// the other. One is replaced under its old name, the other under a new one. No lease is lost, and the cluster survives the loss
// of a node again.
func TestReplaceDeadMachines(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	c.script("down")
	for node := range 3 {
		c.configure(node+1, "require_join_token = true\n")
	}
	c.script("up")
	c.stabilizeFor("1s")

	c.mount("slots")
	var ids []string
	for i := range 30 {
		ids = append(ids, c.issue(i%3+1, "slots/a", `{"ttl":"1h"}`))
	}

	// n1 stays. In each step, dead is lost with its disk and next replaces it. well is healthy and must not be removable.
	for _, m := range []struct{ dead, next, well int }{{3, 3, 2}, {2, 4, 3}} {
		c.script("kill", fmt.Sprint(m.dead))
		if err := os.RemoveAll(c.file(m.dead, "data")); err != nil {
			t.Fatal(err)
		}
		eventually(t, "a leader of two", func() bool { return c.send(1, "POST", "slots/b", `{"ttl":"1h"}`).status == 200 })

		wrong, err := c.cli(1, "operator", "raft", "remove-peer", fmt.Sprintf("n%d", m.well))
		if err == nil {
			t.Errorf("remove-peer of the wrong machine n%d succeeded, want a refusal: %s", m.well, wrong)
		} else if !strings.Contains(wrong,
			fmt.Sprintf("Start n%d again, or first remove the members that are permanently lost", m.dead)) {
			t.Errorf("remove-peer of the wrong machine: got %s, want the advice to start n%d again", wrong, m.dead)
		}

		if out, err := c.cli(1, "operator", "raft", "remove-peer", fmt.Sprintf("n%d", m.dead)); err != nil {
			t.Fatalf("remove-peer of the dead one: %v: %s", err, out)
		}
		if m.next != m.dead {
			c.addNode(m.next)
		}
		c.renewNode(m.next, 1)
		name := fmt.Sprintf("n%d", m.next)
		eventually(t, name+" votes", func() bool { _, voter := c.membership(name); return voter })
	}

	c.awaitSameState(1, 3, 4)
	for _, id := range ids {
		if r := c.lookup(4, id); r.status != 200 {
			t.Fatalf("the new machine says %v of %s", r, id)
		}
	}

	c.script("kill", "3")
	eventually(t, "two of three serve", func() bool { return c.send(4, "POST", "slots/b", `{"ttl":"1h"}`).status == 200 })
}
