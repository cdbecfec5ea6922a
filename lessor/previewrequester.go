package lessor

import (
	"context"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/lease/spelling"
)

// previewRequester adds to a preview what somebody must know who has revoked a requester's leases, and takes "no leases" for the proof.
func (l *Lessor) previewRequester(ctx context.Context, ns string, of Criteria, now lease.Time, p *Preview) error {
	// A credential works until it is destroyed, even if its lease has ended. For a prefix or a mount alone, counters know how many do.
	counted := of == Criteria{Prefix: of.Prefix, OneLease: of.OneLease} || of == Criteria{Mount: of.Mount}
	if !counted {
		var err error
		if p.Undestroyed, err = l.countEnded(ctx, ns, of, now); err != nil {
			return err
		}
	}

	if p.Leases == 0 && of.DisplayName != "" {
		p.NearestNames = l.nearestNames(ctx, ns, of, now)
	}
	return nil
}

// countEnded returns how many ended leases the first page that has any contains. So it is 0 only if there is none at all.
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

// nearestNames looks among the display names with the most leases. A name must also meet the other criteria, since a policy may limit
// the caller to those.
func (l *Lessor) nearestNames(ctx context.Context, ns string, of Criteria, now lease.Time) (nearest []string) {
	const candidates, limit = 20, 5

	var largest []fsm.NameCount
	l.replica.Read(func(v *fsm.View) { largest, _ = v.LargestNames(ns, MaxGroups) })
	var known []string
	for _, n := range largest {
		known = append(known, n.DisplayName)
	}

	for _, name := range spelling.People(of.DisplayName, known, candidates) {
		of.DisplayName = name
		found, err := l.Search(ctx, ns, SearchRequest{Criteria: of, Status: lease.Active, Limit: 1}, now)
		if err == nil && len(found.Leases) > 0 && len(nearest) < limit {
			nearest = append(nearest, name)
		}
	}
	return nearest
}
