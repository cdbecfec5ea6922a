package lessor

import (
	"context"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/replica"
	"github.com/leasehold/leasehold/lessor/revocation"
)

// leftoverPage is how many ended leases are judged under one lock.
const leftoverPage = 1000

// Leftovers are ended leases whose credentials may still work, and that a search does not find although a revocation with the same
// criteria covers them: see fsm.Leftover.
type Leftovers struct {
	Certain []string        // the IDs of those that certainly belong to the tokens that the criteria describe
	Places  []LeftoverPlace // the namespaces that may have ended leases, and so were searched
}

// LeftoverPlace is a namespace that was searched for leftovers.
type LeftoverPlace struct {
	Namespace    string // its full path
	HasLeftovers bool   // one of its ended leases is a certain or a possible leftover
}

// Leftovers returns the leftovers of the tokens that the criteria describe, in ns and the namespaces below it. Invalid criteria have none.
func (l *Lessor) Leftovers(ctx context.Context, ns string, of Criteria, now lease.Time) (left Leftovers, err error) {
	// Only criteria that can select tokens have leftovers. For others, the list of namespaces stays empty.
	search := fsm.Search{Namespace: ns}
	var namespaces []*fsm.Namespace
	l.replica.Read(func(v *fsm.View) {
		var invalid error
		search.Criteria, search.Accessor, invalid = l.resolve(v, ns, of)
		if own := v.Namespace(ns); own != nil && invalid == nil && v.MaySelectTokens(&search.Criteria) {
			namespaces = append([]*fsm.Namespace{own}, v.NamespacesBelow(ns)...)
		}
	})

	for _, in := range namespaces {
		// Most namespaces have no ended lease, which their counters tell without a search. The counters lag while a job is marking leases.
		var mayHaveEnded bool
		l.replica.Read(func(v *fsm.View) {
			n := v.Stats(in.ID, "", now, "", 0).Tally
			mayHaveEnded = n[lease.Revoking]+n[lease.Irrevocable] > 0 || v.SweepingTokenJobs(in.ID) > 0
		})
		if !mayHaveEnded {
			continue
		}

		certain, possible, err := l.leftoversIn(ctx, &search, in.ID, now)
		if err != nil {
			return Leftovers{}, err
		}
		left.Certain = append(left.Certain, certain...)
		left.Places = append(left.Places, LeftoverPlace{Namespace: in.Path, HasLeftovers: len(certain) > 0 || possible})
	}
	return left, nil
}

// leftoversIn judges the ended leases of one namespace. It returns the IDs of the certain leftovers, and whether there are possible ones.
func (l *Lessor) leftoversIn(
	ctx context.Context, search *fsm.Search, ns string, now lease.Time,
) (certain []string, possible bool, err error) {
	for after, more := "", true; more; more = after != "" {
		page, err := l.Search(ctx, ns, SearchRequest{Ended: true, After: after, Limit: leftoverPage}, now)
		if err != nil {
			return nil, false, err
		}
		after = page.Next

		l.replica.Read(func(v *fsm.View) {
			for _, found := range page.Leases {
				// The lease may be gone since the search. The lease of a token has no credential that could still work.
				le := v.Lease(found.Lease.ID)
				if le == nil || le.Kind == lease.OfToken {
					continue
				}

				switch v.LeftoverOf(search, le) {
				case fsm.CertainLeftover:
					certain = append(certain, le.ID)
				case fsm.PossibleLeftover:
					possible = true
				}
			}
		})
	}
	return certain, possible, nil
}

// openJobAndWait opens a revocation job like openJob, and waits until all that the criteria cover is destroyed. It also waits for the
// certain leftovers, and fails if an attempt at one has failed. Otherwise a revocation that has just failed would succeed when it is
// repeated, since its tokens are gone by then.
func (l *Lessor) openJobAndWait(ctx context.Context, earlier replica.Progress, cmd fsm.Command, ns string, of Criteria) (Revoked, error) {
	// The leftovers are looked up before and after the job. Some can be traced to their tokens only while those exist, and others only once
	// an earlier job has marked them.
	before, err := l.Leftovers(ctx, ns, of, l.replica.Now())
	if err != nil {
		return Revoked{}, err
	}

	revoked, err := l.openJob(ctx, earlier, cmd, true)
	if err != nil {
		return revoked, err
	}

	after, err := l.Leftovers(ctx, ns, of, l.replica.Now())
	if err != nil {
		return revoked, err
	}

	for _, id := range append(before.Certain, after.Certain...) {
		if err := revocation.WaitForLease(ctx, l.replica, id, 0); err != nil {
			return revoked, err
		}
	}
	return revoked, nil
}
