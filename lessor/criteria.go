package lessor

import (
	"slices"
	"strings"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/engines"
)

// Criteria select leases as callers describe them. All that are given must hold.
type Criteria struct {
	Prefix      string // a prefix of lease IDs, matched by whole segments
	OneLease    bool   // for previews: nothing matches unless Prefix is the ID of a lease
	Mount       string // the path or accessor of the lease's mount
	Role        string // the name of the role that issued the lease
	Accessor    string // the accessor of the requesting token
	DisplayName string // the display name of the holder, or of the requesting token
	Auth        string // path of the auth method of the holder's login, optionally after its namespace and before the login's role
	Address     string // IP address or network of the requester
	Label       string // a label of the lease, as "key:value" or "key=value"

	// Orphans includes what the holder that DisplayName and Auth describe has through orphans.
	Orphans bool
	// anyHome lets an Auth without a namespace stand for the methods with that path in all namespaces, and not only in that of the search.
	anyHome bool
}

// size returns how many bytes the criteria have.
func (k Criteria) size() int {
	return len(k.Prefix) + len(k.Mount) + len(k.Role) + len(k.Accessor) + len(k.DisplayName) + len(k.Auth) + len(k.Address) + len(k.Label)
}

// resolve converts criteria to those of the state machine. An accessor usually becomes the hash of its token. It is returned by itself if
// no token in this namespace or above has it, as when the token is gone: leases that are being revoked still remember it. The error has the
// code Invalid.
func (l *Lessor) resolve(v *fsm.View, ns string, k Criteria) (found lease.Criteria, accessor string, err error) {
	// Names are converted to the form in which their mounts store them.
	names := l.router.NamesIn(v, ns)
	found = lease.Criteria{Prefix: names.Prefix(k.Prefix)}
	if found.Role, err = names.Role(k.Role, k.Mount, k.Prefix); err != nil {
		return found, "", err
	}
	if found.Prefix != "" {
		if err := lease.CheckPath(found.Prefix); err != nil {
			return found, "", lease.Errorf(lease.Invalid, "invalid prefix: %v", err)
		}
	}

	if k.Mount != "" {
		m := names.Mount(k.Mount)
		if m == nil {
			return found, "", lease.Errorf(lease.Invalid, "mount: no mount at %q", lease.Printable(k.Mount)).
				WithCode(lease.CodeMountNotFound)
		}
		found.MountID = m.ID
	}

	if k.Accessor != "" {
		// A token can have leases in its own namespace and below it. Any other token is treated as unknown, so that its existence is not
		// revealed.
		t := v.TokenByAccessor(k.Accessor)
		if t != nil && (t.Namespace == ns || slices.Contains(v.NamespacesAbove(ns), t.Namespace)) {
			found.Owner = t.Hash
		} else {
			accessor = k.Accessor
		}
	}

	if k.DisplayName != "" || k.Auth != "" {
		if err := resolveHolder(v, names, k, &found); err != nil {
			return found, "", err
		}
	}

	if k.Address != "" {
		if found.Address, err = lease.ParseNetwork(k.Address); err != nil {
			return found, "", lease.Errorf(lease.Invalid, "address: %q is neither an IP address nor a network such as 10.1.0.0/16",
				lease.Printable(k.Address))
		}
	}

	if k.Label != "" {
		at := strings.IndexAny(k.Label, ":=")
		if at <= 0 {
			return found, "", lease.Errorf(lease.Invalid, "label: %q has no value: give key:value", lease.Printable(k.Label))
		}
		found.Label, found.Value = k.Label[:at], k.Label[at+1:]
	}
	return found, accessor, nil
}

// resolveHolder sets those of the criteria in found that say whose leases are meant.
func resolveHolder(v *fsm.View, names engines.Names, k Criteria, found *lease.Criteria) error {
	found.DisplayName, found.Reach = k.DisplayName, lease.WithoutOrphans
	if k.Orphans {
		found.Reach = lease.WithOrphans
	}

	home, login := names.CutHome(k.Auth)
	switch {
	case k.Auth == "":
	case home != "" || k.anyHome:
		found.Login, found.LoginNamespace = names.LoginAt(home, login), home
	default:
		found.Login = names.LoginAt(names.Namespace(), login)
		found.LoginNamespace = names.HomeOf(found.Login)
	}
	if k.Auth != "" && found.Login.Auth == "" {
		return lease.Errorf(lease.Invalid, "auth: no auth method at %q: give its path, optionally followed by the login's role, "+
			"as in kubernetes/builds. For a login in a namespace above, begin with that, as in root/auth/oidc", lease.Printable(k.Auth))
	}

	// While older members may have to revoke what a search finds, it finds what they would.
	isLocal := !k.anyHome && (home == "" || home == names.Namespace())
	if isLocal && v.FeatureLevel() < feature.Holders {
		found.DisplayName, found.LoginNamespace, found.Reach = names.DisplayName(k.DisplayName), "", lease.TokenOnly
	}
	return nil
}
