package fsm

import (
	"slices"

	"github.com/leasehold/leasehold/fsm/table/leases"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// countBudget is the maximum number of candidates that a command looks at in order to count the leases that it would end, so that it does
// not hold up other commands.
var countBudget = 1 << 19

// checkAtMost returns an error if revoking what a search selects would end more than limit leases, or if counting them would exceed
// countBudget.
func (c *core) checkAtMost(sel *lease.Selector, limit int) *lease.Error {
	v, ended, looked := &View{c}, 0, 0
	for place := 0; ended <= limit && looked <= countBudget; place++ {
		namespace, ok := sel.NamespaceAt(place)
		if !ok {
			break
		}

		k := sel.CriteriaIn(namespace)
		c.eachCandidate(namespace, k, func(l *lease.Lease) bool {
			looked++
			if l.Namespace == namespace && c.matches(l, k) && (place == 0 || !v.BelongsAbove(l)) {
				// One lease beyond the limit is enough for the refusal, so the count may stop there.
				ended += v.Affected(l, k, limit-ended+1)
			}
			return ended <= limit && looked <= countBudget
		})
	}

	switch {
	case ended > limit:
		return lease.Errorf(lease.Conflict, "this would revoke more than %d leases: nothing was revoked", limit).
			WithCode(lease.CodeAtMostExceeded)
	case looked > countBudget:
		return lease.Errorf(lease.Limited, "more than %d leases would have to be scanned to count those that this revokes: "+
			"nothing was revoked; name a prefix, a mount or a login too", countBudget)
	}
	return nil
}

// eachCandidate calls fn, until it returns false, with a set of leases that includes all living ones that match the criteria. The size of
// that set can decide whether a command is refused, so it does not use the plan of a search, which may differ between nodes.
func (c *core) eachCandidate(namespace string, k *lease.Criteria, fn func(*lease.Lease) bool) {
	q := &searching{c: c, Search: Search{Namespace: namespace, Criteria: *k}}

	// Below this level, the path of a role is the one that older members remember, so that all members decide alike.
	if c.level < feature.ExactIndexes {
		prefix, _ := q.pathWith(c.leases.RememberedPath(k.MountID, k.Role))
		q.below(prefix)(fn)
		return
	}

	// The index by path is used unless it leads to too many leases and the criteria say who requested them.
	switch byPath := q.fromPath(); {
	case byPath.count <= countBudget && k.Reach != lease.OnlyOrphans, k.Owner == "" && k.DisplayName == "" && k.Login.Auth == "":
		byPath.each(fn)

	case k.Owner != "":
		c.leases.EachOfToken(c.tokens.Get(k.Owner), fn)

	case k.Reach == lease.TokenOnly:
		c.leases.Principals(namespace, k.DisplayName, k.Login, func(p *leases.Principal) bool { return eachOfPrincipal(p, fn) })

	default:
		c.leases.Candidates(namespace, k, func(p *leases.Principal, mayMatch bool) bool { return !mayMatch || eachOfPrincipal(p, fn) })
	}
}

// eachOfPrincipal calls fn with those leases of a principal that it has on every node. It stops, and returns false, when fn does.
func eachOfPrincipal(p *leases.Principal, fn func(*lease.Lease) bool) bool {
	more := true
	p.Each(func(r *leases.Record) bool {
		// After a snapshot, an ended lease that does not say who requested it may be listed with another principal.
		if e := r.Lease.Ending; e == nil || e.Requester != nil {
			more = fn(r.Lease)
		}
		return more
	})
	return more
}

// Affected returns how many leases end if a lease that matches the criteria is revoked: the lease itself and, if it is that of a token, all
// that depend on the token, even those that have ended but are not swept yet. Leases that depend on another matching lease are counted
// there, and not here. It stops counting once it has reached limit, which the result may exceed.
func (v *View) Affected(l *lease.Lease, k *lease.Criteria, limit int) int {
	switch {
	case !v.EndsByItself(l, k):
		return 0
	case l.Kind != lease.OfToken:
		return 1
	}
	return v.dependents(l.Owner, limit)
}

// EndsByItself reports whether a lease that matches the criteria is alive, and depends on no other one that matches.
func (v *View) EndsByItself(l *lease.Lease, k *lease.Criteria) bool {
	return !v.DependsOnMatch(l, k) && v.c.effectiveStatus(l, v.c.now) < lease.Revoking
}

// DependsOnMatch reports whether a lease that matches the criteria depends on a token whose lease matches too. The answer is the same for
// all secrets of a token in one namespace.
func (v *View) DependsOnMatch(l *lease.Lease, k *lease.Criteria) bool {
	c := v.c
	t := c.tokens.Get(l.Owner)

	// The search begins at the token that the lease depends on. For the lease of a token, that is the parent.
	switch {
	case t == nil:
	case l.Kind == lease.OfToken:
		t = v.Parent(t)
	// If the criteria only name a requester, the token's own lease matches too, because it has the same requester as its secrets.
	case t.LeaseID != "" && t.Namespace == l.Namespace && k.OnlyNamesRequester():
		return true
	}

	for ; t != nil; t = v.Parent(t) {
		if r := c.leases.Get(t.LeaseID); r != nil && r.Lease.Namespace == l.Namespace && c.matches(r.Lease, k) {
			return true
		}
	}
	return false
}

// dependents counts the lease of a token, its secrets, and the same for each of its descendants. It stops at about limit.
func (v *View) dependents(hash string, limit int) int {
	_, secrets := v.c.leases.Secrets(hash)
	n := 1 + secrets

	v.Children(hash, func(child string) bool {
		if n < limit {
			n += v.dependents(child, limit-n)
		}
		return n < limit
	})
	return n
}

// EachSecret calls fn with a token's secrets that have not ended, at most limit of them, and returns how many there are.
func (v *View) EachSecret(hash string, limit int, fn func(*lease.Lease)) int {
	r, count := v.c.leases.Secrets(hash)
	for ; r != nil && limit > 0; r = r.NextSecret() {
		fn(r.Lease)
		limit--
	}
	return count
}

// SecretsAfter calls fn with up to limit of a token's secrets that have not ended, for a walk in steps, and reports whether there are more.
// visited are the secrets that earlier steps have visited, in that order, and the walk continues after them. If all of those have ended, it
// begins with the oldest secret again.
func (v *View) SecretsAfter(hash string, visited []*lease.Lease, limit int, fn func(*lease.Lease)) (more bool) {
	// The last visited secret that is still in the token's list leads to the next one.
	r, _ := v.c.leases.Secrets(hash)
	for _, l := range slices.Backward(visited) {
		if last := v.c.leases.Get(l.ID); last != nil && last.Lease.Owner == hash && last.Lease.Ending == nil {
			r = last.NextSecret()
			break
		}
	}

	for ; r != nil && limit > 0; r = r.NextSecret() {
		fn(r.Lease)
		limit--
	}
	return r != nil
}

// Spread calls fn with a sample of the leases below the path of a search, evenly spread over the order of IDs. The sample has between n and
// 2n leases, or all of them if there are fewer than n.
func (v *View) Spread(s *Search, n int, fn func(*lease.Lease)) {
	q := &searching{c: v.c, Search: *s}
	prefix, ok := q.path()
	if ok {
		prefix += "/"
	}

	// Leases are picked by their rank, so those in between cost nothing.
	at := v.c.leases.Below(s.Namespace, prefix)
	for step := max(1, (at.To-at.From)/n); at.From < at.To; at.From += step {
		fn(v.c.leases.Nth(at.From))
	}
}
