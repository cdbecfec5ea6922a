package lessor

import (
	"strings"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/lease"
)

// Criteria select leases as callers describe them. All that are given must hold.
type Criteria struct {
	Prefix      string // of lease IDs, matched by whole segments
	OneLease    bool   // for previews: nothing matches unless Prefix is the ID of a lease
	Mount       string // path or accessor
	Role        string // of the lease
	Accessor    string // of the requesting token
	DisplayName string // of the requesting token
	Auth        string // path of the auth method of the requester's login, with or without "auth/", and optionally the login's role
	Address     string // IP address or network of the requester
	Label       string // "key:value"
}

// Resolve converts criteria to those of the state machine. The accessor is set only if no token has it any more: leases that are
// being revoked remember it. The error is Invalid.
func (k Criteria) Resolve(v *fsm.View, ns string) (found lease.Criteria, accessor string, err error) {
	found = lease.Criteria{Prefix: strings.Trim(k.Prefix, "/"), Role: k.Role, DisplayName: k.DisplayName}
	if found.Prefix != "" {
		if err := lease.CheckPath(found.Prefix); err != nil {
			return found, "", lease.Errorf(lease.Invalid, "invalid prefix: %v", err)
		}
	}
	if k.Mount != "" {
		m := mountNamed(v, ns, k.Mount)
		if m == nil {
			return found, "", lease.Errorf(lease.Invalid, "mount: no mount at %q", lease.Printable(k.Mount))
		}
		found.MountID = m.ID
	}
	if k.Accessor != "" {
		if t := v.TokenByAccessor(k.Accessor); t != nil {
			found.Owner = t.Hash
		} else {
			accessor = k.Accessor
		}
	}
	if k.Auth != "" {
		if found.Login = loginNamed(v, ns, k.Auth); found.Login == (lease.Login{}) {
			return found, "", lease.Errorf(lease.Invalid, "auth: no auth method at %q: give its path, and the login's role after it if you like, "+
				"as in kubernetes/builds", lease.Printable(k.Auth))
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

// mountNamed returns the mount with a path or accessor, nil if there is none.
func mountNamed(v *fsm.View, ns, name string) *lease.Mount {
	path := strings.Trim(name, "/") + "/"
	for _, m := range v.Mounts(ns) {
		if m.Path == path || m.Accessor == name {
			return m
		}
	}
	return nil
}

// loginNamed reads the path of an auth method with an optional role. A method's path may have several segments.
func loginNamed(v *fsm.View, ns, name string) (login lease.Login) {
	const auth = "auth/"
	name = strings.TrimPrefix(strings.Trim(name, "/"), auth) + "/"
	for _, m := range v.Mounts(ns) {
		path, ok := strings.CutPrefix(m.Path, auth)
		if role, below := strings.CutPrefix(name, path); ok && below && len(m.Path) > len(login.Auth) {
			login = lease.Login{Auth: m.Path, Role: strings.TrimSuffix(role, "/")}
		}
	}
	return login
}
