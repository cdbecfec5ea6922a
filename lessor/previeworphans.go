package lessor

import (
	"context"
	"maps"
	"slices"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

// countOrphansBelow adds to p the leases of the orphans that the holder of s has in the namespaces below.
func (l *Lessor) countOrphansBelow(ctx context.Context, s fsm.Search, p *previewing, check OrphanCheck) error {
	p.isCountedElsewhere = (*fsm.View).BelongsAbove

	return l.eachOrphanedBelow(ctx, s, func(ns *fsm.Namespace, orphans fsm.Search) error {
		// A revocation that spares orphans needs no right to them, so neither does its preview. It only does not show them.
		switch err := check(ns); {
		case err == nil:
		case lease.CodeOf(err) == lease.Denied && s.Reach != lease.WithOrphans:
			p.out.OrphansLeftOut = true
			return nil
		default:
			return err
		}

		p.search = orphans
		clear(p.covered)
		return p.countAll(ctx, l.replica.Read)
	})
}

// previewOrphans adds to a preview the leases that end only if the revocation for s includes orphans.
func (l *Lessor) previewOrphans(ctx context.Context, s fsm.Search, out *Preview, check OrphanCheck) error {
	if !knowsOrphans(&s) {
		return nil
	}

	p := newPreviewing(s.Now)
	p.search = orphansHere(s)

	// An orphan ends in any case if the criteria have its own names.
	usual := s.Criteria
	usual.Reach = lease.WithoutOrphans
	p.isCountedElsewhere = func(v *fsm.View, le *lease.Lease) bool { return v.Matches(le, &usual) || v.DependsOnMatch(le, &usual) }

	found, err := l.findsOrphans(ctx, p.search, nil)
	if found {
		err = p.countAll(ctx, l.replica.Read)
	}
	if err == nil {
		err = l.countOrphansBelow(ctx, s, p, check)
	}
	if err != nil {
		return err
	}

	p.out.LookedAt = len(p.sample.leases)
	out.OrphansLeftOut = p.out.OrphansLeftOut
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
