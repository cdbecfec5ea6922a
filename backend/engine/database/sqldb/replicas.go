package sqldb

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/backoff"
	"github.com/leasehold/leasehold/internal/sleep"
)

// Limits of the work at one replica. After it took too long, the next calls get a shorter timeout for a while: otherwise a replica that
// hangs would slow down the closing of all other logins.
const (
	replicaTimeout     = 5 * time.Second        // for one call
	slowReplicaTimeout = 500 * time.Millisecond // for one call at a replica that was slow
	slowReplicaPeriod  = 30 * time.Second       // how long a replica counts as slow, unless a call succeeds
	stayTimeout        = 2 * time.Second        // for Stay
)

// Replica is another server at which logins can have sessions. It is reached with the connection's account and settings.
type Replica struct {
	Addr string
	DB   *sql.DB
	// InURL means that the replica is one of several hosts in the URL. These are alternatives, of which some may be stopped.
	InURL bool
	// Primary is the identity of the primary, if Addr was found to lead to the primary itself. While that server is the primary, its
	// sessions need not be ended a second time here.
	Primary atomic.Pointer[string]

	slowUntil      atomic.Pointer[time.Time] // until when calls get slowReplicaTimeout
	slowSweepUntil atomic.Pointer[time.Time] // the same for sweeps; separate, so that a lock-out does not shorten the time of a drop
	refused        atomic.Bool               // Stay could not log in, and no visit has succeeded since
}

// Replicas are the replicas of one connection.
type Replicas []*Replica

// Close closes their pools.
func (list Replicas) Close() {
	for _, r := range list {
		r.DB.Close()
	}
}

// each runs fn for all replicas at once, and returns its error for each.
func (list Replicas) each(ctx context.Context, fn func(context.Context, *Replica) error) []error {
	errs := make([]error, len(list))
	var wg sync.WaitGroup
	for i, r := range list {
		wg.Go(func() { errs[i] = r.visit(ctx, fn) })
	}
	wg.Wait()
	return errs
}

// visit runs fn for the replica with a timeout, and notes whether the replica is slow.
func (r *Replica) visit(ctx context.Context, fn func(context.Context, *Replica) error) error {
	limit := replicaTimeout
	if until := r.slowUntil.Load(); until != nil && time.Now().Before(*until) {
		limit = slowReplicaTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	err := fn(ctx, r)
	switch {
	case err == nil:
		r.slowUntil.Store(nil)
		r.refused.Store(false)

	// Only the full timeout starts a slow period. A failure within the period does not prolong it.
	case ctx.Err() != nil:
		if limit == replicaTimeout {
			r.slowUntil.Store(new(time.Now().Add(slowReplicaPeriod)))
		}
		return errors.New("it does not respond, or lags behind")
	}
	return err
}

// stopped reports whether err shows that a host of the URL is not running, and so has no sessions. That is not concluded for a server in
// the field replicas, which has to respond: something in between may be refusing the connection.
func (r *Replica) stopped(err error) bool { return r.InURL && errors.Is(err, syscall.ECONNREFUSED) }

// EndSessions ends the sessions of a user at all replicas, usually after it was disabled or its password was changed. end does so at one,
// and reports whether that replica already knew of the change. Until it does, new sessions can be opened there, so end is repeated.
//
// A lease whose error begins with the wait for a replica counts as having no other problem (see lease.SessionsPrefix). So these waits come
// last in the error, and a caller must put its own failures before it.
func (list Replicas) EndSessions(ctx context.Context, d dialect.Dialect, end func(context.Context, *Replica) (bool, error)) error {
	errs := list.each(ctx, func(ctx context.Context, r *Replica) error { return r.untilClosed(ctx, end) })

	// A failure that only an operator can fix is marked as such. After any other, the drop waits for the replica.
	var failures, waits []error
	for i, err := range errs {
		switch {
		case err == nil:

		case errors.As(err, new(*dialect.OperatorError)) || d.Classify(err).Permanent:
			failures = append(failures, &dialect.OperatorError{Err: fmt.Errorf("at replica %s: %w", list[i].Addr, err)})

		// A refusal, as of the account's password, may pass when the replica has caught up. But it is no outage, and probably lasts.
		case dialect.NeedsOperator(d, err):
			failures = append(failures, fmt.Errorf("refused: %w", list[i].waitError(d, err)))

		default:
			waits = append(waits, list[i].waitError(d, err))
		}
	}
	return errors.Join(append(failures, waits...)...)
}

// waitError returns the error of a drop that has to wait for the replica, at which it has failed with err.
func (r *Replica) waitError(d dialect.Dialect, err error) error {
	// The cause is named early, because a lease stores only the beginning of a long error.
	cause := ""
	if d.Classify(err).Code != "" {
		cause = ": " + dialect.Cause(d, err)
	}
	return &dialect.WaitError{Err: fmt.Errorf("it is disabled, but its sessions at replica %s are not ended yet%s "+
		"(if that replica is gone or gets no accounts, remove it from the connection): %w", r.Addr, cause, err)}
}

// untilClosed repeats end until it reports true or fails. A host that is stopped counts as a success.
func (r *Replica) untilClosed(ctx context.Context, end func(context.Context, *Replica) (bool, error)) error {
	pauses := backoff.New(time.Millisecond, 100*time.Millisecond)
	for {
		closed, err := end(ctx, r)
		if r.stopped(err) {
			return nil
		}
		if closed || err != nil {
			return err
		}

		if err := sleep.For(ctx, pauses.Next()); err != nil {
			return err
		}
	}
}

// Stay runs ping for all replicas at once, so that their pools keep a connection. Failed logins can lock the account, so it tries at most
// two passwords, and skips the replicas that have refused them.
func (list Replicas) Stay(ctx context.Context, d dialect.Dialect, ping func(context.Context, *Replica) error) {
	ctx, cancel := context.WithTimeout(context.WithValue(ctx, fewPasswords{}, true), stayTimeout)
	defer cancel()

	var wg sync.WaitGroup
	for _, r := range list {
		if !r.refused.Load() {
			wg.Go(func() { r.refused.Store(d.Classify(ping(ctx, r)).Login) })
		}
	}
	wg.Wait()
}

// MarkConnected sets Connected for those of the disabled logins that have a session at a replica. connected asks one replica which of the
// names have a session there. The error describes the first replica that could not be asked.
func (list Replicas) MarkConnected(ctx context.Context, d dialect.Dialect, logins []dialect.LoginState,
	connected func(ctx context.Context, r *Replica, names []string) ([]string, error)) error {
	// The replicas are asked only about disabled logins that have no session at the primary.
	var names []string
	for _, login := range logins {
		if login.Disabled && !login.Connected {
			names = append(names, login.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}

	var mu sync.Mutex // guards logins
	errs := list.each(context.WithValue(ctx, fewPasswords{}, true), func(ctx context.Context, r *Replica) error {
		found, err := connected(ctx, r, names)

		mu.Lock()
		defer mu.Unlock()
		for i, login := range logins {
			logins[i].Connected = login.Connected || slices.Contains(found, login.Name)
		}
		return err
	})

	for i, err := range errs {
		if err != nil && !list[i].stopped(err) {
			return &dialect.OperatorError{Err: fmt.Errorf("replica %s does not tell whether disabled logins have sessions there: %s",
				list[i].Addr, dialect.Cause(d, err))}
		}
	}
	return nil
}

// Check returns a warning for each replica at which fn fails, except for hosts of the URL that are stopped.
func (list Replicas) Check(ctx context.Context, d dialect.Dialect, fn func(context.Context, *Replica) error) (problems []string) {
	for i, err := range list.each(ctx, fn) {
		if err != nil && !list[i].stopped(err) {
			problems = append(problems, fmt.Sprintf("sessions cannot be ended at replica %s, and revocations wait for that: %s: "+
				"let the account connect there, or remove the replica from the connection", list[i].Addr, dialect.Cause(d, err)))
		}
	}
	return problems
}
