package leases

import (
	"time"

	"github.com/leasehold/leasehold/fsm/ordered"
	"github.com/leasehold/leasehold/fsm/table"
	"github.com/leasehold/leasehold/internal/lease"
)

// roleKey identifies a role: the UUID of its mount, and its name.
type roleKey struct{ mountID, role string }

// counters hold the numbers of leases. Every change of a lease updates them, so that reading one needs no scan.
type counters struct {
	all     lease.Tally
	mounts  map[string]*lease.Tally  // by mount UUID
	roles   map[roleKey]*lease.Tally // leases without a role are not counted
	ownedBy map[string]*lease.Tally  // the secrets of each token, by its hash; the token's own lease is not counted
	renamed map[roleKey]int          // for each role, the number of its leases that ended with lease.CauseRenamed
	byTime  timeHistograms

	connections map[string]map[string]*lease.Tally // the leases of Kind Target, by mount UUID and connection
	stillValid  map[lease.Endpoint]int             // how many of those have Ending.StillValid
}

func newCounters() counters {
	return counters{
		mounts:  make(map[string]*lease.Tally),
		roles:   make(map[roleKey]*lease.Tally),
		ownedBy: make(map[string]*lease.Tally),
		renamed: make(map[roleKey]int),
		byTime:  newTimeHistograms(),

		connections: make(map[string]map[string]*lease.Tally),
		stillValid:  make(map[lease.Endpoint]int),
	}
}

// add counts a lease if delta is 1, and stops counting it if delta is -1.
func (n *counters) add(l *lease.Lease, delta int) {
	n.tally(l, delta)
	n.byTime.add(l, delta)
}

// move replaces old by l in the counts. ID, mount, connection, role, owner and kind never change.
func (n *counters) move(old, l *lease.Lease) {
	if old.Status != l.Status || isStillValid(old) != isStillValid(l) {
		n.tally(old, -1)
		n.tally(l, 1)
	}
	n.byTime.move(old, l)
}

// tally adds delta to the counts by status in which a lease belongs.
func (n *counters) tally(l *lease.Lease, delta int) {
	n.all[l.Status] += delta
	bump(n.mounts, l.MountID, l.Status, delta)

	if l.Role != "" {
		bump(n.roles, roleKey{l.MountID, l.Role}, l.Status, delta)
	}

	if l.Ending != nil && l.Ending.Cause == lease.CauseRenamed {
		table.Count(n.renamed, roleKey{l.MountID, l.Role}, delta)
	}

	if l.Owner != "" && l.Kind != lease.OfToken {
		bump(n.ownedBy, l.Owner, l.Status, delta)
	}
	if l.Kind == lease.Target {
		n.tallyConnection(l, delta)
	}
	if isStillValid(l) {
		table.Count(n.stillValid, l.Endpoint(), delta)
	}
}

func isStillValid(l *lease.Lease) bool { return l.Ending != nil && l.Ending.StillValid }

// tallyConnection adds delta to the count of a lease's connection. A mount's map is removed when it becomes empty.
func (n *counters) tallyConnection(l *lease.Lease, delta int) {
	ofMount := n.connections[l.MountID]
	if ofMount == nil {
		ofMount = make(map[string]*lease.Tally)
		n.connections[l.MountID] = ofMount
	}

	bump(ofMount, l.Connection, l.Status, delta)
	if len(ofMount) == 0 {
		delete(n.connections, l.MountID)
	}
}

// bump adds delta to the count of a status under a key. The key is removed with its last lease.
func bump[K comparable](m map[K]*lease.Tally, key K, s lease.Status, delta int) {
	t := m[key]
	if t == nil {
		t = new(lease.Tally)
		m[key] = t
	}

	t[s] += delta
	if delta < 0 && t.Total() == 0 {
		delete(m, key)
	}
}

// tallyOf returns a copy of the counts under a key, all zero if there are none.
func tallyOf[K comparable](m map[K]*lease.Tally, key K) lease.Tally {
	if t := m[key]; t != nil {
		return *t
	}
	return lease.Tally{}
}

// Counts returns the number of all leases by stored status.
func (t *Table) Counts() lease.Tally { return t.counts.all }

// MountCounts returns the number of a mount's leases by stored status.
func (t *Table) MountCounts(mountID string) lease.Tally { return tallyOf(t.counts.mounts, mountID) }

// RoleCounts returns the number of leases of a mount's role by stored status.
func (t *Table) RoleCounts(mountID, role string) lease.Tally {
	return tallyOf(t.counts.roles, roleKey{mountID, role})
}

// EndpointCounts returns the number of leases with a credential at an endpoint, by stored status.
func (t *Table) EndpointCounts(e lease.Endpoint) lease.Tally {
	return tallyOf(t.counts.connections[e.MountID], e.Connection)
}

// EachEndpoint calls fn, in no particular order, with each endpoint at which leases have credentials, and their number.
func (t *Table) EachEndpoint(fn func(e lease.Endpoint, leases int)) {
	for mountID, ofMount := range t.counts.connections {
		for connection, n := range ofMount {
			fn(lease.Endpoint{MountID: mountID, Connection: connection}, n.Total())
		}
	}
}

// StillValid returns how many of the ended leases of an endpoint have credentials that only expire.
func (t *Table) StillValid(e lease.Endpoint) int { return t.counts.stillValid[e] }

// EndpointsInUse returns at how many endpoints the leases of a mount have credentials.
func (t *Table) EndpointsInUse(mountID string) int { return len(t.counts.connections[mountID]) }

// Holders returns the number of a role's leases whose credentials somebody may have. Leases that only hold the former name of a renamed
// credential are not counted.
func (t *Table) Holders(mountID, role string) int {
	return t.RoleCounts(mountID, role).Total() - t.counts.renamed[roleKey{mountID, role}]
}

// OwnerCounts returns the number of a token's secrets by stored status.
func (t *Table) OwnerCounts(hash string) lease.Tally { return tallyOf(t.counts.ownedBy, hash) }

// Roles calls fn with the number of leases, by stored status, of each role of all mounts, in no particular order.
func (t *Table) Roles(fn func(mountID, role string, n lease.Tally)) {
	for key, n := range t.counts.roles {
		fn(key.mountID, key.role, *n)
	}
}

// These are the lengths of the intervals, or steps, in which leases are counted by their times.
const (
	issueStep  = lease.Time(time.Minute)
	expiryStep = lease.Time(time.Hour)
)

// timeHistograms count leases by the time of their issue and of their end, in steps, so that both can be read without a scan.
// They need one entry for each step that has leases.
type timeHistograms struct {
	issued   map[string]ordered.Map[lease.Time, int] // the number of leases, by mount UUID and the start of the minute of issue
	expiries map[lease.Time]int                      // the number of active leases that expire, by the nearest full hour
}

func newTimeHistograms() timeHistograms {
	return timeHistograms{issued: make(map[string]ordered.Map[lease.Time, int]), expiries: make(map[lease.Time]int)}
}

// issueStepOf returns the step in which a lease was issued.
func issueStepOf(l *lease.Lease) lease.Time { return l.IssueTime / issueStep * issueStep }

// expiryStepOf returns the step in which a lease ends, 0 if it is not active or never ends.
func expiryStepOf(l *lease.Lease) lease.Time {
	if l.Status != lease.Active || l.ExpireTime == 0 {
		return 0
	}

	// The step 0 means that a lease is not counted, so a time that rounds down to it gets the step 1.
	nearest := l.ExpireTime.Add(time.Duration(expiryStep/2)) / expiryStep * expiryStep
	return max(nearest, 1)
}

func (s *timeHistograms) add(l *lease.Lease, delta int) {
	s.addIssued(l.MountID, issueStepOf(l), delta)
	s.addExpiry(expiryStepOf(l), delta)
}

// move replaces old by l in the counts. ID and mount never change.
func (s *timeHistograms) move(old, l *lease.Lease) {
	if from, to := issueStepOf(old), issueStepOf(l); from != to {
		s.addIssued(l.MountID, from, -1)
		s.addIssued(l.MountID, to, 1)
	}
	if from, to := expiryStepOf(old), expiryStepOf(l); from != to {
		s.addExpiry(from, -1)
		s.addExpiry(to, 1)
	}
}

// addIssued adds delta to the number of a mount's leases that were issued in a step.
func (s *timeHistograms) addIssued(mountID string, step lease.Time, delta int) {
	steps := s.issued[mountID]
	if steps == nil {
		steps = ordered.NewMap[lease.Time, int]()
		s.issued[mountID] = steps
	}

	n, _ := steps.Get(step)
	n += delta
	if n != 0 {
		steps.Set(step, n)
		return
	}

	// OldestIssue takes the first step of a mount, so no empty step may stay.
	steps.Delete(step)
	if steps.Len() == 0 {
		delete(s.issued, mountID)
	}
}

// addExpiry adds delta to the number of leases that expire in a step. It ignores the step 0.
func (s *timeHistograms) addExpiry(step lease.Time, delta int) {
	if step != 0 {
		table.Count(s.expiries, step, delta)
	}
}

// OldestIssue returns the minute in which the oldest of a mount's leases was issued, whatever its status; 0 if it has no leases.
func (t *Table) OldestIssue(mountID string) lease.Time {
	if steps := t.counts.byTime.issued[mountID]; steps != nil {
		step, _, _ := steps.Min()
		return step
	}
	return 0
}

// ExpiriesByHour calls fn, in no particular order, with the number of active leases that end closest to each full hour, if there
// are any.
func (t *Table) ExpiriesByHour(fn func(hour lease.Time, leases int)) {
	for step, n := range t.counts.byTime.expiries {
		fn(step, n)
	}
}
