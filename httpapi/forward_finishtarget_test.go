package httpapi_test

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/internal/lease"
)

// The client has reached the leader itself, which is paused in the call to the target. The client gives up and renews for longer at
// the next leader. Then the first one thaws. The target checks fencing indexes.
func TestS25_ALateExtensionLosesAgainstALongerOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		target := fake.New()
		paused := &pausedRenewal{Target: target, thaw: make(chan struct{})}
		engine := target.With(paused)
		engine.Type, engine.Fenced = "fenced", true
		f := newFailover(t, "n2", "n2", engine)
		f.Enable("hook/", "fenced", lease.MountConfig{})
		id := f.must("GET", "hook/creds/r?ttl=10m", "").str("lease_id")

		ctx, giveUp := context.WithCancel(t.Context())
		first := later(func() reply {
			return f.root("POST", "sys/leases/renew/"+id, `{"increment":900}`, func(r *http.Request) { *r = *r.WithContext(ctx) })
		})
		synctest.Wait()
		f.depose()
		time.Sleep(time.Second)
		giveUp()
		want(t, "the renewal at the next leader", f.ask("POST", "sys/leases/renew/"+id, "root", `{"increment":3600}`), 200)
		close(paused.thaw)
		<-first

		le := f.Lease(id)
		if credential, left := target.Until(le.ExternalName()).Sub(f.Clock.Wall()), le.Remaining(f.Clock.Now()); credential < left {
			var fences []uint64
			for _, c := range target.Calls(fake.Renew) {
				fences = append(fences, uint64(c.Fence))
			}
			t.Errorf("the credential ends in %v and its lease in %v; the renewals had the fencing indexes %v", credential, left, fences)
		}
	})
}

// The lease is active and the response is lost. The target grants the second secret, which the client gets, less time than the first.
func TestAContinuedIssuanceKeepsToTheTTLOfTheTarget(t *testing.T) {
	withFailover(t, func(t *testing.T, f *failover) {
		f.afterwards = func() { f.Fake.LimitTTL(time.Minute) }
		f.loseResponse.Store(true)
		got := f.must("GET", "db/creds/r?ttl=1h", "")
		if told := fmt.Sprint(got.body["lease_duration"]); told != "60" {
			t.Errorf("the target has granted a minute, but lease_duration is %s", told)
		}
	})
}

// The lease is active and the response is lost. The target takes ten seconds for the second secret.
func TestAContinuedIssuanceTellsTheTimeThatIsLeft(t *testing.T) {
	withFailover(t, func(t *testing.T, f *failover) {
		var release func()
		f.afterwards = func() { release = f.Fake.Hang(fake.Create) }
		f.loseResponse.Store(true)
		response := later(func() reply { return f.ask("GET", "db/creds/r?ttl=30s", "root", "") })
		time.Sleep(time.Second)
		synctest.Wait()
		f.Clock.Advance(10 * time.Second)
		release()
		got := <-response
		want(t, "issue", got, 200)
		left := f.Lease(got.str("lease_id")).Remaining(f.Clock.Now()).Round(time.Second)
		if told := fmt.Sprint(got.body["lease_duration"]); told != fmt.Sprint(left.Seconds()) {
			t.Errorf("lease_duration is %s, but the lease ends in %v", told, left)
		}
	})
}
