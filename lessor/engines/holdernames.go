package engines

import (
	"cmp"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/fsm/table/mounts"
	"github.com/leasehold/leasehold/internal/lease"
)

// Namespace returns the lease.NamespaceName of the namespace.
func (n Names) Namespace() string { return lease.NamespaceName(n.v.NamespacePath(n.ns)) }

// Login parses the path of an auth method, with or without "auth/", and an optional role after it. A method's path may have several
// segments. The result is zero if there is no such method.
func (n Names) Login(name string) lease.Login {
	path := authPath(name)
	m := n.v.MountOf(n.ns, path)
	if m == nil || !strings.HasPrefix(m.Path, "auth/") {
		return lease.Login{}
	}

	// The role is what follows the mount's path. Without a role, path lacks the final slash, and so is shorter than that of the mount.
	return lease.Login{Auth: m.Path, Role: lease.StoredName(m.Path, path[min(len(m.Path), len(path)):])}
}

// CutHome splits a login that begins with its namespace, such as "root/auth/oidc" or "shop/auth/oidc/staff". home is the
// lease.NamespaceName of this namespace or one above. No other has logins with leases here, so for any other name it is "", and login is
// the whole name.
func (n Names) CutHome(name string) (home, login string) {
	home, rest, found := strings.Cut(strings.Trim(name, "/"), "/"+mounts.AuthPath)
	if home != lease.NamespaceName("") {
		home += "/"
	}

	if found && (home == n.Namespace() || n.isBelow(home)) {
		return home, mounts.AuthPath + rest
	}
	return "", name
}

// LoginIn undoes CutHome.
func LoginIn(home, login string) string { return strings.TrimSuffix(home, "/") + "/" + authPath(login) }

// HomeOf returns the namespace that a login of this namespace has as a criterion. Plain tokens have logged in nowhere, so they get "",
// which matches those of any namespace.
func (n Names) HomeOf(login lease.Login) string {
	if login.Auth == "" || login == (lease.Login{Auth: mounts.TokenPath}) {
		return ""
	}
	return n.Namespace()
}

// LoginAt is Login for an auth method of the namespace home, which is this one or one above. If home is "", the method may be in either.
func (n Names) LoginAt(home, name string) lease.Login {
	if home == n.Namespace() {
		return n.ownLogin(name)
	}

	ofLeases := n.v.LoginOfLeases(n.ns, home, authPath(name))
	if home == "" {
		return cmp.Or(ofLeases, n.Login(name))
	}

	// The caller must not learn which methods there are above, so a name that has no leases here stands for one that finds none.
	return cmp.Or(ofLeases, lease.Login{Auth: authPath(name) + "/"})
}

// ownLogin is Login, and also knows a method that is gone while leases of its logins are left, here or through orphans below.
func (n Names) ownLogin(name string) lease.Login {
	if login := n.Login(name); login.Auth != "" {
		return login
	}

	home, path := n.Namespace(), authPath(name)
	login := n.v.LoginOfLeases(n.ns, home, path)
	for _, ns := range n.v.NamespacesBelow(n.ns) {
		if login.Auth != "" {
			break
		}
		login = n.v.LoginOfLeases(ns.ID, home, path)
	}
	return login
}

// isBelow reports whether the namespace is below the one with a lease.NamespaceName.
func (n Names) isBelow(name string) bool {
	return slices.ContainsFunc(n.v.NamespacesAbove(n.ns), func(id string) bool { return n.in(id).Namespace() == name })
}

// authPath returns a name with "auth/" before it, and without a slash at its end.
func authPath(name string) string {
	return "auth/" + strings.TrimPrefix(strings.Trim(name, "/"), "auth/")
}

// LoginPath returns the spelling in which policies compare a login, such as "kubernetes/builds". Only a login above keeps its namespace. A
// name that LoginAt does not know only loses its "auth/" and the slashes at its ends.
func (n Names) LoginPath(name string) string {
	home, name := n.CutHome(name)
	if login := n.LoginAt("", name); login.Auth != "" {
		name = login.Auth + login.Role
	}

	if home != "" && home != n.Namespace() {
		return LoginIn(home, name)
	}
	return strings.TrimPrefix(authPath(name), mounts.AuthPath)
}

// DisplayName returns a display name in the spelling that the logins of this namespace have: see FoldsDisplayNames in package backend.
func (n Names) DisplayName(name string) string {
	if lease.FoldName(name) == name {
		return name
	}

	// A display name begins with the name of its auth method. If several methods fit, the longest path decides.
	stored, longest := name, 0
	for _, m := range n.v.Mounts(n.ns) {
		method := lease.MethodName(m.Path) + "-"
		if user, ok := strings.CutPrefix(name, method); ok && strings.HasPrefix(m.Path, mounts.AuthPath) && len(method) > longest {
			stored, longest = name, len(method)
			if b := n.backends.Of(m); b != nil && b.Auth != nil && b.Auth.FoldsDisplayNames {
				stored = method + lease.FoldName(user)
			}
		}
	}
	return stored
}

// HolderName returns the spelling in which policies compare a display name. The holder of a lease may have logged in above its namespace,
// so the auth methods there count too.
func (n Names) HolderName(name string) string {
	name = n.DisplayName(name)
	for _, id := range n.v.NamespacesAbove(n.ns) {
		name = n.in(id).DisplayName(name)
	}
	return name
}
