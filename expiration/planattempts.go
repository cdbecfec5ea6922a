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
	ahead int  // calls to its endpoint that run or come before it
	open  bool // its circuit breaker
	probe bool
}

// due puts probes first, or the backlog of another endpoint could hide a recovery.
func (c candidate) due() lease.Time {
	if c.probe {
		return 0
	}
	return c.lease.Due()
}

// attempts returns the leases of a mount that are to be claimed, at most slots. Each slot goes to the endpoint that has the fewest,
// so one whose calls hang does not get back those that it frees.
func attempts(now lease.Time, v *fsm.View, busy *InProgress, mount string, slots int) mountQueue {
	q := mountQueue{mount: mount}
	if slots <= 0 {
		return q
	}
	unreserved, endpoints := roomAt(v, busy, mount).unreserved, v.AttemptEndpoints(mount)
	if unreserved <= 0 {
		endpoints = slices.DeleteFunc(endpoints, busy.isOpen)
	}
	all := candidates(now, v, busy, endpoints, slots)
	slices.SortFunc(all, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.ahead, b.ahead), cmp.Compare(a.due(), b.due()), cmp.Compare(a.lease.ID, b.lease.ID))
	})
	for _, c := range all {
		if len(q.leases) < slots && (len(q.leases) < unreserved || c.ahead == 0 && !c.open) {
			q.add(c)
		}
	}
	return q
}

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

// candidates returns up to limit leases of each endpoint. Of the endpoints that are down and have no other call, the one that has
// waited longest gets a probe. The others follow in the next plans, since finding a probe takes a long scan.
func candidates(now lease.Time, v *fsm.View, busy *InProgress, endpoints []lease.Endpoint, limit int) (all []candidate) {
	var idle []lease.Endpoint
	for _, e := range endpoints {
		open, calls, most := busy.isOpen(e), busy.Calls[e], limit
		if now < busy.lockOut(e).HurryUntil {
			most = min(limit, 2-calls) // the batch and one attempt
		}
		leases := attemptsAt(now, v, busy, e, most)
		for i, l := range leases {
			requestedProbe := open && !l.Ending.Force && now >= busy.Targets[e].ProbeAt
			all = append(all, candidate{lease: l, ahead: calls + i, open: open, probe: requestedProbe})
		}
		if open && calls == 0 && len(leases) == 0 {
			idle = append(idle, e)
		}
	}
	slices.SortStableFunc(idle, func(a, b lease.Endpoint) int { return cmp.Compare(busy.Targets[a].ProbeAt, busy.Targets[b].ProbeAt) })
	for _, e := range idle {
		if l := probe(now, v, busy, e, busy.Targets[e]); l != nil {
			return append(all, candidate{lease: l, open: true, probe: true})
		}
	}
	return all
}

// isOpen reports whether the circuit breaker of an endpoint is open.
func (p *InProgress) isOpen(e lease.Endpoint) bool {
	t := p.Targets[e]
	return t != nil && t.Open
}

// attemptsAt returns up to limit leases of an endpoint for attempts, those that have waited longest first. While the circuit breaker
// is open, these are only the leases revoked by force, which need one attempt whatever the result, and those that users requested.
func attemptsAt(now lease.Time, v *fsm.View, busy *InProgress, e lease.Endpoint, limit int) (leases []*lease.Lease) {
	if limit <= 0 {
		return nil
	}
	scanned := 0
	v.Forced(e, now, func(l *lease.Lease) bool {
		if !busy.has(l) {
			leases = append(leases, l)
		}
		scanned++
		return len(leases) < limit && scanned < maxScan
	})
	if !busy.isOpen(e) {
		leases = append(leases, due(now, v, busy, e, limit)...)
		slices.SortFunc(leases, byDue)
		return leases[:min(len(leases), limit)]
	}
	for _, id := range busy.Targets[e].RequestedRetries {
		if l := v.Lease(id); len(leases) < limit && waits(l, now) && !l.Ending.Force && !busy.has(l) {
			leases = append(leases, l)
		}
	}
	return leases
}

func byDue(a, b *lease.Lease) int {
	return cmp.Or(cmp.Compare(a.Due(), b.Due()), cmp.Compare(a.ID, b.ID))
}

// due returns up to limit leases of an endpoint that are due for an attempt and not revoked by force, those that have waited longest
// first.
func due(now lease.Time, v *fsm.View, busy *InProgress, e lease.Endpoint, limit int) []*lease.Lease {
	if limit <= 0 {
		return nil
	}
	var found []*lease.Lease
	scanned := 0
	v.Attempts(e, 0, "", func(l *lease.Lease) bool {
		if l.Ending.NextAttempt > now {
			return false
		}
		if !busy.has(l) {
			found = append(found, l)
		}
		scanned++
		return len(found) < limit && scanned < maxScan
	})
	return found
}

// probe returns the lease for the next probe of a target that does not respond, nil for none. It prefers a lease that was never
// tried. Any other lease has to wait until t.ProbeAt.
func probe(now lease.Time, v *fsm.View, busy *InProgress, e lease.Endpoint, t *Target) *lease.Lease {
	if now < t.ProbeAt && !t.EarlyProbe {
		return nil
	}
	if fresh := untried(now, v, busy, e, t); fresh != nil {
		return fresh
	}
	if now >= t.ProbeAt {
		if oldest := due(now, v, busy, e, 1); len(oldest) > 0 {
			return oldest[0]
		}
	}
	return nil
}

// untried returns a lease that was never tried, of the path whose turn it is. It takes the one that became due last, since the earlier
// ones may all fail for one reason that has nothing to do with the target.
func untried(now lease.Time, v *fsm.View, busy *InProgress, e lease.Endpoint, t *Target) (found *lease.Lease) {
	scanned, best := 0, math.MaxInt
	v.LatestAttempts(e, now, func(l *lease.Lease) bool {
		if l.Ending.Attempts == 0 && !busy.has(l) {
			if turn := t.turn(l); turn < best {
				found, best = l, turn
			}
		}
		scanned++
		return best > 0 && scanned < maxScan
	})
	return found
}

// waits reports whether a lease is due for an attempt and none is running.
func waits(l *lease.Lease, now lease.Time) bool {
	return l != nil && l.Ending != nil && l.Ending.Claim == 0 && l.Ending.NextAttempt <= now
}
