package expiration

import (
	"cmp"
	"math"
	"slices"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

// candidate is a lease that competes for a slot of its mount.
type candidate struct {
	lease *lease.Lease
	ahead int  // the number of calls to its endpoint that are running or come before it
	probe bool // its attempt would be a probe
}

// attempts returns the leases of a mount that are to be claimed, at most limit.
func attempts(now lease.Time, v *fsm.View, busy *InProgress, tenant, mount string, limit int) mountQueue {
	var q mountQueue
	s := slotsOf(v, busy, tenant, mount)
	limit = min(limit, s.free)
	if limit <= 0 {
		return q
	}

	for _, c := range candidates(now, v, busy, s, limit) {
		e := c.lease.Endpoint()
		if len(q.leases) < limit && s.admits(e, c.ahead) {
			s.take(e, c.ahead)
			q.add(c)
		}
	}
	return q
}

// ratedAttempts returns the leases to be claimed at a mount with a revoke_rate, at most limit. The rate limits both counts of the mount's
// Rate. If either is used up, the loop is woken when it has room again.
func ratedAttempts(todo *Todo, now lease.Time, v *fsm.View, busy *InProgress, tenant, mount string, limit, rate int) mountQueue {
	callsLeft, nextCall := busy.Rates[mount].callsLeft(rate, now)
	todo.wakeAt(now, nextCall)

	q := attempts(now, v, busy, tenant, mount, min(limit, callsLeft))
	q.rated = true

	// A batch is added to the rate only when it ends, so room is kept for those under way.
	credentialsLeft, nextCredential := busy.Rates[mount].credentialsLeft(rate, now)
	todo.wakeAt(now, nextCredential)
	_, inBatches := busy.batchesOf(mount)
	credentialsLeft -= inBatches

	// A credential that a batch has disabled was counted then, and needs no room.
	q.leases = slices.DeleteFunc(q.leases, func(l *lease.Lease) bool {
		if busy.isCounted(l) {
			return false
		}
		credentialsLeft--
		return credentialsLeft < 0
	})
	return q
}

// add appends a candidate to the queue.
func (q *mountQueue) add(c candidate) {
	q.leases = append(q.leases, c.lease)
	if !c.probe {
		return
	}

	if q.probes == nil {
		q.probes = make(map[string]bool)
	}
	q.probes[c.lease.ID] = true
}

// candidates returns the leases that may get the next limit slots, in that order.
func candidates(now lease.Time, v *fsm.View, busy *InProgress, s *slots, limit int) []candidate {
	var all []candidate
	haveProbe := false
	endpointsServed := 0

	for _, e := range s.inTurn {
		calls := busy.Calls[e]
		if !s.admits(e, calls) {
			continue
		}

		// Just after a large batch has begun, the endpoint gets fewer attempts.
		wanted := limit
		if now < busy.lockOut(e).HurryUntil {
			wanted = min(limit, callsInHurry-calls)
		}

		// At a target that is down, a requested retry serves as the probe if a probe is due.
		open := busy.isOpen(e)
		leases := attemptsAt(now, v, busy, e, wanted)
		for i, l := range leases {
			isProbe := open && !l.Ending.Force && now >= busy.Targets[e].ProbeAt
			all = append(all, candidate{lease: l, ahead: calls + i, probe: isProbe})
		}
		served := len(leases) > 0

		// Finding a probe takes a long scan, so a mount gets only one in each plan. Its other endpoints follow in the next plans.
		needsProbe := open && calls == 0 && !served
		if needsProbe && !haveProbe {
			if l := probe(now, v, busy, e, busy.Targets[e]); l != nil {
				all = append(all, candidate{lease: l, probe: true})
				haveProbe = true
				served = true
			}
		}

		// When there are as many endpoints with a candidate as slots, those later in line can get none.
		if served {
			endpointsServed++
		}
		if endpointsServed == limit {
			break
		}
	}

	// Each endpoint gets its first call before any gets a second.
	slices.SortStableFunc(all, func(a, b candidate) int { return cmp.Compare(a.ahead, b.ahead) })
	return all
}

// attemptsAt returns up to limit leases of an endpoint for attempts, in the order of their turns.
func attemptsAt(now lease.Time, v *fsm.View, busy *InProgress, e lease.Endpoint, limit int) []*lease.Lease {
	if limit <= 0 {
		return nil
	}

	// Leases that are revoked by force need one attempt, whatever its result. Neither a circuit breaker nor a throttle holds them back.
	var leases []*lease.Lease
	scanned := 0
	v.Forced(e, now, func(l *lease.Lease) bool {
		if !busy.has(l) {
			leases = append(leases, l)
		}
		scanned++
		return len(leases) < limit && scanned < maxScan
	})

	// The other leases have to obey the endpoint's throttle.
	room := min(limit, busy.throttleAt(e).room(now, busy.Calls[e]))
	if !busy.isOpen(e) {
		leases = mergeByDue(leases, due(now, v, busy, e, room))
		return leases[:min(len(leases), limit)]
	}

	// While the breaker is open, the only other leases are those for which a retry was requested.
	for _, id := range busy.Targets[e].RequestedRetries {
		l := v.Lease(id)
		eligible := awaitsAttempt(l, now) && !l.Ending.Force && !busy.has(l)
		if eligible && len(leases) < room {
			leases = append(leases, l)
		}
	}
	return leases
}

// probe returns the lease for the next probe of a target that does not respond, nil if no probe may be made now or no lease is due.
func probe(now lease.Time, v *fsm.View, busy *InProgress, e lease.Endpoint, t *Target) *lease.Lease {
	probeDue := now >= t.ProbeAt
	allowed := probeDue || t.EarlyProbe
	if !allowed || now < t.throttle.until {
		return nil
	}

	// A lease that was never tried is preferred, and only such a lease may be an early probe.
	if fresh := untried(now, v, busy, e, t); fresh != nil {
		return fresh
	}
	if !probeDue {
		return nil
	}

	// The others take turns, whatever their queue: any of them may be the one that shows that the target works.
	var oldest *lease.Lease
	for _, q := range [...]fsm.Queue{fsm.FirstAttempts, fsm.Retries, fsm.CleanUps} {
		heads := dueIn(now, v, busy, q, e, 1)
		if len(heads) > 0 && (oldest == nil || byDue(heads[0], oldest) < 0) {
			oldest = heads[0]
		}
	}
	return oldest
}

// untried returns a due lease that was never tried, nil if it finds none. It prefers the path with the lowest probeRank. Of that path's
// leases it takes the one that became due last, since the earlier ones may all fail for one reason that has nothing to do with the target.
func untried(now lease.Time, v *fsm.View, busy *InProgress, e lease.Endpoint, t *Target) *lease.Lease {
	var best *lease.Lease
	bestRank := math.MaxInt

	// Each queue has a scan of its own, so that no number of clean-ups hides a credential that was handed out.
	for _, q := range [...]fsm.Queue{fsm.FirstAttempts, fsm.CleanUps} {
		scanned := 0
		v.LatestAttempts(q, e, now, func(l *lease.Lease) bool {
			if l.Ending.Attempts == 0 && !busy.has(l) {
				if rank := t.probeRank(l); rank < bestRank {
					best = l
					bestRank = rank
				}
			}
			scanned++

			// No lease can be better than one of rank 0.
			return bestRank > 0 && scanned < maxScan
		})
	}
	return best
}

// awaitsAttempt reports whether a lease, which may be nil, has ended, has no running attempt, and is due for one.
func awaitsAttempt(l *lease.Lease, now lease.Time) bool {
	if l == nil || l.Ending == nil || l.Ending.Claim != 0 {
		return false
	}

	// A lease that a paused job has suspended has no time for its next attempt, and cannot be claimed.
	next := l.Ending.NextAttempt
	return next != 0 && next <= now
}
