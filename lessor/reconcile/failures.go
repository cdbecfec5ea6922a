package reconcile

import (
	"fmt"

	"github.com/leasehold/leasehold/internal/mountname"
)

// recordFailures remembers, for Undestroyed, whether a comparison left orphans that it was meant to destroy.
func (r *Reconciler) recordFailures(report *Report, c comparison) {
	switch {
	case report.Failed > 0:
		r.failures.Store(report.Mount.ID, fmt.Sprintf("%d (%s)", report.Failed, report.Error))

	// The schedule comes back to young orphans by itself, and an operator may forget to.
	case c.fix && c.requested && report.Young > 0:
		const why = "they were too new to be destroyed: repeat the command after two minutes"
		r.failures.Store(report.Mount.ID, fmt.Sprintf("%d (%s)", report.Young, why))

	// A comparison that only lists orphans has tried nothing, so it clears an earlier failure only if none is left.
	case c.fix || report.Orphaned == 0:
		r.failures.Delete(report.Mount.ID)
	}
}

// Undestroyed returns an error that names the mounts at which a comparison of this leadership has left orphans that it was meant to
// destroy, unless a later one has cleared that.
func (r *Reconciler) Undestroyed() error {
	failures := make(map[any]any)
	for id, failure := range r.failures.Range {
		failures[id] = failure
	}
	if len(failures) == 0 {
		return nil
	}

	// Going through the current mounts leaves out the failures of those that are gone.
	var found []string
	for _, m := range r.replica.Mounts() {
		if failure, ok := failures[m.ID]; ok {
			found = append(found, r.replica.MountName(m).Problem("", failure.(string)))
		}
	}
	return mountname.JoinProblems(found)
}
