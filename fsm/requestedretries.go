package fsm

import (
	"sync"

	"github.com/leasehold/leasehold/internal/lease"
)

// Limits of the leases for which a retry can be requested while their target is down.
var (
	maxRequestedRetries     = 1024 // for all endpoints together
	maxRequestedRetriesEach = 64   // for one endpoint, if the request is a Revoke or the retry of a single lease
)

// requestedRetries holds the leases that were revoked or retried, mostly by users, while their endpoint was down. Otherwise the leader only
// makes probes and revocations by force there. It is not part of the state and is lost with the process: the only consequence is an
// attempt too many or too few before the target is tried again anyway.
type requestedRetries struct {
	mu     sync.Mutex                  // guards the fields below
	leases map[lease.Endpoint][]string // the IDs of the leases, in the order of the requests
	count  int                         // the number of IDs in leases
}

// note records a lease, unless limit leases of its endpoint, or maxRequestedRetries in all, are recorded already.
func (a *requestedRetries) note(e lease.Endpoint, id string, limit int) {
	a.mu.Lock()
	defer a.mu.Unlock()

	if a.count >= maxRequestedRetries || len(a.leases[e]) >= limit {
		return
	}

	if a.leases == nil {
		a.leases = make(map[lease.Endpoint][]string)
	}
	a.leases[e] = append(a.leases[e], id)
	a.count++
}

// TakeRequestedRetries returns, by endpoint and in order, the IDs of leases that were revoked or retried on request since the last call,
// while their endpoint was down (lease.Mount.DownAt). A job, or a retry of several leases at once, adds a lease only for an endpoint that
// has none yet. Every addition also wakes the leader's loop, which calls this method.
func (s *State) TakeRequestedRetries() map[lease.Endpoint][]string {
	// The state's lock makes this wait for the end of a running command.
	s.mu.RLock()
	defer s.mu.RUnlock()

	s.requestedRetries.mu.Lock()
	defer s.requestedRetries.mu.Unlock()

	taken := s.requestedRetries.leases
	s.requestedRetries.leases, s.requestedRetries.count = nil, 0
	return taken
}

// requestRetry records that a retry of a lease was requested, unless limit leases of its endpoint are recorded already. It does nothing
// unless the lease waits for the destruction of its credential at an endpoint that is down.
func (c *core) requestRetry(l *lease.Lease, limit int) {
	m, ok := c.mounts.Get(l.MountID)
	if !ok || m.DownAt(l.Connection) == nil || l.Kind != lease.Target || l.Ending == nil {
		return
	}

	c.host.requestedRetries.note(l.Endpoint(), l.ID, limit)
	c.host.wakeUp()
}

// byRequest reports whether a job with this cause comes from a user's request to revoke its leases. A tidy job does not count as one.
func byRequest(cause lease.Cause) bool {
	switch cause {
	case lease.CauseExpired, lease.CauseAbandoned, lease.CauseTokenExpired, lease.CauseTokenSpent, lease.CauseTidy:
		return false
	}
	return true
}
