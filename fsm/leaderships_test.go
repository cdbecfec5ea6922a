package fsm_test

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
)

// TestLeaderships: the record of past leaderships is at the beginning of every snapshot. It stays when an operator restores
// another state, since raft's log continues.
func TestLeaderships(t *testing.T) {
	w := newWorld(t)
	w.must(&command.Leadership{Term: 1, First: 1, Appended: 10}, &command.Leadership{Term: 2, First: 5, Appended: 20},
		&command.Leadership{Term: 2, First: 5, Appended: 20})
	want := []fsm.Leadership{
		{Term: 1, First: 1, Appended: 10, Recorded: w.s.Applied()}, {Term: 2, First: 5, Appended: 20, Recorded: w.s.Applied()},
	}
	known := func() (list []fsm.Leadership) {
		w.s.Read(func(v *fsm.View) { list = v.Leaderships() })
		return list
	}
	if got := known(); !slices.Equal(got, want) {
		t.Fatalf("got %v, want %v", got, want)
	}

	old := snapshotOf(t, w.s)
	for i := range len(old) {
		got, err := fsm.LeadershipsIn(old[:i])
		if errors.Is(err, io.ErrUnexpectedEOF) {
			continue
		}
		if err != nil || !slices.Equal(got, want) {
			t.Fatalf("from the first %d bytes: got %v, %v, want %v", i, got, err, want)
		}
		break
	}
	if _, err := fsm.LeadershipsIn(bytes.Repeat([]byte("x"), 100)); err == nil || errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("from what is no snapshot: got %v, want another error", err)
	}

	w.must(&command.Leadership{Term: 3, First: 9, Appended: 30})
	if err := w.restore(old, "r1"); err != nil {
		t.Fatal(err)
	}
	if got := known(); len(got) != 3 {
		t.Errorf("after a restore: got %v, want all three", got)
	}

	for i := range 2000 {
		w.must(&command.Leadership{Term: 4, First: uint64(10 + i)})
	}
	switch got := known(); {
	case len(got) != 1000:
		t.Errorf("got %d leaderships, want the last 1000", len(got))
	case got[999].First != 2009:
		t.Errorf("the last leadership begins at %d, want 2009", got[999].First)
	}
}

// TestS18_Compare: Compare keeps the state at its place in the log, whatever is applied afterwards.
func TestS18_Compare(t *testing.T) {
	w := newWorld(t)
	w.issue("locks/a/1", rootHash, 1e9)
	w.must(&command.Compare{})
	w.must(&command.Compare{})
	want := hashOf(w.s)
	w.issue("locks/a/2", rootHash, 1e9)
	if got := (<-w.s.ToCompare()).Hash(nil); got != want {
		t.Errorf("got %s, want the state at the last Compare, %s", got, want)
	}
	select {
	case <-w.s.ToCompare():
		t.Error("a state is kept that nobody compares any more")
	default:
	}
}
