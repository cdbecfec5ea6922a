package lessor

import (
	"cmp"
	"context"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/sleep"
)

// An orphan does not end with the login of its creator, and may be in any namespace below that. So where a revocation includes a holder's
// orphans, it opens a further job in each namespace that has some.

// OrphanCheck returns an error unless a call may cover orphans in a namespace below its own. It is called only for those that have some.
type OrphanCheck func(*fsm.Namespace) error

// slotWait is how long a revocation of orphans pauses if too many searches are marking their leases.
const slotWait = 20 * time.Millisecond

// orphansOf returns the searches for the orphans of the holder that s describes: here for its own namespace, and elsewhere for each of below.
// That has all namespaces further down, each before its descendants, if the holder logs in here and nothing narrows s. Otherwise it is empty.
func orphansOf(v *fsm.View, s fsm.Search) (here, elsewhere fsm.Search, below []*fsm.Namespace) {
	s.Reach, s.Order = lease.OnlyOrphans, fsm.ByIssue
	here, elsewhere = s, s

	elsewhere.LoginNamespace = lease.NamespaceName(v.NamespacePath(s.Namespace))
	if s.OnlyNamesRequester() && cmp.Or(s.LoginNamespace, elsewhere.LoginNamespace) == elsewhere.LoginNamespace {
		below = v.NamespacesBelow(s.Namespace)
	}
	return here, elsewhere, below
}

// knowsOrphans reports whether a search is for a holder, at a feature level that records who has created an orphan.
func knowsOrphans(s *fsm.Search) bool {
	return s.Reach != lease.TokenOnly && s.Owner == "" && s.Accessor == ""
}

// eachOrphanedBelow calls do for each namespace below that of s in which its holder has valid orphans, with the search for them. It looks
// into a namespace only after the calls for those above, whose orphans could create further ones there until they are revoked.
func (l *Lessor) eachOrphanedBelow(ctx context.Context, s fsm.Search, do func(*fsm.Namespace, fsm.Search) error) error {
	if !knowsOrphans(&s) {
		return nil
	}

	var orphans fsm.Search
	var below []*fsm.Namespace
	l.replica.Read(func(v *fsm.View) { _, orphans, below = orphansOf(v, s) })

	for _, ns := range below {
		orphans.Namespace = ns.ID
		found, err := l.findsOrphans(ctx, orphans, belongsAbove)
		if found {
			err = do(ns, orphans)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// findsOrphans is findsActive for orphans. Most holders have none, which an index tells.
func (l *Lessor) findsOrphans(ctx context.Context, s fsm.Search, skip func(*fsm.View, *lease.Lease) bool) (bool, error) {
	var mayHave bool
	l.replica.Read(func(v *fsm.View) { mayHave = v.MayHaveLeases(s.Namespace, &s.Criteria) })
	if !mayHave {
		return false, nil
	}
	return l.findsActive(ctx, s, skip)
}

// belongsAbove reports whether a lease depends on an orphan in a namespace above its own, and so is counted and revoked with that.
func belongsAbove(v *fsm.View, le *lease.Lease) bool {
	t := v.Token(le.Owner)
	return t == nil || v.TopOf(t).Namespace != le.Namespace
}

// checkOrphansBelow returns why a revocation that includes orphans cannot end those in the namespaces below, or would end too many with
// them. It is called before anything is revoked.
func (l *Lessor) checkOrphansBelow(ctx context.Context, of Criteria, s fsm.Search, o *FoundOptions) error {
	hasAny := false
	err := l.eachOrphanedBelow(ctx, s, func(ns *fsm.Namespace, _ fsm.Search) error {
		hasAny = true
		return o.CoversOrphansIn(ns)
	})
	if err != nil || !hasAny || o.AtMost == 0 {
		return err
	}

	// Each command can only count its own namespace.
	p, err := l.Preview(ctx, s.Namespace, of, l.replica.Now(), o.CoversOrphansIn)
	if err == nil && p.Leases > o.AtMost {
		return fsm.TooManyToRevoke(o.AtMost)
	}
	return err
}

// revokeOrphansBelow opens a job like that of cmd in each namespace below in which the holder of s has orphans, and returns their IDs.
func (l *Lessor) revokeOrphansBelow(ctx context.Context, s fsm.Search, cmd *command.RevokeFound, check OrphanCheck) (jobs []uint64, _ error) {
	err := l.eachOrphanedBelow(ctx, s, func(ns *fsm.Namespace, orphans fsm.Search) error {
		if err := check(ns); err != nil {
			return err
		}

		job, err := l.openFurtherJob(ctx, &command.RevokeFound{
			Namespace: ns.ID,
			Criteria:  fsm.CriteriaRecord(&orphans.Criteria),
			Cause:     cmd.Cause,
			Display:   cmd.Display,
		})
		if err == nil {
			jobs = append(jobs, job)
		}
		return err
	})
	return jobs, err
}

// openFurtherJob opens a job after the first one of a call. Only so many searches may mark leases at once, so it waits for its turn.
func (l *Lessor) openFurtherJob(ctx context.Context, cmd *command.RevokeFound) (uint64, error) {
	for {
		// The command is no step of the call, whose result is the first job. After a failover, the next leader looks for what is left.
		res := l.replica.ProposeAll(ctx, []fsm.Command{cmd})[0]
		err := res.Failure()
		if err == nil {
			return res.Job.ID, nil
		}
		if lease.CodeOf(err) != lease.Limited || sleep.For(ctx, slotWait) != nil {
			return 0, err
		}
	}
}

// MayHaveOrphans reports whether the holder that criteria describe has valid orphans that match them. It is also true if there is no time to
// find out.
func (l *Lessor) MayHaveOrphans(ctx context.Context, ns string, of Criteria) bool {
	ctx, cancel := context.WithTimeout(ctx, maxLookForAny)
	defer cancel()

	s := fsm.Search{Namespace: ns}
	var here fsm.Search
	var err error
	l.replica.Read(func(v *fsm.View) {
		s.Criteria, s.Accessor, err = l.resolve(v, ns, of)
		here, _, _ = orphansOf(v, s)
	})
	if err != nil || !knowsOrphans(&s) {
		return false
	}

	found, err := l.findsOrphans(ctx, here, nil)
	if !found && err == nil {
		err = l.eachOrphanedBelow(ctx, s, func(*fsm.Namespace, fsm.Search) error {
			found = true
			return nil
		})
	}
	return found || err != nil
}
