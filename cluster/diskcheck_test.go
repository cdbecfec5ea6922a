package cluster_test

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
)

// TestS1_ADiskThatWasSetBackDoesNotVote: a disk was set back to an older image. Together with the third node, which was away, its
// node would elect a leader that lacks writes which it had acknowledged. But the other members remember how far the disk was, so
// it does not vote.
func TestS1_ADiskThatWasSetBackDoesNotVote(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		var log bytesLog
		c := clustertest.Start(t, 3, clustertest.Options{Disk: true, Configure: func(cfg *cluster.Config) {
			cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
		}})
		leader := c.WaitLeader()
		c.WaitApplied()
		rest := others(c, leader.ID())
		restored, behind := rest[0], rest[1]

		dir, kept := filepath.Join(c.Dir(), restored), filepath.Join(t.TempDir(), "image")
		c.Stop(restored)
		image(t, dir, kept)
		c.Restart(restored)
		c.Wait("the others to know of its second start", func() bool { return c.Node(behind).SeenStarts(restored) == 2 })

		c.Stop(behind)
		for i := range 20 {
			mustPut(t, leader, fmt.Sprintf("p%d", i), "acknowledged")
		}

		c.Kill(leader.ID())
		c.Kill(restored)
		image(t, kept, dir)
		c.Restart(behind)
		c.Restart(restored)

		for deadline := time.Now().Add(4 * time.Second); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
			if l := c.Leader(); l != nil {
				t.Fatalf("%s leads by the vote of a disk that was set back", l.ID())
			}
		}
		if !log.has("behind what the other members saw it store") {
			t.Error("the log does not say that the disk was set back")
		}

		c.Restart(leader.ID())
		now := c.WaitLeader()
		for i := range 20 {
			mustGet(t, now, fmt.Sprintf("p%d", i), "acknowledged")
		}

		c.Wait("it to be let in", func() bool { v, _ := voter(t, c.WaitLeader(), restored); return !v })
		c.Wait("it to vote again", func() bool { v, _ := voter(t, c.WaitLeader(), restored); return v })
		checkHashes(t, c)
	})
}

// TestS1_TwoDisksThatWereSetBackWait: two of three machines are restored from older images, and the third one is running. It
// cannot be elected alone, and the two do not vote. So nothing is lost, and an operator can continue with the third node's data.
func TestS1_TwoDisksThatWereSetBackWait(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{Disk: true})
		good, rest := setBack(t, c, func() {
			mustPut(t, c.WaitLeader(), "lost", "text")
			c.WaitApplied()
			c.Wait("n3 to have seen the others' disks", func() bool {
				return c.Node("n3").SeenStarts("n1") == 2 && c.Node("n3").SeenStarts("n2") == 2
			})
		})

		c.Restart(good)
		for _, id := range rest {
			c.Restart(id)
		}
		for deadline := time.Now().Add(4 * time.Second); time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
			if l := c.Leader(); l != nil && l.ID() != good {
				t.Fatalf("%s leads with an old disk", l.ID())
			}
		}

		stopAll(c)
		startAlone(t, c, good)
		mustGet(t, c.WaitLeader(), "lost", "text")
	})
}

// TestS1_ADiskMayLoseWhatWasNeverCommitted: entries at the end of a log that were never committed are removed when their node
// returns. A disk that has lost such entries was not set back.
func TestS1_ADiskMayLoseWhatWasNeverCommitted(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		var log bytesLog
		c := clustertest.Start(t, 3, clustertest.Options{Disk: true, Configure: func(cfg *cluster.Config) {
			cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
		}})
		old := c.WaitLeader()
		mustPut(t, old, "p", "text")
		c.WaitApplied()

		id, term := old.ID(), old.Term()
		c.Stop(id)
		appendUncommitted(t, filepath.Join(c.Dir(), id), term, 50)
		leader := c.WaitLeaderOtherThan(id)

		c.Restart(id)
		c.Wait("the others to know of its second start", func() bool { return leader.SeenStarts(id) == 2 })

		c.Kill(id)
		c.Restart(id)
		c.Wait("the others to know of its third start", func() bool { return leader.SeenStarts(id) == 3 })
		if log.has("behind what the other members saw it store") {
			t.Error("a disk that has all that was committed is taken for one that was set back")
		}
	})
}

// TestARollBackIsNoDiskThatWasSetBack: a node was rolled back to a build that does not count starts, and then upgraded again. Its
// disk still counts as the same.
func TestARollBackIsNoDiskThatWasSetBack(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		var log bytesLog
		c := clustertest.Start(t, 3, clustertest.Options{Disk: true, Configure: func(cfg *cluster.Config) {
			cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
		}})
		leader := c.WaitLeader()
		id := others(c, leader.ID())[0]
		c.Wait("the others to know its disk", func() bool { return leader.SeenStarts(id) == 1 })

		c.Stop(id)
		file := filepath.Join(c.Dir(), id, "identity.json")
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		var known struct {
			Node     string `json:"node_id"`
			Disk     string `json:"disk_id"`
			Standing string `json:"standing"`
		}
		if err := json.Unmarshal(text, &known); err != nil {
			t.Fatal(err)
		}
		if text, err = json.Marshal(known); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, text, 0o600); err != nil {
			t.Fatal(err)
		}

		c.Restart(id)
		mustPut(t, c.WaitLeader(), "p", "text")
		c.WaitApplied()
		if v, _ := voter(t, c.WaitLeader(), id); !v {
			t.Errorf("%s is no voter, want it to keep its vote", id)
		}
		if log.has("behind what the other members saw it store") {
			t.Error("its disk is taken for one that was set back")
		}
	})
}

// TestTheIndexOfAMembership: all nodes use the index of the entry that contains a membership. A change that is based on an older
// membership is refused.
func TestTheIndexOfAMembership(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{Disk: true})
		leader := c.WaitLeader()
		index := func(n *cluster.Node) uint64 {
			cfg, err := n.Members()
			if err != nil {
				t.Fatal(err)
			}
			return cfg.Index
		}

		first := index(leader)
		if first != 1 {
			t.Errorf("the first membership has index %d, want 1", first)
		}

		joined := c.Join()
		c.Wait("the new node to vote", func() bool { v, _ := voter(t, c.WaitLeader(), joined.ID()); return v })
		c.WaitApplied()
		now := index(c.WaitLeader())
		for _, n := range c.Nodes() {
			switch got := index(n); {
			case got != now:
				t.Errorf("%s: the membership has index %d, want the leader's, %d", n.ID(), got, now)
			case got <= first:
				t.Errorf("%s: the membership has index %d, want more than the first, %d", n.ID(), got, first)
			}
		}

		if err := c.WaitLeader().ChangeAt(first, joined.ID(), joined.PeerAddr()); err == nil {
			t.Error("a change was made that was decided on the first membership")
		}
		c.Wait("a change on the present membership to be made", func() bool {
			return c.WaitLeader().ChangeAt(index(c.WaitLeader()), joined.ID(), joined.PeerAddr()) == nil
		})

		c.Stop("n1")
		if _, body, err := c.WaitLeader().Snapshot(); err != nil {
			t.Fatal(err)
		} else {
			body.Close()
		}
		c.Restart("n1")
		c.WaitApplied()
		if got := index(c.Node("n1")); got < now {
			t.Errorf("after a restart: the membership has index %d, want at least %d", got, now)
		}
	})
}

// TestADiskThatWasAdmittedAgainIsTrusted: the others accept the reports of a disk that was set back and has caught up, although it
// was started fewer times than they had seen. So it votes at its next start, when the third node is down.
func TestADiskThatWasAdmittedAgainIsTrusted(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := clustertest.Start(t, 3, clustertest.Options{Disk: true})
		waitOrigins(c)
		keeper := c.WaitLeader().ID()
		restored, third := others(c, keeper)[0], others(c, keeper)[1]
		dir, kept := filepath.Join(c.Dir(), restored), filepath.Join(t.TempDir(), "image")
		c.Stop(restored)
		image(t, dir, kept)
		for range 3 {
			c.Stop(restored)
			c.Restart(restored)
		}
		seen := func(starts uint64) func() bool {
			return func() bool {
				return c.Node(keeper).SeenStarts(restored) == starts && c.Node(third).SeenStarts(restored) == starts
			}
		}
		c.Wait("the others to know of its fourth start", seen(4))
		c.Stop(restored)
		image(t, kept, dir)
		c.Restart(restored)
		c.Wait("the others to know of its new count", seen(1))
		c.Wait("three voters", func() bool { return voters(t, c.WaitLeader()) == 3 })
		c.WaitApplied()

		c.Stop(third)
		c.Stop(restored)
		c.Restart(restored)
		c.Wait("a write by the two", func() bool { return put(within(t, time.Second), c.WaitLeader(), "p", "text") == nil })
	})
}

// TestS1_AnImageOfAJoiningNodeIsAdmittedAgain: an image was taken while a node caught up. The node may have become a voter since,
// so what the leader allowed it then does not hold when the image is started.
func TestS1_AnImageOfAJoiningNodeIsAdmittedAgain(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		var log bytesLog
		c := clustertest.Start(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) {
			cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
		}})
		waitOrigins(c)
		id := others(c, c.WaitLeader().ID())[0]
		n := c.Node(id)
		c.Stop(id)
		if err := n.SaveAsJoining(2); err != nil {
			t.Fatal(err)
		}
		c.Wait("the node to vote", c.Restart(id).Votes)
		if !log.has("it loses its vote", id) {
			t.Error("it votes, and no leader has admitted it")
		}
	})
}

// TestS1_AnEarlierRequestToJoinAdmitsNoDiskThatWasSetBack: a starting node asks the leader whether it is still a member, and learns
// before the response that its disk was set back. The leader did not know that, so its response must not let the node vote.
func TestS1_AnEarlierRequestToJoinAdmitsNoDiskThatWasSetBack(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		var log bytesLog
		apiAddr := "http://first"
		c := clustertest.Start(t, 3, clustertest.Options{Disk: true, Configure: func(cfg *cluster.Config) {
			cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
			cfg.APIAddr = apiAddr
		}})
		waitOrigins(c)
		leader := c.WaitLeader().ID()
		restored, third := others(c, leader)[0], others(c, leader)[1]

		dir, kept := filepath.Join(c.Dir(), restored), filepath.Join(t.TempDir(), "image")
		c.Stop(restored)
		image(t, dir, kept)
		c.Restart(restored)
		c.Wait("the leader to know of its second start", func() bool { return c.Node(leader).SeenStarts(restored) == 2 })
		c.Stop(restored)
		image(t, kept, dir)

		// The leader has to commit the new address before it responds to the request, so the reports about the disk arrive first.
		apiAddr = "http://second"
		c.Network.Delay(leader, restored, time.Millisecond)
		c.Network.Delay(third, leader, 10*time.Millisecond)
		c.Restart(restored)

		c.Wait("it to notice the loss", func() bool { return log.has("behind what the other members saw it store") })
		c.Wait("it to be admitted", func() bool { return c.Node(leader).SeenStarts(restored) == 1 })

		if !log.has("it loses its vote until it has caught up") {
			t.Error("the node was admitted with its vote")
		}
	})
}
