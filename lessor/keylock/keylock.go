// Package keylock serializes calls for the same key, such as a lease or a mount, and limits how many calls wait for the same target.
package keylock

import (
	"context"

	"github.com/leasehold/leasehold/backend"
)

// Locks provides one lock per key, because two concurrent changes of a lease's expiry could reach its target in the wrong
// order. The number of callers is limited, separately for each target. It is safe for concurrent use.
type Locks struct {
	callers *FairLimiter
	locks   *backend.KeyedLock
}

// New returns locks for at most limit callers.
func New(limit int) *Locks {
	return &Locks{callers: NewFairLimiter(limit), locks: backend.NewKeyedLock(limit)}
}

// Lock waits for the lock of key, which is the same lock whatever target is. From the call until unlock, the caller counts towards the
// limit of target. The error is Unavailable: nothing happened.
func (l *Locks) Lock(ctx context.Context, target, key string) (unlock func(), err error) {
	release, err := l.callers.Acquire(target)
	if err != nil {
		return nil, err
	}

	done, err := l.locks.Lock(ctx, "", key)
	if err != nil {
		release()
		return nil, err
	}

	return func() {
		done()
		release()
	}, nil
}
