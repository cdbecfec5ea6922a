package engines

import (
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

// in returns the Names of another namespace.
func (n Names) in(ns string) Names { return Names{n.v, ns, n.backends} }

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
	return strings.Trim(ns.Path+n.in(ns.ID).Prefix(rest), "/")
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
