package sqlusers

import (
	"cmp"
	"context"
	"slices"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/static"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/internal/lease"
)

const (
	// maxRuns is how many runs are remembered, which must cover the servers behind a load balancer.
	maxRuns = 16
	// maxRememberedLogins limits serverRecord.Ended.
	maxRememberedLogins = 100
)

// serverRecords has what the checks have found out, by connection. A connection gets a value when a check first reaches its server.
var serverRecords = stored.Collection[serverRecord]{Prefix: "looks/servers/", Noun: "server of the connection"}

// serverRecord is what checks have found out about the server of a connection.
type serverRecord struct {
	Runs     runs       `json:"runs"`               // the runs that have responded, the current one first; never empty once stored
	Balanced bool       `json:"balanced,omitempty"` // the address is taken for a load balancer; never cleared
	Since    lease.Time `json:"since"`              // when a check found the current run
	Started  lease.Time `json:"started,omitempty"`  // when a check last found a run that may have lost changes, or never
	Compared lease.Time `json:"compared,omitempty"` // when the logins were compared after Since, or never

	Untried []string `json:"untried,omitempty"` // static roles whose passwords are still to be tried at this run

	Logins loginCounts `json:"logins,omitzero"` // what differed at the last comparison
	// Ended has up to maxRememberedLogins of the logins that work although their leases are gone. They must still be reported when the
	// history has forgotten those leases.
	Ended []endedLogin `json:"ended,omitempty"`
	// RefusedRoot is the digest of the connection's confirmed password, if the server has refused it and accepted another one.
	RefusedRoot string `json:"refused_root,omitempty"`
}

// endedLogin is a login with the ID and the role of the lease that it had.
type endedLogin struct {
	Name    string `json:"name"`
	LeaseID string `json:"lease_id"`
	Role    string `json:"role,omitempty"`
}

// isNew reports whether a run may have lost changes since the last check. Behind a load balancer, only one that was never seen counts.
// Otherwise a known one is a former primary that has kept running as a replica, and may lack changes like any other.
func (r *serverRecord) isNew(runID string) bool {
	if r.Balanced {
		return !slices.Contains(r.Runs, runID)
	}
	return r.Runs[0] != runID
}

// isSettled reports whether the logins were compared at least changeSettles after the last change of server.
func (r *serverRecord) isSettled() bool {
	return r.Compared != never && r.Compared.Sub(r.Since) >= changeSettles
}

// needsComparison reports whether a check must compare the logins: right after a change, and once more when that has settled.
func (r *serverRecord) needsComparison(now lease.Time) bool {
	settles := !r.isSettled() && now.Sub(r.Since) >= changeSettles
	return r.Compared == never || settles
}

// loginCounts counts the logins that differ from their leases.
type loginCounts struct {
	Working int `json:"working,omitempty"` // logins that work although their leases have ended
	Early   int `json:"early,omitempty"`   // logins that will expire before their leases
	Passed  int `json:"passed,omitempty"`  // logins that have expired before their leases
}

// add counts a login. One whose lease has ended is left out unless it works.
func (c *loginCounts) add(login loginDifference) {
	switch {
	case login.kind() == backend.EarlyExpiry:
		c.Early++
	case login.kind() == backend.PassedExpiry:
		c.Passed++
	case login.works():
		c.Working++
	}
}

// runs are results of dialect.SQLServer.RunID: the latest first, none twice, and at most maxRuns.
type runs []string

// with returns a copy of r that has id as the latest run.
func (r runs) with(id string) runs {
	others := slices.DeleteFunc(slices.Clone(r), func(other string) bool { return other == id })
	return append(runs{id}, others[:min(len(others), maxRuns-1)]...)
}

// releasedRecords has the records of release 0.6.0, which repaired a server by itself. They are read, and deleted with their connections.
var releasedRecords = stored.Collection[releasedRecord]{Prefix: "failover/servers/", Noun: "server of the connection"}

// releasedRecord has the fields of such a record that are read.
type releasedRecord struct {
	Runs      runs       `json:"runs"`
	Since     lease.Time `json:"since"`
	Compared  bool       `json:"compared"`
	RolesDone bool       `json:"roles_done"`
}

// loadServerRecord returns the record of a connection, or an empty one. If only release 0.6.0 has stored one, that is converted, so that an
// upgrade is not taken for a change of server, and a repair that the upgrade has interrupted is reported.
func loadServerRecord(store backend.Store, name string) (*serverRecord, error) {
	record, err := serverRecords.Get(store, name)
	if record != nil || err != nil {
		return record, err
	}

	released, err := releasedRecords.Get(store, name)
	if released == nil {
		return &serverRecord{}, err
	}

	record = &serverRecord{Runs: released.Runs, Since: released.Since}
	if released.Compared {
		// With this time, the comparison counts as settled, and is not repeated.
		record.Compared = released.Since.Add(changeSettles)
	}
	if !released.RolesDone {
		record.Untried, err = static.NamesAt(store, name)
	}
	return record, err
}

// RunHistory is the static.RunHistory that the checks have recorded.
func RunHistory(store backend.Store, connection string) (changedSince func(since lease.Time, runID string) bool, err error) {
	record, err := loadServerRecord(store, connection)
	if err != nil || len(record.Runs) == 0 {
		return nil, err
	}

	return func(since lease.Time, runID string) bool {
		checkSawNewRun := record.Started != never && record.Started >= since
		return checkSawNewRun || record.isNew(runID)
	}, nil
}

// forgetDeleted deletes what is stored about connections and static roles that no longer exist.
func forgetDeleted(ctx context.Context, store backend.Store) error {
	return cmp.Or(
		core.DeleteWithoutOwner(ctx, store, serverRecords.Prefix, core.Connections.Prefix),
		core.DeleteWithoutOwner(ctx, store, releasedRecords.Prefix, core.Connections.Prefix),
		static.ForgetDeleted(ctx, store),
	)
}
