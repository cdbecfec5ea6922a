package events

import (
	"cmp"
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

	Accessor      string       // the accessor of the requesting token
	DisplayName   string       // the display name of the holder, or of the requesting token
	Auth          string       // the mount of the holder's login, or its mount and role: "kubernetes", "auth/kubernetes/builds"
	AuthRole      string       // the role of that login
	AuthNamespace string       // the lease.NamespaceName of that login
	Address       netip.Prefix // the network of the requester's address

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
		f.Address.IsValid() && !f.Address.Contains(r.From.Address),
		f.ExistedAt != 0 && (r.Issued > f.ExistedAt || (r.Time < f.ExistedAt && r.Kind != journal.Forgotten)),
		!f.Name.IsZero() && (r.Plain || r.Token || !f.Name.Matches(r.ID)):
		return false
	}

	// An orphan has another login than its creator.
	who := &r.From.Requester
	return f.matchesAt(who.Auth, who) || (who.Orphan && f.matchesAt(who.Inherited.Auth, who))
}

// matchesAt reports whether the filter selects a requester, if the filter's login is at the auth method with this path. The method may be
// gone, so only the record can tell where its path ends and a role begins.
func (f *Filter) matchesAt(method string, who *lease.Requester) bool {
	k := lease.Criteria{DisplayName: f.DisplayName, LoginNamespace: f.AuthNamespace, Reach: lease.WithOrphans}
	k.Login.Role = lease.StoredName(method, f.AuthRole)
	if f.Auth == "" {
		return k.MatchesRequester(who)
	}

	role, isAtMethod := strings.CutPrefix("auth/"+f.Auth+"/", method)
	role = lease.StoredName(method, strings.TrimSuffix(role, "/"))
	rolesDiffer := role != "" && k.Login.Role != "" && role != k.Login.Role

	k.Login = lease.Login{Auth: method, Role: cmp.Or(role, k.Login.Role)}
	return method != "" && isAtMethod && !rolesDiffer && k.MatchesRequester(who)
}
