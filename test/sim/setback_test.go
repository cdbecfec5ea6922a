package sim

import (
	"context"
	"maps"
	"slices"
	"time"
)

// reportsLimit is the time in which all members learn the state of a disk: every two seconds, the leader asks and tells them.
const reportsLimit = 5 * time.Second

// image returns a copy of the disk's current contents, like a backup of the machine.
func (d *disk) image() *disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	old := newDisk(d.fork())
	old.lies, old.forgets, old.serial = d.lies, d.forgets, d.serial
	old.logs, old.kv, old.snaps = maps.Clone(d.logs), maps.Clone(d.kv), slices.Clone(d.snaps)
	old.clock, old.notes, old.identity = d.clock, d.notes, d.identity
	return old
}

// setBackDisk replaces a node's disk by an older image, while the leader is down and the third node lacks what only these two
// have acknowledged since. No other fault starts until the node has asked the others about the last state of its disk.
func setBackDisk(ctx context.Context, n *nemesis) func() {
	leader := n.s.leader()
	if leader == nil || n.s.fragile || n.overlapping {
		return nil
	}

	rest := n.others(leader.id)
	n.rng.Shuffle(len(rest), func(i, k int) { rest[i], rest[k] = rest[k], rest[i] })
	victim, witness := n.s.at(rest[1]), n.s.at(rest[0])
	if victim == nil || witness == nil {
		return nil
	}

	old := victim.disk.image()
	if !n.s.serves() { // in an idle cluster, the others would know of nothing that the image lacks
		return nil
	}

	began := n.s.since()
	n.sleep(ctx, reportsLimit, reportsLimit+time.Second)
	if n.s.since() < began+reportsLimit {
		return nil
	}
	if n.s.leader() != leader || n.s.at(victim.id) != victim || n.s.at(witness.id) != witness {
		return nil
	}

	n.cuts(witness.id, true, true, true)
	n.sleep(ctx, 500*time.Millisecond, 2*time.Second)

	n.s.fragile = true
	n.s.crash(leader, false, 5*time.Second+time.Duration(n.rng.Int64N(int64(5*time.Second))))
	n.s.crash(victim, false, 100*time.Millisecond)
	victim.host.disk = old
	if n.s.opts.bug == votesOld {
		n.s.crash(witness, false, 100*time.Millisecond)
		witness.host.disk.notes = [2][]byte{}
	}

	n.cuts(witness.id, true, true, false)
	n.sleep(ctx, 2*time.Second, 3*time.Second)
	return func() {}
}
