package leases

import "github.com/leasehold/leasehold/internal/lease"

// principalKey says whose leases are counted and listed together: those of all tokens that are alike in their own names and in their
// holder, in one namespace.
type principalKey struct {
	*site
	displayName string
	inherited   lease.SharedHolder
	exactName   bool
	isPivot     bool // it is only a position in a tree, before the principals that the tree's order does not tell from it
}

// Principal counts and lists the leases of a principalKey. It exists as long as there are any.
type Principal struct {
	principalKey
	series             // its leases, in the order of their creation
	tally  lease.Tally // their number by stored status
	name   *name       // shared with the other principals of its holder's name
}

// Len returns the number of the principal's leases.
func (p *Principal) Len() int { return p.count }

// Each calls fn with the principal's leases, oldest first, while it returns true.
func (p *Principal) Each(fn func(*Record) bool) { p.after(0).each(fn) }

// Requester returns what the requesters of the principal's leases have in common: all but Accessor and Orphan.
func (p *Principal) Requester() lease.Requester {
	return lease.Requester{DisplayName: p.displayName, Login: p.Login, LoginNamespace: p.loginNamespace, ExactName: p.exactName,
		Inherited: p.inherited.Value()}
}

func (p *Principal) own() lease.Holder {
	return lease.Holder{Name: p.displayName, Login: p.Login, Namespace: p.loginNamespace, ExactName: p.exactName}
}

// MayMatch reports whether the criteria describe the principal's tokens or their holder. It disregards their Reach.
func (p *Principal) MayMatch(k *lease.Criteria) bool {
	return k.Describes(p.own()) || (!p.inherited.IsZero() && k.Describes(p.inherited.Value()))
}

// include adds the record of a new lease of a principal.
func (p *Principal) include(r *Record) {
	p.append(r)
	p.add(r.Lease, 1)
	p.name.add(1)
}

// add adds delta, which may be negative, to the counts of a principal's leases.
func (p *Principal) add(l *lease.Lease, delta int) {
	p.tally[l.Status] += delta
	p.site.add(l, delta)
}

// principals holds the principals that have leases.
type principals struct {
	own       principalIndex // all of them, by the names of their tokens
	inherited principalIndex // those with an inherited holder, by its names
	logins    logins
	names     map[string]*names // by namespace
}

func newPrincipals() principals {
	return principals{
		own: newPrincipalIndex(func(p *Principal) (string, lease.Login) { return p.displayName, p.Login }),
		inherited: newPrincipalIndex(func(p *Principal) (string, lease.Login) {
			h := p.inherited.Value()
			return h.Name, h.Login
		}),
		logins: newLogins(),
		names:  make(map[string]*names),
	}
}

// of returns the principal of a requester in a namespace, and creates it if there is none.
func (ps *principals) of(namespace string, who *lease.Requester) *Principal {
	at := ps.logins.site(siteKey{loginKey{namespace, who.Login}, who.LoginNamespace})
	p := &Principal{principalKey: principalKey{
		site: at, displayName: who.DisplayName, inherited: who.Inherited.Share(), exactName: who.ExactName,
	}}
	if known, ok := ps.own.byName.Get(p); ok {
		return known
	}

	// The series points back to its principal, which is how a record finds it.
	p.series.of, p.by = ofPrincipal, p
	at.principals++

	if ps.names[namespace] == nil {
		ps.names[namespace] = newNames()
	}
	p.name = ps.names[namespace].of(who.Holder())

	ps.own.add(p)
	if !p.inherited.IsZero() {
		ps.inherited.add(p)
	}
	return p
}

// remove takes the record of a lease from its principal, and removes the principal with its last lease.
func (ps *principals) remove(r *Record) {
	p := r.Principal()
	p.remove(r)
	p.add(r.Lease, -1)
	p.name.add(-1)

	if p.name.in.all.Len() == 0 {
		delete(ps.names, p.namespace)
	}

	if p.count > 0 {
		return
	}

	ps.own.remove(p)
	if !p.inherited.IsZero() {
		ps.inherited.remove(p)
	}
	ps.logins.leave(p.site)
}

// principalOf returns the principal of a new lease, whose owner may be nil.
func (t *Table) principalOf(l *lease.Lease, owner *lease.Token) *Principal {
	// A secret nearly always has the principal of its token's lease, which saves the lookup.
	if owner != nil && owner.Namespace == l.Namespace && l.Kind != lease.OfToken && l.Ending == nil {
		if r := t.Get(owner.LeaseID); r != nil && r.runs[ofPrincipal] != nil {
			return r.Principal()
		}
	}

	who := t.lookups.Requester(l)
	return t.principals.of(l.Namespace, &who)
}

// Regroup finds the principal of each lease anew, after the descriptions of requesters have changed.
func (t *Table) Regroup() {
	t.principals = newPrincipals()

	// principalOf must not take an old principal from the lease of a token.
	t.issued.after(0).each(func(r *Record) bool {
		r.runs[ofPrincipal] = nil
		return true
	})
	t.issued.after(0).each(func(r *Record) bool {
		t.principalOf(r.Lease, t.lookups.Token(r.Lease.Owner)).include(r)
		return true
	})
}

// Principals calls fn with principals of a namespace, by the names of their tokens, while it returns true. If a display name is given,
// these are all that have it, whatever their login. Otherwise they are those of login, or all if that is zero.
func (t *Table) Principals(namespace, displayName string, login lease.Login, fn func(*Principal) bool) {
	if displayName != "" {
		t.principals.own.named(namespace, displayName, fn)
		return
	}
	t.principals.own.ofLogin(namespace, login, fn)
}

// Candidates goes through the principals of a namespace that have the display name, or else the login, of criteria, while fn returns true.
// Each principal whose leases may match comes exactly once with mayMatch set.
func (t *Table) Candidates(namespace string, k *lease.Criteria, fn func(p *Principal, mayMatch bool) bool) {
	// All orphans have an inherited holder.
	if k.Reach == lease.OnlyOrphans {
		t.principals.inherited.find(namespace, k, func(p *Principal) bool { return fn(p, k.Describes(p.inherited.Value())) })
		return
	}

	more := t.principals.own.find(namespace, k, func(p *Principal) bool { return fn(p, k.Describes(p.own())) })
	if more {
		t.principals.inherited.find(namespace, k, func(p *Principal) bool { return fn(p, p.MayMatch(k) && !k.Describes(p.own())) })
	}
}
