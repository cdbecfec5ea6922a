package fsm

import (
	"cmp"

	"github.com/leasehold/leasehold/internal/lease"
)

// LeftoverSearch looks for leftovers: leases that have ended with a token, whose credentials are still to be destroyed, and that a
// search for that token does not find. The revocation of a token reaches its leases in the namespaces below, and those of its
// descendants, which have other names. The token is gone at once, so only the open job still leads to them.
type LeftoverSearch struct {
	Namespace string
	lease.Criteria
	Accessor string // of a token that no longer exists
	Step     int    // how many jobs and leases one call looks at, at least 2; 0: as many as a search does

	// The search continues with this lease of this job.
	nextJob   uint64
	nextLease string
}

// Leftovers calls fn with the next leftovers of the tokens that a search describes, and reports whether there may be more. It looks at
// a limited number of jobs and leases. A lease that several jobs count is passed once for each.
func (v *View) Leftovers(s *LeftoverSearch, fn func(*lease.Lease)) (more bool) {
	budget := cmp.Or(s.Step, searchBudget)

	// enter spends the budget on a position, or saves it for the next call.
	enter := func(job uint64, id string) bool {
		if budget == 0 {
			s.nextJob = job
			s.nextLease = id
			more = true
			return false
		}
		budget--
		return true
	}

	v.c.jobs.OpenFrom(s.nextJob, func(j *lease.Job) bool {
		from := ""
		if j.ID == s.nextJob {
			from = s.nextLease
		}
		if !enter(j.ID, from) || j.Selector.Namespace != s.Namespace {
			return !more
		}

		wholeJob := s.includes(j.Selector)
		v.c.jobs.EachUnmatched(j.ID, from, func(id string) bool {
			if !enter(j.ID, id) {
				return false
			}
			l := v.c.leases.Get(id).Lease
			if (wholeJob || s.names(v.c.requester(l))) && !s.finds(v.c, l) {
				fn(l)
			}
			return true
		})
		return !more
	})
	return more
}

// includes reports whether the search would have found all that a job has selected.
func (s *LeftoverSearch) includes(sel lease.Selector) bool {
	if s.Accessor != "" {
		return sel.Kind == lease.SelectToken && sel.Display == s.Accessor && s.Criteria == lease.Criteria{}
	}

	var selected lease.Criteria
	switch sel.Kind {
	case lease.SelectFound:
		selected = *sel.Criteria
	case lease.SelectPrefix:
		selected.Prefix = sel.Value
	case lease.SelectMount:
		selected.MountID = sel.Value
	case lease.SelectToken:
		selected.Owner = sel.Value
	}
	return s.Criteria.Includes(selected)
}

// names reports whether the search is about a requester and nothing else, and this is that requester. Paths and roles are those of the
// search's own namespace, so they say nothing about the leases of another.
func (s *LeftoverSearch) names(who lease.Requester) bool {
	asked := lease.Criteria{DisplayName: s.DisplayName, Login: s.Login}
	return s.Criteria == asked && asked.Includes(lease.Criteria{DisplayName: who.DisplayName, Login: who.Login}) &&
		(s.Accessor == "" || s.Accessor == who.Accessor)
}

// finds reports whether an ordinary search with the same criteria finds a lease.
func (s *LeftoverSearch) finds(c *core, l *lease.Lease) bool {
	return l.Namespace == s.Namespace && c.matches(l, &s.Criteria) && (s.Accessor == "" || s.Accessor == c.requester(l).Accessor)
}
