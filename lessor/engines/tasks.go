package engines

import (
	"cmp"
	"context"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/periodic"
)

// maxTaskPause limits the time between two rounds of a task. A round after each change is not enough, because a write whose caller has left
// may be committed only after the round that it caused.
const maxTaskPause = time.Minute

// Jobs returns the tasks of all engines as jobs for the leader's loop.
func (r *Router) Jobs() (jobs []*periodic.Job) {
	for mountType, tasks := range r.backends.Tasks() {
		for _, task := range tasks {
			jobs = append(jobs, &periodic.Job{
				Name: task.Name, Timeout: task.Timeout, OnChange: true,
				RunsInOutage: task.RunsInOutage, RunsWhileFrozen: task.RunsWhileFrozen, RunsWhileMoving: task.RunsWhileMoving,
				Applies: func(m *lease.Mount) bool { return m.Type == mountType },
				Forget:  task.Forget,
				First:   func(*lease.Mount, bool) lease.Time { return r.replica.Now() },
				Every:   func(*lease.Mount) time.Duration { return maxTaskPause },
				Run: func(ctx context.Context, m *lease.Mount, allowed func() error) (lease.Time, error) {
					round := r.Round(ctx, m, allowed)
					round.Warn = func(path, text string) {
						name := r.replica.MountName(m)
						r.rotations.log.Warn("periodic work has a warning",
							"work", task.Name, name.LogAttr(), "path", path, "warning", name.Qualify(text))
					}
					return task.Run(ctx, round)
				},
			})
		}
	}
	return jobs
}

// OnChange sets the function that is called when a request or a rotation may have changed a mount with periodic work. It must be called
// before any request.
func (r *Router) OnChange(changed func(mountID string)) { r.changed = changed }

// Round returns what an engine needs for work at the target of a mount. allowed returns an error once that work must stop.
func (r *Router) Round(ctx context.Context, m *lease.Mount, allowed func() error) *backend.Round {
	req := r.BackendRequest(Request{Mount: m})
	r.addWriteCallbacks(ctx, req)

	// Unlike the rotations of a request, those of a round are reported as scheduled.
	req.Report = r.reporter(ctx, m, 1)

	round := &backend.Round{Request: req, Allowed: allowed, Active: r.activeLease, Internal: r.barrier.OpenInternal}
	round.MayDestroy = func() error { return cmp.Or(allowed(), r.checkMayDestroy(m.ID)) }
	round.History = func(names []string) (map[string]backend.EndedLease, error) { return r.history(m, names) }

	round.WallEnd = func(le *lease.Lease) time.Time {
		// Log time can be behind the wall clock, as after an outage of all nodes.
		behind := max(lease.At(r.wall()).Sub(r.replica.Now()), 0)
		return le.ExpireTime.Add(behind).Std()
	}

	round.LiveAt = func(connection string) (n int) {
		r.replica.Read(func(v *fsm.View) { n = v.EndpointCounts(lease.Endpoint{MountID: m.ID, Connection: connection}).Total() })
		return n
	}

	// A Tick marks a position in the log. Once it is applied, the state has all earlier entries, and this node was still the leader.
	round.Barrier = func(ctx context.Context) error {
		_, err := r.replica.Propose(ctx, &command.Tick{})
		return err
	}

	round.Leases = func(yield func(*lease.Lease) bool) {
		for _, other := range r.backends.MayShareTarget(m, r.replica.Mounts()) {
			for le := range r.replica.TargetLeases(other) {
				if !yield(le) {
					return
				}
			}
		}
	}

	return round
}

// checkMayDestroy returns an error if the mount is frozen now, or is being moved. During a move clients cannot read from it, so they must
// keep what they have.
func (r *Router) checkMayDestroy(mountID string) (err error) {
	now := r.replica.Now()
	r.replica.Read(func(v *fsm.View) {
		switch m := v.Mount(mountID); {
		case m == nil:
		case m.IsFrozen(now):
			err = periodic.ErrFrozen
		case m.MovingTo != "":
			err = periodic.ErrMoving
		}
	})
	return err
}

// activeLease returns the lease with this ID if it is active now, and nil otherwise.
func (r *Router) activeLease(id string) (le *lease.Lease) {
	now := r.replica.Now()
	r.replica.Read(func(v *fsm.View) {
		if le = v.Lease(id); le != nil && v.EffectiveStatus(le, now) != lease.Active {
			le = nil
		}
	})
	return le
}
