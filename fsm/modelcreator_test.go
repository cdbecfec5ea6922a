package fsm_test

import (
	"fmt"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// mCreator is the creator of a lease with an idempotency key.
type mCreator struct {
	fence         uint64
	until, before lease.Time // deadlines of this creator, and of all before it; 0: finished
	key           string     // set while the lease is an intent
}

func (mk *mCreator) mayWork() bool { return mk != nil && (mk.until != 0 || mk.before != 0) }

// applyCreator is the part of apply for commands about creators.
func (m *model) applyCreator(cmd fsm.Command, r fsm.Result) error {
	switch c := cmd.(type) {
	case *command.Resume:
		return m.resume(c, r)
	case *command.Complete:
		return wantErr(r, m.complete(c))
	case *command.Abandon:
		want := m.notCreator(c.Id, c.Fence)
		l := m.leases[c.Id]
		if want == "" {
			if !c.Open || m.effectiveStatus(l) != lease.Pending {
				m.abandon(l)
			}
			m.done(l)
		}
		return wantErr(r, want)
	}
	return fmt.Errorf("%T is not known to the model", cmd)
}

// whyEnded returns the expected error for a repeated call whose lease has ended.
func (m *model) whyEnded(id string) string {
	if mk := m.creators[id]; mk != nil && mk.key != "" {
		return "is being rolled back"
	}
	return "has ended"
}

func (m *model) resume(c *command.Resume, r fsm.Result) error {
	l := m.leases[c.Id]
	switch {
	case l == nil:
		return wantErr(r, "is being rolled back")
	case m.effectiveStatus(l) > lease.Active:
		return wantErr(r, m.whyEnded(c.Id))
	case l.kind != lease.Target || l.generation > 0:
		return wantErr(r, "changed meanwhile")
	}

	if err := wantErr(r, ""); err != nil {
		return err
	}
	if uint64(r.Lease.Fence)+1 != r.Seq {
		return fmt.Errorf("the fence is %d, want one below %d, which the lease keeps", r.Lease.Fence, r.Seq)
	}

	mk := m.creators[c.Id]
	if mk == nil {
		mk = new(mCreator)
		m.creators[c.Id] = mk
	}
	mk.fence, mk.before, mk.until = uint64(r.Lease.Fence), max(mk.before, mk.until), m.now.Add(time.Duration(c.Timeout))
	return nil
}

func (m *model) notCreator(id string, fence uint64) string {
	l := m.leases[id]
	if l == nil {
		return "lease not found"
	}
	last := l.seq
	if mk := m.creators[id]; mk != nil {
		last = mk.fence
	}
	if last != fence {
		return "has taken over"
	}
	return ""
}

func (m *model) complete(c *command.Complete) string {
	if want := m.notCreator(c.Id, c.Fence); want != "" {
		return want
	}
	l := m.leases[c.Id]
	switch m.effectiveStatus(l) {
	case lease.Pending:
		return m.activate(&command.Activate{Id: c.Id, Ttl: c.Ttl})
	case lease.Active:
	default:
		m.abandon(l)
	}
	m.done(l)
	return ""
}

// abandon makes the credential of an intent due for destruction at once. The lease may also have been active before. If it is
// being revoked, it is tried again, but the model does not always know whether it is.
func (m *model) abandon(l *mLease) {
	switch {
	case l.pending:
		l.abandoned, l.destroyAgainAt = true, 0
		m.end(l, false)
	case l.ending || l.irrevocable:
		l.destroyAgainAt = 0
		m.end(l, false)
	case l.dead:
		l.nextKnown = false
	}
}

func (m *model) done(l *mLease) {
	mk := m.creators[l.id]
	if mk == nil {
		return
	}
	mk.until = 0
	if !l.pending {
		mk.key = ""
	}
	if l.claim != 0 {
		mk.before = max(mk.before, m.now)
	}
	m.dropIfDone(l.id)
}

func (m *model) dropIfDone(id string) {
	if mk := m.creators[id]; mk != nil && !mk.mayWork() && mk.key == "" {
		delete(m.creators, id)
	}
}

// finish removes a lease whose credential was destroyed, unless a creator may create it again.
func (m *model) finish(l *mLease) {
	mk := m.creators[l.id]
	if !mk.mayWork() {
		m.gone(l)
		return
	}
	l.claim, l.destroyAgainAt = 0, max(mk.until, mk.before, m.now)
	l.next, l.nextKnown = l.destroyAgainAt, true
	m.settleNext(l)
}

// gone removes a lease. If it was an intent, its key is free again.
func (m *model) gone(l *mLease) {
	delete(m.leases, l.id)
	if mk := m.creators[l.id]; mk != nil && m.keys[mk.key].lease == l.id {
		delete(m.keys, mk.key)
	}
	delete(m.creators, l.id)
}

// forgetDone forgets the creators whose deadlines have passed: an attempt that begins now is the last one needed.
func (m *model) forgetDone(l *mLease) {
	l.destroyAgainAt = 0
	mk := m.creators[l.id]
	if mk == nil {
		return
	}
	for _, at := range []*lease.Time{&mk.until, &mk.before} {
		if *at <= m.now {
			*at = 0
		}
	}
	m.dropIfDone(l.id)
}

// creatorCommand returns a command of a current or former creator.
func (g *generator) creatorCommand() fsm.Command {
	id := g.id(g.pick([]string{targetMnt, targetMnt, childMount}))
	fence := uint64(7)
	if l := g.m.leases[id]; l != nil {
		fence = l.seq
	}
	if mk := g.m.creators[id]; mk != nil && g.IntN(5) > 0 {
		fence = mk.fence
	}
	switch g.IntN(6) {
	case 0, 1:
		return &command.Resume{Id: id, Timeout: int64(30 * time.Second)}
	case 2:
		return &command.Abandon{Id: id, Fence: fence, Open: g.IntN(2) == 0}
	default:
		return &command.Complete{Id: id, Fence: fence, Ttl: []int64{0, 0, int64(time.Minute)}[g.IntN(3)]}
	}
}
