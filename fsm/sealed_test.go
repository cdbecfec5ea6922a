package fsm_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/seal"
)

// sealedBy returns text in the form that the state sees after encryption with a data key of that version.
func sealedBy(version uint32, text string) []byte {
	nonce := sha256.Sum256(fmt.Appendf(nil, "%d %s", version, text))
	blob := binary.BigEndian.AppendUint32([]byte{1}, version)
	return append(append(blob, nonce[:28]...), text...)
}

// plainOf returns the text of a sealed value.
func plainOf(blob []byte) string { return string(blob[seal.Overhead:]) }

// sealedValues stores five sealed values, one in each possible place: in two leases, a mount and an audit device.
func sealedValues(w *world, version uint32) {
	device := auditDevice("a1", "file/")
	device.Key = sealedBy(version, "audit")
	g := reserve("db/creds/x/1", rootHash, time.Hour)
	g.Internal, g.Grant.Data = sealedBy(version, "internal"), sealedBy(version, "data")
	plain := grant("locks/a/1", rootHash, time.Hour)
	plain.Data = sealedBy(version, "lock")
	w.must(device, g, &command.Activate{Id: "db/creds/x/1"}, &command.Issue{Grant: plain},
		&command.PutEntry{MountId: targetMnt, Key: "config", Value: sealedBy(version, "config")})
}

// outdated returns commands for all values that must be re-encrypted, with the new version.
func outdated(s *fsm.State, version uint32) (list []*command.Resealed) {
	s.Read(func(v *fsm.View) {
		for from, end := (fsm.SealedCursor{}), false; !end; {
			from, end = v.EachOutdated(from, 2, func(o fsm.SealedValue) bool {
				list = append(list, &command.Resealed{Kind: uint32(o.Kind), Id: o.ID, Key: o.Key, Seen: []byte(seal.Mark(o.Value)),
					Value: sealedBy(version, plainOf(o.Value))})
				return len(list)%2 == 0
			})
		}
	})
	return list
}

func sealChange(s *fsm.State) (change fsm.SealChange) {
	s.Read(func(v *fsm.View) {
		if c := v.Cluster().SealChange; c != nil {
			change = *c
		}
	})
	return change
}

func left(s *fsm.State) (n int) {
	s.Read(func(v *fsm.View) { n = v.Outdated() })
	return n
}

// TestSealKeyChange: all values encrypted with older data keys are found and replaced, whatever happens in between, and the
// change of the key finishes only when none are left.
func TestSealKeyChange(t *testing.T) {
	w := newWorld(t)
	sealedValues(w, 1)

	use := &command.UseSealKey{Seen: []byte("wrapped"), Keyring: []byte("anew"), DataKey: 2}
	w.must(use)
	if r := w.one(use); r.Err == nil || r.Err.Code != lease.Conflict {
		t.Errorf("a second call that saw the same: got %v, want a conflict", r.Err)
	}

	change := sealChange(w.s)
	if change.Total != 5 {
		t.Fatalf("the change has %d values in all, want 5", change.Total)
	}
	if change.Clear != 0 {
		t.Fatalf("the change is clear since %d, want it not to be yet", change.Clear)
	}
	if left(w.s) != 5 {
		t.Fatalf("%d values are left to be resealed, want 5", left(w.s))
	}

	w.must(&command.Issue{Grant: func() *command.Grant { // its creation was under way when the key changed
		g := grant("locks/b/1", rootHash, time.Minute)
		g.Data = sealedBy(1, "late")
		return g
	}()})
	anew := outdated(w.s, 2)
	switch r := w.one(&command.FinishSealKey{Change: change.ID}); {
	case len(anew) != 6:
		t.Fatalf("%d outdated values were found, want 6", len(anew))
	case r.Err == nil:
		t.Fatal("an early end of the change was accepted")
	}

	old := anew[0].Seen
	anew[0].Seen = []byte("another")
	switch r := w.must(&command.Reseal{Values: anew})[0]; {
	case r.Count != 5:
		t.Errorf("one of 6 has changed: %d were replaced, want 5", r.Count)
	case left(w.s) != 1:
		t.Errorf("one of 6 has changed: %d are left, want 1", left(w.s))
	}

	anew[0].Seen = old
	r := w.must(&command.Reseal{Values: anew})[0]
	switch got := sealChange(w.s); {
	case r.Count != 1:
		t.Errorf("the last one: %d were replaced, want 1", r.Count)
	case left(w.s) != 0:
		t.Errorf("the last one: %d are left, want 0", left(w.s))
	case got.Clear != r.Seq:
		t.Errorf("the last one: the change is clear since %d, want %d", got.Clear, r.Seq)
	}

	w.s.Read(func(v *fsm.View) {
		l := v.Lease("db/creds/x/1")
		entry, _ := v.Entry(targetMnt, "config")
		got := []string{plainOf(l.Internal()), plainOf([]byte(l.Data)), plainOf([]byte(v.Lease("locks/a/1").Data)), plainOf(entry),
			plainOf(v.AuditDevices()[0].Key)}
		if want := "[internal data lock config audit]"; fmt.Sprint(got) != want {
			t.Errorf("got %v, want %s", got, want)
		}
	})

	w.must(&command.FinishSealKey{Change: change.ID})
	switch got := sealChange(w.s); {
	case got.Finished != w.now:
		t.Errorf("got %+v, want it finished at %v", got, w.now)
	case got.ID != change.ID:
		t.Errorf("the finished change has the ID %v, want %v", got.ID, change.ID)
	}
	if err := w.s.CheckInvariants(); err != nil {
		t.Error(err)
	}
}

// TestSealingAnewIsNoChange: a caller that read a value before it was re-encrypted, once or twice, may replace it. A caller that
// read it before it was written again may not.
func TestSealingAnewIsNoChange(t *testing.T) {
	version := func(w *world) (seen []byte) {
		w.s.Read(func(v *fsm.View) { seen = v.EntryVersion(targetMnt, "config") })
		return seen
	}
	for name, rounds := range map[string]int{"once": 1, "twice": 2} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.must(&command.PutEntry{MountId: targetMnt, Key: "config", Value: sealedBy(1, "old")})
			seen := [][]byte{version(w)}

			keyring := []byte("wrapped")
			for i := range rounds {
				next := fmt.Appendf(nil, "ring %d", i)
				w.must(&command.UseSealKey{Seen: keyring, Keyring: next, DataKey: uint32(i + 2)},
					&command.Reseal{Values: outdated(w.s, uint32(i+2))})
				keyring, seen = next, append(seen, version(w))
				w.reload()
			}

			for _, s := range seen {
				if r := w.one(&command.SwapEntry{MountId: targetMnt, Key: "config", Seen: s, Value: sealedBy(3, "new")}); r.Err != nil {
					t.Errorf("seen %x: %v", s, r.Err)
				}
				r := w.one(&command.SwapEntry{MountId: targetMnt, Key: "config", Seen: s, Value: sealedBy(3, "newer")})
				if !errors.Is(r.Err, lease.ErrChanged) {
					t.Errorf("seen %x, and replaced since: got %v, want ErrChanged", s, r.Err)
				}
				w.must(&command.PutEntry{MountId: targetMnt, Key: "config", Value: sealedBy(1, "old")})
				w.must(&command.Reseal{Values: outdated(w.s, uint32(rounds+1))})
			}
		})
	}
}

// reload replaces w's state by one restored from its snapshot.
func (w *world) reload() {
	w.t.Helper()
	want := hashOf(w.s)
	s := fsm.New()
	if err := s.Restore(bytes.NewReader(snapshotOf(w.t, w.s))); err != nil {
		w.t.Fatal(err)
	}
	switch err := s.CheckInvariants(); {
	case err != nil:
		w.t.Fatalf("restored: %v", err)
	case hashOf(s) != want:
		w.t.Fatalf("restored: hash %s, want %s", hashOf(s), want)
	}
	w.s = s
}
