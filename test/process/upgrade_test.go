//go:build system

package process

import (
	"cmp"
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/test/harness"
)

// roll restarts nodes one after the other with another binary, and waits for further writes after each.
func (c *cluster) roll(l *load, binary string, nodes ...int) {
	c.t.Helper()
	for _, node := range nodes {
		c.script("stop", strconv.Itoa(node))
		c.Bin = binary
		c.script("start", strconv.Itoa(node))
		eventually(c.t, "node "+strconv.Itoa(node)+" serves", func() bool {
			return c.send(node, "GET", "auth/token/lookup-self", "").status == 200
		})
		l.awaitMore(c.t)
	}
}

// moveLeadership repeats a step-down until the given node leads.
func (c *cluster) moveLeadership(node int) {
	c.t.Helper()
	eventually(c.t, "node "+strconv.Itoa(node)+" leads", func() bool {
		if i, err := c.Leader(); err != nil || i+1 == node {
			return err == nil
		}
		c.send(node, "PUT", "sys/step-down", "")
		return false
	})
}

// TestT30_RollingUpgrade: nodes of an earlier release and of this build work in one cluster while clients write, whichever of
// them leads. Until the last node is upgraded, the upgrade can be rolled back, and commands that old nodes do not know are
// refused. Afterwards, a node of a lower feature level stops before it does any damage. (T30)
func TestT30_RollingUpgrade(t *testing.T) {
	t.Parallel()
	upgradeFrom(t, harness.LastRelease(t))
}

// While the feature level is that of the last release, a rollback must not cost the snapshots that were saved meanwhile.
func TestTheLastReleaseRestoresASnapshotOfThisBuild(t *testing.T) {
	old := harness.LastRelease(t).Build(t, t.TempDir())
	c := started(t)(harness.StartBinary(old, 3, takePorts(t)))
	l := c.startLoad(1)
	c.roll(l, cmp.Or(os.Getenv("LEASEHOLD_BIN"), filepath.Join(c.Root, "bin/leasehold")), 1)
	l.end(t)
	archive := c.must(200, 1, "GET", "sys/storage/raft/snapshot", "").body
	if info, err := client.ReadSnapshot(strings.NewReader(archive)); err != nil {
		t.Fatalf("read the snapshot: %v", err)
	} else if info.SealKey == nil {
		t.Fatalf("the snapshot %+v has no seal key, want one of this build", info)
	}
	eventually(t, "a node of the last release restores it", func() bool {
		c.moveLeadership(3)
		return c.send(3, "POST", "sys/storage/raft/snapshot", archive, func(r *http.Request) {
			r.Header.Set("X-Vault-No-Request-Forwarding", "true")
		}).status == 204
	})
}

func upgradeFrom(t *testing.T, release harness.Release) {
	current := os.Getenv("LEASEHOLD_BIN")
	old := release.Build(t, t.TempDir())
	c := started(t)(harness.StartBinary(old, 3, takePorts(t)))
	if current == "" {
		current = filepath.Join(c.Root, "bin/leasehold")
	}
	l := c.startLoad(3)
	var first reply
	eventually(t, "the earlier release has raised its feature level", func() bool {
		first = c.joinToken(1)
		return first.status != 503
	})
	known := first.status == 200 // the earlier release has this command already

	t.Log("two of three are upgraded; each kind leads")
	c.roll(l, current, 1, 2)
	for node := range c.Nodes {
		c.moveLeadership(node + 1)
		l.awaitMore(t)
	}
	c.roll(l, current, 1) // now only the earlier release, which leads, can tell it the age of its state (S32)
	eventually(t, "node 1 serves stale reads", func() bool { return c.call(1, "GET", "sys/mounts?consistency=stale", "").status == 200 })
	c.moveLeadership(1)
	if r := c.joinToken(2); !known && (r.status != 503 || !strings.Contains(r.body, "upgrade them all")) {
		t.Errorf("what node 3 would not understand: got %v, want 503 and what to do", r)
	}

	t.Log("and back")
	l.await(t, 1100) // enough for a snapshot at the stop, from which the earlier release must start
	c.roll(l, old, 2, 1)
	c.moveLeadership(1)
	l.awaitMore(t)

	t.Log("all are upgraded")
	c.roll(l, current, 1, 2, 3)
	eventually(t, "what needs all nodes to be new is done", func() bool { return c.joinToken(3).status == 200 })
	l.awaitMore(t)
	eventually(t, "the data of all nodes says to which cluster it belongs", c.identified)

	t.Log("node 3 is started with the old binary")
	if release.FeatureLevel(t) == feature.Current {
		c.roll(l, old, 3)
		c.moveLeadership(3)
		l.awaitMore(t)
		l.end(t)
		return
	}
	c.script("stop", "3")
	c.Bin = old
	_, _ = c.Script("start", "3") // it may exit before it responds
	eventually(t, "node 3 says that a newer build is needed", func() bool {
		// The oldest releases do not check the level of a snapshot, which the stop may have left. They refuse its records.
		log := c.log(3)
		return strings.Contains(log, "run a newer leasehold on this node") || strings.Contains(log, "written by a newer leasehold")
	})
	if known { // the first release does not exit, but keeps trying
		eventually(t, "node 3 ends", func() bool { return c.pid(3) == 0 })
	}
	l.awaitMore(t)
	c.roll(l, current, 3)
	l.end(t)
}

// identified reports whether the data of all nodes names the same cluster. The oldest releases do not write this.
func (c *cluster) identified() bool {
	found := make(map[string]bool)
	for node := range c.Nodes {
		var id struct {
			Cluster string `json:"cluster_id"`
		}
		text, err := os.ReadFile(filepath.Join(c.file(node+1, "data"), "identity.json"))
		if err != nil || json.Unmarshal(text, &id) != nil {
			return false
		}
		found[id.Cluster] = true
	}
	return len(found) == 1 && !found[""]
}

// joinToken asks a node for a join token, which the oldest releases do not know.
func (c *cluster) joinToken(node int) reply {
	return c.call(node, "POST", "sys/storage/raft/join-token", `{"node_id":"n9"}`)
}
