package cluster_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/cluster/clustertest"
	"github.com/leasehold/leasehold/cluster/snapshot"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// startRestorable starts a cluster that is initialized and supports restores.
func startRestorable(t *testing.T, size int, opts clustertest.Options) *clustertest.Cluster {
	t.Helper()
	c := clustertest.Start(t, size, opts)
	leader := c.WaitLeader()
	_, err := leader.Propose(t.Context(), &command.Init{ClusterId: "c1", ClusterName: "test", Keyring: []byte("wrapped"),
		TokenMount: &command.EnableMount{Id: "m-token", Accessor: "acc", Path: "auth/token/", Type: "token"},
		Root: fsm.TokenRecord(&lease.Token{Hash: "root", Accessor: "acc-root", LeaseID: "auth/token/root/h",
			Path: "auth/token/root", Policies: []string{"root"}})})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// seen returns a value from a node's state.
func seen[T any](n *cluster.Node, what func(*fsm.View) T) (got T) {
	n.State().Read(func(v *fsm.View) { got = what(v) })
	return got
}

// saved returns a function that loads the node's present state from a snapshot.
func saved(t *testing.T, n *cluster.Node) func() *fsm.State {
	t.Helper()
	var buf bytes.Buffer
	if err := n.State().Snapshot().Write(&buf); err != nil {
		t.Fatal(err)
	}
	return func() *fsm.State {
		s := fsm.New()
		if err := s.Restore(bytes.NewReader(buf.Bytes())); err != nil {
			t.Fatal(err)
		}
		return s
	}
}

// TestS23_ARestoreReachesAllNodesHeld: all three nodes have the snapshot's state, with a hold and equal hashes. Log time, index
// and the number of commands do not go back. The hold survives a change of leaders and a restart of all nodes, and is released on
// all of them.
func TestS23_ARestoreReachesAllNodesHeld(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := startRestorable(t, 3, clustertest.Options{Disk: true})
		leader := c.WaitLeader()
		mustPut(t, leader, "p", "old")
		state := saved(t, leader)
		mustPut(t, leader, "p", "new")
		mustPut(t, leader, "q", "later")
		c.WaitApplied()
		now, index, seq := leader.Now(), leader.AppliedIndex(), seen(leader, (*fsm.View).Seq)

		lagging := c.WaitLeader().ID()
		for _, n := range c.Nodes() { // one follower is stopped during the whole restore
			if n.ID() != leader.ID() {
				lagging = n.ID()
			}
		}
		c.Stop(lagging)

		if err := leader.Restore(within(t, 20*time.Second), state(), snapshot.Restore{Reason: "a test"}); err != nil {
			t.Fatal(err)
		}
		mustPut(t, c.WaitLeader(), "r", "after it")
		c.Restart(lagging)

		check := func(when string, held bool) {
			t.Helper()
			c.WaitApplied()
			for _, n := range c.Nodes() {
				if n.Now() < now {
					t.Errorf("%s: %s is at time %d, want at least %d", when, n.ID(), n.Now(), now)
				}
				if n.AppliedIndex() <= index {
					t.Errorf("%s: %s is at index %d, want more than %d", when, n.ID(), n.AppliedIndex(), index)
				}
				if seen(n, (*fsm.View).Seq) <= seq {
					t.Errorf("%s: %s is at command %d, want more than %d", when, n.ID(), seen(n, (*fsm.View).Seq), seq)
				}

				if hold := seen(n, (*fsm.View).RestoreHold); (hold != nil) != held {
					t.Errorf("%s: %s holds %+v, want a hold: %v", when, n.ID(), hold, held)
				} else if held && hold.Reason != "a test" {
					t.Errorf("%s: %s holds for the reason %q, want \"a test\"", when, n.ID(), hold.Reason)
				}

				mustGet(t, n, "p", "old")
				mustGet(t, n, "r", "after it")
				if seen(n, func(v *fsm.View) *fsm.Policy { return v.Policy("", "q") }) != nil {
					t.Errorf("%s: %s has what is newer than the snapshot", when, n.ID())
				}
			}
			checkHashes(t, c)
		}
		check("restored", true)

		before := c.WaitLeader()
		mustStepDown(t, before)
		c.WaitLeaderOtherThan(before.ID())
		check("another leads", true)

		for _, id := range []string{"n1", "n2", "n3"} {
			c.Stop(id)
		}
		for _, id := range []string{"n1", "n2", "n3"} {
			c.Restart(id)
		}
		c.WaitLeader()
		check("all were started again", true)

		if _, err := c.WaitLeader().Propose(within(t, 10*time.Second), &command.ReleaseHold{}); err != nil {
			t.Fatal(err)
		}
		check("released", false)
	})
}

// TestS23_DutiesEndBeforeARestore: no duty runs while the state is replaced, and all run again afterwards. Commands that are
// proposed in the meantime are refused, not lost.
func TestS23_DutiesEndBeforeARestore(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		var c *clustertest.Cluster
		started, ended := make(chan uint64, 100), make(chan string, 100)
		c = startRestorable(t, 3, clustertest.Options{Duties: func(n func() *cluster.Node) []cluster.Duty {
			return []cluster.Duty{func(ctx context.Context) error {
				started <- n().Term()
				<-ctx.Done()
				ended <- seen(n(), (*fsm.View).Lineage)
				return ctx.Err()
			}}
		}})
		leader := c.WaitLeader()
		term := <-started

		if err := leader.Restore(within(t, 20*time.Second), saved(t, leader)(), snapshot.Restore{Reason: "a test"}); err != nil {
			t.Fatal(err)
		}
		if lineage := <-ended; lineage != "" {
			t.Errorf("a duty ran when the state was that of restore %q", lineage)
		}

		c.Wait("the duty runs again", func() bool { return len(started) > 0 })
		if again := <-started; again != term {
			t.Errorf("the duty runs in term %d, want %d", again, term)
		}
	})
}

// TestARestoreIsRefused: a snapshot that cannot be restored is refused, and nothing is replaced.
func TestARestoreIsRefused(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := startRestorable(t, 3, clustertest.Options{})
		leader := c.WaitLeader()
		mustPut(t, leader, "p", "text")
		state := saved(t, leader)

		refuse := func(what string, n *cluster.Node, s *fsm.State, want lease.Code, text string) {
			t.Helper()
			err := n.Restore(within(t, 10*time.Second), s, snapshot.Restore{Reason: "a test"})
			if code(err) != want {
				t.Errorf("%s: got %v, want code %s", what, err, want)
			} else if !strings.Contains(err.Error(), text) {
				t.Errorf("%s: got %q, want %q in it", what, err, text)
			}
		}

		for _, n := range c.Nodes() {
			if n.ID() != leader.ID() {
				refuse("on a follower", n, state(), lease.Unavailable, "")
			}
		}

		refuse("of nothing", leader, fsm.New(), lease.Invalid, "uninitialized")

		newer := state()
		if err := applyAll(newer, &command.SetFeatureLevel{Level: 99}); err != nil {
			t.Fatal(err)
		}
		refuse("of a newer level", leader, newer, lease.Invalid, "run a newer leasehold")

		for _, n := range c.Nodes() {
			if seen(n, (*fsm.View).Lineage) != "" {
				t.Errorf("%s has another state", n.ID())
			}
			mustGet(t, n, "p", "text")
		}
	})
}

func applyAll(s *fsm.State, cmds ...fsm.Command) error {
	var framed [][]byte
	for _, c := range cmds {
		f, err := fsm.EncodeCommand(c)
		if err != nil {
			return err
		}
		framed = append(framed, f)
	}
	_, err := s.Apply(s.Applied()+1, fsm.EncodeEntry(0, framed))
	return err
}

// why is the reason given for the restores below. It is readable in the entry that commits a restore.
const why = "leader killed in a restore"

// moment is the point at which the leader is cut off: nothing that it stores or sends afterwards reaches another node.
type moment struct {
	name     string
	on       string // "leader" or "follower": the node whose disk has just stored the entry; "": after the caller got the response
	part     int    // number of the part, 0: the entry that commits the restore
	survivor bool   // one of the others stays down until the leader has returned
	keeps    bool   // the restore keeps the leases
}

// striking is a log store that calls strike, once, when it stores the entry of a moment.
type striking struct {
	raft.LogStore
	entry  func(*raft.Log) bool
	strike func()
}

// StoreLogs implements raft.LogStore.
func (s striking) StoreLogs(logs []*raft.Log) error {
	err := s.LogStore.StoreLogs(logs)
	for _, l := range logs {
		if s.entry(l) {
			s.strike()
		}
	}
	return err
}

// StoreLog implements raft.LogStore.
func (s striking) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// TestS18_ALeaderKilledInARestore: the leader is killed at different points of a restore. The others continue by themselves, with
// either the old state or the new one. The leader returns with its data, and all three have the same state. The result that the
// caller got must be right: the restore did not happen, did happen, or may have happened.
func TestS18_ALeaderKilledInARestore(t *testing.T) {
	t.Parallel()
	for _, m := range []moment{
		{name: "the first part is on its disk", on: "leader", part: 1},
		{name: "the second part is on its disk", on: "leader", part: 2},
		{name: "the second part is on another's disk", on: "follower", part: 2},
		{name: "the commit is on its disk alone", on: "leader"},
		{name: "the commit is on its disk alone and the others cannot go on without it", on: "leader", survivor: true},
		{name: "the commit is on another's disk too", on: "follower"},
		{name: "the caller has the answer"},
		{name: "leases are kept, and the second part is on another's disk", on: "follower", part: 2, keeps: true},
		{name: "leases are kept, and the commit is on its disk alone", on: "leader", survivor: true, keeps: true},
		{name: "leases are kept, and the commit is on another's disk too", on: "follower", keeps: true},
	} {
		t.Run(m.name, func(t *testing.T) {
			t.Parallel()
			clustertest.Bubble(t, m.play)
		})
	}
}

func (m moment) play(t *testing.T) {
	var c *clustertest.Cluster
	var leading atomic.Pointer[string]
	struck := make(chan struct{})
	strike := sync.OnceFunc(func() {
		c.Isolate(*leading.Load())
		close(struck)
	})

	c = startRestorable(t, 3, clustertest.Options{Configure: func(cfg *cluster.Config) {
		cfg.SnapshotThreshold = 1 << 30
		parts := map[uint64]bool{} // by index, since entries may be stored again
		cfg.WrapLogStore = func(s raft.LogStore) raft.LogStore {
			return striking{s, func(l *raft.Log) bool {
				id := leading.Load()
				if id == nil || m.on == "" || (m.on == "leader") != (cfg.NodeID == *id) || l.Type != raft.LogCommand {
					return false
				}
				if len(l.Data) > 100<<10 {
					parts[l.Index] = true
					return len(parts) == m.part
				}
				return m.part == 0 && bytes.Contains(l.Data, []byte(why))
			}, strike}
		}
	}})

	leader := c.WaitLeader()
	mustPut(t, leader, "p", "old")
	for i := range 6 { // random text, which cannot be compressed
		mustPut(t, leader, fmt.Sprintf("big%d", i), text(100<<10))
	}
	state := savedBeforeTokensChange(t, c)
	mustPut(t, leader, "p", "new")
	c.WaitApplied()

	id, other := leader.ID(), others(c, leader.ID())[0]
	if m.survivor {
		c.Stop(other)
	}

	leading.Store(&id)
	resp := make(chan error, 1)
	plan := snapshot.Restore{Reason: why, KeepLeases: m.keeps}
	go func() { resp <- leader.Restore(within(t, 20*time.Second), state(), plan) }()
	var err error
	if m.on == "" {
		err = <-resp
		strike()
	} else {
		<-struck
	}

	c.Kill(id)
	c.Rejoin(id)
	if m.on != "" {
		err = <-resp
	}

	if !m.survivor {
		mustPut(t, c.WaitLeader(), "q", "without it")
	}
	c.Restart(id)
	mustPut(t, c.WaitLeader(), "r", "with it")
	if m.survivor {
		c.Restart(other)
	}

	m.check(t, c, id, err)
}

// check compares the nodes with each other, and with the response that the leader of the restore gave.
func (m moment) check(t *testing.T, c *clustertest.Cluster, id string, err error) {
	c.WaitApplied()
	want := "new" // this existed before the restore
	if seen(c.WaitLeader(), (*fsm.View).Lineage) != "" {
		want = "old"
	}

	for _, n := range c.Nodes() {
		mustGet(t, n, "p", want)
		mustGet(t, n, "r", "with it")
		if hold := seen(n, (*fsm.View).RestoreHold); (hold != nil) != (want == "old") {
			t.Errorf("%s has %q and holds %+v", n.ID(), want, hold)
		}

		switch {
		case want == "new":
			wantTokens(t, n, "lasting", "newer")
		case m.keeps:
			wantTokens(t, n, "lasting")
		default:
			wantTokens(t, n, "lasting", "revoked")
		}
	}
	checkHashes(t, c)

	switch restored := want == "old"; {
	case err == nil && !restored:
		t.Error("the caller was told that it was restored, and it was not")
	case code(err) == lease.Unavailable && restored:
		t.Errorf("the caller was told that nothing was done, and it was restored: %v", err)
	case m.part > 0 && restored:
		t.Error("restored without the entry that commits it")
	case (m.survivor || m.on == "") && !restored:
		t.Error("the entry that commits the restore was lost")
	}

	if c.Fatal(id) != nil {
		t.Errorf("the leader cannot go on: %v", c.Fatal(id))
	}
}

// text returns n bytes that compress badly.
func text(n int) string {
	var b strings.Builder
	for b.Len() < n {
		b.WriteString(rand.Text())
	}
	return b.String()
}

// TestARestoreThatIsCutOffLeavesNothing: a restore that fails before its commit, because of a full disk or because the leader
// stepped down, frees the staged parts, and the next one succeeds.
func TestARestoreThatIsCutOffLeavesNothing(t *testing.T) {
	t.Parallel()
	clustertest.Bubble(t, func(t *testing.T) {
		c := startRestorable(t, 3, clustertest.Options{})
		leader := c.WaitLeader()
		mustPut(t, leader, "p", "old")
		state := saved(t, leader)
		bare := len(snapshotBytes(t, leader))

		if _, err := leader.Propose(within(t, 10*time.Second), &command.StageRestore{Restore: "lost", Epoch: leader.Term(),
			Data: []byte(text(100 << 10))}); err != nil {
			t.Fatal(err)
		}
		if got := len(snapshotBytes(t, leader)); got < bare+90<<10 {
			t.Fatalf("a snapshot has %d bytes with a part and had %d without", got, bare)
		}

		mustStepDown(t, leader)
		next := c.WaitLeaderOtherThan(leader.ID())
		c.WaitApplied()
		for _, n := range c.Nodes() {
			if got := len(snapshotBytes(t, n)); got > bare+10<<10 {
				t.Errorf("%s: a snapshot has %d bytes after the leadership ended, and had %d", n.ID(), got, bare)
			}
		}

		mustPut(t, next, "p", "new")
		if err := next.Restore(within(t, 20*time.Second), state(), snapshot.Restore{Reason: "a test"}); err != nil {
			t.Fatal(err)
		}
		c.WaitApplied()
		for _, n := range c.Nodes() {
			mustGet(t, n, "p", "old")
		}
		checkHashes(t, c)
	})
}

func snapshotBytes(t *testing.T, n *cluster.Node) []byte {
	t.Helper()
	var buf bytes.Buffer
	if err := n.State().Snapshot().Write(&buf); err != nil {
		t.Fatal(err)
	}
	return buf.Bytes()
}
