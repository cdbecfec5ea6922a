package leases

import (
	"cmp"

	"github.com/leasehold/leasehold/fsm/ordered"
	"github.com/leasehold/leasehold/fsm/table"
	"github.com/leasehold/leasehold/internal/lease"
)

// principalKey says whose leases are counted and listed together: those of all tokens of a login with one display name, in one
// namespace.
type principalKey struct {
	namespace, displayName string
	lease.Login
}

// Principal counts and lists the leases of a principalKey. It exists as long as there are any.
type Principal struct {
	principalKey
	series             // its leases, in the order of their creation
	tally  lease.Tally // their number by stored status
	login  *loginCount // shared with the other principals of its login
	name   *name       // shared with the other principals of its display name
}

// DisplayName returns the display name of the principal's tokens.
func (p *Principal) DisplayName() string { return p.displayName }

// Len returns the number of the principal's leases.
func (p *Principal) Len() int { return p.count }

// Each calls fn with the principal's leases, oldest first, while it returns true.
func (p *Principal) Each(fn func(*Record) bool) { p.after(0).each(fn) }

// Matches reports whether the principal has the given display name, auth method and role. An empty one matches any principal.
func (p *Principal) Matches(displayName string, login lease.Login) bool {
	return (displayName == "" || displayName == p.displayName) &&
		(login.Auth == "" || login.Auth == p.Auth) && (login.Role == "" || login.Role == p.Role)
}

// principals holds the principals that have leases, ordered by display name and by login within each namespace.
type principals struct {
	byName, byLogin ordered.Tree[*Principal]
	logins          map[loginKey]*loginCount
	names           map[string]*names // by namespace
}

// loginKey identifies a login's auth method and role together with a namespace in which its tokens have leases.
type loginKey struct {
	namespace string
	lease.Login
}

// loginCount counts the leases of all principals of a login.
type loginCount struct {
	tally      lease.Tally // the leases by stored status
	living     int         // the pending and active leases, without those of wrapping tokens
	principals int         // the number of principals that share this count
}

func newPrincipals() principals {
	return principals{
		logins: make(map[loginKey]*loginCount),
		names:  make(map[string]*names),
		byName: ordered.NewTree(func(a, b *Principal) bool {
			return cmp.Or(cmp.Compare(a.namespace, b.namespace), cmp.Compare(a.displayName, b.displayName),
				cmp.Compare(a.Auth, b.Auth), cmp.Compare(a.Role, b.Role)) < 0
		}),
		byLogin: ordered.NewTree(func(a, b *Principal) bool {
			return cmp.Or(cmp.Compare(a.namespace, b.namespace), cmp.Compare(a.Auth, b.Auth), cmp.Compare(a.Role, b.Role),
				cmp.Compare(a.displayName, b.displayName)) < 0
		}),
	}
}

// of returns the principal with a key, and creates it if there is none.
func (ps *principals) of(key principalKey) *Principal {
	p := &Principal{principalKey: key}
	if known, ok := ps.byName.Get(p); ok {
		return known
	}

	// The series points back to its principal, which is how a record finds it.
	p.series.of, p.by = ofPrincipal, p

	// Principals with the same display name share one count of it.
	ps.named(p.namespace, p.displayName, func(other *Principal) bool {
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

	// Principals with the same login share its count too.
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
func (p *Principal) include(r *Record) {
	p.append(r)
	p.add(r.Lease, 1)
	p.name.add(1)
}

// remove takes the record of a lease from its principal, and removes the principal with its last lease.
func (ps *principals) remove(r *Record) {
	p := r.Principal()
	p.remove(r)
	p.add(r.Lease, -1)
	p.name.add(-1)

	if p.name.in.count == 0 {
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
func (p *Principal) add(l *lease.Lease, delta int) {
	p.tally[l.Status] += delta
	p.login.tally[l.Status] += delta
	if (l.Status == lease.Pending || l.Status == lease.Active) && l.Path() != lease.WrappingPath {
		p.login.living += delta
	}
}

// Principals calls fn with principals of a namespace, while it returns true. If a display name is given, these are all that have it,
// whatever their login. Otherwise they are those that match login; if that names no auth method, fn also gets those of other roles.
func (t *Table) Principals(namespace, displayName string, login lease.Login, fn func(*Principal) bool) {
	ps := &t.principals
	if displayName != "" {
		ps.named(namespace, displayName, fn)
		return
	}

	ps.byLogin.Ascend(&Principal{principalKey: principalKey{namespace: namespace, Login: login}}, func(p *Principal) bool {
		return p.namespace == namespace && (login.Auth == "" || p.Matches("", login)) && fn(p)
	})
}

// named calls fn with the principals that have a display name, which may be "".
func (ps *principals) named(namespace, displayName string, fn func(*Principal) bool) {
	ps.byName.Ascend(&Principal{principalKey: principalKey{namespace: namespace, displayName: displayName}}, func(p *Principal) bool {
		return p.namespace == namespace && p.displayName == displayName && fn(p)
	})
}

// Logins calls fn with the number of leases, by stored status, of the tokens of each login in each namespace, in no particular order.
func (t *Table) Logins(fn func(namespace string, login lease.Login, n lease.Tally)) {
	for key, n := range t.principals.logins {
		fn(key.namespace, key.Login, n.tally)
	}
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
	return t.principals.of(principalKey{l.Namespace, who.DisplayName, who.Login})
}

// guests indexes the living leases that tokens hold in namespaces below that of their login. A principal counts such a lease under the
// lease's namespace, together with those of a login there that has the same auth path and role. The index corrects that for quotas. It is
// derived from tokens and leases.
type guests struct {
	home map[*Record]string // for each such lease, the ID of the namespace of its login
	// balance is what has to be added to a login's count: its leases in other namespaces, less the leases of other logins that are counted
	// as its own.
	balance map[loginKey]int
	// present counts the guests that a namespace has, by the names of their login.
	present map[loginKey]int
}

// addGuest indexes a new lease, whose principal is known, if it is a guest.
func (t *Table) addGuest(r *Record, owner *lease.Token) {
	l, by := r.Lease, r.Principal()

	// No login is above the root namespace. The other cases are leases that no quota for a role counts.
	if l.Namespace == "" || by.Role == "" || l.Status > lease.Active || l.Path() == lease.WrappingPath {
		return
	}

	if home := t.lookups.LoginNamespace(owner); home != l.Namespace {
		t.guests.home[r] = home
		t.guests.count(by.loginKey(), home, 1)
	}
}

// remove removes a lease that has ended, if it is a guest.
func (g *guests) remove(r *Record) {
	if home, ok := g.home[r]; ok {
		delete(g.home, r)
		g.count(r.Principal().loginKey(), home, -1)
	}
}

// count moves delta leases from the login that counts them, at, to the login with the same names in the namespace home.
func (g *guests) count(at loginKey, home string, delta int) {
	table.Count(g.present, at, delta)
	table.Count(g.balance, at, -delta)
	table.Count(g.balance, loginKey{home, at.Login}, delta)
}

// Home returns the namespace of a lease's login, if the lease is in a namespace below that and a quota for a role can count it.
func (t *Table) Home(r *Record) (namespace string, guest bool) {
	namespace, guest = t.guests.home[r]
	return namespace, guest
}

// HasGuests reports whether a namespace has living leases of a login with this auth path and role in a namespace above.
func (t *Table) HasGuests(namespace string, login lease.Login) bool {
	return t.guests.present[loginKey{namespace, login}] > 0
}

// LivingOfLogin returns how many leases in a namespace are stored as pending or active and descend from a login with this auth path and
// role. Wrapping tokens are left out. Adding guests gives the number for the login of that namespace, wherever its leases are.
func (t *Table) LivingOfLogin(namespace string, login lease.Login) (living, guests int) {
	key := loginKey{namespace, login}
	if n := t.principals.logins[key]; n != nil {
		living = n.living
	}
	return living, t.guests.balance[key]
}
