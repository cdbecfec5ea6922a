package lessor

import (
	"context"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

// An orphan does not end with the login of its creator, and may be in any namespace below that. So a revocation that includes a holder's
// orphans names the namespaces that have some, and its job covers them there.

// OrphanCheck returns an error unless a call may cover orphans in a namespace below its own. It is called only for those that have some.
type OrphanCheck func(*fsm.Namespace) error

// orphansHere returns the search for those of the leases of s that depend on its holder's orphans.
func orphansHere(s fsm.Search) fsm.Search {
	s.Reach, s.Order = lease.OnlyOrphans, fsm.ByIssue
	return s
}

// orphansBelow returns the namespaces below that of s in which it reaches its holder's orphans, and the search for those in each.
func orphansBelow(v *fsm.View, s fsm.Search) (below []*fsm.Namespace, orphans fsm.Search) {
	orphans = orphansHere(s)

	var reaches bool
	if orphans.Criteria, reaches = v.OrphansBelow(s.Namespace, s.Criteria); reaches {
		below = v.NamespacesBelow(s.Namespace)
	}
	return below, orphans
}

// knowsOrphans reports whether a search is for a holder, at a feature level that records who has created an orphan.
func knowsOrphans(s *fsm.Search) bool {
	return s.Reach != lease.TokenOnly && s.Owner == "" && s.Accessor == ""
}

// eachOrphanedBelow calls do for each namespace below that of s in which its holder has valid orphans, with the search for them.
func (l *Lessor) eachOrphanedBelow(ctx context.Context, s fsm.Search, do func(*fsm.Namespace, fsm.Search) error) error {
	if !knowsOrphans(&s) {
		return nil
	}

	var orphans fsm.Search
	var below []*fsm.Namespace
	l.replica.Read(func(v *fsm.View) { below, orphans = orphansBelow(v, s) })

	for _, ns := range below {
		orphans.Namespace = ns.ID
		found, err := l.findsOrphans(ctx, orphans, (*fsm.View).BelongsAbove)
		if found {
			err = do(ns, orphans)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// findsOrphans is findsActive for orphans. Most holders have none, which an index tells.
func (l *Lessor) findsOrphans(ctx context.Context, s fsm.Search, skip func(*fsm.View, *lease.Lease) bool) (bool, error) {
	var mayHave bool
	l.replica.Read(func(v *fsm.View) { mayHave = v.MayHaveLeases(s.Namespace, &s.Criteria) })
	if !mayHave {
		return false, nil
	}
	return l.findsActive(ctx, s, skip)
}

// MayHaveOrphans reports whether the holder that criteria describe has valid orphans that match them. It is also true if there is no time
// to find out.
func (l *Lessor) MayHaveOrphans(ctx context.Context, ns string, of Criteria) bool {
	ctx, cancel := context.WithTimeout(ctx, maxLookForAny)
	defer cancel()

	s := fsm.Search{Namespace: ns}
	var err error
	l.replica.Read(func(v *fsm.View) { s.Criteria, s.Accessor, err = l.resolve(v, ns, of) })
	if err != nil || !knowsOrphans(&s) {
		return false
	}

	found, err := l.findsOrphans(ctx, orphansHere(s), nil)
	if !found && err == nil {
		err = l.eachOrphanedBelow(ctx, s, func(*fsm.Namespace, fsm.Search) error {
			found = true
			return nil
		})
	}
	return found || err != nil
}
