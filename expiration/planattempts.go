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
	ahead int // attempts at its endpoint that run or come before it
	probe bool
	open  bool // its circuit breaker
}

// attempts returns the leases of a mount that are to be claimed, at most slots. Each slot goes to the endpoint that has the fewest,
// so one whose calls hang does not get back those that it frees.
func attempts(now lease.Time, v *fsm.View, busy *InProgress, mount string, slots int) mountQueue {
	q := mountQueue{mount: mount}
	if slots <= 0 {
		return q
	}
	var all []candidate
	for _, e := range v.AttemptEndpoints(mount) {
		leases, probe := attemptsAt(now, v, busy, e, slots)
		for i, l := range leases {
			all = append(all, candidate{lease: l, ahead: busy.Attempts[e] + i, probe: probe, open: busy.isOpen(e)})
		}
	}
	slices.SortFunc(all, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.ahead, b.ahead), cmp.Compare(a.due(), b.due()), cmp.Compare(a.lease.ID, b.lease.ID))
	})
	unreserved := unreservedSlots(v, busy, mount)
	for _, c := range all {
		if len(q.leases) == slots {
			break
		}
		if len(q.leases) < unreserved || c.ahead == 0 && !c.open {
			q.add(c)
		}
	}
	return q
}

// due puts probes first, or the backlog of another endpoint could hide a recovery.
func (c candidate) due() lease.Time {
	if c.probe {
		return 0
	}
	return c.lease.Due()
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

// unreservedSlots returns how many of a mount's free slots any attempt may take. A mount with several endpoints keeps its last one
// for an endpoint that works and has none. Otherwise a server that hangs would hold them all until its calls time out.
func unreservedSlots(v *fsm.View, busy *InProgress, mount string) int {
	limit := share(mountConfig(v, mount).RevokeConcurrency, busy.Slow)
	if limit == 1 || v.EndpointsInUse(mount) <= 1 {
		return math.MaxInt
	}
	return limit - 1 - busy.Mounts[mount]
}

// isOpen reports whether the circuit breaker of an endpoint is open.
func (p *InProgress) isOpen(e lease.Endpoint) bool {
	t := p.Targets[e]
	return t != nil && t.Open
}

// attemptsAt returns up to limit leases of an endpoint for attempts, those that have waited longest first, and whether they are
// probes. While the circuit breaker is open, these are the leases revoked by force, which need only one attempt whatever the result,
// and those that users requested. If there are none, it is one probe.
func attemptsAt(now lease.Time, v *fsm.View, busy *InProgress, e lease.Endpoint, limit int) (leases []*lease.Lease, probes bool) {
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
		return leases[:min(len(leases), limit)], false
	}
	t := busy.Targets[e]
	for _, id := range t.RequestedRetries {
		if l := v.Lease(id); len(leases) < limit && waits(l, now) && !l.Ending.Force && !busy.has(l) {
			leases, probes = append(leases, l), now >= t.ProbeAt
		}
	}
	if len(leases) > 0 || busy.Attempts[e] > 0 {
		return leases, probes
	}
	if l := probe(now, v, busy, e, t); l != nil {
		return []*lease.Lease{l}, true
	}
	return nil, false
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
