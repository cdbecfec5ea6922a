package fsm

import "github.com/leasehold/leasehold/lease"

// Logins calls fn with the number of leases, by stored status, of the tokens of each login of a namespace, in no particular order.
func (v *View) Logins(namespace string, fn func(login lease.Login, n Tally)) {
	for key, n := range v.c.principals.logins {
		if key.namespace == namespace {
			fn(key.Login, n.tally)
		}
	}
}

// Roles calls fn with the number of leases, by stored status, of each role of all mounts, in no particular order.
func (v *View) Roles(fn func(mountID, role string, n Tally)) {
	for key, n := range v.c.counts.roles {
		fn(key.mountID, key.role, *n)
	}
}

// CountByLabel counts a namespace's leases that have a label with the key, by its value and their stored status. It looks at all
// leases, but holds up no commands while it does.
func (s *State) CountByLabel(namespace, key string) map[string]*Tally {
	s.mu.Lock()
	leases := s.core.tree.freeze(&s.mu)
	s.mu.Unlock()
	defer leases.release()
	counts := make(map[string]*Tally)
	leases.scan(namespace, "", func(l *lease.Lease) bool {
		if l.Namespace != namespace {
			return false
		}
		if value, there := l.Labels()[key]; there {
			bump(counts, value, l.Status, 1)
		}
		return true
	})
	return counts
}
