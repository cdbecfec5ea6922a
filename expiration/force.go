package expiration

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
)

const (
	forcedCalls = 3
	forcedPause = 500 * time.Millisecond
)

// callTarget destroys a credential. If the lease is revoked by force, no other attempt follows, so its first one outlasts a short wait,
// such as for a lock that another revocation holds. A lease that has failed before is known to be stuck, and gets one call.
//
// A target that hangs gets its full time for each lease, although that is slow. It cannot be told from one that works slowly, whose
// credentials a shorter timeout would leave behind.
func callTarget(ctx context.Context, target backend.Target, l *lease.Lease, d *backend.Destruction) error {
	for call := 1; ; call++ {
		err := target.Destroy(ctx, d)
		onlyChance := l.Ending.Force && l.Ending.Attempts == 0
		if !onlyChance || call == forcedCalls || !backend.IsWaiting(err) || backend.RequestedPause(err) > forcedPause {
			return err
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(forcedPause):
		}
	}
}
