package expiration_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/expiration"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// hangingNeighbor has a connection "hangs", at which attempts get no response.
type hangingNeighbor struct{ *slowDestroyer }

func (d hangingNeighbor) Destroy(ctx context.Context, one *backend.Destruction) error {
	if strings.HasPrefix(one.LeaseID, "a/hangs/") {
		<-ctx.Done()
		return ctx.Err()
	}
	return d.slowDestroyer.Destroy(ctx, one)
}

// When the pool of a mount's slots is empty, a connection has only its first call. A batch that destroys must not take that.
func TestNoBatchDestroysInTheOnlySlotOfAConnection(t *testing.T) {
	for name, c := range map[string]struct {
		conf     lease.MountConfig
		neighbor func(*slowDestroyer)
	}{
		"default slots, another connection hangs": {lease.MountConfig{}, func(d *slowDestroyer) { d.revokeNew("a", "hangs", "creds", 30) }},
		"two slots, another connection has a lease": {lease.MountConfig{RevokeConcurrency: 2}, func(d *slowDestroyer) {
			intent := reserve(id("a/idle/creds", 0), time.Hour)
			intent.Grant.Connection = "idle"
			d.r.must(intent, &command.Activate{Id: intent.Grant.Id})
		}},
	} {
		for _, destroys := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/destroys=%t", name, destroys), func(t *testing.T) {
				bubble(t, func(r *rig) {
					d := r.withSlowDestroyer(c.conf, 4*time.Second)
					first := reserve(id("a/x/living", 0), time.Hour)
					first.Grant.Connection = "x"
					r.must(first, &command.Activate{Id: first.Grant.Id})
					c.neighbor(d)

					target := hangingNeighbor{d}
					r.lead(2, func(c *expiration.Config) {
						c.Backends = backend.NewRegistry(r.backend.With(target))
						if !destroys {
							c.Backends = backend.NewRegistry(r.backend.With(onlyLocksOut{target, target}))
						}
					})
					time.Sleep(time.Second)

					var ids []string
					for i := range 5 {
						ids = append(ids, d.revokeNew("a", "x", fmt.Sprint("creds", i), 1000)...)
					}
					d.wantLockedOutAfter(2*time.Second, ids)
				})
			})
		}
	}
}
