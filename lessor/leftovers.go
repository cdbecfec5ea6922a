package lessor

import (
	"context"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/revocation"
)

// leftoverPage is how many ended leases are judged under one lock, and retried with one command.
const leftoverPage = 1000

// Leftovers are ended leases whose credentials may still work, and that a search does not find although a revocation with the same
// criteria covers them: see fsm.Leftover.
type Leftovers struct {
	Certain    []*lease.Lease
	Possible   int
	Namespaces []string // the full paths of the namespaces of both kinds, sorted
}

// Count returns how many there are of both kinds.
func (left Leftovers) Count() int { return len(left.Certain) + left.Possible }

// Leftovers returns those of the tokens that criteria describe. Invalid criteria have none.
func (l *Lessor) Leftovers(ctx context.Context, ns string, of Criteria, now lease.Time) (left Leftovers, err error) {
	search := fsm.Search{Namespace: ns}
	var namespaces []*fsm.Namespace
	l.replica.Read(func(v *fsm.View) {
		var invalid error
		search.Criteria, search.Accessor, invalid = l.resolve(v, ns, of)
		if own := v.Namespace(ns); own != nil && invalid == nil && !of.OneLease && v.MaySelectTokens(&search.Criteria) {
			namespaces = append([]*fsm.Namespace{own}, v.NamespacesBelow(ns)...)
		}
	})

	for _, in := range namespaces {
		before := left.Count()
		if err := l.addLeftovers(ctx, &left, &search, in.ID, now); err != nil {
			return Leftovers{}, err
		}
		if left.Count() > before {
			left.Namespaces = append(left.Namespaces, in.Path)
		}
	}
	return left, nil
}

// addLeftovers judges the ended leases of one namespace.
func (l *Lessor) addLeftovers(ctx context.Context, left *Leftovers, search *fsm.Search, ns string, now lease.Time) error {
	// Most namespaces have no ended lease, which their counters tell without a search.
	var n lease.Tally
	l.replica.Read(func(v *fsm.View) { n = v.Stats(ns, "", now, "", 0).Tally })
	more := n[lease.Revoking]+n[lease.Irrevocable] > 0

	for after := ""; more; more = after != "" {
		page, err := l.Search(ctx, ns, SearchRequest{Ended: true, After: after, Limit: leftoverPage}, now)
		if err != nil {
			return err
		}
		after = page.Next

		l.replica.Read(func(v *fsm.View) {
			for _, found := range page.Leases {
				le := v.Lease(found.Lease.ID)
				if le == nil || le.Kind == lease.OfToken {
					continue
				}
				switch v.LeftoverOf(search, le) {
				case fsm.CertainLeftover:
					left.Certain = append(left.Certain, le)
				case fsm.PossibleLeftover:
					left.Possible++
				}
			}
		})
	}
	return nil
}

// retryLeftovers has the destruction of leftovers tried again now, as a revocation does with the ended leases
// that it finds itself.
func (l *Lessor) retryLeftovers(ctx context.Context, certain []*lease.Lease) error {
	var retries []*command.RetryRevocations
	for _, le := range certain {
		last := len(retries) - 1
		if last < 0 || retries[last].Namespace != le.Namespace || len(retries[last].Ids) == leftoverPage {
			retries = append(retries, &command.RetryRevocations{Namespace: le.Namespace})
			last++
		}
		retries[last].Ids = append(retries[last].Ids, le.ID)
	}
	for _, cmd := range retries {
		if _, err := l.replica.Propose(ctx, cmd); err != nil {
			return err
		}
	}
	return nil
}

// waitForLeftovers waits until leftovers are gone, and fails with the first attempt that fails after they were found.
// Without it, a revocation that has just failed would succeed when it is repeated, since its tokens are gone by then.
func (l *Lessor) waitForLeftovers(ctx context.Context, certain []*lease.Lease) error {
	for _, le := range certain {
		failures := 0
		if le.Ending != nil {
			failures = le.Ending.Attempts
		}
		if err := revocation.WaitForLease(ctx, l.replica, le.ID, failures); err != nil {
			return err
		}
	}
	return nil
}
