//go:build system

package process

import (
	"cmp"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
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

// TestT30_RollingUpgrade: nodes of the last release and of this build work in one cluster while clients write, whichever of
// them leads. Until the last node is upgraded, the upgrade can be rolled back. Afterwards, a node of a lower feature level
// stops before it does any damage. (T30)
func TestT30_RollingUpgrade(t *testing.T) {
	t.Parallel()
	release := harness.LastRelease(t)
	old := release.Build(t, t.TempDir())
	c := started(t)(harness.StartBinary(old, 3, takePorts(t)))
	current := cmp.Or(os.Getenv("LEASEHOLD_BIN"), filepath.Join(c.Root, "bin/leasehold"))
	l := c.startLoad(3)
	c.awaitFeatureLevel(release.FeatureLevel(t))

	t.Log("two of three are upgraded; each kind leads")
	c.roll(l, current, 1, 2)
	for node := range c.Nodes {
		c.moveLeadership(node + 1)
		l.awaitMore(t)
	}
	c.roll(l, current, 1) // now only the last release, which leads, can tell it the age of its state (S32)
	eventually(t, "node 1 serves stale reads", func() bool { return c.call(1, "GET", "sys/mounts?consistency=stale", "").status == 200 })
	c.moveLeadership(1)

	t.Log("and back")
	l.await(t, 1100) // enough for a snapshot at the stop, from which the last release must start
	c.roll(l, old, 2, 1)
	c.moveLeadership(1)
	l.awaitMore(t)

	t.Log("all are upgraded")
	c.roll(l, current, 1, 2, 3)
	c.awaitFeatureLevel(feature.Current)
	l.awaitMore(t)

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
		return strings.Contains(c.log(3), "run a newer leasehold on this node")
	})
	eventually(t, "node 3 ends", func() bool { return c.pid(3) == 0 })
	l.awaitMore(t)
	c.roll(l, current, 3)
	l.end(t)
}

// awaitFeatureLevel waits until node 3 reports that the cluster has a feature level.
func (c *cluster) awaitFeatureLevel(level int) {
	c.t.Helper()
	want := regexp.MustCompile(fmt.Sprintf(`"feature_level":%d\b`, level))
	eventually(c.t, fmt.Sprint("the cluster has the feature level ", level), func() bool {
		return want.MatchString(c.send(3, "GET", "sys/health", "").body)
	})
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
