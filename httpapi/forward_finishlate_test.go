package httpapi_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/internal/lease"
)

// pausedRenewal holds back its first renewal until thaw is closed, like a process that is paused after its last look at the context.
type pausedRenewal struct {
	backend.Target
	used atomic.Bool
	thaw chan struct{}
}

func (p *pausedRenewal) Renew(ctx context.Context, r *backend.Renewal) (time.Duration, error) {
	if !p.used.Swap(true) {
		<-p.thaw
		ctx = context.WithoutCancel(ctx)
	}
	return p.Target.Renew(ctx, r)
}

// The first leader is paused in a renewal, which the next one finishes. The client renews once more, and then the first leader thaws.
// The target checks fencing indexes, and uses the expiry of each call that it accepts, as webhook services must.
func TestS25_ALateRenewalEndsNoCredentialEarly(t *testing.T) {
	for name, increment := range map[string]string{"an extension": "900", "a shortening": "60"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				target := fake.New()
				paused := &pausedRenewal{Target: target, thaw: make(chan struct{})}
				engine := target.With(paused)
				engine.Type, engine.Fenced = "fenced", true
				f := newFailover(t, "n2", "n2", engine)
				f.Enable("hook/", "fenced", lease.MountConfig{})
				f.servers["n2"].Open(f.listen(), nil) // to give up the silent leader
				id := f.must("GET", "hook/creds/r?ttl=10m", "").str("lease_id")

				first := later(func() reply { return f.ask("POST", "sys/leases/renew/"+id, "root", `{"increment":`+increment+`}`) })
				synctest.Wait()
				f.depose()
				want(t, "the interrupted renewal", <-first, 200)
				want(t, "the next renewal", f.ask("POST", "sys/leases/renew/"+id, "root", `{"increment":3600}`), 200)
				close(paused.thaw)
				time.Sleep(time.Second)

				le := f.Lease(id)
				if credential, left := target.Until(le.ExternalName()).Sub(f.Clock.Wall()), le.Remaining(f.Clock.Now()); credential < left {
					var fences []uint64
					for _, c := range target.Calls(fake.Renew) {
						fences = append(fences, uint64(c.Fence))
					}
					t.Errorf("the credential ends in %v and its lease in %v; the renewals had the fencing indexes %v", credential, left, fences)
				}
			})
		})
	}
}
