package fsm

import (
	"time"

	"github.com/leasehold/leasehold/fsm/ordered"
	"github.com/leasehold/leasehold/lease"
)

// The steps in which leases are counted by their times.
const (
	issueStep  = lease.Time(time.Minute)
	expiryStep = lease.Time(time.Hour)
)

// timeHistograms count leases by the time of their issue and of their end, in steps, so that both can be read without a scan.
// They need one entry for each step that has leases.
type timeHistograms struct {
	issued   map[string]ordered.Map[lease.Time, int] // by mount UUID and start of the minute of issue
	expiries map[lease.Time]int                      // active leases that end, by the nearest full hour
}

func newTimeHistograms() timeHistograms {
	return timeHistograms{issued: make(map[string]ordered.Map[lease.Time, int]), expiries: make(map[lease.Time]int)}
}

// issueStepOf returns the step in which a lease was issued.
func issueStepOf(l *lease.Lease) lease.Time { return l.IssueTime / issueStep * issueStep }

// expiryStepOf returns the step in which a lease ends, 0 if it is not active or never ends.
func expiryStepOf(l *lease.Lease) lease.Time {
	if l.Status != lease.Active || l.ExpireTime == 0 {
		return 0
	}
	return max(l.ExpireTime.Add(time.Duration(expiryStep/2))/expiryStep*expiryStep, 1)
}

func (s *timeHistograms) add(l *lease.Lease, delta int) {
	s.addIssued(l.MountID, issueStepOf(l), delta)
	s.addExpiry(expiryStepOf(l), delta)
}

// move replaces old by l in the counts. ID and mount never change.
func (s *timeHistograms) move(old, l *lease.Lease) {
	if from, to := issueStepOf(old), issueStepOf(l); from != to {
		s.addIssued(l.MountID, from, -1)
		s.addIssued(l.MountID, to, 1)
	}
	if from, to := expiryStepOf(old), expiryStepOf(l); from != to {
		s.addExpiry(from, -1)
		s.addExpiry(to, 1)
	}
}

func (s *timeHistograms) addIssued(mountID string, step lease.Time, delta int) {
	steps := s.issued[mountID]
	if steps == nil {
		steps = ordered.NewMap[lease.Time, int]()
		s.issued[mountID] = steps
	}
	n, _ := steps.Get(step)
	if n += delta; n != 0 {
		steps.Set(step, n)
		return
	}
	steps.Delete(step)
	if steps.Len() == 0 {
		delete(s.issued, mountID)
	}
}

func (s *timeHistograms) addExpiry(step lease.Time, delta int) {
	if step == 0 {
		return
	}
	if s.expiries[step] += delta; s.expiries[step] == 0 {
		delete(s.expiries, step)
	}
}

// OldestIssue returns the minute in which the oldest of a mount's leases was issued, whatever its status; 0 if it has no leases.
func (v *View) OldestIssue(mountID string) lease.Time {
	if steps := v.c.counts.byTime.issued[mountID]; steps != nil {
		step, _, _ := steps.Min()
		return step
	}
	return 0
}

// ExpiriesByHour calls fn, in no particular order, with the number of active leases that end closest to each full hour, if there
// are any.
func (v *View) ExpiriesByHour(fn func(hour lease.Time, leases int)) {
	for step, n := range v.c.counts.byTime.expiries {
		fn(step, n)
	}
}
