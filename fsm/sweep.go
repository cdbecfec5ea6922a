package fsm

import (
	"slices"
	"strings"

	"github.com/leasehold/leasehold/fsm/table/jobs"
	"github.com/leasehold/leasehold/fsm/table/leases"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// sweep is one step of a job, with limited size. It visits the leases that the selector covers and ends each of them. Its
// position is stored in the job, so that the next leader continues from there.
type sweep struct {
	c           *core
	j           *lease.Job      // a copy of the job, which the caller stores afterwards
	budget      int             // how many more leases and tokens this step may process
	ended       int             // the number of leases and tokens that it has processed, for Result.Count
	endedLeases []EndedLease    // leases that this step has ended, as in Result.Ended
	tokenAlive  map[string]bool // whether a token is valid, by its hash; see ownerAlive
}

// run sweeps until the budget is used up or the job has marked all its leases.
func (s *sweep) run() {
	for s.budget > 0 {
		// A tree of tokens that was entered is completed before the next leases. But a new round first goes through the leases that have
		// ended before: if the tree came first, the round would reach the tree's leases a second time.
		if s.j.TokenRoot != "" && !(s.j.Unmatched && s.c.level >= feature.EvenPace) {
			s.tree()
			continue
		}

		if !s.more() && s.finish() {
			return
		}
	}
}

// more ends the next leases that are found by their IDs, and reports whether there may be others.
func (s *sweep) more() bool {
	if s.j.Unmatched {
		return s.unmatched()
	}

	switch s.j.Selector.Kind {
	// The job of a token has nothing to do beyond its tree.
	case lease.SelectToken:
		return false
	case lease.SelectOwnerless:
		return s.tidy()
	case lease.SelectFound:
		return s.found()
	}
	return s.batch()
}

// finish ends the marking and returns true, unless the job was requested again: then another round begins. After the marking, the
// stored status of the leases shows that they have ended.
func (s *sweep) finish() bool {
	if s.j.RepeatedBy > s.j.Round {
		nextRound(s.j)
		return false
	}
	s.j.State = lease.JobRevoking
	return true
}

// batch ends the next leases of a prefix, a mount or a namespace in order of IDs, and reports whether there may be more. It stops at a
// token, whose descendants are processed first.
func (s *sweep) batch() bool {
	prefix, mountID, namespace, ok := s.bounds()
	if !ok {
		return false
	}

	// The leases are collected first, because ending one changes the index that is being read.
	var found []*lease.Lease
	take := func(l *lease.Lease) bool {
		s.j.Cursor = l.ID
		found = append(found, l)
		return len(found) < s.budget && l.Kind != lease.OfToken
	}

	below := prefix + "/"
	if prefix == "" {
		below = ""
	}

	more := true

	// The prefix may be exactly the ID of one lease, which comes before those below it.
	if s.j.Cursor == "" {
		if rec := s.c.leases.Get(prefix); rec != nil && rec.Lease.Namespace == namespace {
			more = take(rec.Lease)
		}
		s.j.Cursor = max(s.j.Cursor, below)
	}

	// The scan begins at the cursor, whose own lease was taken before.
	if more {
		s.c.leases.Ascend(namespace, s.j.Cursor, func(l *lease.Lease) bool {
			if l.Namespace != namespace || !strings.HasPrefix(l.ID, below) {
				return false
			}
			return l.ID == s.j.Cursor || take(l)
		})
	}

	s.budget -= len(found)
	s.endedLeases = slices.Grow(s.endedLeases, len(found))
	for i, l := range found {
		// Loading several leases into the processor's cache at once only saves time.
		if i%leases.PrefetchStep == 0 {
			s.c.leases.PrefetchRemovals(found[i:min(i+leases.PrefetchStep, len(found))])
		}

		switch {
		// A lease that is newer than the job, or belongs to another mount than the swept one, is left alone.
		case l.Seq >= s.j.Covers(), mountID != "" && l.MountID != mountID:
		case l.Kind == lease.OfToken:
			s.enterToken(s.c.tokens.Get(l.Owner))
		default:
			s.end(s.c.leases.Get(l.ID))
		}
	}
	return len(found) > 0
}

// bounds translates the selector into a range of lease IDs. The lease IDs of a swept mount begin with its path. A mount that is gone has
// no leases left. Each namespace is a separate part of the tree.
func (s *sweep) bounds() (prefix, mountID, namespace string, ok bool) {
	sel := s.j.Selector
	switch sel.Kind {
	case lease.SelectPrefix:
		return sel.Value, "", sel.Namespace, true
	case lease.SelectNamespace:
		return "", "", sel.Value, true
	}
	m, ok := s.c.mounts.Get(sel.Value)
	if !ok {
		return "", "", "", false
	}
	return strings.TrimSuffix(m.Path, "/"), m.ID, m.Namespace, true
}

// end ends one lease, and counts it in the job. All jobs that cover a lease count it. Below feature.OneJob, only the newest job does, and
// older ones wait for that job.
func (s *sweep) end(rec *leases.Record) {
	l, job := rec.Lease, s.j.ID
	s.ended++

	if s.c.staysListed(l, s.j.Force) {
		s.j.StillValid = l.Ending.Error
		return
	}

	switch e := l.Ending; {
	// The job already counts the lease, so its numbers stay.
	case e != nil && e.CountedBy(job):
	case e != nil && e.Job > job && s.c.level < feature.OneJob:
		s.c.jobs.WaitFor(s.j, e.Job)
		job = e.Job

	default:
		s.j.Total++
		if e != nil && e.Attempts > 0 {
			s.j.Failed++
		}
	}

	// The mount is looked up first, because it can be removed or moved with its last lease.
	mount, _ := s.c.mounts.Get(l.MountID)
	s.c.end(rec, s.j.Cause, job, s.j.Force)
	gone := s.c.leases.Get(l.ID) == nil

	// l is still the value from before, so only leases that have ended just now are reported.
	if l.Ending == nil {
		s.endedLeases = append(s.endedLeases, EndedLease{Lease: rec.Lease, Mount: mount, Gone: gone})
	}

	// A lease that is still there waits for an attempt. A pause or a rate decides when that is made. Otherwise a user's request lets one
	// lease be tried even at an endpoint that is down.
	switch {
	case gone:
		s.j.Done++
	case s.j.Paused || s.j.Rate > 0 || s.c.pausedBy(rec.Lease) != nil:
		s.c.pace(rec, s.j)
	case byRequest(s.j.Cause):
		s.c.requestRetry(rec.Lease, 1)
	}
}

// enterToken marks t as revoked. Its descendants are the next to be swept.
func (s *sweep) enterToken(t *lease.Token) {
	s.c.markRevoked(t, s.j, false)
	s.j.TokenRoot, s.j.TokenCursor = t.Hash, t.Hash
}

// token returns a token unless it is newer than the job: another job may have removed the token that this job covers, and its
// name may have been used again.
func (s *sweep) token(hash string) *lease.Token {
	t := s.c.tokens.Get(hash)
	if t == nil || s.c.leases.Get(t.LeaseID).Lease.Seq > s.j.Covers() {
		return nil
	}
	return t
}

// tree makes one step in the tree of tokens below j.TokenRoot: down to the first child, or, if there are no children, to the
// token's leases, or, if nothing depends on the token any more, to its removal. Leaves are removed first and a revoked token is
// kept until then, so no descendant becomes valid again. The parents are the way back, so no stack is needed. If another job has
// removed the current token, the walk starts again at the top.
func (s *sweep) tree() {
	c, j := s.c, s.j

	// If the top is gone too, the walk is over.
	t := s.token(j.TokenCursor)
	if t == nil {
		if t = s.token(j.TokenRoot); t == nil {
			j.TokenRoot, j.TokenCursor = "", ""
			s.budget--
			return
		}
		j.TokenCursor = j.TokenRoot
	}

	// A child that is spared only loses its parent. Any other is revoked, and the walk goes down to it.
	if child := c.tokens.FirstChild(t.Hash); child != nil {
		s.budget--
		if t.OrphansChildren {
			orphan := *child
			orphan.Parent = ""
			c.tokens.Put(&orphan)
			return
		}
		c.markRevoked(child, j, false)
		j.TokenCursor = child.Hash
		return
	}

	// Ending a secret removes it from the token's list, so the first one is always the next.
	for first, _ := c.leases.Secrets(t.Hash); first != nil; first, _ = c.leases.Secrets(t.Hash) {
		if s.budget <= 0 {
			return
		}
		s.budget--
		s.end(first)
	}

	// Nothing depends on the token any more. It is removed, and the walk goes back to its parent.
	s.budget--
	j.Total++
	j.Done++
	s.ended++
	j.TokenCursor = t.Parent
	if t.Hash == j.TokenRoot {
		j.TokenRoot, j.TokenCursor = "", ""
	}

	l := c.leases.Get(t.LeaseID).Lease
	mount, _ := c.mounts.Get(l.MountID)
	s.endedLeases = append(s.endedLeases, EndedLease{Lease: l, Mount: mount, Gone: true})
	c.dropToken(t, j.Cause)
}

// nextRound makes a job start again with everything that it now covers: first the leases that it counts but its selector would not find
// again, then those that the selector finds.
func nextRound(j *lease.Job) { j.Round, j.Unmatched, j.Cursor, j.Place = j.RepeatedBy, true, "", 0 }

// unmatched retries the next leases, in order of IDs, that the job counts and that the rest of the round will not find. It always returns
// true, because the rest of the round follows.
func (s *sweep) unmatched() bool {
	// From feature.EvenPace on, a round reaches each lease once. Below it, the round takes the leases that the selector misses and all
	// suspended ones.
	sel, once := s.j.Selector, s.c.level >= feature.EvenPace
	var found []string
	s.c.jobs.EachUnmatched(s.j.ID, s.j.Cursor, func(id string) bool {
		if l := s.c.leases.Get(id).Lease; id != s.j.Cursor && (once || jobs.Misses(sel, l) || jobs.IsSuspended(l)) {
			found = append(found, id)
		}
		return len(found) < s.budget
	})

	// This part of the round is over, and the cursor starts again for the next.
	if len(found) == 0 {
		s.j.Unmatched, s.j.Cursor = false, ""
		return true
	}

	s.budget -= len(found)
	s.endedLeases = slices.Grow(s.endedLeases, len(found))
	for _, id := range found {
		s.j.Cursor = id

		// A suspended lease that the selector finds again is left to the rest of the round.
		if rec := s.c.leases.Get(id); !once || !jobs.FindsAgain(sel, rec.Lease) {
			s.end(rec)
		}
	}
	return true
}
