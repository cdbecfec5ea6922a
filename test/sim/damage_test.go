package sim

import (
	"bytes"
	"slices"
	"time"
)

// bitFlips returns a scenario in which a bit flips on the disk of a stopped node. The node either does not go on, and gets an empty
// disk as its message says, or it is made the leader and has to bring a new member up to date.
func bitFlips(flip func(d *disk)) func(*nemesis, *life, []*life) {
	return func(n *nemesis, _ *life, rest []*life) {
		h := rest[0].host
		n.snapshotTwice(rest[0])
		n.stop(h)
		flip(h.disk)
		h.damaged = true
		if !n.expectWhole("after a bit flipped") || !h.damaged {
			return
		}
		n.promote(h)
		n.join()
	}
}

// flipped returns a copy of b in which one random bit differs. Other disks share b.
func (d *disk) flipped(b []byte) []byte {
	if b = bytes.Clone(b); len(b) > 0 {
		b[d.rng.IntN(len(b))] ^= 1 << d.rng.IntN(8)
	}
	return b
}

// flipInEntry changes one of the last entries. Most of these are newer than the snapshots, and are applied again.
func flipInEntry(d *disk) {
	index := d.last() - uint64(d.rng.IntN(12))
	if d.logs[index] == nil {
		index = d.last()
	}
	e := *d.logs[index]
	switch part := d.rng.IntN(8); {
	case part == 0:
		e.AppendedAt = time.Unix(0, e.AppendedAt.UnixNano()^1<<d.rng.IntN(62))
	case part == 1 || len(e.Data) == 0:
		e.Term ^= 1 << d.rng.IntN(8)
	case part == 2:
		e.Extensions = d.flipped(e.Extensions)
	default:
		e.Data = d.flipped(e.Data)
	}
	d.logs[index] = &e
}

// flipInSnapshot changes the newest snapshot.
func flipInSnapshot(d *disk) {
	if len(d.snaps) > 0 {
		d.snaps = slices.Clone(d.snaps)
		d.snaps[0].data = d.flipped(d.snaps[0].data)
	}
}

// flipInVote changes the term or the vote.
func flipInVote(d *disk) {
	key := []string{"CurrentTerm", "LastVoteTerm", "LastVoteCand"}[d.rng.IntN(3)]
	if d.kv[key] != nil {
		d.kv[key] = d.flipped(d.kv[key])
	}
}
