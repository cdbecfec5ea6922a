package fsm

import (
	"fmt"
	"maps"
	"slices"

	"github.com/leasehold/leasehold/lease"
)

// checkPauses compares the index of pauses with all jobs and leases.
func (c *core) checkPauses() error {
	want := newPauses()
	c.jobs.Scan(func(_ uint64, j *lease.Job) bool {
		want.note(j)
		return true
	})
	for _, r := range c.leases.All() {
		if e := r.Lease.Ending; isSuspended(r.Lease) && e.Job != 0 {
			for _, job := range append([]uint64{e.Job}, e.OtherJobs...) {
				want.suspended[job]++
			}
		}
	}
	if !slices.Equal(want.jobs.Keys(), c.pauses.jobs.Keys()) || !maps.Equal(want.suspended, c.pauses.suspended) {
		return fmt.Errorf("paused jobs %v suspend %v, want %v and %v", c.pauses.jobs.Keys(), c.pauses.suspended, want.jobs.Keys(), want.suspended)
	}
	return nil
}
