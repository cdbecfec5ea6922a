package expiration

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/sleep"
)

const (
	forcedWait  = 5 * time.Second // longer than the MySQL engine remembers that accounts are locked
	forcedPause = time.Second
)

// callTarget destroys a credential. If the lease is revoked by force, no other attempt follows, so this one outlasts a short wait,
// such as for a lock that another revocation holds.
//
// A target that hangs gets its full time for each lease, although that is slow. It cannot be told from one that works slowly, whose
// credentials a shorter timeout would leave behind.
func (a *attempt) callTarget(ctx context.Context, target backend.Target, d *backend.Destruction) error {
	err := target.Destroy(ctx, d)
	for end := a.Now().Add(forcedWait); a.mayCallAgain(err) && a.Now() < end; {
		if sleep.For(ctx, forcedPause) != nil {
			return err
		}
		next := target.Destroy(ctx, d)
		if next != nil && ctx.Err() != nil {
			return err // this call had only the rest of the time, and must not count against the target
		}
		err = next
	}
	return err
}

// mayCallAgain reads the lease anew, since it may have been forced during the call. Further calls would exceed a mount's rate.
func (a *attempt) mayCallAgain(err error) (forced bool) {
	if !backend.IsWaiting(err) || backend.RequestedPause(err) > forcedPause || a.mount.Config.WithDefaults().RevokeRate > 0 {
		return false
	}
	a.State.Read(func(v *fsm.View) {
		l := v.Lease(a.lease.ID)
		forced = l != nil && l.Ending != nil && l.Ending.Force && l.Ending.Claim == a.lease.Ending.Claim
	})
	return forced
}
