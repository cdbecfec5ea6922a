package sqldb

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// Limits of a lock-out, which disables many logins at once (see dialect.SQLServer). Its waits are short because the next batch waits too,
// and a drop follows for each login.
const (
	// LockOutSize is the maximum number of logins that one transaction or statement changes.
	LockOutSize = 50
	// LockOutTurn is the time after which a lock-out lets other calls have its connection.
	LockOutTurn = 250 * time.Millisecond
	// SweepWait is how long a lock-out waits for sessions that are beginning or ending.
	SweepWait = 250 * time.Millisecond

	// replicaSweepTimeout limits a sweep at one replica. Once a replica has exceeded it, SweepWait applies for slowReplicaPeriod, or until
	// a sweep succeeds there.
	replicaSweepTimeout = time.Second
)

// CheckTimeForTurn returns an error if another turn at disabling logins might leave no time to end their sessions.
func CheckTimeForTurn(ctx context.Context) error {
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) < 2*(LockOutTurn+SweepWait) {
		return fmt.Errorf("disable the rest of the batch: %w", context.DeadlineExceeded)
	}
	return nil
}

// Sweep ends the sessions of a lock-out at all replicas at once. end has the same meaning as for EndSessions, but Sweep gives up sooner on
// a replica that hangs or lags.
func (list Replicas) Sweep(ctx context.Context, end func(context.Context, *Replica) (bool, error)) error {
	return list.atOnce(func(r *Replica) error { return r.sweep(ctx, end) })
}

// Confirm repeats a check at all replicas at once, until it reports true or a sweep's time is up. It may wait for more than a sweep does,
// so its failure does not make a replica count as slow.
func (list Replicas) Confirm(ctx context.Context, check func(context.Context, *Replica) (bool, error)) error {
	ctx, cancel := context.WithTimeout(ctx, replicaSweepTimeout)
	defer cancel()

	return list.atOnce(func(r *Replica) error { return r.untilClosed(ctx, check) })
}

// atOnce calls visit for all replicas concurrently. Its error names those at which that has failed.
func (list Replicas) atOnce(visit func(*Replica) error) error {
	errs := make([]error, len(list))
	var wg sync.WaitGroup
	for i, r := range list {
		wg.Go(func() {
			if err := visit(r); err != nil {
				errs[i] = fmt.Errorf("at replica %s: %w", r.Addr, err)
			}
		})
	}
	wg.Wait()
	return errors.Join(errs...)
}

// sweep repeats end at one replica until it reports true, or the replica's time is up.
func (r *Replica) sweep(ctx context.Context, end func(context.Context, *Replica) (bool, error)) error {
	limit := replicaSweepTimeout
	if until := r.slowSweepUntil.Load(); until != nil && time.Now().Before(*until) {
		limit = SweepWait
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	err := r.untilClosed(ctx, end)
	if err == nil {
		r.slowSweepUntil.Store(nil)
		return nil
	}

	// Only the full timeout starts a slow period. A failure within the period does not prolong it.
	if ctx.Err() != nil && limit == replicaSweepTimeout {
		r.slowSweepUntil.Store(new(time.Now().Add(slowReplicaPeriod)))
	}
	return err
}
