package lessor

import (
	"cmp"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

const (
	// DefaultGroups and MaxGroups are the default and the maximum number of groups that CountBy returns.
	DefaultGroups = 100
	MaxGroups     = 10_000
	// maxLabelCounts is the number of counts by label that may run at once, since each looks at all leases.
	maxLabelCounts = 2
)

// Group is the number of leases that have something in common.
type Group struct {
	Key   string // what they have in common, such as a display name or the path of a mount
	Mount string // the path of the role's mount; only for roles
	// Namespace is the ID of the namespace of the mount, for the mounts and roles of a preview.
	Namespace string
	Tally     lease.Tally
}

// CountBy counts a namespace's leases by "display_name", by "auth", which is the login of the requester, by "role", "mount" or "label:KEY".
// It returns the largest groups first, at most limit of them (zero for DefaultGroups), and the number of all groups. Only labels need a
// look at all leases. Leases that a job has ended and not marked yet count with their former status.
func (l *Lessor) CountBy(ns, by string, limit int) (largest []Group, total int, err error) {
	switch {
	case limit < 0 || limit > MaxGroups:
		return nil, 0, lease.Errorf(lease.Invalid, "limit: %d is not between 1 and %d", limit, MaxGroups)
	case limit == 0:
		limit = DefaultGroups
	}

	top := ranking{limit: limit}
	label, isLabel := strings.CutPrefix(by, "label:")
	switch {
	case isLabel && label != "":
		err = l.countByLabel(ns, label, &top)

	// The state ranks display names itself and returns only the largest, so their total comes from there too.
	case by == "display_name":
		l.replica.Read(func(v *fsm.View) {
			var names []fsm.NameCount
			names, total = v.LargestNames(ns, limit)
			for _, n := range names {
				top.add(Group{Key: n.DisplayName, Tally: n.Tally})
			}
		})
		return top.result(), total, nil

	case by == "auth":
		l.replica.Read(func(v *fsm.View) {
			v.Logins(ns, func(login lease.Login, n lease.Tally) { top.add(Group{Key: login.Auth + login.Role, Tally: n}) })
		})

	case by == "role":
		l.countByRole(ns, &top)

	case by == "mount":
		l.replica.Read(func(v *fsm.View) {
			for _, m := range v.Mounts(ns) {
				top.add(Group{Key: m.Path, Tally: v.MountCounts(m.ID)})
			}
		})

	default:
		return nil, 0, lease.Errorf(lease.Invalid, "by: %q is unknown: use display_name, auth, role, mount or label:KEY",
			lease.Printable(by))
	}
	return top.result(), top.total, err
}

// countByRole adds a group for each role of the namespace's mounts.
func (l *Lessor) countByRole(ns string, top *ranking) {
	l.replica.Read(func(v *fsm.View) {
		v.Roles(func(mountID, role string, n lease.Tally) {
			if m := v.Mount(mountID); m != nil && m.Namespace == ns {
				top.add(Group{Key: role, Mount: m.Path, Tally: n})
			}
		})
	})
}

// countByLabel adds a group for each value of a label. It refuses, and does not wait, if maxLabelCounts such counts are running.
func (l *Lessor) countByLabel(ns, key string, top *ranking) error {
	select {
	case l.labelCounts <- struct{}{}:
		defer func() { <-l.labelCounts }()
	default:
		return lease.Errorf(lease.Limited, "%d counts by label are running, and each scans all leases: try again", maxLabelCounts)
	}

	for value, n := range l.replica.State.CountByLabel(ns, key) {
		top.add(Group{Key: value, Tally: *n})
	}
	return nil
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
		return cmp.Or(cmp.Compare(b.Tally.Total(), a.Tally.Total()), strings.Compare(a.Key, b.Key), strings.Compare(a.Mount, b.Mount))
	})
	r.groups = r.groups[:min(r.limit, len(r.groups))]
	return r.groups
}
