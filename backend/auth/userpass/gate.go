package userpass

import (
	"context"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/fair"
	"github.com/leasehold/leasehold/internal/lease"
)

// newGate returns the limit for at most parallel concurrent hash computations. Each keeps a processor busy, so there is no reserve.
func newGate(parallel int) *fair.Limit {
	return fair.New(fair.Config{Size: int64(parallel), Reserve: fair.NoReserve})
}

// gateFor returns the gate for the logins at a mount. An imported hash can make each of them last 16 times as long, so such mounts have a
// gate of their own. Otherwise all others would get one short turn for each of their long ones.
func (b *Backend) gateFor(store backend.Store) (*fair.Limit, error) {
	highest, _, err := highestCost(store)
	if highest > Cost {
		return b.costlyGate, err
	}
	return b.gate, err
}

// awaitTurn waits at a gate until a computation may start, or ctx ends. The caller releases the turn when the computation has ended.
// Tenants take turns, and so do a tenant's logins and its writes of users.
func awaitTurn(ctx context.Context, gate *fair.Limit) (*fair.Share, error) {
	turn, err := gate.Acquire(ctx, fair.OwnerOf(ctx), 1)
	if err != nil {
		return nil, &lease.Error{Code: lease.Unavailable, Message: "the request timed out before anything was done: try again", Err: err}
	}
	return turn, nil
}
