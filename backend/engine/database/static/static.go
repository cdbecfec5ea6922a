package static

import (
	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/lease"
)

// Roles serves static roles, and does their work on the leader. It is safe for concurrent use.
type Roles struct {
	dialer   dial.Dialer
	dialects *core.Registry
	pools    *core.Pools

	roleExists func(store backend.Store, name string) (bool, error) // reports whether a role of leased logins has a name
	runHistory RunHistory

	// These keep work on the same account apart, on this node.
	statics   *backend.KeyedLock // held during work on a static role, by mount ID and role name
	usernames *backend.KeyedLock // held while an account is claimed, by namespace and account name (see AccountGuard)
}

// RunHistory looks up which runs of its SQL server the checks of a connection have seen. changedSince reports whether the connection has
// led to another run since a time, given the run that responds now. It is nil if no run is on record, and with an error.
type RunHistory func(store backend.Store, connection string) (changedSince func(since lease.Time, runID string) bool, err error)

// New returns the static roles of an engine. roleExists reports whether a role of leased logins has a name.
func New(ps *core.Pools, roleExists func(backend.Store, string) (bool, error), history RunHistory) *Roles {
	return &Roles{
		dialer: ps.Dialer, dialects: ps.Dialects, pools: ps, roleExists: roleExists, runHistory: history,
		statics: backend.NewKeyedLock(maxStaticCalls), usernames: backend.NewKeyedLock(maxStaticCalls),
	}
}

// Exists reports whether a mount has a static role of this name.
func Exists(store backend.Store, name string) (bool, error) {
	return staticRoles.Exists(store, name)
}

// Tasks returns the periodic work for static roles, apart from their rotations.
func (rs *Roles) Tasks() []backend.Task {
	return []backend.Task{
		{
			Name: "check of static roles at Redis nodes", Run: rs.checkStaticUsers,
			Timeout: core.RoundTimeout, RunsInOutage: true, RunsWhileFrozen: true, RunsWhileMoving: true,
		},
		{
			Name: "check of paused static roles", Run: rs.checkPausedRoles,
			Timeout: core.RoundTimeout, RunsInOutage: true, RunsWhileFrozen: true,
		},
	}
}
