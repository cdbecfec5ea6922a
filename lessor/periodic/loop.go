// Package periodic is the leader's one loop for work that recurs at the targets of mounts, such as probes, the comparison with the leases,
// and the tasks and rotations of engines. The loop decides whether such work may begin.
package periodic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/awake"
	"github.com/leasehold/leasehold/internal/fair"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/replica"
)

const (
	// scanEvery is how often the loop reads the list of mounts.
	scanEvery = 5 * time.Second
	// recheckEvery is how often work that is due but not allowed is checked again. The timers of rotations wake up at least this often.
	recheckEvery = time.Second
	// retryAfter is the longest pause after a job's run that failed.
	retryAfter = 5 * time.Second
	// minPause is the least time between the beginnings of two runs that a job can ask for. Rotations use it for their short pauses too.
	minPause = 100 * time.Millisecond
	// MaxRuns is the number of mounts of a namespace at which one job runs at a time. So one target that hangs does not delay the other
	// mounts, and no number of such targets delays another namespace.
	MaxRuns = 16
)

// Job is work that recurs at each mount to which it applies. It never runs twice at once at a mount.
type Job struct {
	Name    string                  // the job's name in the log and in problems
	Timeout time.Duration           // the time limit of one run
	Applies func(*lease.Mount) bool // reports whether the job is for a mount

	// First returns when to run at a mount that is new to the loop, or 0 to leave that to Every and OnChange. inherited means that the
	// mount existed when the leadership began.
	First func(m *lease.Mount, inherited bool) lease.Time
	// Every returns the longest time between the beginnings of two runs. If it is nil or returns 0, there is no limit.
	Every func(*lease.Mount) time.Duration
	// Run does the work, and returns when to run next, or 0 to leave that to Every and OnChange. allowed returns an error once the run must
	// stop.
	Run func(ctx context.Context, m *lease.Mount, allowed func() error) (next lease.Time, err error)
	// Forget, which may be nil, drops what the job remembers about mounts that are gone. When the leadership ends, all count as gone.
	Forget func(gone func(mountID string) bool)

	OnChange        bool // it also runs after a change through the mount's API, a freeze, a thaw and a restore
	RunsInOutage    bool // it runs even if the breakers of all connections with leases are open
	RunsWhileFrozen bool // it runs while the mount is frozen, and must not destroy anything then
	RunsWhileMoving bool // it runs while the mount is being moved, and must not destroy anything then

	// RunsAfterForeignRestore lets the job run after a restore from another cluster, before an operator has compared the mount with
	// its target. The loop does not limit what the job changes then: the job itself must not destroy objects for lack of a lease.
	RunsAfterForeignRestore bool
}

// Loop runs jobs while this node is the leader. It is safe for concurrent use.
type Loop struct {
	replica  *replica.Replica
	log      *slog.Logger
	jobs     []*Job
	rotators []*Rotator
	wake     chan struct{} // signals to Run that changed has new IDs

	failures sync.Map // the description of a failure, by the key of a job or the *timers of a rotator
	overdue  sync.Map // the backlog of overdue rotations, by *timers
	troubles sync.Map // a map of Trouble by path, which is never changed, by timersKey

	mu      sync.Mutex      // guards changed
	changed map[string]bool // the IDs of the mounts that have changed
}

// New returns a Loop.
func New(r *replica.Replica, log *slog.Logger, jobs []*Job, rotators []*Rotator) *Loop {
	return &Loop{replica: r, log: log, jobs: jobs, rotators: rotators, wake: make(chan struct{}, 1), changed: make(map[string]bool)}
}

// Changed tells the loop that the store of a mount may have changed, or that the mount may have been frozen or thawed.
func (l *Loop) Changed(mountID string) {
	l.mu.Lock()
	l.changed[mountID] = true
	l.mu.Unlock()

	// If a wake-up is pending already, it serves for this change too.
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// takeChanged returns the IDs of the mounts that have changed since its last call.
func (l *Loop) takeChanged() map[string]bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	changed := l.changed
	l.changed = make(map[string]bool)
	return changed
}

// Run runs the jobs and rotators until ctx ends, and then waits for the runs that it has started. It is a duty of the leader, and must not
// run twice at once.
func (l *Loop) Run(ctx context.Context) error {
	s := &schedule{Loop: l, entries: make(map[key]*entry), pools: make(map[poolKey]*pool), done: make(chan result),
		timers: make(map[timersKey]*timers)}

	// These run in reverse order: the runs end first, so that none of them adds to what is then dropped.
	defer s.forget(func(string) bool { return true })
	defer l.failures.Clear()
	defer s.runs.Wait()

	s.scan(ctx, true)

	scan := time.NewTicker(scanEvery)
	defer scan.Stop()
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		// startDue is called on each pass, whatever has ended the previous wait.
		case <-time.After(s.startDue(ctx)):
		case <-scan.C:
			s.scan(ctx, false)
		case <-l.wake:
			s.noteChanges(ctx)
		case r := <-s.done:
			s.finish(ctx, r)
		}
	}
	return nil
}

// check returns the mount as it is now, and why a job must not work at it, or nil if it may. lineage is that of the state on which the work
// is based.
func (l *Loop) check(j *Job, mountID, lineage string) (m *lease.Mount, err error) {
	now := l.replica.Now()
	l.replica.Read(func(v *fsm.View) {
		m = v.Mount(mountID)
		moving := m != nil && m.MovingTo != ""
		switch {
		case l.replica.State.IsDrill():
			err = lease.ErrDrill

		// Work that is based on the state from before a restore stays refused, even if the hold was released meanwhile.
		case v.RestoreHold() != nil, v.Lineage() != lineage:
			err = v.RestoreHold().Refusal()

		// A freeze holds a move up, so the jobs that run in a freeze go on then.
		case moving && !j.RunsWhileMoving && (!m.IsFrozen(now) || !j.RunsWhileFrozen):
			err = ErrMoving

		case m == nil, m.Tainted != 0 && !moving:
			err = errGone

		case m.IsFrozen(now) && !j.RunsWhileFrozen:
			err = ErrFrozen

		// The target counts as down only if the mount has as many open breakers as connections with leases.
		case m.Down != nil && len(m.Outages) >= v.EndpointsInUse(mountID) && !j.RunsInOutage:
			err = errDown

		case v.AwaitsReconcile(mountID) && !j.RunsAfterForeignRestore:
			err = errForeign
		}
	})
	return m, err
}

// ErrFrozen is why nothing is destroyed or rotated at a frozen mount.
var ErrFrozen = errors.New("the mount is frozen")

// ErrMoving is why periodic work destroys and rotates nothing at a mount that is being moved.
var ErrMoving = errors.New("the mount is being moved, which waits for its leases to be revoked")

// These are further reasons that check returns.
var (
	errGone    = errors.New("the mount is gone, or is being disabled")
	errDown    = errors.New("the mount's target does not respond")
	errForeign = errors.New("the state comes from another cluster, and no operator has compared the mount with its target")
)

// run runs a job once at a mount, within the job's time limit. next is the time at which the job wants to run again.
func (l *Loop) run(ctx context.Context, j *Job, m *lease.Mount, lineage string) (next lease.Time, err error) {
	ctx, cancel := context.WithTimeout(l.forTenantOf(ctx, m), j.Timeout)
	defer cancel()

	watch := awake.Start(ctx)
	err = l.guard(j.Name, m, func() (err error) {
		next, err = j.Run(ctx, m, l.allowed(ctx, j, m.ID, lineage))
		return err
	})
	return next, excusePause(watch, err)
}

// forTenantOf returns a context whose work counts for the tenant of a mount in the limits that all mounts share, such as those of locks.
func (l *Loop) forTenantOf(ctx context.Context, m *lease.Mount) context.Context {
	tenant := lease.Tenant(l.replica.MountName(m).Namespace)
	return fair.NewContext(ctx, fair.BackgroundOf(tenant))
}

// errPaused is the outcome of a run that is repeated, and counts as neither a failure nor a success.
var errPaused = errors.New("the run failed while this node was paused")

// excusePause replaces the error of a run by errPaused if the process was paused for most of the run, so that the target is not blamed.
func excusePause(watch awake.Stopwatch, err error) error {
	if err != nil && watch.MostlyPaused() {
		return errPaused
	}
	return err
}

// allowed returns the function that tells a run when it must stop.
func (l *Loop) allowed(ctx context.Context, j *Job, mountID, lineage string) func() error {
	return func() error {
		_, err := l.check(j, mountID, lineage)
		return cmp.Or(ctx.Err(), err)
	}
}

// guard calls work and turns a panic into an error, since the panic would otherwise stop one leader after the other.
func (l *Loop) guard(name string, m *lease.Mount, work func() error) (err error) {
	defer func() {
		if value := recover(); value != nil {
			err = fmt.Errorf("panic: %s", backend.DescribePanic(value))
			l.log.Error("periodic work panicked", "work", name, l.replica.MountName(m).LogAttr(),
				"err", err, "stack", string(debug.Stack()))
		}
	}()
	return work()
}
