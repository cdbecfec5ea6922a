package expiration

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/backoff"
	"github.com/leasehold/leasehold/internal/lease"
)

// run is the scheduler's memory during one leadership.
//
// Whatever may block, which is every proposal and every call to a target, runs in a goroutine of its own, called a task. Only the
// loop in Scheduler.Run changes the fields of run, so they need no lock. A task that has ended sends a callback through done, and
// the loop calls it to process the task's result.
type run struct {
	Config
	metrics   *metrics
	throttled *throttleWatch // shared with Scheduler.Throttled, which other goroutines call
	busy      InProgress     // the work under way, and what else the plan has to obey

	tasks sync.WaitGroup // the tasks that are running
	done  chan func()    // the callbacks of tasks that have ended

	quickCalls []*call      // the running calls that are not slow yet, the oldest first
	lastTurn   uint64       // the highest value in busy.Turns so far
	jobs       sweepingJobs // the source of busy.Jobs

	unrecordedEnds   []chan struct{} // one for each proposal whose ends are not in the audit log yet (see expectEnds)
	unrecordedSweeps []func()        // the records that wait for an outstanding Expire (see afterExpire)

	failedProposals int        // the number of pauses since the last committed proposal
	pausedUntil     lease.Time // no plan is made before this time
}

// runCallbacks calls first, and then the callbacks of all other tasks that have ended by now, so that one plan is enough for all of them.
func (r *run) runCallbacks(first func()) {
	first()
	for {
		select {
		case callback := <-r.done:
			callback()
		default:
			return
		}
	}
}

// step makes a plan, starts what it contains and returns how long to sleep.
func (r *run) step(ctx context.Context) time.Duration {
	now := r.Now()
	if now < r.pausedUntil {
		return min(r.pausedUntil.Sub(now), tick)
	}

	todo := r.plan(now)
	r.start(ctx, &todo)

	if todo.Wake > now {
		return min(todo.Wake.Sub(now), tick)
	}

	// Whatever is due now is under way or waits for a slot, and the loop wakes when a task ends.
	return tick
}

// plan brings r.busy up to date and decides what to do at now.
func (r *run) plan(now lease.Time) Todo {
	// TakeRequestedRetries locks the state, so it must not be called inside Read.
	requested := r.State.TakeRequestedRetries()
	r.probeRecovered(now)
	r.noteSlow(now)
	r.forgetIdleRates(now)

	var todo Todo
	r.State.Read(func(v *fsm.View) {
		r.updateTargets(now, v, requested)
		r.updateLockOuts(v)
		r.forgetTurns(v)
		r.jobs.walk(v)
		r.busy.Jobs = r.jobs.oldest(v)
		todo = Plan(now, v, &r.busy)
	})

	r.busy.LastExpire.merge(todo.LastExpire)
	r.busy.LastSweep = todo.LastSweep
	r.busy.LastRetry = todo.LastRetry
	r.busy.LastReport = todo.LastReport
	return todo
}

// start begins everything in a plan, and waits for none of it.
func (r *run) start(ctx context.Context, todo *Todo) {
	if len(todo.Expire) > 0 {
		r.expire(ctx, todo.Expire)
	}
	for _, b := range todo.Batches {
		r.startBatch(ctx, b)
	}
	if len(todo.Claim) > 0 {
		r.claim(ctx, todo.Claim, todo.ClaimTimeout)
	}
	for _, sweep := range todo.Sweeps {
		r.sweep(ctx, sweep)
	}
	if todo.Tick {
		r.busy.Ticking = true
		r.propose(ctx, &command.Tick{}, func(fsm.Result, error) { r.busy.Ticking = false })
	}
	if todo.Retry != nil {
		r.retry(ctx, todo.Retry)
	}
	if todo.Report != nil {
		r.report(ctx, todo.Report)
	}
}

// propose commits cmd in a task of its own. The loop then calls onResult.
func (r *run) propose(ctx context.Context, cmd fsm.Command, onResult func(fsm.Result, error)) {
	r.tasks.Add(1)
	go func() {
		defer r.tasks.Done()
		res, err := r.commit(ctx, cmd)

		r.done <- func() {
			if err != nil {
				r.Log.Debug("proposal", "command", cmd.ProtoReflect().Descriptor().Name(), "err", err)
			}

			// An ordinary refusal by the state machine shows that this node can commit, so it is no reason to pause.
			cannotCommit := err != nil && (isUnconfirmed(err) || errors.Is(err, lease.ErrStaleEpoch))
			r.noteProgress(!cannotCommit)

			onResult(res, err)
		}
	}()
}

// commit proposes cmd unless ctx has ended.
func (r *run) commit(ctx context.Context, cmd fsm.Command) (fsm.Result, error) {
	if err := ctx.Err(); err != nil {
		return fsm.Result{}, err
	}
	return r.Proposer.Propose(ctx, cmd)
}

// isUnconfirmed reports whether err says that a proposal did not reach the state machine, or that nobody knows whether it did.
func isUnconfirmed(err error) bool {
	code := lease.CodeOf(err)
	return code == lease.Unavailable || code == lease.Uncertain
}

// noteProgress makes the loop pause after a proposal that had no effect. It does not guess whether a proposal was applied: the next plan
// looks at the state.
//
// The pause grows only while proposals cannot be committed. After one that is committed but changes nothing, it is always firstPause,
// because propose has reset the count before the callback reports the lack of progress.
func (r *run) noteProgress(progressed bool) {
	if progressed {
		r.failedProposals = 0
		return
	}

	r.pausedUntil = r.Now().Add(backoff.Delay(firstPause, longPause, r.failedProposals))
	r.failedProposals++
}

// expire proposes the end of leases that are past their expire time.
func (r *run) expire(ctx context.Context, refs []*command.Ref) {
	r.busy.Expiring = true
	markRecorded := r.expectEnds()

	r.propose(ctx, &command.Expire{Epoch: r.Epoch(), Leases: refs}, func(res fsm.Result, err error) {
		defer markRecorded()
		r.busy.Expiring = false

		if err == nil {
			// If no lease has ended, all were renewed or ended in the meantime, or log time does not advance. Without a pause
			// the loop would spin in the last case.
			r.noteProgress(res.Count > 0)

			r.metrics.observeExpired(res.Ended, r.Now())
			r.Log.Debug("leases expired", "count", res.Count)
			r.recordEnded(res, lease.CauseExpired, 0)
		}

		r.recordSweeps()
	})
}

// sweep proposes the next step of a revocation job.
func (r *run) sweep(ctx context.Context, sweep *command.Sweep) {
	sweep.Epoch = r.Epoch()
	r.busy.Sweeps[sweep.Job]++
	markRecorded := r.expectEnds()

	r.propose(ctx, sweep, func(res fsm.Result, err error) {
		decrement(r.busy.Sweeps, sweep.Job)

		job := res.Job
		swept := err == nil && job != nil
		r.afterExpire(func() {
			defer markRecorded()
			if swept {
				r.recordEnded(res, job.Cause, job.ID)
			}
		})

		if swept && job.State != lease.JobSweeping {
			r.Log.Info("revocation job swept", "job", job.ID, "selector", job.Selector.Kind.String(), "cause", job.Cause,
				"total", job.Total, "done", job.Done, "left", job.Left(), "namespace", r.State.NamespacePath(job.Selector.Namespace))
		}
	})
}

// decrement lowers a count by one, and deletes its key when it reaches zero.
func decrement[K comparable](counts map[K]int, key K) {
	counts[key]--
	if counts[key] == 0 {
		delete(counts, key)
	}
}
