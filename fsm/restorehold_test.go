package fsm_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// restoreCommands returns the commands by which a snapshot replaces a state in an epoch, with parts of size bytes.
func restoreCommands(t testing.TB, snapshot []byte, id string, epoch uint64, size int) (cmds []fsm.Command) {
	t.Helper()
	carrier := fsm.New()
	if err := carrier.Restore(bytes.NewReader(snapshot)); err != nil {
		t.Fatal(err)
	}
	var packed bytes.Buffer
	if err := carrier.Snapshot().Pack(&packed); err != nil {
		t.Fatal(err)
	}
	for packed.Len() > 0 {
		cmds = append(cmds, &command.StageRestore{Restore: id, Epoch: epoch, Part: uint64(len(cmds)), Data: bytes.Clone(packed.Next(size))})
	}
	return append(cmds, &command.CommitRestore{Restore: id, Epoch: epoch, Parts: uint64(len(cmds)), Reason: "test"})
}

// restore replaces w's state by a snapshot, as the leader does: in parts, with the commit alone in its entry.
func (w *world) restore(snapshot []byte, id string) error {
	for _, cmd := range restoreCommands(w.t, snapshot, id, w.epoch(), 500) {
		if r := w.one(cmd); r.Err != nil {
			return r.Err
		}
	}
	return nil
}

// rebase restores the present state over itself, which starts a hold.
func (m *model) rebase(w *world) error {
	var buf bytes.Buffer
	if err := w.s.Snapshot().Write(&buf); err != nil {
		return err
	}
	m.held = fmt.Sprintf("r%d", w.index)
	return w.restore(buf.Bytes(), m.held)
}

// mayNotEnd returns the expected error for a leader's command that ends leases, "" if it is allowed.
func (m *model) mayNotEnd(epoch uint64) string {
	switch {
	case epoch != m.epoch:
		return "newer leader"
	case m.held != "":
		return "nothing is destroyed until"
	}
	return ""
}

func (m *model) release(c *command.ReleaseHold) string {
	if m.held != "" && c.Restore != "" && c.Restore != m.held {
		return "belongs to another restore"
	}
	m.held = ""
	return ""
}

// holdCommand returns a command about restores.
func (s *script) holdCommand(verb string, a *args) fsm.Command {
	if verb == "release" {
		return &command.ReleaseHold{Restore: a.get("restore", "")}
	}
	return nil
}

// rebase restores the state that the command save has stored.
func (s *script) rebase(a *args) []string {
	if a.yes("save") {
		s.saved = snapshotOf(s.t, s.s)
		return []string{"saved"}
	}
	if err := s.restore(s.saved, a.word()); err != nil {
		return []string{err.Error()}
	}
	var out []string
	s.s.Read(func(v *fsm.View) {
		h := v.RestoreHold()
		out = append(out, fmt.Sprintf("held %s since=%s snapshot=%s lineage=%s seq=%d",
			h.Restore, since(h.Since), since(h.SnapshotNow), v.Lineage(), v.Seq()))
	})
	return out
}

// TestS10_ARestoreTakesNothingBack: however old a snapshot is, its restore never takes back log time, the number of commands
// (from which fencing indexes and job IDs are made), the index, or the policies' versions. The members stay the present ones.
func TestS10_ARestoreTakesNothingBack(t *testing.T) {
	w := newWorld(t)
	w.must(&command.PutPolicy{Name: "p", Text: "old"}, &command.PutNode{Id: "n1", ApiAddr: "http://old"})
	old := snapshotOf(t, w.s)
	w.advance(time.Hour)
	w.must(&command.PutPolicy{Name: "p", Text: "new"}, &command.PutNode{Id: "n1", ApiAddr: "http://new"}, &command.PutNode{Id: "n2"},
		&command.SetFeatureLevel{Level: 3}, &command.Epoch{Term: 7})
	for range 20 {
		w.issue(fmt.Sprintf("locks/a/%d", w.index), rootHash, time.Hour)
	}

	before := restoredCopy(t, w.s)
	var version uint64
	before.Read(func(v *fsm.View) { version = v.PolicyVersion("") })

	if err := w.restore(old, "r1"); err != nil {
		t.Fatal(err)
	}

	before.Read(func(was *fsm.View) {
		w.s.Read(func(v *fsm.View) {
			if v.Now() != was.Now() {
				t.Errorf("log time = %s, want %s as before", since(v.Now()), since(was.Now()))
			}
			if v.Seq() <= was.Seq() {
				t.Errorf("seq = %d, want more than the %d of before", v.Seq(), was.Seq())
			}
			if v.Epoch() != 7 {
				t.Errorf("epoch = %d, want 7", v.Epoch())
			}
			if v.FeatureLevel() != 3 {
				t.Errorf("feature level = %d, want 3", v.FeatureLevel())
			}
			if v.Index() < was.Index() {
				t.Errorf("index = %d, want at least the %d of before", v.Index(), was.Index())
			}

			if got := v.PolicyVersion(""); got <= version {
				t.Errorf("the policies have version %d, and had %d: a cache would take the old for the new", got, version)
			}
			if v.Policy("", "p").Text != "old" {
				t.Error("the policy is not the snapshot's")
			}

			n, _ := v.Node("n1")
			if n.APIAddr != "http://new" {
				t.Errorf("the address of n1 = %q, want that of now, http://new", n.APIAddr)
			}
			if len(v.Nodes()) != 2 {
				t.Errorf("the members are %+v, want the two of now", v.Nodes())
			}
			if v.Cluster().ID != was.Cluster().ID {
				t.Errorf("cluster = %q, want %q", v.Cluster().ID, was.Cluster().ID)
			}
			if v.RestoreHold().Cluster != "" {
				t.Errorf("the hold names the cluster %q, want none", v.RestoreHold().Cluster)
			}
		})
	})

	if before, after := w.index, w.s.Applied(); after < before {
		t.Errorf("index %d is applied, was %d", after, before)
	}

	held := hashOf(w.s)
	if err := w.restore(old, "r1"); err == nil {
		t.Error("two restores have one ID")
	}
	if hashOf(w.s) == held {
		t.Error("the hash does not count the commands that were refused") // the refused commands have sequence numbers too
	}
}

// TestS14_ARestoreFromAnotherClusterLeapsAhead: a restore into another cluster leaves room for commands that the lost cluster
// applied after the snapshot.
func TestS14_ARestoreFromAnotherClusterLeapsAhead(t *testing.T) {
	lost := newWorld(t)
	data := snapshotOf(t, lost.s)
	for i := range 50 {
		lost.issue(fmt.Sprintf("locks/a/%d", i), rootHash, time.Hour)
	}
	var seen uint64
	lost.s.Read(func(v *fsm.View) { seen = v.Seq() })

	w := bareWorld(t)
	init := initCommand()
	init.ClusterId = "c2"
	w.must(init, &command.Epoch{Term: 1})
	if err := w.restore(data, "r1"); err != nil {
		t.Fatal(err)
	}

	w.s.Read(func(v *fsm.View) {
		if v.Seq() < seen+1_000_000_000 {
			t.Errorf("commands are counted from %d, and the lost cluster had come to %d", v.Seq(), seen)
		}
		if v.Cluster().ID != "c1" {
			t.Errorf("cluster = %q, want c1", v.Cluster().ID)
		}
		if v.RestoreHold().Cluster != "c2" {
			t.Errorf("the hold names the cluster %q, want c2", v.RestoreHold().Cluster)
		}
	})

	var empty bytes.Buffer
	if err := fsm.New().Snapshot().Write(&empty); err != nil {
		t.Fatal(err)
	}
	if err := w.restore(empty.Bytes(), "r2"); err == nil || !strings.Contains(err.Error(), "uninitialized") {
		t.Errorf("the snapshot of nothing: got %v, want it refused as uninitialized", err)
	}
}

// TestS18_AnotherLineageStopsTheNode: a node stops if its state comes from a restore that the cluster does not have, or lacks one
// that the cluster has. The entry changes nothing.
func TestS18_AnotherLineageStopsTheNode(t *testing.T) {
	w := newWorld(t)
	w.must(&command.Lineage{})
	refuse := func(restore string) {
		t.Helper()
		before := hashOf(w.s)
		_, err := w.s.Apply(w.index+1, entry(t, w.now, &command.Tick{}, &command.Lineage{Restore: restore}, &command.PutPolicy{Name: "p"}))
		if err == nil || !strings.Contains(err.Error(), "with an empty storage.path") {
			t.Errorf("lineage %q: got %v, want the advice to start with an empty storage.path", restore, err)
		}
		if hashOf(w.s) != before {
			t.Errorf("lineage %q: the entry has changed the state", restore)
		}
		if w.s.Applied() != w.index {
			t.Errorf("lineage %q: index %d is applied, want %d", restore, w.s.Applied(), w.index)
		}
	}

	refuse("r1")
	if err := w.restore(snapshotOf(t, w.s), "r1"); err != nil {
		t.Fatal(err)
	}

	w.must(&command.Lineage{Restore: "r1"}, &command.ReleaseHold{})
	refuse("")
	refuse("r2")
}

// TestS18_ARestoreIsAllOrNothing: a commit needs all parts, in order, from its own epoch and undamaged. Otherwise it only drops
// the parts. A new leadership and an empty part drop them too.
func TestS18_ARestoreIsAllOrNothing(t *testing.T) {
	w := newWorld(t)
	cmds := restoreCommands(t, snapshotOf(t, w.s), "r1", 1, 60)
	parts := cmds[:len(cmds)-1]
	commit := cmds[len(parts)].(*command.CommitRestore)
	w.must(&command.PutPolicy{Name: "p", Text: "kept"})

	part := func(i int) *command.StageRestore { return proto.CloneOf(parts[i].(*command.StageRestore)) }
	bad := func(change func(*command.StageRestore)) fsm.Command {
		p := part(1)
		change(p)
		return p
	}

	if len(parts) < 3 {
		t.Fatalf("the snapshot is in %d parts: too few to show anything", len(parts))
	}
	flipped := part(1)
	flipped.Data[20] ^= 4

	for _, tt := range []struct {
		name    string
		cmds    []fsm.Command
		refused int // number of refused commands, including the commit
	}{
		{"nothing was staged", []fsm.Command{commit}, 1},
		{"the last part is missing", append(slices.Clone(parts[:len(parts)-1]), commit), 1},
		{"a part is left out", []fsm.Command{parts[0], parts[2], commit}, 2},
		{"a part comes twice", append(append([]fsm.Command{parts[0], parts[1]}, parts[1:]...),
			&command.CommitRestore{Restore: "r1", Epoch: 1, Parts: uint64(len(parts)) + 1}), 2},
		{"a part of another restore", []fsm.Command{parts[0], bad(func(p *command.StageRestore) { p.Restore = "r2" }), commit}, 2},
		{"a part of another epoch", []fsm.Command{parts[0], bad(func(p *command.StageRestore) { p.Epoch = 2 }), commit}, 2},
		{"a part without data", []fsm.Command{parts[0], bad(func(p *command.StageRestore) { p.Data = nil }), commit}, 2},
		{"a commit of another epoch",
			append(slices.Clone(parts), &command.CommitRestore{Restore: "r1", Epoch: 2, Parts: uint64(len(parts))}), 1},
		{"a damaged part", append(append([]fsm.Command{parts[0], flipped}, parts[2:]...), commit), 1},
		{"another leader came", append(slices.Clone(parts), &command.Epoch{Term: 1}, commit), 1},
		{"it was given up", append(slices.Clone(parts), &command.StageRestore{Epoch: 1}, commit), 1},
	} {
		for _, together := range []bool{false, true} {
			refused := 0
			for _, r := range w.entries(together, tt.cmds) {
				if r.Err != nil {
					refused++
				}
			}

			var kept bool
			w.s.Read(func(v *fsm.View) { kept = v.Policy("", "p") != nil && v.Lineage() == "" && v.RestoreHold() == nil })
			if refused != tt.refused {
				t.Errorf("%s, in one entry %v: %d commands were refused, want %d", tt.name, together, refused, tt.refused)
			}
			if !kept {
				t.Errorf("%s, in one entry %v: the state is not kept", tt.name, together)
			}
			w.must(&command.StageRestore{Epoch: 1})
			w.check()
		}
	}

	w.entries(true, cmds) // one entry for all has the same effect as one for each
	w.s.Read(func(v *fsm.View) {
		if v.Policy("", "p") != nil {
			t.Error("the policy that was written after the snapshot is still there")
		}
		if v.Lineage() != "r1" {
			t.Errorf("lineage = %q, want r1", v.Lineage())
		}
	})
	w.check()
}

// entries applies commands, either in one entry or each in its own.
func (w *world) entries(together bool, cmds []fsm.Command) (results []fsm.Result) {
	if together {
		return w.do(cmds...)
	}
	for _, cmd := range cmds {
		results = append(results, w.one(cmd))
	}
	return results
}

// TestS18_ASnapshotHoldsWhatWasStaged: a node that receives a snapshot in the middle of a restore also has the parts so far, and
// continues like the others.
func TestS18_ASnapshotHoldsWhatWasStaged(t *testing.T) {
	w := newWorld(t)
	cmds := restoreCommands(t, snapshotOf(t, w.s), "r1", 1, 60)
	w.must(cmds[:2]...)
	late := restoredCopy(t, w.s)
	w.must(cmds[2:]...)
	for i, cmd := range cmds[2:] {
		if _, err := late.Apply(w.index+uint64(i), entry(t, w.now, cmd)); err != nil {
			t.Fatal(err)
		}
	}
	if got, want := hashOf(late), hashOf(w.s); got != want {
		t.Errorf("the state differs:\n%s", lineDiff(describe(late), describe(w.s)))
	}
	if late.CheckInvariants() != nil {
		t.Error(late.CheckInvariants())
	}
}

// TestS23_TheHoldIsReplicated: the hold is part of the state: copies have it too, and it changes the hash.
func TestS23_TheHoldIsReplicated(t *testing.T) {
	w := newWorld(t)
	if err := w.restore(snapshotOf(t, w.s), "r1"); err != nil {
		t.Fatal(err)
	}

	held := hashOf(w.s)
	replica := restoredCopy(t, w.s)
	if hashOf(replica) != held {
		t.Error("a copy has another hash")
	}
	replica.Read(func(v *fsm.View) {
		switch h := v.RestoreHold(); {
		case h == nil:
			t.Error("a copy has no hold")
		case h.Reason != "test":
			t.Errorf("the reason of a copy's hold = %q, want test", h.Reason)
		case h.SnapshotIndex == 0:
			t.Errorf("a copy's hold lacks the snapshot's index: %+v", h)
		case h.Since == 0:
			t.Errorf("a copy's hold lacks its time: %+v", h)
		}
	})

	w.must(&command.ReleaseHold{})
	if hashOf(w.s) == held {
		t.Error("the hash does not show the hold")
	}
	w.s.Read(func(v *fsm.View) {
		if v.RestoreHold() != nil {
			t.Errorf("released: the hold is %+v, want none", v.RestoreHold())
		}
		if v.Lineage() != "r1" {
			t.Errorf("released: lineage = %q, want r1", v.Lineage())
		}
	})
}

// TestReleasingRousesTheLeader: releasing the hold wakes the leader.
func TestReleasingRousesTheLeader(t *testing.T) {
	w := newWorld(t)
	if err := w.restore(snapshotOf(t, w.s), "r1"); err != nil {
		t.Fatal(err)
	}
	for len(w.s.WakeUps()) > 0 {
		<-w.s.WakeUps()
	}
	switch r := w.one(&command.ReleaseHold{Restore: "r2"}); {
	case r.Err == nil || r.Err.Code != lease.Conflict:
		t.Errorf("a release of another restore: got %v, want a conflict", r.Err)
	case len(w.s.WakeUps()) > 0:
		t.Error("a release of another restore has roused the leader")
	}
	w.must(&command.ReleaseHold{Restore: "r1"})
	if len(w.s.WakeUps()) == 0 {
		t.Error("the leader is not roused")
	}
}
