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
	if w.Text != "" {
		*list = append((*list)[max(len(*list)+1-maxRecentWarnings, 0):], warned{l, w})
	}
}

// RevocationWarning returns the warning of a revocation in a namespace that has just finished, which is given by its job, or by its
// lease if that is 0. Of several, it prefers one that is not minor. id is that of the lease; "" if there is no warning.
func (v *View) RevocationWarning(ns string, jobID uint64, leaseID string) (id string, w lease.Warning) {
	for _, one := range v.c.host.warnings {
		l := one.lease
		covered := (jobID != 0 && l.Ending.CountedBy(jobID)) || (l.ID == leaseID && l.Namespace == ns)
		if covered && (id == "" || w.Minor) {
			id, w = l.ID, one.warning
		}
	}
	return id, w
}
