package fsm

import (
	"strings"
	"time"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/journal"
	"github.com/leasehold/leasehold/fsm/table/leases"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// applyResume makes the caller of this command the creator. It uses two sequence numbers: the creator's calls carry the first
// one, and the lease gets the second, so that all later calls to the target, renewals too, have a higher fencing index.
func (c *core) applyResume(r *Result, cmd *command.Resume) {
	rec := c.leases.Get(cmd.Id)
	switch {
	case rec == nil:
		r.Err = lease.ErrRollingBack
		return
	case c.effectiveStatus(rec.Lease, c.now) > lease.Active:
		r.Err = c.keys.WhyEnded(cmd.Id)
		return
	case rec.Lease.Kind != lease.Target || rec.Lease.Generation > 0: // the secret is already in use
		r.Err = lease.ErrChanged
		return
	}
	l, deadline := *rec.Lease, c.now.Add(time.Duration(max(cmd.Timeout, 1)))
	if cmd.ExternalName != "" {
		if r.Err = c.leaveName(rec.Lease, cmd, deadline); r.Err != nil {
			return
		}
		l.SetCredential(cmd.ExternalName, cmd.Internal)
	}
	if cmd.ExternalName != "" || cmd.Fenced {
		c.keys.DisarmCreators(cmd.Id)
	}
	l.Fence = lease.Fence(c.seq)
	c.keys.ReplaceCreator(cmd.Id, l.Fence, deadline)
	r.Lease = &l
	c.seq++
	kept := l
	kept.Fence = l.Fence.AfterResume()
	c.replace(rec, &kept)
}

// leaveName gives the name of a lease's credential to a new lease, which ends at once. So the name is destroyed now, and again when
// its creators must have finished, but not before earliest.
func (c *core) leaveName(l *lease.Lease, cmd *command.Resume, earliest lease.Time) *lease.Error {
	if !strings.HasPrefix(cmd.LeftoverId, l.Path()+"/") || c.leases.Get(cmd.LeftoverId) != nil {
		return lease.Errorf(lease.Conflict, "lease ID %q is in use, or not below %q", cmd.LeftoverId, l.Path())
	}
	deadline := max(c.creatorDeadline(l), earliest)
	left := &lease.Lease{
		ID: cmd.LeftoverId, Source: l.Source, Request: l.Request, Status: lease.Pending, Seq: c.seq, Fence: lease.Fence(c.seq),
		IssueTime: c.now, ExpireTime: deadline,
	}
	left.With(lease.Details{Path: l.Path(), ExternalName: l.ExternalName(), Internal: cmd.LeftoverInternal, Labels: l.Labels()})
	c.keys.ReplaceCreator(left.ID, left.Fence, deadline)
	c.leases.Insert(left)
	c.end(c.leases.Get(left.ID), lease.CauseRenamed, 0, false)
	return nil
}

// creatorDeadline returns until when any creator of a lease may be at work, 0 if none is.
func (c *core) creatorDeadline(l *lease.Lease) lease.Time {
	if l.Status == lease.Pending && !c.keys.HasCreator(l.ID) {
		return l.ExpireTime
	}
	return c.keys.CreatorDeadline(l.ID)
}

// MayBeCreating reports whether a creator of a lease has not said that it is done. Its call may still reach the target.
func (v *View) MayBeCreating(l *lease.Lease) bool { return v.c.creatorDeadline(l) != 0 }

// leaseOfCreator returns the lease, provided that fence belongs to its latest creator.
func (c *core) leaseOfCreator(id string, fence lease.Fence) (*leases.Record, *lease.Error) {
	rec := c.leases.Get(id)
	if rec == nil {
		return nil, lease.ErrLeaseNotFound
	}
	// A lease whose earlier creators were disarmed loses its record when the last one is done.
	done := rec.Lease.Status == lease.Active && !c.keys.HasCreator(id) && c.level >= feature.FinishedCalls
	if done || c.keys.CreatorFence(rec.Lease) != fence {
		return nil, lease.ErrSuperseded
	}
	return rec, nil
}

func (c *core) applyComplete(r *Result, m *command.Complete) {
	rec, err := c.leaseOfCreator(m.Id, lease.Fence(m.Fence))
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
			l.Fence = lease.Fence(c.seq)
			c.replace(rec, &l)
		}
	default:
		c.abandonIntent(rec)
	}
	c.keys.CreatorDone(rec.Lease, c.now)
	r.Lease = rec.Lease
}

func (c *core) applyAbandon(r *Result, m *command.Abandon) {
	rec, err := c.leaseOfCreator(m.Id, lease.Fence(m.Fence))
	if err != nil {
		r.Err = err
		return
	}
	pending := c.effectiveStatus(rec.Lease, c.now) == lease.Pending
	if !m.Open || !pending {
		c.abandonIntent(rec)
	}
	c.keys.CreatorDone(rec.Lease, c.now)
	r.Lease = rec.Lease
	onlyCreator := lease.Fence(m.Fence) == rec.Lease.FirstFence() // so no other has been at the target
	if m.NothingCreated && c.level >= feature.NothingCreated && pending && !m.Open && onlyCreator {
		c.removeRevoked(rec, journal.Revoked, "")
	}
}

// abandonIntent makes the credential that the creator of an intent may have created due for destruction at once. Leases that
// became active are ended by other commands only.
func (c *core) abandonIntent(rec *leases.Record) {
	if rec.Lease.Status != lease.Active {
		c.end(rec, lease.CauseAbandoned, 0, false)
	}
}

// waitForCreators schedules another attempt if the credential was destroyed while a creator may still be at work, and reports
// whether it did.
func (c *core) waitForCreators(rec *leases.Record) bool {
	deadline := c.keys.CreatorDeadline(rec.Lease.ID)
	if deadline == 0 {
		return false
	}
	l, e := *rec.Lease, *rec.Lease.Ending
	e.Claim, e.NextAttempt = 0, max(deadline, c.now)
	l.Ending = &e
	c.replace(rec, &l)
	return true
}

// leaseOfKey returns the lease that the key's first call created, or nil if the key is new or missing. It clears the fields of k
// that the cluster's level does not have.
func (c *core) leaseOfKey(k *command.Idempotency) (*lease.Lease, *lease.Error) {
	if k != nil && c.level < feature.ShortLivedKeys {
		k.Ttl, k.Attempt = 0, 0
	}
	id, err := c.keys.Attempt(k, c.now)
	if id == "" {
		return nil, err
	}
	r := c.leases.Get(id)
	if r == nil || c.effectiveStatus(r.Lease, c.now) > lease.Active {
		return nil, c.keys.WhyEnded(id)
	}
	return r.Lease, nil
}

// KeySuperseded reports whether the client has made a later attempt with this key, which may be nil.
func (v *View) KeySuperseded(k *command.Idempotency) bool { return v.c.keys.Superseded(k, v.c.now) }

// RemembersKey reports whether an earlier request had this key, so that another one creates no lease.
func (v *View) RemembersKey(k *command.Idempotency) bool {
	return v.c.keys.Remembers(k, v.c.now) || v.c.locks.WaiterWithKey(k.GetKey()) != nil
}
