package sim

import (
	"context"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/leasehold/leasehold/cluster"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/test/sim/judge"
)

// majorityLost destroys all nodes but one, which may have been cut off for a while. The operator follows docs/operate/lost-majority.md.
// For the judge, that is the restore of a snapshot from the time of the cut.
var majorityLost = fault{"the majority lost", false, func(_ context.Context, n *nemesis) (stop func()) {
	w := n.s.world
	a := w.actor("recover", n.rng.Uint64())
	a.alone(func() {
		kept := judge.Call{Sent: w.since()}
		wrongClock := slices.ContainsFunc(w.hosts, func(h *host) bool { return h.wall.Load() != 0 })
		if w.fragile || wrongClock || !w.whole() {
			return
		}
		survivor := pick(a.rng, w.hosts)
		a.tell("%s is cut off", survivor.id)
		n.cuts(survivor.id, true, true, true)
		a.wait(0, pick(a.rng, []time.Duration{time.Millisecond, 10 * time.Second}))
		kept.Got, kept.Settled = w.since(), w.since() // a leader that is cut off still appends to its log
		for _, l := range w.up() {
			w.crash(l, true, 0)
		}
		n.cuts(survivor.id, true, true, false)
		a.recoverMajority(survivor, kept)
		stop = func() {}
	})
	if stop != nil {
		w.steps.Go(func() {
			a.wait(0, 10*time.Second)
			a.release()
		})
	}
	return stop
}}

func (a *actor) recoverMajority(survivor *host, kept judge.Call) {
	a.tell("all nodes but %s are lost", survivor.id)
	a.fragile = true
	for i, h := range a.hosts {
		if h != survivor {
			h.disk, h.new = newDisk(rand.New(rand.NewPCG(a.rng.Uint64(), uint64(i)))), true
		}
	}
	a.sim.mu.Lock()
	clear(a.hist.Results)
	a.sim.mu.Unlock()

	if err := a.startRecovered(survivor); err != nil {
		a.find(judge.Healed, nil, "%s cannot be recovered: %v", survivor.id, err)
		return
	}
	recovery := judge.Call{Sent: kept.Got, Got: a.since(), Settled: a.since()}
	a.count("recoveries of a lost majority")

	if !a.awaitHealed(leadLimit, 200*time.Millisecond, func() bool { return a.leader() != nil }) {
		a.find(judge.Healed, nil, "there is no leader after the recovery")
	}
	a.restored(judge.Restore{Call: recovery, Snapshot: kept, LostMajority: true})
	a.awaitHealed(levelLimit, time.Second, a.whole) // other faults need three members
}

// startRecovered does what "operator raft recover" does, and starts the node. The request is a real file.
func (a *actor) startRecovered(h *host) (err error) {
	if h.dataDir, err = os.MkdirTemp("", "leasehold-sim-"); err != nil {
		return err
	}
	defer func() {
		os.RemoveAll(h.dataDir)
		h.dataDir = ""
	}()

	identity, _ := json.Marshal(h.disk.identity) // never fails for this type
	if err := os.WriteFile(filepath.Join(h.dataDir, "identity.json"), identity, 0o600); err != nil {
		return err
	}
	if _, err := cluster.RequestRecovery(a.ending, h.dataDir, nil, time.Now()); err != nil {
		return err
	}

	if err := a.boot(h); err != nil {
		return err
	}
	a.at(h.id).state.Read(func(v *fsm.View) {
		if v.RestoreHold() == nil {
			err = errors.New("it has no hold")
		}
	})
	return err
}
