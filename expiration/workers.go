package expiration

import (
	"context"
	"slices"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/fair"
	"github.com/leasehold/leasehold/internal/lease"
)

// call is an attempt with its share of InProgress.CallLimit, from the proposal of its claim until its result is committed.
type call struct {
	Claim
	share *fair.Share
	begun lease.Time // when its worker started
}

// claim proposes attempts and starts a worker for each that is granted. If the response is lost, the claimed leases are due again
// when the claim times out or a new leader takes over.
func (r *run) claim(ctx context.Context, claims []Claim, timeout time.Duration) {
	// The slots are taken before the claims are granted, so that no plan in between gives them to others.
	cmd := &command.Claim{Epoch: r.Epoch(), Timeout: int64(timeout)}
	var calls []*call
	for _, c := range claims {
		// The claims of other tenants in the same plan may have taken the room.
		share := r.busy.CallLimit.TryAcquire(fair.BackgroundOf(c.Tenant), 1)
		if share == nil {
			continue
		}
		calls = append(calls, &call{Claim: c, share: share})

		cmd.Ids = append(cmd.Ids, c.ID)
		r.busy.Leases[c.ID] = true
		r.busy.LastClaim.note(c.Tenant, c.MountID)
		r.takeSlot(c.Endpoint)
	}
	r.busy.Claiming = true

	r.propose(ctx, cmd, func(res fsm.Result, err error) {
		r.busy.Claiming = false

		// The state may have changed since the plan, so the log may grant only some of the claims.
		granted := map[string]*lease.Lease{}
		if err == nil {
			// Leases that a job's rate has postponed have left the queue, so they are progress too.
			r.noteProgress(len(res.Leases) > 0 || res.Count > 0)
			for _, l := range res.Leases {
				granted[l.ID] = l
			}
		}

		// A claim that was not granted gives its slot back.
		for _, c := range calls {
			if l := granted[c.ID]; l != nil {
				r.beginAttempt(c.Claim)
				r.noteTurn(l)
				r.startWorker(ctx, c, l, timeout)
			} else {
				r.release(c)
			}
		}
	})
}

// beginAttempt tells the mount's rate, the endpoint's lock-out and its circuit breaker that the attempt at a claimed lease begins.
func (r *run) beginAttempt(c Claim) {
	if c.Rated {
		used := r.rate(c.MountID)
		now := r.Now()
		used.Calls.add(now, 1)

		// A credential that a batch has disabled was counted then.
		if !r.busy.lockOut(c.Endpoint).Counted[c.ID] {
			used.Credentials.add(now, 1)
		}
	}

	if lo := r.busy.LockOuts[c.Endpoint]; lo != nil {
		lo.Yield = false
		delete(lo.Counted, c.ID)
	}

	if c.Probe {
		r.target(c.Endpoint).beginProbe(c.ID, r.Now())
	}
}

// startWorker starts the task that makes the attempt at a claimed lease.
func (r *run) startWorker(ctx context.Context, c *call, l *lease.Lease, claimTimeout time.Duration) {
	c.begun = r.Now()
	r.quickCalls = append(r.quickCalls, c)
	a := attempt{run: r, lease: l, claimTimeout: claimTimeout, earlierEnds: slices.Clone(r.unrecordedEnds)}

	r.tasks.Add(1)
	go func() {
		defer r.tasks.Done()
		result := r.revoke(ctx, a)

		r.done <- func() {
			r.endCall(c)
			r.release(c)
			r.noteAttempt(result)
		}
	}()
}

// release frees the slot of a lease whose attempt has ended, or whose claim was not granted.
func (r *run) release(c *call) {
	delete(r.busy.Leases, c.ID)
	r.freeSlot(c.Endpoint)
	c.share.Release()
}

// noteSlow frees the workers of calls that have become slow.
func (r *run) noteSlow(now lease.Time) {
	for len(r.quickCalls) > 0 && r.quickCalls[0].begun.Add(slowAfter) <= now {
		r.busy.Slow[r.quickCalls[0].Tenant]++
		r.quickCalls = r.quickCalls[1:]
	}
}

// endCall updates the counts after a call has ended. A call that is not among the quick ones was slow.
func (r *run) endCall(c *call) {
	at := slices.Index(r.quickCalls, c)
	if at < 0 {
		decrement(r.busy.Slow, c.Tenant)
		return
	}
	r.quickCalls = slices.Delete(r.quickCalls, at, at+1)
}
