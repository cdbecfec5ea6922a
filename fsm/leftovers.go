package fsm

import (
	"strings"

	"github.com/leasehold/leasehold/fsm/table/mounts"
	"github.com/leasehold/leasehold/internal/lease"
)

// Leftover says whether an ended lease belongs to the tokens that a search describes, whether or not that search finds it. The revocation
// of a token reaches its leases in the namespaces below, and those of its descendants, which have other names. The tokens are soon gone,
// while their leases may wait for a target.
type Leftover uint8

const (
	// NoLeftover is a lease that provably belongs to other tokens.
	NoLeftover Leftover = iota
	// PossibleLeftover is a lease that may belong to the tokens. A lease records too little about its token to tell, so users are only told
	// that there are such leases.
	PossibleLeftover
	// CertainLeftover is a lease that provably belongs to the tokens.
	CertainLeftover
)

// MaySelectTokens reports whether criteria can match the lease of a token. It disregards wrapping tokens, whose IDs have another prefix.
func (v *View) MaySelectTokens(k *lease.Criteria) bool {
	// The leases of tokens belong to auth methods, have IDs below auth/, and have no labels.
	if m := v.Mount(k.MountID); m != nil && !strings.HasPrefix(m.Path, mounts.AuthPath) {
		return false
	}
	return k.Label == "" && (k.Prefix == "" || lease.Within(k.Prefix, "auth"))
}

// LeftoverOf says whether an ended lease in or below the namespace of a search belongs to the tokens that the search describes. Of the
// search, only the namespace, the criteria and the accessor count.
func (v *View) LeftoverOf(s *Search, l *lease.Lease) Leftover {
	c := v.c
	who := c.requester(l)
	sameAccessor := s.Accessor == "" || s.Accessor == who.Accessor

	// A lease that matches the search itself is not reported as certain, because a preview counts it and a revocation waits for it anyway.
	// Other requests may not even have looked for it, so it is still mentioned.
	if l.Namespace == s.Namespace && sameAccessor && c.matches(l, &s.Criteria) {
		return PossibleLeftover
	}

	if verdict, decided := c.leftoverByHolder(s, &who); decided {
		return verdict
	}

	// As long as the lease's token exists, so do those above it, and each can be compared with the criteria. A search has an accessor only
	// if it has found no token with it, so then none of them is meant.
	if t := c.tokens.Get(l.Owner); t != nil {
		for ; t != nil && s.Accessor == ""; t = v.Parent(t) {
			if t.Namespace == s.Namespace && c.matches(c.leases.Get(t.LeaseID).Lease, &s.Criteria) {
				return CertainLeftover
			}
		}
		return NoLeftover
	}

	// Once the token is gone, the lease still remembers its jobs, and who has requested it.
	ofAccessor := s.Accessor != "" && sameAccessor && s.Criteria == lease.Criteria{}
	switch {
	case ofAccessor, s.Accessor == "" && l.Ending != nil && c.endedByMatch(l.Ending, s):
		return CertainLeftover
	case isStranger(who, s):
		return NoLeftover
	}
	return PossibleLeftover
}

// leftoverByHolder judges a lease by its holder, if that is known and the search describes logins.
func (c *core) leftoverByHolder(s *Search, who *lease.Requester) (verdict Leftover, decided bool) {
	// The name, the accessor and the role of a token that another has created are not passed on to its children.
	holder := who.Holder()
	namesToken := lease.IsNameOfChild(s.DisplayName) || s.Login.Auth == mounts.TokenPath || s.Accessor != "" || s.Owner != ""
	if s.Reach == lease.TokenOnly || namesToken || !holder.IsLogin() || !holder.IsKnown() || holder.Namespace == "" {
		return NoLeftover, false
	}

	ns, ok := c.mounts.Namespace(s.Namespace)
	if !ok {
		return NoLeftover, false
	}

	// The holder has logged in at or above the lease, and so is either in line with the search's namespace, or below that.
	loggedInHere := holder.Namespace == lease.NamespaceName(ns.Path)
	loggedInBelow := !loggedInHere && holder.Namespace != lease.NamespaceName("") && strings.HasPrefix(holder.Namespace, ns.Path)
	if loggedInBelow || !s.MatchesRequester(who) {
		return NoLeftover, true
	}

	// A token that has become an orphan still has its login, but a revocation does not reach it in another namespace.
	isReached := !who.Orphan || s.Reach == lease.WithOrphans
	return CertainLeftover, loggedInHere && isReached && s.OnlyNamesRequester()
}

// endedByMatch reports whether one of the jobs that count a lease has selected only leases that the search finds too.
func (c *core) endedByMatch(e *lease.Ending, s *Search) bool {
	for _, id := range append([]uint64{e.Job}, e.OtherJobs...) {
		j := c.jobs.Get(id)
		if j == nil || j.Selector.Namespace != s.Namespace {
			continue
		}

		// Prefixes and mounts are compared as criteria. Jobs of other kinds, except searches, have none, and are skipped.
		selected := j.Selector.Criteria
		switch j.Selector.Kind {
		case lease.SelectPrefix:
			selected = &lease.Criteria{Prefix: j.Selector.Value}
		case lease.SelectMount:
			selected = &lease.Criteria{MountID: j.Selector.Value}
		}
		if selected != nil && s.Criteria.Includes(*selected) {
			return true
		}
	}
	return false
}

// isStranger reports whether a token that is gone was neither one that a search describes, nor a descendant of one.
func isStranger(who lease.Requester, s *Search) bool {
	// A child token keeps the login of its parent, but has its own name and accessor. So only the login can be compared, unless the name
	// shows that the token was no child.
	asked := lease.Criteria{Login: s.Login, Reach: s.Reach}
	switch {
	case !lease.IsNameOfChild(who.DisplayName):
		if s.Owner != "" || (s.Accessor != "" && s.Accessor != who.Accessor) {
			return true
		}
		asked.DisplayName = s.DisplayName

	// The role of the token method is no login, and is not passed on to children.
	case s.Login.Auth == mounts.TokenPath:
		asked.Login.Role = ""
	}
	return !asked.MatchesRequester(&who)
}
