// Package keylock serializes calls for the same key, such as a lease or a mount, and limits how many calls wait for the same target.
package keylock

import (
	"context"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/fair"
	"github.com/leasehold/leasehold/internal/lease"
)

// ErrTooManyCalls refuses a call because too many others wait for targets.
var ErrTooManyCalls = lease.Errorf(lease.Unavailable, "too many requests wait for this target: nothing was done, try again later")

// Locks provides one lock per key, because two concurrent changes of a lease's expiry could reach its target in the wrong
// order. The number of callers is limited, fairly between tenants and separately for each target. It is safe for concurrent use.
type Locks struct {
	callers *fair.Limit
	locks   *backend.KeyedLock
}

// New returns locks for about limit callers. fair.ProtectTargets describes how much of that a single target can use.
func New(limit int) *Locks {
	callers := fair.New(fair.Config{Size: int64(limit), PartMayGrow: fair.ProtectTargets})
	return &Locks{callers: callers, locks: backend.NewKeyedSemaphore(1)}
}

// Lock waits for the lock of key, which is the same lock whatever target is. From the call until unlock, the caller counts towards the
// limit of target. The error is Unavailable: nothing happened.
func (l *Locks) Lock(ctx context.Context, target, key string) (unlock func(), err error) {
	share := l.callers.TryAcquire(fair.OwnerOf(ctx).In(target), 1)
	if share == nil {
		return nil, ErrTooManyCalls
	}

	done, err := l.locks.Lock(ctx, "", key)
	if err != nil {
		share.Release()
		return nil, err
	}

	return func() {
		done()
		share.Release()
	}, nil
}
