package lessor

import (
	"context"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

// ownStep is about how many tokens and leases Own looks at under one lock.
const ownStep = 2000

// Own returns a page of the active leases in a namespace that end with a token: its secrets, its descendants, and their secrets. They are
// in the order of their IDs, beginning after the ID after. limit is the size of the page, and must be positive. The cost depends only on
// the number of leases that end with that token.
func (l *Lessor) Own(ctx context.Context, ns string, token *lease.Token, after string, limit int, now lease.Time) (*SearchResult, error) {
	// The tree is not in the order of IDs, so each page needs a walk through all of it. Leases beyond the page are dropped on the way.
	w := &ownWalk{ns: ns, after: after, limit: limit, now: now, tokens: []branch{{token: token.Hash}}}
	for len(w.tokens) > 0 {
		if err := ctx.Err(); err != nil {
			return nil, &lease.Error{Code: lease.Unavailable, Message: "the token has too many leases to list them in time", Err: err}
		}
		l.replica.Read(w.step)

		if len(w.found) > 2*limit {
			w.trim()
		}
	}
	w.trim()

	page := &SearchResult{Leases: []FoundLease{}}
	if len(w.found) > limit {
		w.found = w.found[:limit]
		page.Next = w.found[limit-1].ID
	}

	for some := range slices.Chunk(w.found, ownStep) {
		l.replica.Read(func(v *fsm.View) {
			for _, le := range some {
				found := describeFound(v, endingWithTokens(v, le), now)
				found.Bound = v.Bound(le)
				page.Leases = append(page.Leases, found)
			}
		})
	}
	return page, nil
}

// endingWithTokens returns a copy of a lease whose ExpireTime is when it really ends if nothing is renewed: a token above it may expire
// first.
func endingWithTokens(v *fsm.View, le *lease.Lease) *lease.Lease {
	shown := *le
	shown.ExpireTime = endWithTokens(v, le)
	return &shown
}

// endWithTokens returns when a lease ends if neither it nor any token above it is renewed; 0 for never.
func endWithTokens(v *fsm.View, le *lease.Lease) lease.Time {
	return lease.Bound{End: le.ExpireTime}.WithinToken(v.ExpiryOf(v.Token(le.Owner))).End
}

// ownWalk is one call of Own.
type ownWalk struct {
	ns, after string
	limit     int
	now       lease.Time

	tokens []branch       // the path from the first token down to the one that is being visited
	found  []*lease.Lease // the candidates for the page
	// visited has the secrets that the step before has seen, if it stopped in the middle of a token's secrets. The next step continues
	// after them.
	visited []*lease.Lease
}

// step visits the next tokens. A branch continues after the last child that it has visited, so tokens may come and go between steps.
func (w *ownWalk) step(v *fsm.View) {
	for left := ownStep; left > 0 && len(w.tokens) > 0; left-- {
		last := len(w.tokens) - 1
		current := w.tokens[last]

		// A token's secrets are visited before its first child. If there are too many for one step, the next one continues with them.
		if current.after == "" {
			var secrets []*lease.Lease
			more := v.SecretsAfter(current.token, w.visited, ownStep, func(le *lease.Lease) { secrets = append(secrets, le) })
			for _, le := range secrets {
				w.add(v, le)
			}
			if more {
				w.visited = secrets
				return
			}
			w.visited = nil
			left -= len(secrets)
		}

		// Go down to the next child, or back up if there is none. The children of a token that was revoked without them are orphans, even
		// while the index still has them.
		var child *lease.Token
		v.ChildrenAfter(current.token, current.after, func(hash string) bool {
			child = v.Token(hash)
			return false
		})
		if child == nil || v.Parent(child) == nil {
			w.tokens = w.tokens[:last]
			continue
		}

		w.tokens[last].after = child.Hash
		w.tokens = append(w.tokens, branch{token: child.Hash})
		if le := v.Lease(child.LeaseID); le != nil {
			w.add(v, le)
		}
	}
}

// add makes a lease a candidate for the page, if it is active, in the namespace, and follows the page before.
func (w *ownWalk) add(v *fsm.View, le *lease.Lease) {
	if le.Namespace != w.ns || le.ID <= w.after || v.EffectiveStatus(le, w.now) != lease.Active {
		return
	}
	w.found = append(w.found, le)
}

// trim sorts the leases that were found, and keeps those of the page, and one more to show that there is a next page.
func (w *ownWalk) trim() {
	slices.SortFunc(w.found, func(a, b *lease.Lease) int { return strings.Compare(a.ID, b.ID) })

	// A lease can be found twice: if the secrets that one step has visited all end, the next step begins with the token's oldest again.
	w.found = slices.CompactFunc(w.found, func(a, b *lease.Lease) bool { return a.ID == b.ID })
	w.found = w.found[:min(len(w.found), w.limit+1)]
}
