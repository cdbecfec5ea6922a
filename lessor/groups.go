package lessor

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/pace"
)

const (
	// DefaultGroups and MaxGroups are the default and the maximum number of groups that CountBy returns.
	DefaultGroups = 100
	MaxGroups     = 10_000
)

// Group is the number of leases that have something in common.
type Group struct {
	Key   string // what they have in common, such as a display name or the path of a mount
	Mount string // the path of the role's mount; only for roles
	// Namespace is the ID of the namespace of the leases. A preview sets it only for mounts, roles and orphans.
	Namespace string
	Tally     lease.Tally

	// These tell namesakes apart: the auth method of a holder, and the name of the namespace of a holder's or a login's auth method.
	Auth, AuthNamespace string
}

// CountBy counts the leases of some namespaces, given by their IDs, by "display_name", which is the holder, by "auth", its login, by
// "role", "mount", "namespace" or "label:KEY". Each group is within one namespace. It returns the largest groups first, at most limit of
// them (zero for DefaultGroups), and the number of all groups. Only labels need a look at all leases. Leases that a job has ended and not
// marked yet count with their former status, except by namespace, where they count as in Stats.
func (l *Lessor) CountBy(ctx context.Context, in []string, by string, limit int, now lease.Time) (largest []Group, total int, err error) {
	switch {
	case limit < 0 || limit > MaxGroups:
		return nil, 0, lease.Errorf(lease.Invalid, "limit: %d is not between 1 and %d", limit, MaxGroups)
	case limit == 0:
		limit = DefaultGroups
	}

	top := &ranking{limit: limit}
	label, isLabel := strings.CutPrefix(by, "label:")
	switch {
	case isLabel && label != "":
		l.countByLabel(ctx, in, label, top)
	case by == "display_name":
		l.countByName(in, top)
	case by == "auth":
		l.countByLogin(in, top)
	case by == "role":
		l.countByRole(in, top)
	case by == "mount":
		l.readEach(in, func(v *fsm.View, ns string) {
			for _, m := range v.Mounts(ns) {
				top.add(Group{Key: m.Path, Namespace: ns, Tally: v.MountCounts(m.ID)})
			}
		})
	case by == "namespace":
		l.readEach(in, func(v *fsm.View, ns string) {
			top.add(Group{Key: lease.NamespaceName(v.NamespacePath(ns)), Namespace: ns, Tally: v.Stats(ns, "", now, "", 0).Tally})
		})
	default:
		return nil, 0, lease.Errorf(lease.Invalid, "by: %q is unknown: use display_name, auth, role, mount or label:KEY",
			lease.Printable(by))
	}
	return top.result(), top.total, nil
}

// readEach calls read for one namespace after the other, so that commands need not wait for all of them.
func (l *Lessor) readEach(in []string, read func(v *fsm.View, ns string)) {
	for _, ns := range in {
		l.replica.Read(func(v *fsm.View) { read(v, ns) })
	}
}

// countByName adds groups for the holders with the most leases.
func (l *Lessor) countByName(in []string, top *ranking) {
	l.readEach(in, func(v *fsm.View, ns string) {
		// The state ranks display names itself and returns only the largest, so their total comes from there too.
		names, total := v.LargestNames(ns, top.limit)
		total += top.total
		for _, n := range names {
			top.add(Group{Key: n.Holder.Name, Auth: n.Holder.Auth, AuthNamespace: n.Holder.Namespace, Namespace: ns, Tally: n.Tally})
		}
		top.total = total
	})
}

// countByLogin adds a group for each login in each of the namespaces.
func (l *Lessor) countByLogin(in []string, top *ranking) {
	covered := setOf(in)
	l.replica.Read(func(v *fsm.View) {
		v.Logins(func(ns string, login lease.Holder, n lease.Tally) {
			if covered[ns] {
				top.add(Group{Key: login.Auth + login.Role, AuthNamespace: login.Namespace, Namespace: ns, Tally: n})
			}
		})
	})
}

// countByRole adds a group for each role of the namespaces' mounts.
func (l *Lessor) countByRole(in []string, top *ranking) {
	covered := setOf(in)
	l.replica.Read(func(v *fsm.View) {
		v.Roles(func(mountID, role string, n lease.Tally) {
			if m := v.Mount(mountID); m != nil && covered[m.Namespace] {
				top.add(Group{Key: role, Mount: m.Path, Namespace: m.Namespace, Tally: n})
			}
		})
	})
}

// countByLabel adds a group for each value of a label in each of the namespaces. It looks at all their leases.
func (l *Lessor) countByLabel(ctx context.Context, in []string, key string, top *ranking) {
	for _, ns := range in {
		pace.Rest(ctx)
		for value, n := range l.replica.State.CountByLabel(ns, key, func() { pace.Rest(ctx) }) {
			top.add(Group{Key: value, Namespace: ns, Tally: *n})
		}
	}
}

func setOf(keys []string) map[string]bool {
	set := make(map[string]bool, len(keys))
	for _, key := range keys {
		set[key] = true
	}
	return set
}

// ranking keeps the largest groups that are added.
type ranking struct {
	limit, total int // how many groups are kept, and how many were added
	groups       []Group
}

// add adds a group, unless it is empty.
func (r *ranking) add(g Group) {
	if g.Tally.Total() == 0 {
		return
	}

	// Groups beyond the limit are dropped now and then, so that memory stays bounded without a sort for each group.
	r.total++
	if r.groups = append(r.groups, g); len(r.groups) >= 4*r.limit+1000 {
		r.result()
	}
}

// result sorts the groups, the largest first, drops those beyond the limit, and returns the rest.
func (r *ranking) result() []Group {
	slices.SortFunc(r.groups, func(a, b Group) int {
		return cmp.Or(cmp.Compare(b.Tally.Total(), a.Tally.Total()), strings.Compare(a.Key, b.Key), strings.Compare(a.Mount, b.Mount),
			strings.Compare(a.Namespace, b.Namespace), strings.Compare(a.Auth, b.Auth), strings.Compare(a.AuthNamespace, b.AuthNamespace))
	})
	r.groups = r.groups[:min(r.limit, len(r.groups))]
	return r.groups
}
