package lessor

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// An orphan does not end with the login of its creator, and may be in any namespace below that. So where a revocation includes a holder's
// orphans, it opens a further job in each namespace that has some.

// orphansOf returns the searches for the orphans of the holder that s describes: here for its own namespace, and elsewhere for each of below.
// That has all namespaces further down, each before its descendants, if the holder logs in here and nothing narrows s. Otherwise it is empty.
func orphansOf(v *fsm.View, s fsm.Search) (here, elsewhere fsm.Search, below []*fsm.Namespace) {
	s.Reach, s.Order = lease.OnlyOrphans, fsm.ByIssue
	here, elsewhere = s, s

	elsewhere.LoginNamespace = lease.NamespaceName(v.NamespacePath(s.Namespace))
	if s.OnlyNamesRequester() && cmp.Or(s.LoginNamespace, elsewhere.LoginNamespace) == elsewhere.LoginNamespace {
		below = v.NamespacesBelow(s.Namespace)
	}
	return here, elsewhere, below
}

// knowsOrphans reports whether a search is for a holder, at a feature level that records who has created an orphan.
func knowsOrphans(s *fsm.Search) bool {
	return s.Reach != lease.TokenOnly && s.Owner == "" && s.Accessor == ""
}

// eachOrphanedBelow calls do for each namespace below that of s in which its holder has valid orphans, with the search for them. It looks
// into a namespace only after the calls for those above, whose orphans could create further ones there until they are revoked.
func (l *Lessor) eachOrphanedBelow(ctx context.Context, s fsm.Search, do func(*fsm.Namespace, fsm.Search) error) error {
	if !knowsOrphans(&s) {
		return nil
	}

	var orphans fsm.Search
	var below []*fsm.Namespace
	l.replica.Read(func(v *fsm.View) { _, orphans, below = orphansOf(v, s) })

	for _, ns := range below {
		orphans.Namespace = ns.ID
		found, err := l.findsOrphans(ctx, orphans)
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
func (l *Lessor) findsOrphans(ctx context.Context, s fsm.Search) (bool, error) {
	var mayHave bool
	l.replica.Read(func(v *fsm.View) { mayHave = v.MayHaveLeases(s.Namespace, &s.Criteria) })
	if !mayHave {
		return false, nil
	}
	return l.findsActive(ctx, s)
}

// checkOrphansBelow returns why a revocation that includes orphans cannot end those in the namespaces below, or would end too many with
// them. It is called before anything is revoked.
func (l *Lessor) checkOrphansBelow(ctx context.Context, of Criteria, s fsm.Search, o *FoundOptions) error {
	hasAny := false
	err := l.eachOrphanedBelow(ctx, s, func(ns *fsm.Namespace, _ fsm.Search) error {
		hasAny = true
		return o.RevokesIn(ns)
	})
	if err != nil || !hasAny || o.AtMost == 0 {
		return err
	}

	// Each command can only count its own namespace.
	p, err := l.Preview(ctx, s.Namespace, of, l.replica.Now())
	if err == nil && p.Leases > o.AtMost {
		return fsm.TooManyToRevoke(o.AtMost)
	}
	return err
}

// revokeOrphansBelow opens a job like that of cmd in each namespace below in which the holder of s has orphans, and returns their IDs.
func (l *Lessor) revokeOrphansBelow(ctx context.Context, s fsm.Search, cmd *command.RevokeFound, o *FoundOptions) (jobs []uint64, err error) {
	err = l.eachOrphanedBelow(ctx, s, func(ns *fsm.Namespace, orphans fsm.Search) error {
		if err := o.RevokesIn(ns); err != nil {
			return err
		}

		// The command is no step of the call, whose result is the first job. After a failover, the next leader looks for what is left.
		res := l.replica.ProposeAll(ctx, []fsm.Command{&command.RevokeFound{
			Namespace: ns.ID,
			Criteria:  fsm.CriteriaRecord(&orphans.Criteria),
			Cause:     cmd.Cause,
			Display:   cmd.Display,
			AtMost:    cmd.AtMost,
		}})[0]
		if err := res.Failure(); err != nil {
			return err
		}

		jobs = append(jobs, res.Job.ID)
		return nil
	})
	return jobs, err
}

// MayHaveOrphans reports whether the holder that criteria describe has valid orphans that match them. It is also true if there is no time to
// find out.
func (l *Lessor) MayHaveOrphans(ctx context.Context, ns string, of Criteria) bool {
	ctx, cancel := context.WithTimeout(ctx, maxLookForAny)
	defer cancel()

	s := fsm.Search{Namespace: ns}
	var here fsm.Search
	var err error
	l.replica.Read(func(v *fsm.View) {
		s.Criteria, s.Accessor, err = l.resolve(v, ns, of)
		here, _, _ = orphansOf(v, s)
	})
	if err != nil || !knowsOrphans(&s) {
		return false
	}

	found, err := l.findsOrphans(ctx, here)
	if !found && err == nil {
		err = l.eachOrphanedBelow(ctx, s, func(*fsm.Namespace, fsm.Search) error {
			found = true
			return nil
		})
	}
	return found || err != nil
}

// countOrphansBelow adds to p the leases of the orphans that the holder of s has in the namespaces below.
func (l *Lessor) countOrphansBelow(ctx context.Context, s fsm.Search, p *previewing) error {
	// An orphan's descendants and leases may be in namespaces below its own. They are counted with the orphan.
	p.isCountedElsewhere = func(v *fsm.View, le *lease.Lease) bool {
		t := v.Token(le.Owner)
		return t == nil || v.TopOf(t).Namespace != le.Namespace
	}

	return l.eachOrphanedBelow(ctx, s, func(_ *fsm.Namespace, orphans fsm.Search) error {
		p.search = orphans
		clear(p.covered)
		return p.countAll(ctx, l.replica.Read)
	})
}

// previewOrphans adds to a preview the leases that end only if the revocation for s includes orphans.
func (l *Lessor) previewOrphans(ctx context.Context, s fsm.Search, out *Preview) error {
	if !knowsOrphans(&s) {
		return nil
	}

	p := newPreviewing(s.Now)
	l.replica.Read(func(v *fsm.View) { p.search, _, _ = orphansOf(v, s) })

	// An orphan ends in any case if the criteria have its own names.
	usual := s.Criteria
	usual.Reach = lease.WithoutOrphans
	p.isCountedElsewhere = func(v *fsm.View, le *lease.Lease) bool { return v.Matches(le, &usual) || v.DependsOnMatch(le, &usual) }

	found, err := l.findsOrphans(ctx, p.search)
	if found {
		err = p.countAll(ctx, l.replica.Read)
	}
	if err = cmp.Or(err, l.countOrphansBelow(ctx, s, p)); err != nil {
		return err
	}

	p.out.LookedAt = len(p.sample.leases)
	out.OrphanLeases, out.Orphans = p.out.Leases, p.largest(l.groupByOrphan(p.sample.leases))
	return nil
}

// groupByOrphan counts leases by the display name and the namespace of the orphan that they depend on.
func (l *Lessor) groupByOrphan(leases []*lease.Lease) []*Group {
	type orphan struct{ name, namespace string }
	groups := map[orphan]*Group{}

	for some := range slices.Chunk(leases, previewStep) {
		l.replica.Read(func(v *fsm.View) {
			for _, le := range some {
				if t := v.Token(le.Owner); t != nil {
					top := v.TopOf(t)
					count(groups, orphan{top.DisplayName, top.Namespace}, le.Status)
				}
			}
		})
	}

	for key, g := range groups {
		g.Key, g.Namespace = key.name, key.namespace
	}
	return slices.Collect(maps.Values(groups))
}
