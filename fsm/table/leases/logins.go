package leases

import (
	"github.com/leasehold/leasehold/fsm/table"
	"github.com/leasehold/leasehold/internal/lease"
)

// loginKey identifies a login's auth method and role together with a namespace in which its tokens have leases.
type loginKey struct {
	namespace string
	lease.Login
}

// loginCount counts the leases of a loginKey for quotas.
type loginCount struct {
	living int // the pending and active leases, without those of wrapping tokens
	sites  int // the number of sites that share this count
}

// siteKey adds to a loginKey where the login took place, which tells logins with the same names apart.
type siteKey struct {
	loginKey
	loginNamespace string // as lease.Holder.Namespace
}

// site is what all principals of a siteKey share.
type site struct {
	siteKey
	tally      lease.Tally // their leases by stored status
	principals int         // their number
	quota      *loginCount
}

// add adds delta, which may be negative, to the counts of a site's leases.
func (s *site) add(l *lease.Lease, delta int) {
	s.tally[l.Status] += delta
	if (l.Status == lease.Pending || l.Status == lease.Active) && l.Path() != lease.WrappingPath {
		s.quota.living += delta
	}
}

// logins holds the sites that have principals, and their counts for quotas.
type logins struct {
	sites  map[siteKey]*site
	counts map[loginKey]*loginCount
}

func newLogins() logins { return logins{make(map[siteKey]*site), make(map[loginKey]*loginCount)} }

// site returns the site with a key. If there is none, it creates one, to which the caller must add a principal.
func (ls *logins) site(key siteKey) *site {
	if s := ls.sites[key]; s != nil {
		return s
	}

	quota := ls.counts[key.loginKey]
	if quota == nil {
		quota = new(loginCount)
		ls.counts[key.loginKey] = quota
	}
	quota.sites++

	s := &site{siteKey: key, quota: quota}
	ls.sites[key] = s
	return s
}

// leave counts one principal less for a site, and removes the site with its last one.
func (ls *logins) leave(s *site) {
	if s.principals--; s.principals > 0 {
		return
	}

	delete(ls.sites, s.siteKey)
	if s.quota.sites--; s.quota.sites == 0 {
		delete(ls.counts, s.loginKey)
	}
}

// Logins calls fn with the number of leases, by stored status, of the tokens of each login in each namespace, in no particular order. The
// logins have no Name.
func (t *Table) Logins(fn func(namespace string, login lease.Holder, n lease.Tally)) {
	for _, s := range t.principals.logins.sites {
		fn(s.namespace, lease.Holder{Login: s.Login, Namespace: s.loginNamespace}, s.tally)
	}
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
		t.guests.count(by.loginKey, home, 1)
	}
}

// remove removes a lease that has ended, if it is a guest.
func (g *guests) remove(r *Record) {
	if home, ok := g.home[r]; ok {
		delete(g.home, r)
		g.count(r.Principal().loginKey, home, -1)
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
	if n := t.principals.logins.counts[key]; n != nil {
		living = n.living
	}
	return living, t.guests.balance[key]
}
