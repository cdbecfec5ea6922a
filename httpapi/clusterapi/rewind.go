package clusterapi

import (
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/cluster/snapshot"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/httpapi/param"
)

var restoreFields = field.NewTable(
	param.Flag("rewind", "Whether leases and tokens go back to the snapshot too, so that those which were revoked since are valid again."))

// keptLeaseBytes is what a lease of the running state counts towards the size of a snapshot, if a restore keeps it. The two states share
// its strings and sealed values.
const keptLeaseBytes = 200

// becauseOfDrill is why a restore rewinds if the cluster is a drill, or becomes one.
const becauseOfDrill = "this is a drill"

// tokenEnded is the warning for a caller whose token has not outlasted the restore.
const tokenEnded = `your token has ended with the restore: log in again with "leasehold login", ` +
	`or make a root token from the seal key with "leasehold operator generate-root"`

// whyRewinds returns why a restore takes leases and tokens back to the snapshot, "" if it keeps those of the running state. It returns an
// error if it should keep them, and cannot.
func (h *snapshotHandlers) whyRewinds(archive *snapshot.Archive, req restoreRequest) (string, error) {
	switch {
	case req.kind == restoreDrill, h.state.IsDrill():
		return becauseOfDrill, nil
	case req.rewind:
		return "a rewind was requested", nil
	}

	why, err := archive.State.MayKeepLeases(h.state)
	if why != "" || err != nil {
		return why, err
	}

	// The restored state is built beside the running one, and is larger than the snapshot if there are more leases now.
	if more := leasesIn(h.state) - leasesIn(archive.State); more > 0 {
		return "", h.fits(archive.Meta.Size + int64(more)*keptLeaseBytes)
	}
	return "", nil
}

// leasesIn returns the number of a state's leases.
func leasesIn(state *fsm.State) (n int) {
	state.Read(func(v *fsm.View) { n = v.Counts().Total() })
	return n
}

// describeRestore returns the warnings that say what a restore has undone. whyRewinds is "" if it has kept the leases.
func describeRestore(whyRewinds string) []string {
	const wentBack = "policies, roles, secret IDs and passwords are those of the snapshot: " +
		"remove or change again any that were removed or changed for safety"

	if whyRewinds == "" {
		return []string{"leases and tokens keep their revocations and renewals. " +
			"Those that were issued since the snapshot have ended, and the release destroys their credentials",
			"connections that have leases keep their present settings, and freezes stay", wentBack}
	}

	rewound := "leases and tokens are rewound to the snapshot, because " + whyRewinds + ": tokens that were revoked since work again, " +
		"and credentials that were issued since have no lease"
	if whyRewinds != becauseOfDrill {
		rewound += `. After the release, "leasehold lease reconcile -fix" destroys those`
	}
	return []string{rewound, wentBack}
}
