package fsm

import (
	"cmp"

	"github.com/leasehold/leasehold/fsm/ordered"
	"github.com/leasehold/leasehold/lease"
)

// principals holds the principals that have leases, ordered by display name and by login within each namespace.
type principals struct {
	byName, byLogin ordered.Tree[*principal]
	logins          map[loginKey]*loginCount
	names           map[string]*names // by namespace
}

// loginKey is a login in the namespace in which its tokens lease.
type loginKey struct {
	namespace string
	lease.Login
}

// loginCount counts the leases of all principals of a login.
type loginCount struct {
	tally      Tally
	living     int // without those of wrapping tokens
	principals int
}

func newPrincipals() principals {
	return principals{
		logins: make(map[loginKey]*loginCount),
		names:  make(map[string]*names),
		byName: ordered.NewTree(func(a, b *principal) bool {
			return cmp.Or(cmp.Compare(a.namespace, b.namespace), cmp.Compare(a.displayName, b.displayName),
				cmp.Compare(a.Auth, b.Auth), cmp.Compare(a.Role, b.Role)) < 0
		}),
		byLogin: ordered.NewTree(func(a, b *principal) bool {
			return cmp.Or(cmp.Compare(a.namespace, b.namespace), cmp.Compare(a.Auth, b.Auth), cmp.Compare(a.Role, b.Role),
				cmp.Compare(a.displayName, b.displayName)) < 0
		}),
	}
}

// of returns the principal with a key, and creates it if there is none.
func (ps *principals) of(key principalKey) *principal {
	p := &principal{principalKey: key}
	if known, ok := ps.byName.Get(p); ok {
		return known
	}
	p.series.of, p.by = ofPrincipal, p
	ps.named(p.namespace, p.displayName, func(other *principal) bool {
		p.name = other.name
		return false
	})
	if p.name == nil {
		if ps.names[p.namespace] == nil {
			ps.names[p.namespace] = new(names)
		}
		p.name = &name{in: ps.names[p.namespace], displayName: p.displayName}
	}
	ps.byName.Set(p)
	ps.byLogin.Set(p)
	p.login = ps.logins[p.loginKey()]
	if p.login == nil {
		p.login = new(loginCount)
		ps.logins[p.loginKey()] = p.login
	}
	p.login.principals++
	return p
}

func (k principalKey) loginKey() loginKey { return loginKey{k.namespace, k.Login} }

// include adds the record of a new lease of a principal.
func (p *principal) include(r *record) {
	p.append(r)
	p.add(r.Lease, 1)
	p.name.add(1)
}

// remove removes the record of a lease, and its principal with the last one.
func (ps *principals) remove(r *record) {
	p := r.runs[ofPrincipal].series.by
	p.remove(r)
	p.add(r.Lease, -1)
	if p.name.add(-1); p.name.in.count == 0 {
		delete(ps.names, p.namespace)
	}
	if p.count > 0 {
		return
	}
	ps.byName.Delete(p)
	ps.byLogin.Delete(p)
	if p.login.principals--; p.login.principals == 0 {
		delete(ps.logins, p.loginKey())
	}
}

// add adds delta, which may be negative, to the counts of a principal's leases.
func (p *principal) add(l *lease.Lease, delta int) {
	p.tally[l.Status] += delta
	p.login.tally[l.Status] += delta
	if (l.Status == lease.Pending || l.Status == lease.Active) && l.Path() != lease.WrappingPath {
		p.login.living += delta
	}
}

// livingOf returns how many leases of a login have not ended, by their stored status.
func (ps *principals) livingOf(key loginKey) int {
	if n := ps.logins[key]; n != nil {
		return n.living
	}
	return 0
}

// each calls fn with the principals that have a display name, if one is given, else with those of a login. It may pass others of
// the same auth method.
func (ps *principals) each(namespace, displayName string, login lease.Login, fn func(*principal) bool) {
	if displayName != "" {
		ps.named(namespace, displayName, fn)
		return
	}
	ps.byLogin.Ascend(&principal{principalKey: principalKey{namespace: namespace, Login: login}}, func(p *principal) bool {
		return p.namespace == namespace && (login.Auth == "" || p.Auth == login.Auth && (login.Role == "" || p.Role == login.Role)) && fn(p)
	})
}

// named calls fn with the principals that have a display name, which may be "".
func (ps *principals) named(namespace, displayName string, fn func(*principal) bool) {
	ps.byName.Ascend(&principal{principalKey: principalKey{namespace: namespace, displayName: displayName}}, func(p *principal) bool {
		return p.namespace == namespace && p.displayName == displayName && fn(p)
	})
}
