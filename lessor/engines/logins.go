package engines

import (
	"context"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// loginRevoker returns backend.Request.RevokeLogins for a mount. The tokens are invalid when that returns, and a job destroys the
// credentials of their leases.
func (r *Router) loginRevoker(mount *lease.Mount) func(ctx context.Context, path string) error {
	return func(ctx context.Context, path string) error {
		prefix := mount.Path + path

		// A job without leases would only displace others from the list of finished jobs.
		var leases int
		r.replica.Read(func(v *fsm.View) { leases = v.CountPrefix(mount.Namespace, prefix) })
		if leases == 0 {
			return nil
		}

		_, err := r.replica.Propose(ctx, &command.OpenJob{
			Selector: &command.Selector{Kind: uint32(lease.SelectPrefix), Namespace: mount.Namespace, Value: prefix, Display: prefix},
			Cause:    string(lease.CausePrefix),
		})
		return err
	}
}
