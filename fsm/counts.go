package fsm

import "github.com/leasehold/leasehold/lease"

// Tally counts leases by status.
type Tally = lease.Tally

type roleKey struct{ mountID, role string }

// counters are updated by every change, so that reading any of them is O(1).
type counters struct {
	all     Tally
	mounts  map[string]*Tally
	roles   map[roleKey]*Tally
	ownedBy map[string]*Tally
	byTime  timeHistograms
}

func newCounters() counters {
	return counters{
		mounts:  make(map[string]*Tally),
		roles:   make(map[roleKey]*Tally),
		ownedBy: make(map[string]*Tally),
		byTime:  newTimeHistograms(),
	}
}

func (n *counters) add(l *lease.Lease, delta int) {
	n.tally(l, delta)
	n.byTime.add(l, delta)
}

// move replaces old by l in the counts. ID, mount, role, owner and kind never change.
func (n *counters) move(old, l *lease.Lease) {
	if old.Status != l.Status {
		n.tally(old, -1)
		n.tally(l, 1)
	}
	n.byTime.move(old, l)
}

func (n *counters) tally(l *lease.Lease, delta int) {
	n.all[l.Status] += delta
	bump(n.mounts, l.MountID, l.Status, delta)
	if l.Role != "" {
		bump(n.roles, roleKey{l.MountID, l.Role}, l.Status, delta)
	}
	if l.Owner != "" && l.Kind != lease.OfToken {
		bump(n.ownedBy, l.Owner, l.Status, delta)
	}
}

func bump[K comparable](m map[K]*Tally, key K, s lease.Status, delta int) {
	t := m[key]
	if t == nil {
		t = new(Tally)
		m[key] = t
	}
	if t[s] += delta; delta < 0 && t.Total() == 0 {
		delete(m, key)
	}
}

func (n *counters) mount(id string) Tally {
	if t := n.mounts[id]; t != nil {
		return *t
	}
	return Tally{}
}
