package fsm

import (
	"math"
	"slices"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/table/jobs"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// maxFoundJobs is the number of jobs for the results of searches that are still marking leases, at which RevokeFound is refused. It is low,
// because effectiveStatus compares a lease with the criteria of each of them.
var maxFoundJobs = 64

// applyRevokeFound opens the job that revokes the leases that a search finds. As with a prefix, all of them have ended with this command.
// If they are more than the caller expects, none has.
func (c *core) applyRevokeFound(r *Result, m *command.RevokeFound) {
	criteria := jobs.CriteriaFromRecord(m.Criteria)
	sel := lease.Selector{Kind: lease.SelectFound, Namespace: m.Namespace, Display: m.Display, Criteria: &criteria}
	if orphans, ok := c.orphansBelow(m.Namespace, criteria); ok && len(m.OrphansIn) > 0 {
		sel.Orphans = &lease.OrphanSearch{Namespaces: slices.Compact(slices.Sorted(slices.Values(m.OrphansIn))), Criteria: orphans}
	}

	switch {
	// A value without its label is no criterion: the search would ignore it.
	case criteria == (lease.Criteria{}) || (criteria.Value != "" && criteria.Label == ""):
		r.Err = lease.Errorf(lease.Invalid, "a search without criteria would revoke everything")

	// It would also ignore these.
	case !criteria.NamesRequester() && (criteria.Reach != 0 || criteria.LoginNamespace != ""):
		r.Err = lease.Errorf(lease.Invalid, "a search for a holder needs a display name or a login")

	case c.jobs.Searches() >= maxFoundJobs:
		r.Err = lease.Errorf(lease.Limited, "%d search revocations are still marking their leases: wait until one has finished",
			maxFoundJobs)

	case m.Force && !onlyPrefix(criteria):
		r.Err = lease.Errorf(lease.Invalid, "only a prefix can be revoked by force")

	case m.AtMost > 0:
		r.Err = c.checkAtMost(&sel, int(min(m.AtMost, math.MaxInt32)))
	}
	if r.Err != nil {
		return
	}

	// A search for nothing but a prefix becomes an ordinary job for that prefix. Its leases are then counted as revoked at once.
	if onlyPrefix(criteria) {
		sel = lease.Selector{Kind: lease.SelectPrefix, Namespace: m.Namespace, Value: criteria.Prefix, Display: criteria.Prefix}
	}

	r.Job = c.openJob(sel, lease.Cause(m.Cause), m.Force)
}

// onlyPrefix reports whether a prefix is the only criterion.
func onlyPrefix(k lease.Criteria) bool {
	return k.Prefix != "" && k == lease.Criteria{Prefix: k.Prefix}
}

// lookFactor is how many leases one step of a search's job may look at for each lease that it may end.
var lookFactor = 16

// found looks at the next leases in order of IDs, ends those that match the search, and reports whether there may be more. It
// stops at a token, whose descendants are processed first.
func (s *sweep) found() bool {
	sel := &s.j.Selector
	namespace, _ := sel.NamespaceAt(s.j.Place)
	k := sel.CriteriaIn(namespace)

	// The leases are collected first, because ending one changes the index that is being read.
	var found []*lease.Lease
	looked, token := 0, false
	s.c.leases.Within(namespace, k.Prefix, s.j.Cursor, func(l *lease.Lease) bool {
		// The step before this one has looked at the lease at the cursor.
		if l.ID == s.j.Cursor {
			return true
		}

		looked++
		s.j.Cursor = l.ID
		if s.takes(l) && l.Seq < s.j.Covers() && s.c.matches(l, k) {
			found = append(found, l)
			token = l.Kind == lease.OfToken
		}
		return len(found) < s.budget && looked < s.budget*lookFactor && !token
	})

	// Leases that did not match are charged too, or a step could look through the whole table.
	s.budget -= max(len(found), (looked+lookFactor-1)/lookFactor)

	for _, l := range found {
		if l.Kind == lease.OfToken {
			s.enterToken(s.c.tokens.Get(l.Owner))
		} else {
			s.end(s.c.leases.Get(l.ID))
		}
	}

	// At the end of one namespace, the search goes on with the next.
	if _, hasNext := sel.NamespaceAt(s.j.Place + 1); looked == 0 && hasNext {
		s.j.Place, s.j.Cursor = s.j.Place+1, ""
		s.budget--
		return true
	}
	return looked > 0
}

// takes reports whether the job of a search has to count a lease if it matches. A lease that has ended before may still have its
// credential, so from feature.SearchWaits on the job waits for it too. Leases that the job already counts are left to sweep.unmatched, or
// they would be paced twice.
func (s *sweep) takes(l *lease.Lease) bool {
	return l.Ending == nil || (s.c.level >= feature.SearchWaits && !l.Ending.CountedBy(s.j.ID))
}

// CriteriaRecord converts criteria for RevokeFound.
func CriteriaRecord(k *lease.Criteria) *command.Criteria { return jobs.CriteriaRecord(k) }
