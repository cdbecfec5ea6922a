package fsm

import (
	"time"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/journal"
	"github.com/leasehold/leasehold/lease"
)

// creator is the caller that may create a lease's credential at the target. Without an Idempotency-Key, that is always the caller
// that reserved the lease, and no record is needed. With a key, several callers may follow each other, also under different
// leaders, and a target that ignores fencing indexes may still execute the requests of earlier ones. So only the result of the
// latest creator counts. A credential that is destroyed while any of them may be at work is destroyed once more when all must
// have finished.
type creator struct {
	fence        uint64     // the fencing index that it was given
	until        lease.Time // its deadline; 0: it has finished
	earlierUntil lease.Time // the latest deadline of all earlier creators
	key          string     // set while the lease is an intent: the key becomes free again if the lease never becomes active
}

// done reports whether m holds nothing that must be kept.
func (m creator) done() bool { return m.until == 0 && m.earlierUntil == 0 && m.key == "" }

func (c *core) putCreator(id string, m creator) {
	if m.done() {
		c.creators.Delete(id)
	} else {
		c.creators.Set(id, m)
	}
}

// addCreator records the first creator of an intent that has a key.
func (c *core) addCreator(l *lease.Lease, k *command.Idempotency) {
	if len(k.GetKey()) > 0 && c.level >= levelOfCreators {
		c.putCreator(l.ID, creator{fence: l.Fence, until: l.ExpireTime, key: string(k.Key)})
	}
}

// whyEnded returns the error for a repeated call whose lease has ended. If the lease never became active, the key becomes free
// when everything that may have been created for it is destroyed.
func (c *core) whyEnded(id string) *lease.Error {
	if m, _ := c.creators.Get(id); m.key != "" {
		return lease.ErrRollingBack
	}
	return lease.Errorf(lease.Conflict, "the lease %q that this Idempotency-Key made has ended", id)
}

// applyResume makes the caller of this command the creator. It uses two sequence numbers: the creator's calls carry the first
// one, and the lease gets the second, so that all later calls to the target, renewals too, have a higher fencing index.
func (c *core) applyResume(r *Result, cmd *command.Resume) {
	rec := c.leases.Get(cmd.Id)
	switch {
	case rec == nil:
		r.Err = lease.ErrRollingBack
		return
	case c.effectiveStatus(rec.Lease, c.now) > lease.Active:
		r.Err = c.whyEnded(cmd.Id)
		return
	case rec.Lease.Kind != lease.Target || rec.Lease.Generation > 0: // the secret is already in use
		r.Err = lease.ErrChanged
		return
	}
	m, _ := c.creators.Get(cmd.Id)
	m.fence, m.earlierUntil = c.seq, max(m.earlierUntil, m.until)
	m.until = c.now.Add(time.Duration(max(cmd.Timeout, 1)))
	c.putCreator(cmd.Id, m)
	l := *rec.Lease
	l.Fence = c.seq
	r.Lease = &l
	c.seq++
	kept := l
	kept.Fence = c.seq
	c.replace(rec, &kept)
}

// leaseOfCreator returns the lease, provided that fence belongs to its latest creator.
func (c *core) leaseOfCreator(id string, fence uint64) (*record, *lease.Error) {
	rec := c.leases.Get(id)
	if rec == nil {
		return nil, lease.ErrLeaseNotFound
	}
	last := rec.Lease.Seq
	if m, ok := c.creators.Get(id); ok {
		last = m.fence
	}
	if last != fence {
		return nil, lease.ErrSuperseded
	}
	return rec, nil
}

// creatorDone records that the creator of a lease makes no more calls to the target. If an attempt to destroy the credential is
// running, the creator may have created it again afterwards, so another attempt must follow.
func (c *core) creatorDone(l *lease.Lease) {
	m, ok := c.creators.Get(l.ID)
	if !ok {
		return
	}
	m.until = 0
	if l.Status == lease.Active {
		m.key = ""
	}
	if l.Ending != nil && l.Ending.Claim != 0 {
		m.earlierUntil = max(m.earlierUntil, c.now)
	}
	c.putCreator(l.ID, m)
}

func (c *core) applyComplete(r *Result, m *command.Complete) {
	rec, err := c.leaseOfCreator(m.Id, m.Fence)
	if err != nil {
		r.Err = err
		return
	}
	switch c.effectiveStatus(rec.Lease, c.now) {
	case lease.Pending:
		if r.Err = c.activate(r, rec, m.Internal, time.Duration(m.Ttl)); r.Err != nil {
			return
		}
	case lease.Active:
		if len(m.Internal) > 0 {
			l := *rec.Lease
			l.SetCredential(l.ExternalName(), m.Internal)
			l.Fence = c.seq
			c.replace(rec, &l)
		}
	default:
		c.abandonIntent(rec)
	}
	c.creatorDone(rec.Lease)
	r.Lease = rec.Lease
}

func (c *core) applyAbandon(r *Result, m *command.Abandon) {
	rec, err := c.leaseOfCreator(m.Id, m.Fence)
	if err != nil {
		r.Err = err
		return
	}
	pending := c.effectiveStatus(rec.Lease, c.now) == lease.Pending
	if !m.Open || !pending {
		c.abandonIntent(rec)
	}
	c.creatorDone(rec.Lease)
	r.Lease = rec.Lease
	// Only the first creator has the lease's own number as its fence, so no other has been at the target.
	if m.NothingCreated && c.level >= LevelOfNothingCreated && pending && !m.Open && m.Fence == rec.Lease.Seq {
		c.removeRevoked(rec, journal.Revoked)
	}
}

// abandonIntent makes the credential that the creator of an intent may have created due for destruction at once. Leases that
// became active are ended by other commands only.
func (c *core) abandonIntent(rec *record) {
	if rec.Lease.Status != lease.Active {
		c.end(rec, lease.CauseAbandoned, 0, false)
	}
}

// waitForCreators schedules another attempt if the credential was destroyed while a creator may still be at work, and reports
// whether it did.
func (c *core) waitForCreators(rec *record) bool {
	m, _ := c.creators.Get(rec.Lease.ID)
	if m.until == 0 && m.earlierUntil == 0 {
		return false
	}
	l, e := *rec.Lease, *rec.Lease.Ending
	e.Claim, e.NextAttempt = 0, max(m.until, m.earlierUntil, c.now)
	l.Ending = &e
	c.replace(rec, &l)
	return true
}

// forgetDoneCreators forgets the creators of a lease whose deadlines have passed. An attempt that begins now is the last one
// needed.
func (c *core) forgetDoneCreators(id string) {
	m, ok := c.creators.Get(id)
	if !ok {
		return
	}
	if m.until <= c.now {
		m.until = 0
	}
	if m.earlierUntil <= c.now {
		m.earlierUntil = 0
	}
	c.putCreator(id, m)
}

// forgetCreator forgets the creator of a lease that is gone. If the lease never became active, its key is free again.
func (c *core) forgetCreator(id string) {
	m, ok := c.creators.Delete(id)
	if !ok || m.key == "" {
		return
	}
	if i, ok := c.idem.Get(m.key); ok && i.leaseID == id {
		c.dropIdempotent(i)
	}
}
