package expiration

import (
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/mountname"
)

// throttledTooLong is how long a target may throttle the revocation of one credential before that is a problem. Throttling opens no breaker
// and makes no lease irrevocable, so the problems that report those would not show it.
const throttledTooLong = 10 * time.Minute

// throttleWatch follows one throttled lease of each endpoint until it gets through, and then the next one that is throttled. So it ends
// up with a lease that never gets through, if there is one. It is safe for concurrent use.
type throttleWatch struct {
	mu     sync.Mutex // guards leases
	leases map[lease.Endpoint]watchedLease
}

// watchedLease is the lease that a throttleWatch follows at an endpoint.
type watchedLease struct {
	id    string
	since lease.Time // the time of the throttled attempt with which the watch began
}

// find returns the lease, nil if it is gone or no longer throttled.
func (w watchedLease) find(v *fsm.View) *lease.Lease {
	l := v.Lease(w.id)
	if l == nil || l.Ending == nil || !l.Ending.WasThrottled() {
		return nil
	}
	return l
}

// note begins to follow l after a throttled attempt at it, unless the lease that is followed at its endpoint is still throttled.
func (w *throttleWatch) note(v *fsm.View, l *lease.Lease, now lease.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()

	if watched, ok := w.leases[l.Endpoint()]; ok && watched.find(v) != nil {
		return
	}

	if w.leases == nil {
		w.leases = make(map[lease.Endpoint]watchedLease)
	}
	w.leases[l.Endpoint()] = watchedLease{id: l.ID, since: now}
}

// problems describes the leases that have been throttled for too long, and forgets those that no longer are throttled.
func (w *throttleWatch) problems(v *fsm.View, now lease.Time) []string {
	w.mu.Lock()
	defer w.mu.Unlock()

	maps.DeleteFunc(w.leases, func(_ lease.Endpoint, watched watchedLease) bool { return watched.find(v) == nil })

	var details []string
	for e, watched := range w.leases {
		// In a freeze, nothing is tried that could end the problem.
		m := v.Mount(e.MountID)
		if m == nil || m.IsFrozen(now) || now.Sub(watched.since) < throttledTooLong {
			continue
		}

		l := watched.find(v)
		text := fmt.Sprintf("a credential of %s has not been revoked since %s: %s",
			l.Path(), l.Ending.Since.Std().UTC().Format(time.RFC3339), l.Ending.Error)
		details = append(details, v.MountName(m).Problem("", text))
	}
	return details
}

// isEmpty reports whether no lease is followed.
func (w *throttleWatch) isEmpty() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.leases) == 0
}

// reset forgets all leases at the end of a leadership.
func (w *throttleWatch) reset() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.leases = nil
}

// Throttled returns an error for each endpoint whose target has throttled one revocation for a long time in this leadership, joined by
// errors.Join. It may be called at any time.
func (s *Scheduler) Throttled() error {
	// Every report of the node's health calls this, and should not wait for an entry that is being applied if there is nothing to report.
	if s.throttled.isEmpty() {
		return nil
	}

	now := s.cfg.Now()
	var details []string
	s.cfg.State.Read(func(v *fsm.View) { details = s.throttled.problems(v, now) })
	return mountname.JoinProblems(details)
}
