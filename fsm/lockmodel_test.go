package fsm_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// lockModel is one semaphore as its users see it: who may believe to hold it, and who waits.
type lockModel struct {
	limit int
	slots []modelSlot
	queue []modelSlot
}

type modelSlot struct {
	id    string
	until lease.Time // when the slot or the wait ends
	ended bool       // by somebody else
}

// settle is what has happened by now.
func (m *lockModel) settle(now lease.Time) {
	over := func(p modelSlot) bool { return p.until <= now }
	m.slots, m.queue = slices.DeleteFunc(m.slots, over), slices.DeleteFunc(m.queue, over)
	for ; len(m.queue) > 0 && len(m.slots) < m.limit; m.queue = m.queue[1:] {
		m.slots = append(m.slots, modelSlot{id: m.queue[0].id, until: now.Add(lockTTL)})
	}
}

// step makes up a command, and follows it.
func (m *lockModel) step(chance *rand.Rand, now lease.Time, id string) fsm.Command {
	switch n := chance.IntN(10); {
	case n < 5 || len(m.slots) == 0:
		wait := time.Duration(chance.IntN(3)) * 25 * time.Second
		if len(m.slots) < m.limit || wait > 0 {
			m.queue = append(m.queue, modelSlot{id: id, until: now.Add(max(wait, 1))})
		}
		cmd := acquire(id, rootHash, wait)
		cmd.Limit = uint32(m.limit)
		return cmd
	case n == 5 && len(m.queue) > 0:
		i := chance.IntN(len(m.queue))
		id, m.queue = m.queue[i].id, slices.Concat(m.queue[:i], m.queue[i+1:])
		return &command.Leave{Id: "mutex/" + id}
	}

	p := &m.slots[chance.IntN(len(m.slots))]
	switch chance.IntN(4) {
	case 0:
		p.ended = true
		return release(p.id, "another")
	case 1:
		if !p.ended {
			p.until = now.Add(lockTTL)
		}
		return &command.Renew{Id: "mutex/" + p.id}
	}
	p.until = now
	return release(p.id, rootHash)
}

// TestS28_LocksFollowTheirModel: after each entry of random histories the holders are those of the model, so there are never more
// than the limit, also by the path that does not wait (python-zk/kazoo#214), and the order is kept. Fencing tokens only grow.
func TestS28_LocksFollowTheirModel(t *testing.T) {
	for seed := range uint64(30) {
		chance := rand.New(rand.NewPCG(seed, 28))
		w, m := newWorld(t), &lockModel{limit: 1 + chance.IntN(3)}
		w.must(&command.SetFeatureLevel{Level: feature.Locks}, lockMountCommand())
		tokens, highest := map[string]uint64{}, uint64(0)
		for step := range 150 {
			w.advance(time.Duration(chance.IntN(4)*chance.IntN(4)) * time.Second)
			expire := &command.Expire{Epoch: 1}
			for _, p := range m.slots {
				if l := w.lease("mutex/" + p.id); l != nil {
					expire.Leases = append(expire.Leases, &command.Ref{Id: l.ID, Generation: uint64(l.Generation)})
				}
			}

			m.settle(w.now)
			w.do(expire, m.step(chance, w.now, fmt.Sprint("a/", step)))
			m.settle(w.now)

			var got, want []string
			l, before, taken := w.lockAt("mutex/a"), highest, map[int]bool{}
			for _, h := range l.Holders {
				switch known, ok := tokens[h.LeaseID]; {
				case ok && known != h.FencingToken:
					t.Fatalf("seed %d step %d: the fencing token of %+v has changed from %d", seed, step, h.LockSlot, known)
				case !ok && h.FencingToken <= before:
					t.Fatalf("seed %d step %d: the new holder %+v has no fencing token above %d", seed, step, h.LockSlot, before)
				case taken[h.Number]:
					t.Fatalf("seed %d step %d: the slot of %+v is taken twice", seed, step, h.LockSlot)
				}
				got, highest = append(got, h.LeaseID), max(highest, h.FencingToken)
				tokens[h.LeaseID], taken[h.Number] = h.FencingToken, true
			}

			for _, p := range m.slots {
				if !p.ended {
					want = append(want, "mutex/"+p.id)
				}
			}
			slices.Sort(got)
			slices.Sort(want)
			if !slices.Equal(got, want) {
				t.Fatalf("seed %d step %d: holders %q, want %q; lock %+v, model %+v", seed, step, got, want, l, m)
			}
			if len(got)+len(l.Blocked) != len(m.slots) {
				t.Fatalf("seed %d step %d: %d slots are in use, want %d; lock %+v, model %+v", seed, step, len(got)+len(l.Blocked), len(m.slots), l, m)
			}
			if l.Waiters != len(m.queue) {
				t.Fatalf("seed %d step %d: %d waiters, want %d; lock %+v, model %+v", seed, step, l.Waiters, len(m.queue), l, m)
			}

			if chance.IntN(40) == 0 {
				if err := w.s.Restore(bytes.NewReader(snapshotOf(t, w.s))); err != nil {
					t.Fatal(err)
				}
			}
		}

		w.check()
	}
}
