package revocation

import (
	"fmt"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

// PauseWarning returns what to tell the caller of a revocation whose credentials a paused job keeps from being destroyed, "" if there
// is no such job. The revocation is given by its job, or by its lease if that is 0.
func PauseWarning(v *fsm.View, jobID uint64, leaseID string) string {
	var paused *lease.Job
	if j := v.Job(jobID); j != nil {
		paused = v.PauseCovering(j)
	} else if le := v.Lease(leaseID); le != nil {
		paused = v.PausedBy(le)
	}
	if paused == nil {
		return ""
	}
	return pausedError(paused).Message
}

// pausedError returns the error for a caller that would have to wait for a paused job.
func pausedError(j *lease.Job) *lease.Error {
	return &lease.Error{Code: lease.Conflict, Message: fmt.Sprintf("revocation job %d is paused: its leases are invalid, "+
		"and their credentials are destroyed when it is resumed, with paused=false at sys/leases/jobs/%[1]d", j.ID)}
}
