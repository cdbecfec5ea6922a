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
	ahead int // calls to its endpoint that run or come before it
	probe bool
}

// attempts returns the leases of a mount that are to be claimed, at most limit.
func attempts(now lease.Time, v *fsm.View, busy *InProgress, mount string, limit int) mountQueue {
	q, s := mountQueue{mount: mount}, slotsOf(v, busy, mount)
	if limit = min(limit, s.free); limit <= 0 {
		return q
	}
	for _, c := range candidates(now, v, busy, s, limit) {
		if e := c.lease.Endpoint(); len(q.leases) < limit && s.admits(e, c.ahead) {
			s.take(e, c.ahead)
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

// candidates returns the leases that may get the next limit slots, in that order. It looks for one probe only, since that takes a long
// scan. The others follow in the next plans.
func candidates(now lease.Time, v *fsm.View, busy *InProgress, s *slots, limit int) (all []candidate) {
	probing, endpoints := false, 0
	for _, e := range s.inTurn {
		open, calls, most := busy.isOpen(e), busy.Calls[e], limit
		if !s.admits(e, calls) {
			continue
		}
		if now < busy.lockOut(e).HurryUntil {
			most = min(limit, 2-calls) // the batch and one attempt
		}
		before := len(all)
		for i, l := range attemptsAt(now, v, busy, e, most) {
			requestedProbe := open && !l.Ending.Force && now >= busy.Targets[e].ProbeAt
			all = append(all, candidate{lease: l, ahead: calls + i, probe: requestedProbe})
		}
		if open && calls == 0 && len(all) == before && !probing {
			if l := probe(now, v, busy, e, busy.Targets[e]); l != nil {
				all, probing = append(all, candidate{lease: l, probe: true}), true
			}
		}
		if endpoints += min(len(all)-before, 1); endpoints == limit {
			break
		}
	}
	slices.SortStableFunc(all, func(a, b candidate) int { return cmp.Compare(a.ahead, b.ahead) })
	return all
}

// attemptsAt returns up to limit leases of an endpoint for attempts, those that have waited longest first. While the circuit breaker
// is open, these are only the leases revoked by force, which need one attempt whatever the result, and those that users requested.
// A throttle holds back all but the former.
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

	room := min(limit, busy.throttleAt(e).room(now, busy.Calls[e]))
	if !busy.isOpen(e) {
		leases = append(leases, due(now, v, busy, e, room)...)
		slices.SortFunc(leases, byDue)
		return leases[:min(len(leases), limit)]
	}

	for _, id := range busy.Targets[e].RequestedRetries {
		if l := v.Lease(id); len(leases) < room && waits(l, now) && !l.Ending.Force && !busy.has(l) {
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
	if (now < t.ProbeAt && !t.EarlyProbe) || now < t.throttle.until {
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
