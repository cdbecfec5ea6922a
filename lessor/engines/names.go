package engines

import (
	"cmp"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

// Names converts the names that callers write to those that the mounts of a namespace store. Both the selection of leases by a name and the
// policies that restrict it use the result, so that they agree on what a name means. It is valid as long as its view.
type Names struct {
	v        *fsm.View
	ns       string // the ID of the namespace
	backends backend.Registry
}

// NamesIn returns the Names of a namespace.
func (r *Router) NamesIn(v *fsm.View, ns string) Names { return Names{v, ns, r.backends} }

// ReadNames calls fn with the Names of a namespace in the current state.
func (r *Router) ReadNames(ns string, fn func(Names)) {
	r.replica.Read(func(v *fsm.View) { fn(r.NamesIn(v, ns)) })
}

// Mount returns the mount with a path or accessor, nil if there is none.
func (n Names) Mount(name string) *lease.Mount {
	path := strings.Trim(name, "/") + "/"
	if m := n.v.MountOf(n.ns, path); m != nil && m.Path == path {
		return m
	}
	if m := n.v.MountByAccessor(name); m != nil && m.Namespace == n.ns {
		return m
	}
	return nil
}

// MountPath returns the path of the mount with a path or accessor, without slashes at its ends. If there is no such mount, it returns name
// without those slashes.
func (n Names) MountPath(name string) string {
	if name == "" {
		return ""
	}
	if m := n.Mount(name); m != nil {
		name = m.Path
	}
	return strings.Trim(name, "/")
}

// MountAbove returns the path of the mount at or above path, without slashes at its ends. If there is no such mount, it returns path
// without those slashes.
func (n Names) MountAbove(path string) string {
	if m := n.v.MountOf(n.ns, path); m != nil {
		path = m.Path
	}
	return strings.Trim(path, "/")
}

// Prefix returns a prefix of lease IDs in the spelling that the IDs have, without slashes at its ends.
func (n Names) Prefix(prefix string) string {
	prefix = strings.Trim(prefix, "/")
	m := n.v.MountOf(n.ns, prefix)
	if m == nil || len(prefix) <= len(m.Path) {
		return prefix
	}

	// The prefix may be a whole lease ID, which ends in the ID of its namespace. That can have capitals, so it is set aside while the rest
	// is converted.
	below, end := prefix[len(m.Path):], ""
	if id, whole := strings.CutSuffix(below, "."+n.ns); whole && n.ns != "" {
		below, end = id, below[len(id):]
	}
	return m.Path + lease.StoredName(m.Path, below) + end
}

// QuotaPath converts the path of a quota as Prefix converts a prefix. The path may begin with that of a namespace.
func (n Names) QuotaPath(path string) string {
	ns, rest := n.v.NamespaceAt(nil, strings.Trim(path, "/"))
	return strings.Trim(ns.Path+Names{n.v, ns.ID, n.backends}.Prefix(rest), "/")
}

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

// LoginOfLeases is Login for the methods whose logins have leases in the namespace, also if they are mounted above it.
func (n Names) LoginOfLeases(name string) lease.Login {
	return n.v.LoginOfLeases(n.ns, authPath(name))
}

// authPath returns a name with "auth/" before it, and without a slash at its end.
func authPath(name string) string {
	return "auth/" + strings.TrimPrefix(strings.Trim(name, "/"), "auth/")
}

// LoginPath returns the canonical spelling of what LoginOfLeases or Login parses, such as "kubernetes/builds". If neither does, name only
// loses its "auth/" and the slashes at its ends.
func (n Names) LoginPath(name string) string {
	if login := cmp.Or(n.LoginOfLeases(name), n.Login(name)); login.Auth != "" {
		name = login.Auth + login.Role
	}
	return strings.TrimPrefix(strings.Trim(name, "/"), "auth/")
}

// Role returns the name of a role as its leases have it. mount and prefix, which may be "", say where those leases are. Without a mount,
// the mounts that have leases of the role decide. If they store the name in different ways, no single name finds the right leases, and the
// error is Invalid.
func (n Names) Role(role, mount, prefix string) (string, error) {
	// Some mounts store names in lower case (see lease.FoldsNames). That makes no difference for a name that is in lower case already.
	folded := lease.FoldName(role)
	if folded == role || folded == "" {
		return role, nil
	}
	if m := n.Mount(mount); mount != "" && m != nil {
		return lease.StoredName(m.Path, role), nil
	}

	// Among the mounts that the prefix can match and that have leases of the role, look for one that folds names and one that does not.
	prefix = strings.Trim(prefix, "/")
	var login, other *lease.Mount
	for _, m := range n.v.Mounts(n.ns) {
		switch {
		case !lease.Within(m.Path, prefix) && !strings.HasPrefix(prefix, m.Path):
		case n.v.RoleCounts(m.ID, folded).Total() == 0 && n.v.RoleCounts(m.ID, role).Total() == 0:
		case lease.FoldsNames(m.Path):
			login = m
		default:
			other = m
		}
	}

	switch {
	case login == nil:
		return role, nil
	case other == nil:
		return folded, nil
	}
	return role, lease.Invalidf("role: %q means %q at %s, but not at %s: name the mount too",
		lease.Printable(role), lease.Printable(folded), login.Path, other.Path)
}

// DisplayName returns a display name in the spelling that tokens have. Some auth methods end their display names in the user's name in
// lower case. Others use text that they do not fold, such as the claims of a JWT, and their names are returned unchanged.
func (n Names) DisplayName(name string) string {
	if lease.FoldName(name) == name {
		return name
	}

	// A display name begins with the path of its auth method, with dashes for slashes. If several methods fit, the longest path decides.
	stored, longest := name, 0
	for _, m := range n.v.Mounts(n.ns) {
		method := strings.ReplaceAll(strings.TrimPrefix(m.Path, "auth/"), "/", "-")
		if user, ok := strings.CutPrefix(name, method); ok && strings.HasPrefix(m.Path, "auth/") && len(method) > longest {
			stored, longest = name, len(method)
			if b := n.backends.Of(m); b != nil && b.Auth != nil && b.Auth.FoldsDisplayNames {
				stored = method + lease.FoldName(user)
			}
		}
	}
	return stored
}
