package fsm

import (
	"strings"

	"github.com/leasehold/leasehold/fsm/table/jobs"
	"github.com/leasehold/leasehold/fsm/table/leases"
	"github.com/leasehold/leasehold/fsm/table/mounts"
	"github.com/leasehold/leasehold/internal/lease"
)

// few returns the leases of the index that leads to the fewest, if they are few enough to be sorted; nil if there is no such index. They
// include all results, but need not all match.
func (q *searching) few() []*lease.Lease {
	// Only a source whose count is within the budget can replace this one.
	best := source{count: q.budget + 1}
	for _, s := range []source{q.fromOwner(), q.fromPath(), q.fromPrincipals(), q.fromEnding()} {
		if s.each != nil && s.count < best.count {
			best = s
		}
	}
	if best.each == nil {
		return nil
	}

	found := make([]*lease.Lease, 0, best.count)
	best.each(func(l *lease.Lease) bool {
		found = append(found, l)
		return true
	})
	return found
}

// source is an index with its cost, which is about the number of leases to which it leads. each is nil if the index does not help.
type source struct {
	count int
	each  func(fn func(*lease.Lease) bool)
}

// fromOwner finds the leases of the token that the search names, including the token's own lease.
func (q *searching) fromOwner() source {
	if q.c.tokens.Get(q.Owner) == nil {
		return source{}
	}

	// The token's list has only the secrets that have not ended. If it has others, they must be picked from all ended leases.
	_, living := q.c.leases.Secrets(q.Owner)
	s, ended := source{count: 1 + living}, source{}
	if n := q.c.leases.OwnerCounts(q.Owner); n[lease.Revoking]+n[lease.Irrevocable] > 0 {
		ended = q.amongEnded(func(l *lease.Lease) bool { return l.Owner == q.Owner })
		s.count += ended.count
	}

	s.each = func(fn func(*lease.Lease) bool) {
		q.c.leases.EachOfToken(q.c.tokens.Get(q.Owner), fn)
		if ended.each != nil {
			ended.each(fn)
		}
	}
	return s
}

// quicker is how many leases can be compared by one field in the time that it takes to check one against all criteria.
const quicker = 8

// amongEnded finds the leases that wait for the destruction of their credential, and meet a condition that is quick to check.
func (q *searching) amongEnded(quick func(*lease.Lease) bool) source {
	n := q.c.leases.Counts()
	return source{count: (n[lease.Revoking] + n[lease.Irrevocable]) / quicker, each: func(fn func(*lease.Lease) bool) {
		q.c.eachEnding(func(l *lease.Lease) bool { return !quick(l) || fn(l) })
	}}
}

// path returns the longest path below which all results lie, by their prefix, role or mount. ok is false if it is the whole
// namespace.
func (q *searching) path() (prefix string, ok bool) {
	return q.pathWith(q.c.leases.RolePath(q.MountID, q.Role))
}

// pathWith is like path, but is told the path below which the leases of the role lie.
func (q *searching) pathWith(ofRole string) (prefix string, ok bool) {
	prefix = q.Prefix

	// The token mount's path does not narrow the search, because the leases of wrapping tokens are outside it.
	if m, there := q.c.mounts.Get(q.MountID); there && len(m.Path) > len(prefix) && !q.c.isTokenMount(m) {
		prefix = strings.TrimSuffix(m.Path, "/")
	}

	if len(ofRole) > len(prefix) {
		prefix = ofRole
	}
	return prefix, prefix != ""
}

// fromPath finds the leases at and below the path of the search.
func (q *searching) fromPath() source {
	prefix, _ := q.path()
	return source{count: q.c.leases.CountPrefix(q.Namespace, prefix), each: q.below(prefix)}
}

// below returns a source.each for the leases at and below a path of the search's namespace.
func (q *searching) below(prefix string) func(fn func(*lease.Lease) bool) {
	return func(fn func(*lease.Lease) bool) {
		// The prefix may be exactly the ID of one lease.
		if r := q.c.leases.Get(prefix); r != nil && prefix != "" {
			fn(r.Lease)
		}

		below := prefix + "/"
		if prefix == "" {
			below = ""
		}
		q.c.leases.Within(q.Namespace, below, "", fn)
	}
}

// ofPrincipals returns the principals with the display name or login that the search is about. It returns nil if the search names
// neither a display name nor an auth method, or if there are more principals than its budget allows.
func (q *searching) ofPrincipals() []*leases.Principal {
	// A search for the leases of an auth method's role is a search for the login with that role.
	k := q.Criteria
	if m, ok := q.c.mounts.Get(q.MountID); ok && q.Role != "" && k.Login == (lease.Login{}) &&
		strings.HasPrefix(m.Path, mounts.AuthPath) && !q.c.isTokenMount(m) {
		k.Login = lease.Login{Auth: m.Path, Role: q.Role}
	}
	if k.DisplayName == "" && k.Login.Auth == "" {
		return nil
	}

	// The list is not nil even if it stays empty: that means that nothing can match, and not that the index does not help.
	of, looked := []*leases.Principal{}, 0
	q.c.leases.Candidates(q.Namespace, &k, func(p *leases.Principal, mayMatch bool) bool {
		looked++
		if mayMatch {
			of = append(of, p)
		}
		return looked <= q.budget
	})

	if looked > q.budget {
		return nil
	}
	return of
}

// fromPrincipals finds the leases of the principals that ofPrincipals has returned.
func (q *searching) fromPrincipals() source {
	if q.of == nil {
		return source{}
	}

	s := source{each: func(fn func(*lease.Lease) bool) {
		for _, p := range q.of {
			p.Each(func(r *leases.Record) bool { return fn(r.Lease) })
		}
	}}
	for _, p := range q.of {
		s.count += p.Len()
	}
	return s
}

// fromEnding finds the results of a search that can only match leases which have ended.
func (q *searching) fromEnding() source {
	switch sweeping, _, _ := q.c.jobs.Counts(); {
	case q.Status == lease.Irrevocable:
		return source{count: q.c.leases.Counts()[lease.Irrevocable], each: q.c.leases.Irrevocable}

	// search has replaced the accessor of any token that exists. So this token is gone, and only ended leases remember its accessor.
	case q.Accessor != "":
		return q.amongEnded(func(l *lease.Lease) bool {
			return l.Ending.Requester != nil && l.Ending.Requester.Accessor == q.Accessor
		})

	// While a job is marking, leases have ended that no index lists as such. So these two cases need all jobs to be done with that.
	case q.Status == lease.Revoking && sweeping == 0:
		return q.fromRevoking()

	case q.Ended && sweeping == 0:
		if s := q.fromRevoking(); s.each != nil {
			return source{count: s.count + q.c.leases.Counts()[lease.Irrevocable], each: func(fn func(*lease.Lease) bool) {
				s.each(fn)
				q.c.leases.Irrevocable(fn)
			}}
		}
	}
	return source{}
}

// fromRevoking finds the leases that are being revoked, those that are past their end, and those that ended with an expired token.
func (q *searching) fromRevoking() source {
	c := q.c
	if c.leases.Counts()[lease.Revoking]+c.leases.Counts()[lease.Irrevocable]/quicker > q.budget {
		return source{}
	}

	// Their number is known only once they are collected. That stops just beyond the budget, and few then rejects the source.
	var found []*lease.Lease
	add := func(l *lease.Lease) bool {
		found = append(found, l)
		return len(found) <= q.budget
	}

	c.eachEnding(func(l *lease.Lease) bool { return l.Status != lease.Revoking || add(l) })
	c.leases.Due().EachEnded(q.Now, func(l *lease.Lease) bool {
		return add(l) && (l.Kind != lease.OfToken || c.eachDependent(l.Owner, add))
	})

	return source{count: len(found), each: func(fn func(*lease.Lease) bool) {
		for _, l := range found {
			fn(l)
		}
	}}
}

// eachEnding calls fn with the leases whose credentials are to be destroyed, some of them twice, until it returns false.
func (c *core) eachEnding(fn func(*lease.Lease) bool) {
	more := true
	c.leases.Due().EachAttempt(func(l *lease.Lease) bool {
		more = fn(l)
		return more
	})

	// Those that a pause has suspended are never due, so only their jobs lead to them.
	for job := range c.jobs.WithSuspended() {
		c.jobs.EachUnmatched(job, "", func(id string) bool {
			if l := c.leases.Get(id).Lease; more && jobs.IsSuspended(l) {
				more = fn(l)
			}
			return more
		})
	}
}

// eachDependent calls fn with the leases of a token's secrets and of all tokens below it, and with their secrets. It stops, and returns
// false, when fn does.
func (c *core) eachDependent(hash string, fn func(*lease.Lease) bool) bool {
	for r, _ := c.leases.Secrets(hash); r != nil; r = r.NextSecret() {
		if !fn(r.Lease) {
			return false
		}
	}

	more := true
	c.tokens.Children(hash, "", func(child string) bool {
		more = fn(c.leases.Get(c.tokens.Get(child).LeaseID).Lease) && c.eachDependent(child, fn)
		return more
	})
	return more
}
