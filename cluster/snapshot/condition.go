package snapshot

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/awake"
	"github.com/leasehold/leasehold/internal/lease"
)

// hangsAfter is how long saving an archive may take before the schedule counts as failing.
const hangsAfter = 30 * time.Minute

// condition is the health of a schedule, as Failing reports it.
type condition struct {
	attempt *awake.Stopwatch // times the attempt that is under way; nil if there is none
	failure error            // the error of the last attempt in this leadership

	unwritable error // the error of the last Prepare
}

// note changes the condition under the lock.
func (s *Schedule) note(change func(*condition)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.condition)
}

// Survey keeps Newest up to date until ctx ends, whether or not the node leads. It only reads, except to repeat a Prepare that has failed.
func (s *Schedule) Survey(ctx context.Context) {
	for prepared := false; ctx.Err() == nil; {
		// Prepare records its error itself, and Failing reports it.
		s.note(func(c *condition) { prepared = c.unwritable == nil })
		if !prepared {
			_ = s.Prepare()
		}

		// findNewest fills the catalog. Its error is ignored, because the leader reports a directory that cannot be read.
		present := s.cfg.Origin()
		_, _, _ = s.findNewest(ctx, present)
		s.pause(ctx, surveyEvery, present, nil)
	}
}

// File is an archive in the directory of a schedule.
type File struct {
	Path  string
	Taken lease.Time // the log time at which the snapshot was taken
}

// NewestFile returns the newest archive of the present cluster that this node knows of, zero if there is none. It waits for neither the
// disk nor the state.
func (s *Schedule) NewestFile(present fsm.Origin) File { return s.catalog.newest(present) }

// Newest returns the log time of NewestFile.
func (s *Schedule) Newest(present fsm.Origin) lease.Time { return s.NewestFile(present).Taken }

// Failing returns an error if this node leads and its last attempt to save an archive has failed or hangs. Otherwise, on any node, it
// returns the error of the last Prepare.
func (s *Schedule) Failing() error {
	s.mu.Lock()
	c := s.condition
	s.mu.Unlock()

	if c.attempt != nil && c.attempt.Elapsed() > hangsAfter {
		return fmt.Errorf("a write to %s has not finished in %v", s.cfg.Dir, hangsAfter)
	}
	return cmp.Or(c.failure, c.unwritable)
}
