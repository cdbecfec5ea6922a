package fsm_test

import (
	"bytes"
	"encoding/binary"
	"testing"

	"github.com/leasehold/leasehold/fsm"
)

// FuzzApply applies arbitrary entries to a state that contains every kind of object. No entry may panic, break an invariant or
// have a different effect on another node (S19).
func FuzzApply(f *testing.F) {
	for _, e := range goldenLog(f) {
		f.Add(e)
	}
	f.Add([]byte{})
	f.Add([]byte{1, 0, 0, 48, 48})                              // no command, and trailing bytes
	f.Add([]byte{1, 0, 1, 0, 1, 1})                             // an empty Init
	f.Add([]byte{1, 0, 3, 2, 1, 10, 1, 11, 1, 30})              // empty Issue, Reserve and CreateToken
	f.Add([]byte{1, 0, 255, 255, 255, 255, 255, 255, 255, 127}) // very many commands

	base := snapshotOf(f, goldenWorld(f).s)
	f.Fuzz(func(t *testing.T, e []byte) {
		var states [2]*fsm.State
		var stopped [2]bool
		for i := range states {
			states[i] = fsm.New()
			if err := states[i].Restore(bytes.NewReader(base)); err != nil {
				t.Fatal(err)
			}

			index := states[i].Applied() + 1
			results, err := states[i].Apply(index, e)
			stopped[i] = err != nil
			if err == nil && (len(results) == 0) != emptyEntry(e) {
				t.Fatalf("%d results", len(results))
			}
			if err := states[i].CheckInvariants(); err != nil {
				t.Fatal(err)
			}
		}

		switch a, b := describe(states[0]), describe(states[1]); {
		case a != b:
			t.Fatalf("two nodes differ:\n%s", lineDiff(a, b))
		case stopped[0] != stopped[1]:
			t.Fatalf("one node stopped and the other did not: %v", stopped)
		}

		restored := fsm.New()
		if err := restored.Restore(bytes.NewReader(snapshotOf(t, states[0]))); err != nil {
			t.Fatal(err)
		}
		if a, b := describe(restored), describe(states[0]); a != b {
			t.Fatalf("restored, the state differs:\n%s", lineDiff(a, b))
		}
	})
}

// emptyEntry reports whether an entry is well formed, without commands and without trailing bytes.
func emptyEntry(e []byte) bool {
	if len(e) < 2 || e[0] != 1 || e[1] != 0 {
		return false
	}
	count, n := binary.Uvarint(e[2:])
	if n <= 0 || count != 0 {
		return false
	}
	_, m := binary.Varint(e[2+n:])
	return m > 0 && 2+n+m == len(e)
}

// FuzzRestore: an incomplete snapshot changes nothing, and a complete one gives a consistent state (S22).
func FuzzRestore(f *testing.F) {
	f.Add(snapshotOf(f, goldenWorld(f).s))
	f.Add(snapshotOf(f, fsm.New()))
	f.Add([]byte("LEASEHLD"))
	f.Fuzz(func(t *testing.T, data []byte) {
		s := newWorld(t).s
		before := hashOf(s)
		if err := s.Restore(bytes.NewReader(data)); err != nil {
			if after := hashOf(s); after != before {
				t.Errorf("a refused restore changed the state")
			}
			return
		}
		if again := snapshotOf(t, s); !bytes.HasPrefix(data, again) {
			t.Errorf("%d bytes restored come out as %d other bytes", len(data), len(again))
		}
	})
}
