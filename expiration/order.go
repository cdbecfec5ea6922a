package expiration

import (
	"cmp"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

// maxStreak is how many attempts in a row may go ahead of leases that are less urgent. The turn of those may cost everybody a pause, so
// their share is small.
const maxStreak = 32

// Streaks decides which of an endpoint's due leases is next. Credentials that were handed out go before clean-ups, and among them those
// that were never tried go first. A client whose requests are refused can leave any number of clean-ups, and a lease that has failed is
// likely to fail again, so neither may hold up a credential that somebody can use.
//
// After maxStreak first attempts, one of the other leases has a turn. Among those turns, a clean-up has one after maxStreak retries.
// So nothing starves, and a revocation that comes alone never waits for the share of the others.
type Streaks struct {
	firstAttempts int // since the last retry or clean-up
	retries       int // since the last clean-up
}

// note counts an attempt at a lease of a queue.
func (s *Streaks) note(q fsm.Queue) {
	switch q {
	case fsm.FirstAttempts:
		s.firstAttempts++
	case fsm.Retries:
		s.firstAttempts = 0
		s.retries++
	case fsm.CleanUps:
		*s = Streaks{}
	}
}

// order returns the queues, beginning with the one whose turn it is.
func (s Streaks) order() [3]fsm.Queue {
	second, third := fsm.Retries, fsm.CleanUps
	if s.retries >= maxStreak {
		second, third = third, second
	}

	if s.firstAttempts >= maxStreak {
		return [...]fsm.Queue{second, third, fsm.FirstAttempts}
	}
	return [...]fsm.Queue{fsm.FirstAttempts, second, third}
}

// due returns up to limit leases of an endpoint that are due for an attempt and not revoked by force, in the order of their turns.
func due(now lease.Time, v *fsm.View, busy *InProgress, e lease.Endpoint, limit int) []*lease.Lease {
	if limit <= 0 {
		return nil
	}

	streaks := busy.Streaks[e]
	waiting := map[fsm.Queue][]*lease.Lease{}
	total := 0
	for _, q := range streaks.order() {
		waiting[q] = dueIn(now, v, busy, q, e, limit)
		total += len(waiting[q])
	}

	// Each turn goes to the first queue in the order that still has a lease.
	var found []*lease.Lease
	for range min(total, limit) {
		for _, q := range streaks.order() {
			if leases := waiting[q]; len(leases) > 0 {
				found = append(found, leases[0])
				waiting[q] = leases[1:]
				streaks.note(q)
				break
			}
		}
	}
	return found
}

// dueIn returns up to limit leases of one queue that are due for an attempt, those that have waited longest first.
func dueIn(now lease.Time, v *fsm.View, busy *InProgress, q fsm.Queue, e lease.Endpoint, limit int) []*lease.Lease {
	var found []*lease.Lease
	scanned := 0
	v.DueAttempts(q, e, now, func(l *lease.Lease) bool {
		if !busy.has(l) {
			found = append(found, l)
		}
		scanned++
		return len(found) < limit && scanned < maxScan
	})
	return found
}

// mergeByDue merges two lists and keeps the order of each. Of their next leases, the one that has waited longer goes first.
func mergeByDue(a, b []*lease.Lease) []*lease.Lease {
	merged := make([]*lease.Lease, 0, len(a)+len(b))
	for len(a) > 0 && len(b) > 0 {
		if byDue(a[0], b[0]) < 0 {
			merged = append(merged, a[0])
			a = a[1:]
		} else {
			merged = append(merged, b[0])
			b = b[1:]
		}
	}

	merged = append(merged, a...)
	return append(merged, b...)
}

func byDue(a, b *lease.Lease) int {
	return cmp.Or(cmp.Compare(a.Due(), b.Due()), cmp.Compare(a.ID, b.ID))
}

// noteTurn counts the attempt that begins at a lease in the streaks of its endpoint.
func (r *run) noteTurn(l *lease.Lease) {
	streaks := r.busy.Streaks[l.Endpoint()]
	streaks.note(fsm.QueueOf(l))
	r.busy.Streaks[l.Endpoint()] = streaks
}
