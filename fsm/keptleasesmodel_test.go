package fsm_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// savedState is a snapshot with the sequence number of its last command.
type savedState struct {
	data []byte
	seq  uint64
}

// TestS33_InRandomHistories restores one of the last few snapshots now and then, and compares the result with the state from before.
func TestS33_InRandomHistories(t *testing.T) {
	restores := 0
	for seed := range uint64(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { restores += restoreAtRandom(t, rand.New(rand.NewPCG(seed, 7))) })
	}

	if restores < 20 {
		t.Errorf("only %d restores were accepted, which proves little", restores)
	}
}

// restoreAtRandom plays one history, and returns how many restores it has checked.
func restoreAtRandom(t *testing.T, chance *rand.Rand) (restores int) {
	w := bareWorld(t)
	h := newHistory(t, chance, w.s)

	var saved []savedState
	for step := range 500 {
		cmds := h.next()
		w.index++
		if _, err := w.s.Apply(w.index, entry(t, h.now, cmds...)); err != nil {
			break
		}

		var level uint32
		var seq uint64
		w.s.Read(func(v *fsm.View) { level, seq, w.now = v.FeatureLevel(), v.Seq(), v.Now() })
		if len(h.planned) > 0 || level < feature.KeptLeases {
			continue
		}

		if chance.IntN(15) == 0 {
			saved = append(saved, savedState{snapshotOf(t, w.s), seq})
		}
		if len(saved) > 0 && chance.IntN(20) == 0 {
			if w.checkRestore(saved[max(0, len(saved)-1-chance.IntN(3))], fmt.Sprint("kept", step)) {
				restores++
			}
		}
	}
	return restores
}

// checkRestore restores a snapshot, and returns false if that is refused. It compares the leases at once, and again when all jobs have
// swept.
func (w *world) checkRestore(from savedState, id string) bool {
	before, restored := w.loadedCopy(), w.loadedCopy()
	if restored.one(restored.stageKeeping(from.data, id)).Err != nil {
		return false
	}
	restored.check()
	restored.wantKeptLeases(before, from.seq)

	// The history goes on from the restored state, which must not depend on whether a node has replayed the log or loaded a snapshot.
	w.must(w.stageKeeping(from.data, id))
	if hashOf(w.s) != hashOf(restored.s) {
		w.t.Fatalf("%s: the nodes differ:\n%s", id, lineDiff(describe(w.s), describe(restored.s)))
	}
	w.must(&command.ReleaseHold{})

	before.releaseAndSweep()
	restored.releaseAndSweep()
	restored.check()
	restored.wantKeptLeases(before, from.seq)
	return true
}

// loadedCopy returns the world of a node that starts from a snapshot of this one.
func (w *world) loadedCopy() *world {
	return &world{t: w.t, s: restoredCopy(w.t, w.s), now: w.now, index: w.index}
}

// releaseAndSweep ends the hold, and takes all jobs to the end of their sweeps.
func (w *world) releaseAndSweep() {
	w.must(&command.ReleaseHold{})
	for {
		var open []*lease.Job
		w.s.Read(func(v *fsm.View) { open = v.SweepingJobs(1) })
		if len(open) == 0 {
			return
		}
		w.sweep(open[0].ID, 100)
	}
}

// wantKeptLeases compares the leases with those of a world in which the snapshot with this sequence number was not restored.
func (w *world) wantKeptLeases(before *world, snapshotSeq uint64) {
	now, livesNow := w.allLeases()
	earlier, livedEarlier := before.allLeases()

	for id, was := range earlier {
		is, shouldLive := now[id], livedEarlier[id] && was.Seq <= snapshotSeq
		switch {
		case livesNow[id] != shouldLive:
			w.t.Fatalf("%s is valid: %t, want %t", id, livesNow[id], shouldLive)
		case shouldLive && is.ExpireTime != was.ExpireTime:
			w.t.Fatalf("%s ends at %s, want %s", id, since(is.ExpireTime), since(was.ExpireTime))
		case is == nil && was.Kind == lease.Target && (was.Ending == nil || !was.Ending.StillValid):
			w.t.Fatalf("%s is lost, so its credential is never destroyed", id)
		}
	}
}

// allLeases returns the leases of all namespaces by ID, and which of them have not ended.
func (w *world) allLeases() (all map[string]*lease.Lease, lives map[string]bool) {
	all, lives = map[string]*lease.Lease{}, map[string]bool{}
	w.s.Read(func(v *fsm.View) {
		for _, ns := range append(v.Namespaces(), v.Namespace("")) {
			v.Ascend(ns.ID, "", func(l *lease.Lease) bool {
				all[l.ID], lives[l.ID] = l, v.EffectiveStatus(l, v.Now()) <= lease.Active
				return true
			})
		}
	})
	return all, lives
}
