package cluster_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
)

// image copies a stopped node's directory, or restores the copy.
func image(t *testing.T, from, to string) {
	t.Helper()
	if err := os.RemoveAll(to); err != nil {
		t.Fatal(err)
	}
	if err := os.CopyFS(to, os.DirFS(from)); err != nil {
		t.Fatal(err)
	}
}

// setBack stops all nodes and copies the data of two. The third one then acknowledges more writes together with them. Finally all
// are stopped again, and the two get their old data back. So the third node has the last good copy. setBack returns its ID, and
// the IDs of the others.
func setBack(t *testing.T, c *clustertest.Cluster, meanwhile func()) (good string, others []string) {
	t.Helper()
	good, others = "n3", []string{"n1", "n2"}
	waitOrigins(c) // else either history would give the cluster an ID of its own
	mustPut(t, c.WaitLeader(), "before", "text")
	c.WaitApplied()
	stopAll(c)
	images := t.TempDir()
	for _, id := range others {
		image(t, filepath.Join(c.Dir(), id), filepath.Join(images, id))
	}
	startAll(c)
	meanwhile()
	c.WaitApplied()
	stopAll(c)
	for _, id := range others {
		image(t, filepath.Join(images, id), filepath.Join(c.Dir(), id))
	}
	return good, others
}

func stopAll(c *clustertest.Cluster) {
	for _, id := range three {
		c.Stop(id)
	}
}

func startAll(c *clustertest.Cluster) {
	for _, id := range three {
		c.Restart(id)
	}
}

// TestS1_TheLastGoodCopyIsNotDeleted: two of three machines were restored from older images while the third one was down, and
// continued. The third one has entries that the cluster has lost. It keeps them and stops. This must also work if both histories
// had leaders in the same terms, if the third node sees the new history only as a snapshot, and if it is started again.
func TestS1_TheLastGoodCopyIsNotDeleted(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name            string
		meanwhile, goes func(t *testing.T, c *clustertest.Cluster)
		trailing        uint64
	}{
		{name: "a write", meanwhile: func(t *testing.T, c *clustertest.Cluster) {
			mustPut(t, c.WaitLeader(), "lost", "text")
		}},
		{name: "more leaders than there were", meanwhile: func(t *testing.T, c *clustertest.Cluster) {
			for i := range 3 {
				leader := c.WaitLeader()
				mustPut(t, leader, fmt.Sprintf("lost%d", i), "text")
				mustStepDown(t, leader)
				c.WaitLeaderOtherThan(leader.ID())
			}
			mustPut(t, c.WaitLeader(), "lost", "text")
		}},
		{name: "a snapshot", trailing: 2, meanwhile: func(t *testing.T, c *clustertest.Cluster) {
			mustPut(t, c.WaitLeader(), "lost", "text")
		}, goes: snapshotsAlone},
		// The good copy's log would win any election, because it has the later term.
		{name: "a later term", meanwhile: leadsLate},
		{name: "a later term, and a snapshot", trailing: 2, meanwhile: leadsLate, goes: snapshotsAlone},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			clustertest.Bubble(t, func(t *testing.T) {
				c := clustertest.Start(t, 3, clustertest.Options{Disk: true, Configure: func(cfg *cluster.Config) {
					if tt.trailing != 0 {
						cfg.TrailingLogs = tt.trailing
					}
				}})
				good, others := setBack(t, c, func() { tt.meanwhile(t, c) })

				for _, id := range others {
					c.Restart(id)
				}
				for i := range 20 {
					mustPut(t, c.WaitLeader(), "after", fmt.Sprint(i))
				}
				if tt.goes != nil {
					tt.goes(t, c)
				}

				c.Restart(good)
				c.Wait("the good copy to stop", func() bool { return c.Fatal(good) != nil })
				if err := c.Fatal(good); !strings.Contains(err.Error(), "nothing was deleted here") {
					t.Errorf("got %v, want it to say what happened", err)
				}
				mustPut(t, c.WaitLeader(), "after", "the end") // the others continue

				c.Stop(good)
				checkStopped(t, c, good)

				for _, id := range others {
					c.Stop(id)
				}
				startAlone(t, c, good)
				mustGet(t, c.WaitLeader(), "lost", "text")
			})
		})
	}
}

// leadsLate makes n3 the leader of a much later term, in which it writes.
func leadsLate(t *testing.T, c *clustertest.Cluster) {
	leader := c.WaitLeader()
	for first := leader.Term(); leader.ID() != "n3" || leader.Term() < first+5; leader = c.WaitLeader() {
		mustStepDown(t, leader)
		c.WaitLeaderOtherThan(leader.ID())
	}
	mustPut(t, leader, "lost", "text")
}

// snapshotsAlone reduces the data of the running nodes to their snapshots.
func snapshotsAlone(t *testing.T, c *clustertest.Cluster) {
	for i := range 100 {
		mustPut(t, c.WaitLeader(), fmt.Sprintf("p%d", i), "text")
	}
	for _, n := range c.Nodes() {
		_, body, err := n.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		body.Close()
		mustPut(t, c.WaitLeader(), "again", "text")
		if _, body, err = n.Snapshot(); err != nil { // two, because the log reaches back to the older one
			t.Fatal(err)
		}
		body.Close()
	}
}

// TestS1_AFrozenNodeKeepsWhatItApplied: a node that was paused while the others lost a part of the history does not rejoin them
// either.
func TestS1_AFrozenNodeKeepsWhatItApplied(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{Disk: true})
		mustPut(t, c.WaitLeader(), "before", "text")
		c.WaitApplied()

		images, rest := t.TempDir(), []string{"n1", "n2"}
		swap := func(from, to func(id string) string) {
			for _, id := range rest {
				c.Stop(id)
			}
			for _, id := range rest {
				image(t, from(id), to(id))
			}
		}
		data := func(id string) string { return filepath.Join(c.Dir(), id) }
		kept := func(id string) string { return filepath.Join(images, id) }

		swap(data, kept)
		c.Restart("n1")
		c.Restart("n2")
		mustPut(t, c.WaitLeader(), "lost", "text")
		c.WaitApplied()

		c.Isolate("n3")
		swap(kept, data)
		c.Restart("n1")
		c.Restart("n2")
		mustPut(t, c.WaitLeaderOtherThan("n3"), "after", "text")

		c.Rejoin("n3")
		c.Wait("either side to stop", func() bool { // the others stop if n3's later term makes it lead before it notices
			return c.Fatal("n3") != nil || (c.Fatal("n1") != nil && c.Fatal("n2") != nil)
		})
		mustGetHere(t, c.Node("n3"), "lost", "text")
		mustGetHere(t, c.Node("n3"), "after", "")
	})
}

// mustGetHere reads what this node itself has applied.
func mustGetHere(t *testing.T, n *cluster.Node, name, want string) {
	t.Helper()
	got := ""
	n.State().Read(func(v *fsm.View) {
		if p := v.Policy("", name); p != nil {
			got = p.Text
		}
	})
	if got != want {
		t.Errorf("%s on %s: got %q, want %q", name, n.ID(), got, want)
	}
}

// startAlone starts a node as the only member of its cluster, as an operator does to continue with its data.
func startAlone(t *testing.T, c *clustertest.Cluster, id string) {
	t.Helper()
	dir := filepath.Join(c.Dir(), id, "raft")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	peers := fmt.Sprintf(`[{"id": %q, "address": %q}]`, id, c.Addr(id))
	if err := os.WriteFile(filepath.Join(dir, "peers.json"), []byte(peers), 0o600); err != nil {
		t.Fatal(err)
	}
	c.Restart(id)
}

// checkStopped checks that a node that has stopped for good does not start again with its data.
func checkStopped(t *testing.T, c *clustertest.Cluster, id string) {
	t.Helper()
	n, err := c.TryRestart(id)
	if err == nil {
		n.Close()
		t.Fatal("the node starts again, as if nothing had happened")
	}
	if want := "must not continue with its data"; !strings.Contains(err.Error(), want) {
		t.Errorf("got %q, want %q in it", err, want)
	}
}

// TestAStartingNodeGetsAllLeaderships: it compares them with its own history before it votes, however many the state has.
func TestAStartingNodeGetsAllLeaderships(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 2, clustertest.Options{})
		c.WaitLeader()
		var cmds []fsm.Command
		for i := range uint64(fsm.KeptLeaderships) {
			cmds = append(cmds, &command.Leadership{Term: 1000 + i, First: 1e9 + i, Appended: 1e18})
		}
		c.Wait("all leaderships in the leader's answer", func() bool {
			leader := c.WaitLeader()
			leader.ProposeAll(within(t, 5*time.Second), cmds)
			got, _ := c.Node(others(c, leader.ID())[0]).AskLeaderships(within(t, 5*time.Second), leader.ID())
			return len(got) == fsm.KeptLeaderships
		})
	})
}

// TestS1_ALossThatNoRunningNodeCanKnow is the limit that docs/internals/reliability.md states. The only node that can say how far a
// disk was has been down since before the image was made. So the two go on without an acknowledged write. The node that has the write
// keeps it, and stops when it returns.
func TestS1_ALossThatNoRunningNodeCanKnow(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{Disk: true})
		waitOrigins(c)
		keeper, restored, away := "n1", "n2", "n3"
		dir, kept := filepath.Join(c.Dir(), restored), filepath.Join(t.TempDir(), "image")
		c.Stop(away)
		c.Stop(restored)
		image(t, dir, kept)
		c.Restart(restored)
		c.Wait("a write", func() bool { return put(within(t, time.Second), c.WaitLeader(), "p", "acknowledged") == nil })
		c.WaitApplied()
		c.Kill(keeper)
		c.Kill(restored)
		image(t, kept, dir)
		c.Restart(away)
		c.Restart(restored)
		c.Wait("the two to go on", func() bool { return put(within(t, time.Second), c.WaitLeader(), "q", "text") == nil })
		mustGet(t, c.WaitLeader(), "p", "")

		c.Restart(keeper)
		c.Wait("the node with the write to stop", func() bool { return c.Fatal(keeper) != nil })
		if err := c.Fatal(keeper); !strings.Contains(err.Error(), "nothing was deleted here") {
			t.Errorf("got %v, want it to say what happened", err)
		}
		stopAll(c)
		checkStopped(t, c, keeper)
		startAlone(t, c, keeper)
		mustGet(t, c.WaitLeader(), "p", "acknowledged")
	})
}
