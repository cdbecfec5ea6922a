// Package redisusers has what the database engine does only for users at Redis nodes. It needs dialect.Nodes of a server.
//
// The nodes have no locks, and may forget their users. So a task compares them with the leases about once a second, deletes what has come
// late, and puts back what is lost (nodes.go). It also gives the connection's own account its rotated password again (revertedaccount.go).
package redisusers

import (
	"context"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dynamic"
)

// Users is the dynamic.Family of Redis nodes, and repairs their users. It is safe for concurrent use.
type Users struct {
	dialects  *core.Registry
	pools     *core.Pools
	rotations *backend.KeyedLock // the lock that rotate-root holds

	leased core.PerPool[leasedUsers]
}

var _ dynamic.Family = (*Users)(nil)

// New returns the Redis users of an engine. rotations is the lock that rotate-root holds.
func New(ps *core.Pools, rotations *backend.KeyedLock) *Users {
	return &Users{dialects: ps.Dialects, pools: ps, rotations: rotations}
}

// Routes returns the route with which an operator asks for a repair.
func (us *Users) Routes() []backend.Route {
	return []backend.Route{
		{Path: "repair/{name}", Operation: backend.Write, Input: core.OnlyName, Serve: core.Named(us.repair),
			Help: "Recreates the users of leases from before a restore or recovery on the Redis nodes."},
	}
}

// Task returns the periodic comparison of the nodes with the leases.
func (us *Users) Task() backend.Task {
	return backend.Task{
		Name: "comparison of Redis nodes", Run: us.compareNodes,
		Timeout: core.RoundTimeout, RunsInOutage: true, RunsWhileFrozen: true,
	}
}

// CreateLogin implements dynamic.Family. The lease keeps its rules, so a user whose lease is already active is written like a new one.
func (*Users) CreateLogin(ctx context.Context, p *core.Pool, in *backend.Intent, data *dynamic.LeaseData) (string, []string, error) {
	creation, rollback, err := data.CreationScripts(p.Dialect)
	if err != nil {
		return "", nil, err
	}
	password, warnings, err := dynamic.MakeLogin(ctx, p, in, data, creation, rollback)
	if err != nil {
		return "", nil, err
	}

	// The password is never stored, but its hash is enough to create the user again at a node that loses it.
	data.Repair = &dynamic.Repairable{Hash: p.Nodes.Hash(password), Lineage: in.Request.LeaseLineage(), Replaced: in.Living || in.Repeated}
	return password, warnings, nil
}

// DropLogin implements dynamic.Family. The drop of an orphan needs no record, since the next round deletes a user that is left.
func (*Users) DropLogin(ctx context.Context, p *core.Pool, d *backend.Destruction, data *dynamic.LeaseData) error {
	return dynamic.DropLogin(ctx, p, d, data)
}

// EndInventory implements dynamic.Family. The connections to the nodes stay open, since the next round needs them.
func (*Users) EndInventory(core.PoolKey) {}
