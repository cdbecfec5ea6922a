package fsm

import "github.com/leasehold/leasehold/internal/lease"

// maxRecentWarnings is how many warnings of revocations a node remembers.
const maxRecentWarnings = 1024

// recentWarnings has the last revoked leases that had a warning, oldest first, for the requests that have waited for them. It is not
// part of the state.
type recentWarnings []warned

type warned struct {
	lease   *lease.Lease
	warning lease.Warning
}

func (list *recentWarnings) add(l *lease.Lease, w lease.Warning) {
	if w.Text == "" {
		return
	}

	excess := max(len(*list)+1-maxRecentWarnings, 0)
	*list = append((*list)[excess:], warned{lease: l, warning: w})
}

// RevocationWarning returns the warning of a revocation that has just finished: that of a job, or, if jobID is 0, that of one lease in
// the namespace ns. Of several warnings, it prefers one that is not minor. id is the lease that had it; "" if there is no warning.
func (v *View) RevocationWarning(ns string, jobID uint64, leaseID string) (id string, w lease.Warning) {
	for _, recent := range v.c.host.warnings {
		l := recent.lease
		ofJob := jobID != 0 && l.Ending.CountedBy(jobID)
		ofLease := l.ID == leaseID && l.Namespace == ns
		if !ofJob && !ofLease {
			continue
		}

		if id == "" || w.Minor {
			id = l.ID
			w = recent.warning
		}
	}
	return id, w
}
