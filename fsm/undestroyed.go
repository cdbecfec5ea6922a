package fsm

import (
	"cmp"

	"github.com/leasehold/leasehold/fsm/table/jobs"
	"github.com/leasehold/leasehold/internal/lease"
)

// undestroyedScan is how many leases UndestroyedSince reads at the head of each queue.
const undestroyedScan = 256

// UndestroyedSince returns, by mount UUID, since when the oldest ended lease has been waiting to be destroyed; see waitingSince. It reads
// only the heads of the queues, so another lease may have waited longer.
func (v *View) UndestroyedSince(now lease.Time) map[string]lease.Time {
	oldest := make(map[string]lease.Time)

	// noteAt keeps the earliest time for each mount. A time after now means that the lease is not overdue yet.
	noteAt := func(mount string, since lease.Time) {
		if known, ok := oldest[mount]; since <= now && (!ok || since < known) {
			oldest[mount] = since
		}
	}
	note := func(l *lease.Lease) { noteAt(l.MountID, waitingSince(l)) }

	// head returns a visitor that stops after the first leases of a queue.
	head := func() func(*lease.Lease) bool {
		left := undestroyedScan
		return func(l *lease.Lease) bool {
			note(l)
			left--
			return left > 0
		}
	}

	v.EachMount(func(m *lease.Mount) {
		v.Ended(m.ID, now, head())
		for _, e := range v.AttemptEndpoints(m.ID) {
			v.Attempts(e, 0, "", head())
			v.Forced(e, now, head())
		}
	})

	// Leases reach their mounts' queues only while the log advances, so expired ones may still be in the buckets.
	if v.Undrained(now) {
		expired, _ := v.Expiring(0, "", now, undestroyedScan)
		for _, l := range expired {
			note(l)
		}
	}

	// Leases that a pause has suspended are in no queue.
	v.c.jobs.Paused(func(j *lease.Job) bool {
		next := head()
		v.c.jobs.EachUnmatched(j.ID, "", func(id string) bool {
			l := v.Lease(id)
			return l == nil || next(l)
		})
		return true
	})

	// The leases that a job has not marked yet are in no queue either. They may be in any mount, so the job's start is noted for the mount
	// of its prefix, or else for the token mount.
	for _, j := range v.SweepingJobs(undestroyedScan) {
		if m := cmp.Or(v.MountOf(j.Selector.Namespace, j.Selector.Value+"/"), v.MountOf(j.Selector.Namespace, "auth/token/")); m != nil {
			noteAt(m.ID, j.Started)
		}
	}
	return oldest
}

// waitingSince returns when a lease should have been destroyed. Before the first failure, waiting for its turn in a job, or for its
// creator, does not count. The result may be in the future.
func waitingSince(l *lease.Lease) lease.Time {
	switch e := l.Ending; {
	// The lease has expired, and no command has ended it yet.
	case e == nil:
		return l.Due()

	// The credential could not be ended any sooner.
	case e.StillValid:
		return l.ExpireTime

	// A failure, a running attempt or a pause has moved or cleared NextAttempt, so the time counts from the end of the lease. That is not
	// done for the running first attempt of a job's lease, which may have waited for its turn.
	case e.Attempts > 0, e.Claim != 0 && e.Job == 0, jobs.IsSuspended(l):
		return e.Since

	default:
		return e.NextAttempt
	}
}
