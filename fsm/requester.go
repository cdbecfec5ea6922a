package fsm

import (
	"math"
	"net/netip"
	"strings"

	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// inheritedLogin returns the login that a new token inherits from its parent, nil if there is none. A parent that was created at the token
// mount, and does not descend from a login itself, has none to pass on.
func (c *core) inheritedLogin(parentHash string) *lease.Login {
	parent := c.tokens.Get(parentHash)
	if parent == nil || c.level < feature.Requesters {
		return nil
	}
	if parent.Login != nil {
		return parent.Login
	}

	// The token that a login has created does not store that login. It follows from the mount of the token's lease.
	r := c.leases.Get(parent.LeaseID)
	if r == nil {
		return nil
	}
	if m, ok := c.mounts.Get(r.Lease.MountID); !ok || c.isTokenMount(m) {
		return nil
	}
	login := c.mounts.LoginOf(parent, r.Lease)
	return &login
}

// requester returns who requested a lease, as far as it is known.
func (c *core) requester(l *lease.Lease) lease.Requester {
	// A lease that has ended may have outlived its token; see rememberRequester.
	if l.Ending != nil && l.Ending.Requester != nil {
		return *l.Ending.Requester
	}

	t := c.tokens.Get(l.Owner)
	if t == nil {
		return lease.Requester{}
	}

	// The login may follow from the mount of the token's own lease, which is either l or has to be looked up.
	var tokenLease *lease.Lease
	if l.Kind == lease.OfToken {
		tokenLease = l
	} else if rec := c.leases.Get(t.LeaseID); rec != nil {
		tokenLease = rec.Lease
	}
	who := lease.Requester{Accessor: t.Accessor, DisplayName: t.DisplayName, Login: c.mounts.LoginOf(t, tokenLease)}

	// The result is stored when the lease ends, so it must not say more than an older member would store.
	if c.level >= feature.LoginNamespaces {
		if home, ok := c.mounts.Namespace(c.mounts.LoginNamespace(t)); ok {
			who.LoginNamespace = lease.NamespaceName(home.Path)
		}
	}
	if c.level >= feature.Holders {
		who.Inherited, who.Orphan, who.ExactName = t.Holder.Value(), c.outlivesHolder(t), t.ExactName
	}
	return who
}

// rememberRequester returns the requester to store with a lease that ends, because its token may be gone before it. Leases of one token
// share the value. It returns nil if the token is gone already, and below feature.Requesters.
func (c *core) rememberRequester(l *lease.Lease) *lease.Requester {
	if c.level < feature.Requesters || c.tokens.Get(l.Owner) == nil {
		return nil
	}
	return c.leases.SharedRequester(l)
}

// addressOf returns the client's address in the form in which leases keep it: shared with other leases of owner, if possible. It returns
// nil if raw is no address, and below feature.Requesters.
func (c *core) addressOf(raw []byte, owner *lease.Token) *netip.Addr {
	address, ok := netip.AddrFromSlice(raw)
	if !ok || c.level < feature.Requesters {
		return nil
	}
	return c.leases.SharedAddress(address.Unmap(), owner)
}

// Requester returns who requested a lease, as far as it is known, and from where.
func (v *View) Requester(l *lease.Lease) lease.Origin {
	from := lease.Origin{Requester: v.c.requester(l)}
	if l.Address != nil {
		from.Address = *l.Address
	}
	return from
}

// inheritLogin gives a new token the login of its parent.
func (c *core) inheritLogin(t *lease.Token) {
	t.Login = c.inheritedLogin(t.Parent)
	t.LoginAbove = 0
	if t.Login == nil || c.level < feature.Names {
		return
	}

	// The login may have happened in a namespace above that of the token. The token stores by how many levels.
	own, _ := c.mounts.Namespace(t.Namespace)
	home, _ := c.mounts.Namespace(c.mounts.LoginNamespace(c.tokens.Get(t.Parent)))
	if own != nil && home != nil && strings.HasPrefix(own.Path, home.Path) {
		levels := strings.Count(own.Path[len(home.Path):], "/")
		t.LoginAbove = uint8(min(levels, math.MaxUint8))
	}
}

// LoginOf returns the login that a token descends from, and the ID of its namespace.
func (v *View) LoginOf(t *lease.Token) (login lease.Login, namespace string) {
	return v.c.mounts.LoginOf(t, v.Lease(t.LeaseID)), v.c.mounts.LoginNamespace(t)
}

// LoginOfLeases reads a path as that of an auth method and an optional role, such as "auth/oidc/staff". It goes by the methods whose logins
// have leases in a namespace, which may be mounted above it, or disabled. home, unless it is "", names the namespace of the method. The
// longest path of one wins, and the result is zero if there is none.
func (v *View) LoginOfLeases(namespace, home, path string) lease.Login {
	// The path is that of a method, or ends in one segment for the role.
	cut := strings.LastIndexByte(path, '/') + 1
	method, role := path[:cut], path[cut:]
	for _, login := range [...]lease.Login{{Auth: path + "/"}, {Auth: method, Role: lease.StoredName(method, role)}} {
		if v.MayHaveLeases(namespace, &lease.Criteria{Login: lease.Login{Auth: login.Auth}, LoginNamespace: home}) {
			return login
		}
	}
	return lease.Login{}
}

// HasGuests reports whether a namespace has living leases of a login in a namespace above, whose auth path and role are those of login.
// A search for that login leaves them out.
func (v *View) HasGuests(namespace string, login lease.Login) bool {
	return v.c.level >= feature.Names && v.c.leases.HasGuests(namespace, login)
}
