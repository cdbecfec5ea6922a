package events

import (
	"net/netip"
	"strings"

	"github.com/leasehold/leasehold/fsm/journal"
	"github.com/leasehold/leasehold/internal/lease"
)

// Filter selects the records that match all of its fields. An empty field matches everything. The events of mounts, quotas and rotations
// have no requester, so a field that describes the requester selects none of them.
type Filter struct {
	Prefix string // a prefix of lease IDs, matched by whole segments
	Mount  string // the path of the mount
	Role   string // the role of the lease, the rotation or the quota

	Accessor    string       // the accessor of the requesting token
	DisplayName string       // the display name of the requesting token
	Auth        string       // the mount of the requester's login, or its mount and role: "kubernetes", "auth/kubernetes/builds"
	AuthRole    string       // the role of the requester's login
	Address     netip.Prefix // the network of the requester's address

	Name lease.NamePattern // matches the name of the credential at its target

	// ExistedAt, unless it is 0, selects the records of the history whose credentials existed at this time. One that was dropped by force
	// may exist to this day.
	ExistedAt lease.Time
}

// Clean brings the paths of a filter into the form in which they are compared.
func (f Filter) Clean() Filter {
	f.Prefix, f.Mount = strings.Trim(f.Prefix, "/"), strings.Trim(f.Mount, "/")
	f.Auth = strings.TrimPrefix(strings.Trim(f.Auth, "/"), "auth/")
	return f
}

// Matches reports whether the filter selects a record. The filter must come from Clean.
func (f *Filter) Matches(r *journal.Record) bool {
	switch {
	case !lease.Within(r.ID, f.Prefix),
		f.Mount != "" && strings.TrimSuffix(r.Mount, "/") != f.Mount,
		f.Role != "" && r.Role != lease.StoredName(r.Mount, f.Role),
		f.Accessor != "" && r.From.Accessor != f.Accessor,
		f.DisplayName != "" && r.From.DisplayName != f.DisplayName,
		f.AuthRole != "" && r.From.Role != lease.StoredName(r.From.Auth, f.AuthRole),
		f.Address.IsValid() && !f.Address.Contains(r.From.Address),
		f.ExistedAt != 0 && (r.Issued > f.ExistedAt || (r.Time < f.ExistedAt && r.Kind != journal.Forgotten)),
		!f.Name.IsZero() && (r.Plain || r.Token || !f.Name.Matches(r.ID)):
		return false
	}

	if f.Auth == "" {
		return true
	}

	// Auth is either the path of the login's mount, or that path followed by the login's role.
	auth := strings.TrimPrefix(r.From.Auth, "auth/")
	role, below := strings.CutPrefix(f.Auth, auth)
	return auth != "" && (strings.TrimSuffix(auth, "/") == f.Auth || (below && r.From.Role == lease.StoredName(r.From.Auth, role)))
}
