package sim

import (
	"slices"
	"time"

	"github.com/leasehold/leasehold/test/sim/judge"
)

// leadership is a term of a leader that no fault hinders. The zero value stands for none.
type leadership struct {
	leader *life
	term   uint64
}

// watchLeader records log time, since leases live longer if it falls behind, and whether faults have hindered the leader.
func (w *world) watchLeader() {
	var before leadership
	for w.sleep(time.Second) {
		var now leadership
		if l := w.leader(); l != nil {
			w.site.noteKey(l)
			if w.hasSoundMajority(l) {
				now = leadership{l, l.node.Term()}
			}
			reading := judge.Reading{At: w.since(), LogTime: w.logTime(l.node.Now()), Steady: now.leader != nil && now == before}
			w.record(func(h *judge.History) { h.Clock = append(h.Clock, reading) })
		}
		before = now
	}
}

// hasSoundMajority reports whether a leader and enough of its followers are free of faults. It asks the disks and the network: a leader
// that commits nothing for a reason of its own must not be excused.
func (w *world) hasSoundMajority(leader *life) bool {
	sound := slices.DeleteFunc(w.up(), func(l *life) bool {
		linked := w.net.IsPerfect(leader.id, l.id) && w.net.IsPerfect(l.id, leader.id)
		return !linked || l.slow.Load() || l.disk.faulty() || !leader.votes(l.host) || l.node.LeaderID() != leader.id
	})
	return slices.Contains(sound, leader) && len(sound) > len(leader.members())/2
}

func (d *disk) faulty() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.stalled != nil || d.failing || d.full || d.failsReads || d.failsAppend || d.failsOverwrite
}
