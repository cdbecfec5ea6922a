package fsm_test

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// TestAllReplicatedStateHasARow: whatever the golden logs and random histories put into a field of the state or of a table comes
// back from a snapshot, and so is part of the hash. A field that they never fill fails too, since nothing is known about it.
func TestAllReplicatedStateHasARow(t *testing.T) {
	filled := map[string]bool{}
	apply := func(s *fsm.State, e []byte) {
		if _, err := s.Apply(s.Applied()+1, e); err != nil {
			t.Fatal(err)
		}
	}
	look := func(s *fsm.State) {
		news := false
		for name, value := range s.Parts() {
			field := strings.Split(name, ".")[0] // the fields of a plain value count as one
			news = news || (value != "" && !filled[field])
			filled[field] = filled[field] || value != ""
		}
		if news {
			if err := s.CheckRows(); err != nil {
				t.Fatal(err)
			}
		}
	}

	for _, dir := range goldenDirs {
		s := fsm.New()
		for _, e := range append(readLog(t, dir), nil) { // the last one is malformed
			apply(s, e)
			look(s)
		}
	}

	w := newWorld(t) // only below level 3 does a job wait for another
	w.target("db/creds/app/1", rootHash, time.Hour)
	for range 2 {
		job := w.must(&command.OpenJob{Selector: &command.Selector{Kind: uint32(lease.SelectPrefix), Value: "db"}})[0].Job
		w.must(&command.Sweep{Job: job.ID, Limit: 10, Epoch: w.epoch()})
	}
	look(w.s)

	for seed := range uint64(40) {
		s := fsm.New()
		h := newHistory(t, rand.New(rand.NewPCG(seed, 4)), s)
		for i := range historyLength {
			cmds := h.next()
			apply(s, entry(t, h.now, cmds...))
			if i%10 == 0 {
				look(s)
			}
		}
	}

	for field, ever := range filled {
		if !ever {
			t.Errorf("no history fills %s: its command needs a row in historyCommands, or it needs a reason in localParts", field)
		}
	}
}
