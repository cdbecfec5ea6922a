package httpapi_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/lease"
)

func TestNoEventOfAStreamHasAUsername(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, at := eventRig(t)
		r.Enable("db/", "fake", lease.MountConfig{})
		id := r.issue("db/creds/app", "root", "")
		events := follow(t, at, "root", "?types=expiring&mount=db", "")

		// Log time goes on with an entry.
		r.Clock.Advance(r.Lease(id).ExpireTime.Sub(r.Clock.Now()) - 5*time.Minute)
		r.issue("locks/a", "root", `{"ttl":"1h"}`)

		if e := events.next(); e == nil || e.Username != "" {
			t.Errorf("got %+v, want an event without a username, which only the history has", e)
		}
	})
}
