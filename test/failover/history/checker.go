package history

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/test/lockcheck"
)

// Violation is a broken guarantee.
type Violation struct {
	Rule   string  // numbers of the guarantees, such as "S5 S7", or the name of another check
	What   string  // the description, which String follows with Lease
	Lease  string  // the lease, prefix or credential that is concerned; may be empty
	Events []Event // the evidence
}

func (v Violation) String() string { return fmt.Sprintf("%s: %s %s", v.Rule, v.What, v.Lease) }

// searchLimit limits the search for a valid order of the calls on one lease.
const searchLimit = 20 * time.Second

// leaseRecord is what is known about one acknowledged lease.
type leaseRecord struct {
	id     string
	from   state         // its state at the last audit; the zero state if it was issued after that
	name   string        // the name of its credential at the target; "" if it has none
	since  time.Duration // when its issue returned
	events []Event       // the events since the last audit, and earlier ones that forget has kept
}

// Checker checks events against the guarantees. It is not safe for concurrent use.
type Checker struct {
	Checked   int // clients' calls that were checked
	Expired   int // leases that ended although no client tried to revoke them
	Undecided int // leases for which the search for an order took too long

	known   map[string]*leaseRecord // the acknowledged leases, by ID
	groups  map[string][]Event      // the calls of revoke-prefix and list, by prefix
	keys    map[string]string       // lease IDs, by Idempotency-Key
	held    map[string]credential   // the credentials at the target, by name
	early   map[string][]Event      // events of leases whose issue was not yet acknowledged, by lease ID
	locks   []lockcheck.Acquisition
	pending int // calls since the last audit
}

// credential is a credential that the target has created.
type credential struct {
	lease, key string        // the ID of its lease, and the Idempotency-Key of the issue
	made       time.Duration // when the call arrived at the target
}

// NewChecker returns a Checker without events.
func NewChecker() *Checker {
	return &Checker{
		known: map[string]*leaseRecord{}, groups: map[string][]Event{}, keys: map[string]string{},
		held: map[string]credential{}, early: map[string][]Event{},
	}
}

// Add adds an event, and returns the violations that it reveals. Most are found by an audit, which checks the earlier events. Between two
// audits the order of the events does not matter.
func (c *Checker) Add(e Event) []Violation {
	if e.Client > 0 && e.Outcome != "" {
		c.pending++
	}

	switch e.Verb {
	case Fault:
	case Audit:
		return c.audit(e)
	case Lock:
		c.locks = append(c.locks, *e.Lock)
	case LockAudit:
		return c.auditLocks()
	case Made:
		c.held[e.Name] = credential{e.Lease, e.Key, e.Call}
	case Destroyed:
		delete(c.held, e.Name)
		c.about(e)
	case Prefix, List:
		c.groups[e.Group] = append(c.groups[e.Group], e)
	case Issue:
		return c.issued(e)
	default:
		c.about(e)
	}
	return nil
}

// about adds an event to its lease. Events of a lease that no client knows yet are kept until the next audit, because the response
// to the issue may come later.
func (c *Checker) about(e Event) {
	if l := c.known[e.Lease]; l != nil {
		l.events = append(l.events, e)
	} else {
		c.early[e.Lease] = append(c.early[e.Lease], e)
	}
}

// issued adds an acknowledged issue. It reports a second lease for the same Idempotency-Key (S20).
func (c *Checker) issued(e Event) (found []Violation) {
	if e.Outcome != OK {
		return nil
	}

	if first := c.keys[e.Key]; e.Key != "" && first != "" && first != e.Lease {
		found = append(found, Violation{"S20", "two leases for one Idempotency-Key: " + first + " and", e.Lease, []Event{e}})
	}
	if e.Key != "" {
		c.keys[e.Key] = e.Lease
	}

	l := c.known[e.Lease]
	if l == nil {
		l = &leaseRecord{id: e.Lease, name: e.Name, since: e.Back}
		c.known[e.Lease] = l
	}

	// Events that came before this acknowledgment join the lease now.
	l.events = append(l.events, e)
	l.events = append(l.events, c.early[e.Lease]...)
	delete(c.early, e.Lease)
	return found
}

// audit checks the earlier events of leases. Their clients were paused, and the last call on each lease was a lookup.
func (c *Checker) audit(e Event) (found []Violation) {
	found = append(found, replicas(e)...)
	for group, calls := range c.groups {
		found = append(found, c.atomicPrefixes(group, calls)...)
	}
	for _, id := range slices.Sorted(maps.Keys(c.known)) {
		found = append(found, c.judge(c.known[id])...)
	}
	found = append(found, c.target(e)...)

	c.forget()
	c.Checked += c.pending
	c.pending = 0
	return found
}

// auditLocks checks the holders, the fencing tokens and the order of the waiters of all locks.
func (c *Checker) auditLocks() (found []Violation) {
	broken, _ := lockcheck.Check(c.locks)
	for _, v := range broken {
		found = append(found, Violation{Rule: v.Rule, What: v.What})
	}
	return found
}

// Locks counts what can be judged of the locks so far.
func (c *Checker) Locks() lockcheck.Tally {
	_, tally := lockcheck.Check(c.locks)
	return tally
}

// replicas checks that all nodes have the same state at the same index (S18).
func replicas(e Event) []Violation {
	for _, h := range e.Hashes {
		if h != e.Hashes[0] {
			return []Violation{{Rule: "S18", What: "replicas differ: " + strings.Join(e.Hashes, ", "), Events: []Event{e}}}
		}
	}
	return nil
}

// allEvents returns all events of a lease, including the calls on its prefix.
func (c *Checker) allEvents(l *leaseRecord) []Event {
	events := slices.Clone(l.events)
	for group, calls := range c.groups {
		if !strings.HasPrefix(l.id, group+"/") {
			continue
		}

		// The model looks for the lease in the response to a list, so each copy of a call gets the lease's ID.
		for _, e := range calls {
			e.Lease = l.id
			if e.Verb == List && e.Outcome != OK {
				continue
			}
			events = append(events, e)
		}
	}
	return events
}

// judge checks that there is an order of all calls on a lease which explains their results.
func (c *Checker) judge(l *leaseRecord) []Violation {
	events := c.allEvents(l)
	if l.last() == nil {
		return []Violation{{"audit", "nobody looked up", l.id, events}}
	}

	fits, decided := linearizable(l.from, events, searchLimit)
	switch {
	case !decided:
		c.Undecided++
	case !fits:
		return []Violation{{"S1 S2 S3 S5 S7 S15", "no order of its calls explains what was seen of", l.id, events}}
	}
	return nil
}

// forget drops the leases that are no longer active. Of each other lease it keeps the state at the audit and the calls that may still take
// effect.
func (c *Checker) forget() {
	for id, l := range c.known {
		last := l.last()
		if last == nil {
			continue
		}
		if last.Seen != Active {
			if !ended(c.allEvents(l)) {
				c.Expired++
			}
			delete(c.known, id)
			continue
		}

		// The next audit starts from the end that this lookup showed.
		var open []Event
		for _, e := range l.events {
			// A destruction is kept too. It means that the lease ended during the audit, after the lookup that showed it active.
			if (e.Outcome == Unknown && last.Call-e.Call < lateLimit) || e.Verb == Destroyed {
				open = append(open, e)
			}
		}
		l.from = state{phase: live, least: last.End, most: last.End, renewedAtLatest: never, made: l.name != ""}
		l.events = open
	}

	// A call on a prefix is kept only if its outcome is unknown, and there are leases that it could still end.
	for group, calls := range c.groups {
		calls = slices.DeleteFunc(calls, func(e Event) bool { return e.Outcome != Unknown })
		c.groups[group] = calls
		if len(calls) == 0 || !c.hasLeases(group) {
			delete(c.groups, group)
		}
	}

	for key, id := range c.keys {
		if c.known[id] == nil {
			delete(c.keys, key)
		}
	}
	clear(c.early)
}

// last returns the successful lookup that began last, nil if there is none.
func (l *leaseRecord) last() *Event {
	var last *Event
	for i, e := range l.events {
		if e.Verb == Lookup && e.Outcome == OK && (last == nil || e.Call > last.Call) {
			last = &l.events[i]
		}
	}
	return last
}

// ended reports whether a client tried to end the lease.
func ended(events []Event) bool {
	return slices.ContainsFunc(events, func(e Event) bool { return e.Verb == Revoke || e.Verb == Prefix })
}

// hasLeases reports whether a known lease is below a prefix.
func (c *Checker) hasLeases(group string) bool {
	for id := range c.known {
		if strings.HasPrefix(id, group+"/") {
			return true
		}
	}
	return false
}
