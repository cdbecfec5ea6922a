package fsm

import (
	"sync"

	"github.com/leasehold/leasehold/internal/lease"
)

// Limits of the leases for which a retry can be requested while their target is down.
var (
	maxRequestedRetries        = 1024 // leases in all
	maxRequestedRetriesOfMount = 64   // leases of one mount that were named individually
)

// requestedRetries holds the leases that users revoked or retried while the mount's target was down, since the leader otherwise
// makes no attempts there except probes. It is not part of the state and is lost with the process: the only consequence is an
// attempt too many or too few before the target is tried again anyway.
type requestedRetries struct {
	mu     sync.Mutex          // guards all below
	leases map[string][]string // IDs by mount UUID
	count  int
}

func (a *requestedRetries) note(mountID, id string, limit int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.count >= maxRequestedRetries || len(a.leases[mountID]) >= limit {
		return
	}
	if a.leases == nil {
		a.leases = make(map[string][]string)
	}
	a.leases[mountID] = append(a.leases[mountID], id)
	a.count++
}

// TakeRequestedRetries returns, by mount UUID and in order, the IDs of leases that were revoked or retried on request since the
// last call, while their mount was down (lease.Mount.Down). If one command or job covered many leases, it returns only one of
// them. Every addition also causes a wake-up. It is for the leader's loop.
func (s *State) TakeRequestedRetries() map[string][]string {
	s.mu.RLock() // waits for the end of a running command
	defer s.mu.RUnlock()
	s.requestedRetries.mu.Lock()
	defer s.requestedRetries.mu.Unlock()
	taken := s.requestedRetries.leases
	s.requestedRetries.leases, s.requestedRetries.count = nil, 0
	return taken
}

// requestRetry records that a retry of a lease was requested, unless limit leases of its mount are recorded already.
func (c *core) requestRetry(l *lease.Lease, limit int) {
	m, ok := c.mounts.Get(l.MountID)
	if !ok || m.Down == nil || l.Kind != lease.Target || l.Ending == nil {
		return
	}
	c.host.requestedRetries.note(l.MountID, l.ID, limit)
	c.host.wakeUp()
}

// byRequest reports whether a user's request, and not the passing of time, is the cause.
func byRequest(cause lease.Cause) bool {
	switch cause {
	case lease.CauseExpired, lease.CauseAbandoned, lease.CauseTokenExpired, lease.CauseTokenSpent, lease.CauseTidy:
		return false
	}
	return true
}
