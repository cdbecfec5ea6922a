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
// The first call of an endpoint may take any free slot. Further calls share a pool, which leaves a slot for each endpoint with leases,
// up to half of them. Otherwise servers that hang would hold all slots until their calls time out. For the same reason, the endpoints
// that are down and have calls number at most half the slots.
type slots struct {
	inTurn []lease.Endpoint // those at which leases wait; empty if no slot is free

	free, pool, forDown int // how many more calls, further calls, and endpoints that are down

	busy *InProgress
}

func slotsOf(v *fsm.View, busy *InProgress, mount string) *slots {
	limit, calls, inUse := mountConfig(v, mount).RevokeConcurrency, busy.Mounts[mount], v.EndpointsInUse(mount)
	shared := share(limit, busy.Slow)
	s := &slots{free: limit - calls, forDown: (limit + 1) / 2, busy: busy}
	if inUse <= 1 { // otherwise calls that hang would lower the share, and so take the slots of the others
		s.free = shared - calls
	}
	if s.free <= 0 {
		return s
	}
	s.inTurn = v.AttemptEndpoints(mount)
	slices.SortStableFunc(s.inTurn, func(a, b lease.Endpoint) int {
		return cmp.Or(cmp.Compare(busy.Calls[a], busy.Calls[b]), cmp.Compare(busy.Turns[a], busy.Turns[b]))
	})
	s.pool = min(shared-1, limit-min(inUse, limit/2+1))
	for _, e := range s.inTurn {
		s.pool -= max(busy.Calls[e]-1, 0)
		if busy.Calls[e] > 0 && busy.isOpen(e) {
			s.forDown--
		}
	}
	return s
}

// admits reports whether an endpoint that has so many calls may begin another.
func (s *slots) admits(e lease.Endpoint, calls int) bool {
	if calls > 0 {
		return s.free > 0 && s.pool > 0
	}
	return s.free > 0 && (s.forDown > 0 || !s.busy.isOpen(e))
}

// take gives a slot to an endpoint that has so many calls.
func (s *slots) take(e lease.Endpoint, calls int) {
	s.free--
	if calls > 0 {
		s.pool--
	} else if s.busy.isOpen(e) {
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

// forgetTurns forgets the mounts at which nothing waits. An endpoint that was forgotten sooner would jump the queue with each lease.
func (r *run) forgetTurns(v *fsm.View) {
	for e := range r.busy.Turns {
		if waitingIn(v.MountCounts(e.MountID)) == 0 {
			delete(r.busy.Turns, e)
		}
	}
}
