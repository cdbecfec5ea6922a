package leases

import (
	"cmp"

	"github.com/leasehold/leasehold/fsm/ordered"
	"github.com/leasehold/leasehold/internal/lease"
)

// principalIndex orders principals by a display name and by a login, within each namespace.
type principalIndex struct {
	byName, byLogin ordered.Tree[*Principal]
	names           func(*Principal) (string, lease.Login) // returns those by which a principal is ordered
}

func newPrincipalIndex(names func(*Principal) (string, lease.Login)) principalIndex {
	return principalIndex{
		names: names,
		byName: newPrincipalTree(func(a, b *Principal) int {
			x, _ := names(a)
			y, _ := names(b)
			return cmp.Compare(x, y)
		}),
		byLogin: newPrincipalTree(func(a, b *Principal) int {
			_, x := names(a)
			_, y := names(b)
			return compareLogins(x, y)
		}),
	}
}

// newPrincipalTree returns a tree that is ordered by namespace, then by compare, and then by the rest of the key.
func newPrincipalTree(compare func(a, b *Principal) int) ordered.Tree[*Principal] {
	return ordered.NewTree(func(a, b *Principal) bool {
		if a.namespace != b.namespace {
			return a.namespace < b.namespace
		}
		if n := compare(a, b); n != 0 {
			return n < 0
		}
		if a.isPivot || b.isPivot {
			return !b.isPivot
		}
		if n := compareHolders(a.own(), b.own()); n != 0 {
			return n < 0
		}
		return compareHolders(a.inherited.Value(), b.inherited.Value()) < 0
	})
}

func compareLogins(a, b lease.Login) int {
	return cmp.Or(cmp.Compare(a.Auth, b.Auth), cmp.Compare(a.Role, b.Role))
}

func compareHolders(a, b lease.Holder) int {
	if a.Name != b.Name {
		return cmp.Compare(a.Name, b.Name)
	}

	switch n := cmp.Or(compareLogins(a.Login, b.Login), cmp.Compare(a.Namespace, b.Namespace)); {
	case n != 0, a.ExactName == b.ExactName:
		return n
	case a.ExactName:
		return 1
	}
	return -1
}

func (x *principalIndex) add(p *Principal) {
	x.byName.Set(p)
	x.byLogin.Set(p)
}

func (x *principalIndex) remove(p *Principal) {
	x.byName.Delete(p)
	x.byLogin.Delete(p)
}

// find calls fn with the principals that have a spelling of the criteria's display name, or else their login. It stops, and returns false,
// when fn does.
func (x *principalIndex) find(namespace string, k *lease.Criteria, fn func(*Principal) bool) bool {
	more := true
	visit := func(p *Principal) bool {
		more = fn(p)
		return more
	}

	if k.DisplayName == "" {
		x.ofLogin(namespace, k.Login, visit)
		return more
	}

	for name := range lease.Spellings(k.DisplayName) {
		if x.named(namespace, name, visit); !more {
			return false
		}
	}
	return true
}

// named calls fn with the principals that have a display name, which may be "".
func (x *principalIndex) named(namespace, displayName string, fn func(*Principal) bool) {
	if x.byName.Len() == 0 {
		return
	}

	x.byName.Ascend(pivot(namespace, displayName, lease.Login{}), func(p *Principal) bool {
		name, _ := x.names(p)
		return p.namespace == namespace && name == displayName && fn(p)
	})
}

// ofLogin calls fn with the principals of a login. If that names no auth method, fn gets all of the namespace.
func (x *principalIndex) ofLogin(namespace string, login lease.Login, fn func(*Principal) bool) {
	if x.byLogin.Len() == 0 {
		return
	}

	x.byLogin.Ascend(pivot(namespace, "", login), func(p *Principal) bool {
		_, has := x.names(p)
		belongs := login.Auth == "" || (has.Auth == login.Auth && (login.Role == "" || has.Role == login.Role))
		return p.namespace == namespace && belongs && fn(p)
	})
}

// pivot returns the position in any principalIndex from which on principals have these names.
func pivot(namespace, displayName string, login lease.Login) *Principal {
	return &Principal{principalKey: principalKey{
		site:        &site{siteKey: siteKey{loginKey: loginKey{namespace, login}}},
		displayName: displayName,
		inherited:   lease.Holder{Name: displayName, Login: login}.Share(),
		isPivot:     true,
	}}
}
