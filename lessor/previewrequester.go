package lessor

import (
	"context"
	"slices"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/spelling"
)

// previewRequester adds to a preview what must be known before "no leases" is taken as proof that a requester has no access left: whether
// credentials of ended leases still exist, and whether the display name may be misspelled.
func (l *Lessor) previewRequester(ctx context.Context, ns string, of Criteria, now lease.Time, p *Preview) error {
	// A credential works until it is destroyed, even if its lease has ended. If the only criterion is a prefix or a mount, Preview has
	// already taken the number of such leases from the counters.
	counted := of == Criteria{Prefix: of.Prefix, OneLease: of.OneLease} || of == Criteria{Mount: of.Mount}
	if !counted {
		var err error
		if p.Undestroyed, err = l.countEnded(ctx, ns, of, now); err != nil {
			return err
		}
	}

	if p.Leases == 0 && p.OrphanLeases == 0 && of.DisplayName != "" {
		p.NearestNames = l.nearestNames(ctx, ns, of, now)
	}
	return nil
}

// countEnded counts the leases that match and have ended, but are not gone yet. It stops after the first page of results that has any, so
// the number may be too low. It is 0 only if there is no such lease.
func (l *Lessor) countEnded(ctx context.Context, ns string, of Criteria, now lease.Time) (int, error) {
	for after := ""; ; {
		page, err := l.Search(ctx, ns, SearchRequest{Criteria: of, Ended: true, After: after, Limit: previewSample}, now)
		if err != nil {
			return 0, err
		}
		if len(page.Leases) > 0 || page.Next == "" {
			return len(page.Leases), nil
		}
		after = page.Next
	}
}

// nearestNames returns a few display names that resemble that of the criteria and have active leases. It looks only among the MaxGroups
// names with the most leases.
func (l *Lessor) nearestNames(ctx context.Context, ns string, of Criteria, now lease.Time) (nearest []string) {
	const candidates, limit = 20, 5

	var largest []fsm.NameCount
	l.replica.Read(func(v *fsm.View) { largest, _ = v.LargestNames(ns, MaxGroups) })
	var known []string
	for _, n := range largest {
		known = append(known, n.Holder.Name)
	}

	// Namesakes have one name.
	slices.Sort(known)
	known = slices.Compact(known)

	// A name is suggested only if it has a lease that also meets the other criteria, since a policy may limit the caller to those.
	for _, name := range spelling.People(of.DisplayName, known, candidates) {
		of.DisplayName = name
		found, err := l.Search(ctx, ns, SearchRequest{Criteria: of, Status: lease.Active, Limit: 1}, now)
		if err == nil && len(found.Leases) > 0 && len(nearest) < limit {
			nearest = append(nearest, name)
		}
	}
	return nearest
}
