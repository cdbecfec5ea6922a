package fsm

import "github.com/leasehold/leasehold/lease"

// matches reports whether a lease of the right namespace meets all criteria.
func (c *core) matches(l *lease.Lease, k *lease.Criteria) bool {
	if !selfMatches(l, k) {
		return false
	}
	if k.DisplayName == "" && k.Login == (lease.Login{}) {
		return true
	}
	r := c.leases.Get(l.ID) // nil: it is gone, and a reader still has it
	return r != nil && c.requesterMatches(r, k)
}

func (c *core) recordMatches(r *record, k *lease.Criteria) bool {
	return selfMatches(r.Lease, k) && c.requesterMatches(r, k)
}

// selfMatches checks what a lease says about itself.
func selfMatches(l *lease.Lease, k *lease.Criteria) bool {
	switch {
	case k.MountID != "" && l.MountID != k.MountID, k.Owner != "" && l.Owner != k.Owner, k.Role != "" && l.Role != k.Role,
		!lease.Within(l.ID, k.Prefix):
		return false
	case k.Address.IsValid() && (l.Address == nil || !k.Address.Contains(*l.Address)):
		return false
	case k.Label != "":
		value, there := l.Labels()[k.Label]
		return there && value == k.Value
	}
	return true
}

func (c *core) requesterMatches(r *record, k *lease.Criteria) bool {
	if k.Login == (lease.Login{}) {
		return k.DisplayName == "" || r.runs[ofPrincipal].series.by.matches(k)
	}
	return r.runs[ofPrincipal].series.by.matches(k) && !c.isGuest(r)
}

// matches reports whether a principal has the display name and the login that are given.
func (p *principal) matches(k *lease.Criteria) bool {
	return (k.DisplayName == "" || k.DisplayName == p.displayName) && loginMatches(k.Login, p.Login)
}

// loginMatches reports whether a login is by the method, and in the role, that are given.
func loginMatches(want, got lease.Login) bool {
	return (want.Auth == "" || want.Auth == got.Auth) && (want.Role == "" || want.Role == got.Role)
}
