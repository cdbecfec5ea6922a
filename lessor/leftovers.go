package lessor

import (
	"context"
	"maps"
	"slices"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/revocation"
)

// maxLeftovers is the number of leftovers after which the search for more ends.
const maxLeftovers = 2000

// Leftovers are ended leases whose credentials may still work, and that no search finds although a revocation with the same criteria
// has covered them: see fsm.LeftoverSearch.
type Leftovers struct {
	IDs        []string // sorted; there may be more if they are maxLeftovers or more
	Namespaces []string // the full paths of their namespaces, sorted
}

// Leftovers returns those of the tokens that criteria describe. Invalid criteria have none.
func (l *Lessor) Leftovers(ns string, of Criteria) Leftovers {
	search := fsm.LeftoverSearch{Namespace: ns}
	var err error
	l.replica.Read(func(v *fsm.View) { search.Criteria, search.Accessor, err = l.resolve(v, ns, of) })
	if err != nil || of.OneLease {
		return Leftovers{}
	}

	ids, namespaces := map[string]bool{}, map[string]bool{}
	for more := true; more && len(ids) < maxLeftovers; {
		l.replica.Read(func(v *fsm.View) {
			more = v.Leftovers(&search, func(le *lease.Lease) {
				ids[le.ID] = true
				if home := v.Namespace(le.Namespace); home != nil {
					namespaces[home.Path] = true
				}
			})
		})
	}
	return Leftovers{IDs: slices.Sorted(maps.Keys(ids)), Namespaces: slices.Sorted(maps.Keys(namespaces))}
}

// waitForLeftovers waits until the leftovers of earlier revocations are gone, and fails for one whose destruction has failed. Without
// it, a revocation that has just failed would succeed when it is repeated, since its tokens are gone by then.
func (l *Lessor) waitForLeftovers(ctx context.Context, ns string, of Criteria) error {
	for {
		left := l.Leftovers(ns, of).IDs
		if len(left) == 0 {
			return nil
		}
		for _, id := range left {
			if err := revocation.WaitForLease(ctx, l.replica, id, 0); err != nil {
				return err
			}
		}
	}
}
