package lessortest

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// retryAfter is the pause after a failed attempt.
const retryAfter = 10 * time.Second

// Settle does what the leader's duties would have done by now: it expires leases, processes jobs, and makes one attempt at
// each revocation that is due, until nothing is due.
func (w *World) Settle() {
	w.t.Helper()
	ctx := context.Background()

	// The limit makes duties that never come to an end fail the test, which would otherwise hang.
	for range 100_000 {
		busy, err := w.step(ctx)
		if err != nil {
			w.t.Errorf("the leader's duties: %v", err)
			return
		}
		if !busy {
			return
		}
	}
	w.t.Error("the leader's duties find no end")
}

// Lead carries out the leader's duties in the background, until the test ends or the returned function is called. Work
// that becomes due because the clock was moved waits for the next wake-up (see fsm.State.WakeUps).
//
// Stopping interrupts an attempt at a target, as the loss of leadership does, so the lease may keep its claim.
func (w *World) Lead() (stop func()) { return w.lead(w.step) }

// LeadWithoutInterruption carries out the leader's duties as Lead does, but stopping waits for the result of an attempt that has begun. So
// no target may hang.
func (w *World) LeadWithoutInterruption() (stop func()) {
	return w.lead(func(ctx context.Context) (bool, error) { return w.step(context.WithoutCancel(ctx)) })
}

// lead calls step in a goroutine until stop is called or the test ends.
func (w *World) lead(step func(context.Context) (busy bool, err error)) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})

	go func() {
		defer close(done)
		for {
			// Work until nothing is due or a step fails, and then wait for new work. An error is not reported: tests make proposals fail on
			// purpose.
			for busy, err := true, error(nil); busy && err == nil && ctx.Err() == nil; {
				busy, err = step(ctx)
			}

			select {
			case <-ctx.Done():
				return
			case <-w.State.WakeUps():
			}
		}
	}()

	stop = sync.OnceFunc(func() {
		cancel()
		<-done
	})
	w.t.Cleanup(stop)
	return stop
}

// step does a limited part of the duties and reports whether there was anything to do.
func (w *World) step(ctx context.Context) (busy bool, err error) {
	now, term := w.Clock.Now(), w.Proposer.Term()
	var expire []*command.Ref
	var claim []string
	var sweep []*lease.Job
	tick := false

	// Collect what is due. A lease that has not ended yet is due to expire, and one that has ended is due for an attempt.
	w.State.Read(func(v *fsm.View) {
		tick = v.Undrained(now) || (v.LocksDue() != 0 && v.LocksDue() <= now)
		sweep = v.SweepingJobs(10)
		for _, mount := range v.DueMounts(now) {
			v.Due(mount, now, func(le *lease.Lease) bool {
				if le.Ending == nil {
					expire = append(expire, &command.Ref{Id: le.ID, Generation: uint64(le.Generation)})
				} else {
					claim = append(claim, le.ID)
				}
				return len(expire)+len(claim) < 100
			})
		}
	})

	switch {
	case tick:
		_, err = w.Proposer.Propose(ctx, &command.Tick{})
	case len(sweep) > 0:
		_, err = w.Proposer.Propose(ctx, &command.Sweep{Epoch: term, Job: sweep[0].ID, Limit: 100})
	case len(expire) > 0:
		_, err = w.Proposer.Propose(ctx, &command.Expire{Epoch: term, Leases: expire})
	case len(claim) > 0:
		err = w.attempt(ctx, term, claim)
	default:
		return false, nil
	}
	return true, err
}

// attempt claims leases and destroys their credentials, one by one.
func (w *World) attempt(ctx context.Context, term uint64, ids []string) error {
	res, err := w.Proposer.Propose(ctx, &command.Claim{Epoch: term, Ids: ids, Timeout: int64(time.Minute)})
	if err != nil {
		return err
	}

	// ErrChanged means that the claim is no longer the lease's present one, so the outcome does not count.
	for _, le := range res.Leases {
		if _, err := w.Proposer.Propose(ctx, w.outcome(ctx, le)); err != nil && !errors.Is(err, lease.ErrChanged) {
			return err
		}
	}
	return nil
}

// outcome makes one attempt and returns the command that records it.
func (w *World) outcome(ctx context.Context, le *lease.Lease) fsm.Command {
	warning, err := w.destroy(ctx, le)
	if err == nil {
		return &command.Finish{Id: le.ID, Claim: le.Ending.Claim, Warning: warning.Text, Minor: warning.Minor,
			StillValid: warning.StillValid}
	}
	return &command.Fail{Id: le.ID, Claim: le.Ending.Claim, Error: err.Error(), RetryAfter: int64(retryAfter),
		Permanent: backend.IsPermanent(err)}
}

// destroy asks the target to destroy the credential of a claimed lease, and returns the target's warning.
func (w *World) destroy(ctx context.Context, le *lease.Lease) (lease.Warning, error) {
	var m *lease.Mount
	w.State.Read(func(v *fsm.View) { m = v.Mount(le.MountID) })
	if m == nil {
		return lease.Warning{}, errors.New("the lease has no mount")
	}

	target, ok := w.Backends.WithCalls(w.Calls).Target(m.Type)
	if !ok {
		return lease.Warning{}, errors.New("the mount has no target")
	}

	internal, err := w.Barrier.OpenInternal(le)
	if err != nil {
		return lease.Warning{}, err
	}

	d := &backend.Destruction{
		LeaseID: le.ID, ExternalName: le.ExternalName(), Role: le.Role, Mount: m, Generation: uint64(le.Generation),
		Fence: lease.Fence(le.Ending.Claim), Attempt: le.Ending.Attempts + 1, ExpireTime: le.ExpireTime.Std(),
		Internal: internal, Store: w.Barrier.Store(m.ID), Rollback: le.Ending.Cause == lease.CauseAbandoned, Now: w.Clock.Now(),
	}
	err = target.Destroy(ctx, d)
	return d.Warning, err
}
