package lessor

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/engines"
)

const (
	// waitGrace is how long after the end of a wait a call expects the log to say so.
	waitGrace = 3 * time.Second
	// fastShare is by how much log time may run faster than a holder's clock: 1 part in 100.
	fastShare = 100
)

// ErrWaitCutOff ends the wait of a call whose node stops or has lost the leader.
var ErrWaitCutOff = lease.Errorf(lease.Uncertain, "the wait was interrupted, and a lease may have been granted: "+
	"repeat the call with the same Idempotency-Key. An unclaimed lease expires on its own")

// acquired is a lease with a slot, as one call got it.
type acquired struct {
	plan     *plannedIssue // the latest one; never nil
	lease    *lease.Lease  // an intent if the plan has a target; nil if its role has lost max_holders meanwhile
	slot     *fsm.LockSlot
	waited   time.Duration // by this call
	from     lease.Time    // the end of that wait, from which its caller may count
	warnings []string
}

// takeLock serves a request for a lock.
func (l *Lessor) takeLock(ctx context.Context, r engines.Request, p *plannedIssue) (*Issued, error) {
	got, err := l.acquire(ctx, r, p)
	if err != nil {
		return nil, err
	}
	l.metrics.lockWait.Observe(got.waited.Seconds())
	left := got.lease.Remaining(got.from)
	out := l.issued(p.mount, got.lease, map[string]any{
		"fencing_token": got.slot.FencingToken, "slot": got.slot.Number, "limit": p.plan.Exclusive.Limit,
		"ttl_ms": left.Milliseconds(), "waited_ms": (got.waited - got.waited/fastShare).Milliseconds(),
	}, got.from, p.plan.Warnings, got.warnings)
	out.Duration = left // not rounded up
	return out, nil
}

// acquire gets a lease with a slot, and waits for it as long as the plan allows. If a wait ends without a lease, it asks again: the
// state machine then says why, or puts the request back into the queue.
func (l *Lessor) acquire(ctx context.Context, r engines.Request, p *plannedIssue) (*acquired, error) {
	if r.Earlier.LeaseID != "" && !p.plan.Target { // an earlier attempt may have been granted the lock
		if got, _ := l.grantOf(p, r.Earlier.LeaseID); got != nil {
			return got, nil
		}
	}
	first, wait := r.Earlier.Asked, l.waitLeft(p, r.Earlier.Asked)
	for again := false; ; again = true {
		cmd, err := l.acquireCommand(p, wait, again)
		if err != nil {
			return nil, err
		}
		cmd.Followed = wait > 0 && r.Earlier.Continuable
		if !again {
			cmd.Replaces = r.Earlier.LeaseID
		}
		request := leaseRequest(r, p.grant)
		request.Keyed = request.Keyed || cmd.Replaces != ""
		res, warnings, err := l.quotas.Propose(ctx, cmd, request)
		var got *acquired
		switch {
		case err != nil:
		case !res.Waiting:
			got = &acquired{plan: p, lease: res.Lease, slot: res.Slot, from: res.Now, warnings: append(res.Cap.Warnings(), warnings...)}
			if res.Slot != nil && !res.Repeated { // under an earlier leader
				got.waited = res.Slot.Waited
			}
		default:
			got, err = l.awaitGrant(ctx, p, wait)
		}
		if (ctx.Err() != nil && (err == nil || lease.CodeOf(err) == lease.Uncertain)) || err == ErrWaitCutOff {
			l.leave(ctx, p.grant)
			return nil, ErrWaitCutOff
		}
		if err != nil {
			return nil, err
		}
		if res.Waiting && r.Reauthorize != nil {
			if err := r.Reauthorize(); err != nil {
				l.leave(ctx, p.grant)
				return nil, err
			}
		}
		if got != nil {
			return got, nil
		}
		if first == 0 {
			first = res.Now
		}
		wait = l.waitLeft(p, first)
		if p, err = l.planAgain(ctx, r); err != nil {
			return nil, err
		}
		if p.plan.Exclusive == nil {
			return &acquired{plan: p}, nil
		}
	}
}

// waitLeft returns how long a request may still wait. first is when it first asked, 0 if it has not.
func (l *Lessor) waitLeft(p *plannedIssue, first lease.Time) time.Duration {
	if first == 0 {
		return p.plan.Exclusive.Wait
	}
	return max(p.plan.Exclusive.Wait-l.replica.Now().Sub(first), 0)
}

// planAgain plans a request that has waited. It gets another ID, since the last one may have had a lease.
func (l *Lessor) planAgain(ctx context.Context, r engines.Request) (*plannedIssue, error) {
	var mount *lease.Mount
	l.replica.Read(func(v *fsm.View) { mount = v.Mount(r.Mount.ID) })
	if mount == nil || mount.Path != r.Mount.Path {
		return nil, engines.NoRoute(r.Mount.Path + r.Path)
	}
	return l.planIssue(ctx, r)
}

func (l *Lessor) acquireCommand(p *plannedIssue, wait time.Duration, again bool) (cmd *command.Acquire, err error) {
	cmd = &command.Acquire{Grant: p.grant, Limit: uint32(p.plan.Exclusive.Limit), Wait: int64(wait), Again: again}
	if p.plan.Target {
		cmd.ExternalName, cmd.Deadline = p.externalName(), int64(l.intentDeadline)
		cmd.Internal, err = l.sealInternal(p.grant.Id, p.plan.Internal)
	}
	return cmd, err
}

// awaitGrant waits until the request for a lease has left the queue. The result is nil if it has no valid lease then.
func (l *Lessor) awaitGrant(ctx context.Context, p *plannedIssue, wait time.Duration) (got *acquired, err error) {
	ctx, cancel := context.WithTimeout(ctx, wait+waitGrace)
	defer cancel()
	for waits := true; waits && err == nil; {
		changed, stop := l.replica.State.WatchLease(p.grant.Id)
		if got, waits = l.grantOf(p, p.grant.Id); waits {
			select {
			case <-changed:
			case <-ctx.Done():
				err = ErrWaitCutOff
			}
		}
		stop()
	}
	return got, err
}

// grantOf returns the valid lease that a waiter was granted, or nil, and whether it is still in the queue.
func (l *Lessor) grantOf(p *plannedIssue, id string) (got *acquired, waits bool) {
	now := l.replica.Now()
	l.replica.Read(func(v *fsm.View) {
		if waits = v.Waits(id); waits {
			return
		}
		switch le, slot := v.Lease(id), v.LockSlot(id); {
		case le == nil:
		case le.Kind == lease.Target:
			got = &acquired{plan: p, lease: le}
		case slot != nil && v.EffectiveStatus(le, max(now, v.Now())) == lease.Active:
			got = &acquired{plan: p, lease: le, slot: slot, waited: slot.Waited, from: max(le.IssueTime, le.LastRenewal)}
			if ttl := le.Remaining(got.from); le.Generation == 0 && ttl < le.TTL {
				got.warnings = (&lease.Cap{Wanted: le.TTL, Limit: ttl}).Warnings()
			}
		}
	})
	return got, waits
}

// leave takes back a request whose caller gets no lease. If that fails, its wait or its lease runs out.
func (l *Lessor) leave(ctx context.Context, g *command.Grant) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), waitGrace)
	defer cancel()
	if _, err := l.replica.Propose(ctx, &command.Leave{Id: g.Id, Idempotency: g.Idempotency}); err != nil {
		l.log.Debug("a waiter that has left stays in the queue", "path", g.Path, "err", err)
	}
}

// BreakLock ends the leases of the lock at a path and frees their slots at once, although the holders may still be at work. A
// fencing token other than 0 limits that to one slot. It returns the number of slots.
func (l *Lessor) BreakLock(ctx context.Context, ns, path string, fencingToken uint64) (int, error) {
	if err := lease.CheckPath(path); err != nil {
		return 0, lease.Invalidf("invalid path: %v", err)
	}
	cmd := &command.BreakLock{Namespace: ns, Path: path, FencingToken: fencingToken}
	if err := l.replica.CheckLevel(cmd); err != nil {
		return 0, err
	}
	res, err := l.replica.Propose(ctx, cmd)
	return res.Count, err
}
