package client

// ReconcileRequest requests a comparison of a mount's leases with the secrets at its target.
type ReconcileRequest struct {
	Mount string `json:"mount"` // the path of the mount

	// Fix destroys the secrets at the target that belong to no lease, once it is certain that no lease for them will
	// follow. At an SQL database, it also ends the logins of ended leases, and lengthens expiries that are too early.
	Fix bool `json:"fix"`
}

// Reconciliation is the result of comparing a mount's leases with its target. The lists may be truncated, with a warning; the counts are
// complete.
type Reconciliation struct {
	Mount string `json:"mount"`

	Items       int `json:"items"`                  // the number of objects at the target that have this cluster's mark
	Leases      int `json:"leases"`                 // the number of the mount's leases that should have a secret at the target
	OtherMounts int `json:"other_mounts,omitempty"` // how many of the Items belong to leases of other mounts at the same target

	// An orphan is an object at the target that belongs to no lease.
	Orphans     []string `json:"orphans"` // the names of the orphans
	OrphanCount int      `json:"orphan_count"`
	Young       int      `json:"young"`     // orphans that may belong to a request in progress
	Destroyed   int      `json:"destroyed"` // orphans destroyed, with Fix
	Failed      int      `json:"failed"`    // orphans that could not be destroyed, with Fix

	Missing      []string `json:"missing"` // IDs of active leases, older than five minutes, with no secret there
	MissingCount int      `json:"missing_count"`

	Error string `json:"error,omitempty"` // the error of the first orphan that could not be destroyed

	// Kept are users of an SQL database that have no lease, are disabled and have no session. They are no orphans, and are left alone.
	Kept      []string `json:"kept,omitempty"`
	KeptCount int      `json:"kept_count,omitempty"`

	// Differences are changes that an SQL database may have lost.
	Differences     []Difference `json:"differences"`
	DifferenceCount int          `json:"difference_count"`
	Fixed           int          `json:"fixed"` // how many of those were fixed, with Fix

	// NotCompared names what could not be listed. It is set only in the partial result that comes with an error, whose other fields then
	// cover the rest of the target.
	NotCompared []NotCompared `json:"not_compared,omitempty"`
	Unseen      int           `json:"unseen,omitempty"` // leases whose secret was not found, and may be in what was not compared
}

// NotCompared is a connection, or the service of a webhook's role, whose secrets could not be listed.
type NotCompared struct {
	Path  string `json:"path"` // the path of its settings, such as "database/config/main"
	Error string `json:"error"`
}

// Difference is a way in which an SQL database differs from what the leases, static roles and connections of its mount say.
type Difference struct {
	// Kind is ended_login, irrevocable_login, early_expiry, passed_expiry, refused_password, recent_overlap or root_password.
	Kind        string `json:"kind"`
	Username    string `json:"username"`
	LeaseID     string `json:"lease_id,omitempty"`
	Description string `json:"description"`

	Commands []string `json:"commands"`        // commands for an operator, any one of which fixes it
	Fixed    bool     `json:"fixed"`           // this call has fixed it
	Error    string   `json:"error,omitempty"` // why this call could not fix it
}

// RetryRequest selects the failed revocations to retry at once: those that match all fields that are set. At least
// one must be set.
type RetryRequest struct {
	LeaseID string `json:"lease_id,omitempty"`
	Prefix  string `json:"prefix,omitempty"` // a prefix of the lease IDs, matched by whole segments
	Mount   string `json:"mount,omitempty"`  // the path of the leases' mount
	Error   string `json:"error,omitempty"`  // a part of the last attempt's error
}

// RetryCount is the number of leases whose revocation is retried.
type RetryCount struct {
	LeaseCount int `json:"lease_count"`
}

// Values of MigrationInfo.Status.
const (
	MigrationInProgress = "in-progress"
	MigrationSucceeded  = "success"

	// MigrationFailed means that the destruction of a secret leased at the mount has failed. The server keeps retrying, and the move
	// continues when it succeeds. It is also the status if the revocation is finished, but the mount is not at another path.
	MigrationFailed = "failure"
)

// Migration is the move of a mount to another path.
type Migration struct {
	ID   string        `json:"migration_id"`
	Info MigrationInfo `json:"migration_info"` // empty in the response that starts it
}

// MigrationInfo is the progress of a Migration.
type MigrationInfo struct {
	SourceMount string `json:"source_mount"` // the path from which the mount moves
	Status      string `json:"status"`       // MigrationInProgress, MigrationSucceeded or MigrationFailed
}
