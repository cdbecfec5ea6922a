package history

import (
	"maps"
	"slices"
	"strings"
	"time"
)

// atomicPrefixes checks that a revoke-prefix ended all leases below the prefix at the same moment (S8). Once a lease that only
// this call can have ended was seen as ended, no other lease that existed before the call may be seen active by a later call.
// This holds whatever the outcome of the revoke-prefix. Each group gets only one such call.
func (c *Checker) atomicPrefixes(group string, calls []Event) (found []Violation) {
	for _, p := range calls {
		if p.Verb != Prefix {
			continue
		}

		// Find the earliest response that shows a lease as ended, and the latest call that finds one active.
		dead, alive := never, time.Duration(-1)
		var shows [2]Event
		for _, l := range c.known {
			// Only leases that were acknowledged before the revoke-prefix began are certain to be covered by it.
			if !strings.HasPrefix(l.id, group+"/") || l.since >= p.Call {
				continue
			}
			for _, e := range l.events {
				// An event that was over before the revoke-prefix began says nothing about it.
				if e.Call <= p.Call && e.Back <= p.Call {
					continue
				}
				if isDead(e) && e.Back < dead && !endedBy(l, e) {
					dead, shows[0] = e.Back, e
				}
				if isAlive(e) && e.Call > alive {
					alive, shows[1] = e.Call, e
				}
			}
		}

		if alive > dead {
			found = append(found,
				Violation{"S8", "a revoke-prefix ended one lease before another, below", group, []Event{p, shows[0], shows[1]}})
		}
	}
	return found
}

// isDead reports whether an event shows that its lease has ended.
func isDead(e Event) bool {
	return (e.Verb == Lookup && e.Outcome == OK && e.Seen != Active) || (e.Verb == Renew && e.Outcome == Refused) ||
		e.Verb == Destroyed
}

// isAlive reports whether an event shows that its lease was active.
func isAlive(e Event) bool {
	return (e.Verb == Lookup && e.Outcome == OK && e.Seen == Active) || (e.Verb == Renew && e.Outcome == OK)
}

// endedBy reports whether a lease may have ended before e for another reason than the revoke-prefix: by a revocation of that one lease, or
// by expiry.
func endedBy(l *leaseRecord, e Event) bool {
	// least becomes the earliest end that any issue or renewal may have set. It starts at 0 for a lease that no audit has seen yet.
	least := l.from.least
	for _, o := range l.events {
		switch {
		case o.Verb == Revoke && o.Call < e.Back:
			return true
		case (o.Verb == Issue || o.Verb == Renew) && o.Outcome != Refused:
			if end := o.Call + o.Span; least == 0 || end < least {
				least = end
			}
		}
	}
	return e.Back >= least-Epsilon
}

// target compares the target with the list of leases: each credential at the target belongs to a listed lease, the credential of
// each active lease is at the target, and an Idempotency-Key has only one credential. Before the audit, the run waited for
// the destruction of credentials without a listed lease, such as those of a dead leader's intents. (S12, S15, S20)
func (c *Checker) target(e Event) (found []Violation) {
	// An audit without Held says nothing about the target.
	if e.Held == nil {
		return nil
	}

	listed, leases, keys := map[string]bool{}, map[string]bool{}, map[string]string{}
	for _, id := range e.Listed {
		listed[id] = true
	}

	// Each credential must have a listed lease, and a key of its own.
	for _, name := range slices.Sorted(maps.Keys(e.Held)) {
		id := e.Held[name]
		leases[id] = true
		if !listed[id] {
			found = append(found, Violation{"S12", "the target holds " + name + ", which no lease stands for:", id, []Event{e}})
		}
		if key := c.held[name].key; key != "" {
			if other := keys[key]; other != "" {
				found = append(found, Violation{"S20", "two credentials live for one Idempotency-Key: " + other + " and", name, []Event{e}})
			}
			keys[key] = name
		}
	}

	// Each lease must agree with the target, as of its last lookup.
	for _, id := range slices.Sorted(maps.Keys(c.known)) {
		l := c.known[id]
		last := l.last()

		// A lease without a name has no credential. One without a lookup is reported by judge.
		if l.name == "" || last == nil {
			continue
		}

		// An active lease must have its credential, unless it may have expired between the lookup and the audit.
		if last.Seen == Active && !leases[id] && e.Back < last.End-Epsilon {
			found = append(found, Violation{"S1 S15", "a living lease whose credential is not at the target:", id, l.events})
		}
		if last.Seen == Gone && leases[id] {
			found = append(found, Violation{"S12 S15", "a lease is gone and its credential lives:", id, l.events})
		}
	}
	return found
}
