package expiration

import (
	"cmp"
	"slices"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

// slots shares the free slots of a mount among its endpoints, by one rule for attempts, probes and batches: the endpoint with the
// fewest calls comes first, and those with equally many take turns. So one whose calls hang does not get back the slots that it frees,
// and one whose calls fail at once does not use up the mount's rate.
//
// A slot is reserved for each endpoint with leases but one, up to half of them, and goes only to an endpoint without a call. Otherwise
// servers that hang would hold all slots until their calls time out. Endpoints that are down get such a slot only while they have less
// than a quarter of all, since their calls are likely to hang.
type slots struct {
	inTurn     []lease.Endpoint // those at which leases wait; empty if no slot is free
	free       int
	unreserved int
	forDown    int

	busy *InProgress
}

func slotsOf(v *fsm.View, busy *InProgress, mount string) *slots {
	limit, calls := mountConfig(v, mount).RevokeConcurrency, busy.Mounts[mount]
	shared := share(limit, busy.Slow)
	s := &slots{free: shared - calls, unreserved: shared - calls, forDown: max(limit/4, 1), busy: busy}
	if reserved := min(v.EndpointsInUse(mount)-1, limit/2); reserved > 0 {
		s.free, s.unreserved = limit-calls, min(shared, limit-reserved)-calls // calls that hang lower the share, but not the reserve
	}
	if s.free <= 0 {
		return s
	}
	s.inTurn = v.AttemptEndpoints(mount)
	slices.SortStableFunc(s.inTurn, func(a, b lease.Endpoint) int {
		return cmp.Or(cmp.Compare(busy.Calls[a], busy.Calls[b]), cmp.Compare(busy.Turns[a], busy.Turns[b]))
	})
	for _, e := range s.inTurn {
		if busy.isOpen(e) {
			s.forDown -= busy.Calls[e]
		}
	}
	return s
}

// admits reports whether an endpoint that has so many calls may begin another.
func (s *slots) admits(e lease.Endpoint, calls int) bool {
	return s.unreserved > 0 || s.free > 0 && calls == 0 && (s.forDown > 0 || !s.busy.isOpen(e))
}

func (s *slots) take(e lease.Endpoint) {
	s.free--
	s.unreserved--
	if s.busy.isOpen(e) {
		s.forDown--
	}
}

// share returns how many calls a mount with the given limit may have while slow calls are slow, over all mounts. The less room
// there is for more slow calls, the fewer. So hanging mounts leave room for others, whether they begin to hang at the same time
// or one after the other.
func share(limit, slow int) int {
	return max(1, (limit*(MaxSlow-slow)+MaxSlow-1)/MaxSlow)
}

// isOpen reports whether the circuit breaker of an endpoint is open.
func (p *InProgress) isOpen(e lease.Endpoint) bool {
	t := p.Targets[e]
	return t != nil && t.Open
}

func (r *run) takeSlot(e lease.Endpoint) {
	r.turn++
	r.busy.Turns[e] = r.turn
	r.busy.Mounts[e.MountID]++
	r.busy.Calls[e]++
}

func (r *run) freeSlot(e lease.Endpoint) {
	if r.busy.Mounts[e.MountID]--; r.busy.Mounts[e.MountID] == 0 {
		delete(r.busy.Mounts, e.MountID)
	}
	if r.busy.Calls[e]--; r.busy.Calls[e] == 0 {
		delete(r.busy.Calls, e)
	}
}

// forgetTurns forgets the endpoints at which nothing waits.
func (r *run) forgetTurns(v *fsm.View) {
	for e := range r.busy.Turns {
		if waitingAt(v, e) == 0 {
			delete(r.busy.Turns, e)
		}
	}
}
