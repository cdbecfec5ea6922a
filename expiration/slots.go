package expiration

import (
	"cmp"
	"slices"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

// slots shares the free slots of a mount among its endpoints, for one plan. A mount has revoke_concurrency slots, and each attempt,
// probe and batch takes one.
//
// The endpoint with the fewest calls comes first, and those with equally many take turns. So an endpoint whose calls hang does not get back
// the slots that it frees, and one whose calls fail at once does not use up the mount's rate.
//
// The first call of an endpoint may take any free slot. Further calls share a pool, which leaves a slot for each endpoint with leases, up
// to half of the slots. Otherwise servers that hang would hold all slots until their calls time out. For the same reason, the endpoints
// that are down and have calls number at most half the slots, rounded up.
type slots struct {
	inTurn []lease.Endpoint // the endpoints at which leases wait, in the order in which they are served; empty if no slot is free

	free    int // how many more calls may begin
	pool    int // how many more calls may begin at endpoints that have one already
	forDown int // how many more endpoints that are down may begin a call

	busy *InProgress
}

// slotsOf returns the slots of a mount that the work under way leaves free.
func slotsOf(v *fsm.View, busy *InProgress, tenant, mount string) *slots {
	limit := mountConfig(v, mount).RevokeConcurrency
	reduced := busy.reducedLimit(tenant, limit)
	calls := busy.Mounts[mount]
	endpoints := v.EndpointsInUse(mount)

	// With several endpoints, the reduced limit applies to the pool only. Otherwise the calls that hang at one endpoint would lower
	// the limit, and so take the slots of the others.
	s := &slots{free: limit - calls, forDown: (limit + 1) / 2, busy: busy}
	if endpoints <= 1 {
		s.free = reduced - calls
	}
	if s.free <= 0 {
		return s
	}

	s.inTurn = v.AttemptEndpoints(mount)
	slices.SortStableFunc(s.inTurn, func(a, b lease.Endpoint) int {
		return cmp.Or(cmp.Compare(busy.Calls[a], busy.Calls[b]), cmp.Compare(busy.Turns[a], busy.Turns[b]))
	})

	// An endpoint that uses the whole pool has its own first call as well. With that call it must stay within the reduced limit, and
	// leave a slot for the first call of each other endpoint, up to half of the slots.
	forFirstCalls := min(endpoints, limit/2+1)
	s.pool = min(reduced-1, limit-forFirstCalls)

	// The calls under way have taken their slots already.
	for _, e := range s.inTurn {
		furtherCalls := max(busy.Calls[e]-1, 0)
		s.pool -= furtherCalls
		if busy.Calls[e] > 0 && busy.isOpen(e) {
			s.forDown--
		}
	}
	return s
}

// admits reports whether an endpoint that has the given number of calls may begin another.
func (s *slots) admits(e lease.Endpoint, calls int) bool {
	if s.free <= 0 {
		return false
	}
	if calls > 0 {
		return s.pool > 0
	}
	return s.forDown > 0 || !s.busy.isOpen(e)
}

// take gives a slot to an endpoint that has the given number of calls.
func (s *slots) take(e lease.Endpoint, calls int) {
	s.free--
	if calls > 0 {
		s.pool--
	} else if s.busy.isOpen(e) {
		s.forDown--
	}
}

// reducedLimit returns how many calls a tenant's mount with the given limit may have. The limit shrinks with the room that the tenant has
// left for slow calls, but not below one. So hanging mounts leave room for the tenant's others, whether they begin to hang at the same time
// or one after the other.
func (p *InProgress) reducedLimit(tenant string, limit int) int {
	slow := p.Slow[tenant]
	if slow == 0 {
		return limit
	}

	// A tenant that is alone has room for MaxSlow slow calls. Beside others, they have the same proportion of what it can get.
	calls, room := usage(p.CallLimit, tenant)
	mostSlow := max((calls+room)*MaxSlow/(p.Workers+MaxSlow), 1)

	// This is limit * left / mostSlow, rounded up.
	left := mostSlow - slow
	return max(1, (limit*left+mostSlow-1)/mostSlow)
}

// isOpen reports whether the circuit breaker of an endpoint is open.
func (p *InProgress) isOpen(e lease.Endpoint) bool {
	t := p.Targets[e]
	return t != nil && t.Open
}

// takeSlot counts a call at an endpoint, which then goes to the back of the line.
func (r *run) takeSlot(e lease.Endpoint) {
	r.lastTurn++
	r.busy.Turns[e] = r.lastTurn

	r.busy.Mounts[e.MountID]++
	r.busy.Calls[e]++
}

// freeSlot counts the end of a call at an endpoint.
func (r *run) freeSlot(e lease.Endpoint) {
	decrement(r.busy.Mounts, e.MountID)
	decrement(r.busy.Calls, e)
}

// forgetTurns forgets the turns and streaks of endpoints once nothing waits in their whole mount. If an endpoint were forgotten as soon as
// its own queue is empty, it would be first in line with each new lease.
func (r *run) forgetTurns(v *fsm.View) {
	for e := range r.busy.Turns {
		if waitingIn(v.MountCounts(e.MountID)) == 0 {
			delete(r.busy.Turns, e)
			delete(r.busy.Streaks, e)
		}
	}
}
