package expiration_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/expiration"
)

func TestACredentialThatIsThrottledWithoutEndIsAProblem(t *testing.T) {
	bubble(t, func(r *rig) {
		// The first lease that is throttled gets through after a minute, and must not hide the other of its mount.
		r.target("a/brief/1", time.Second)
		r.target("a/stuck/1", 2*time.Second)
		r.target("b/stuck/1", 2*time.Second)

		var accepted atomic.Value
		accepted.Store("none")
		destroy := func(leaseID string) error {
			if strings.HasPrefix(leaseID, accepted.Load().(string)) {
				return nil
			}
			return errThrottled
		}
		s := r.scheduler(1, func(cfg *expiration.Config) {
			cfg.Backends = backend.NewRegistry(r.backend.With(destroyer{r.backend, destroy}))
		})

		ctx, cancel := context.WithCancel(r.t.Context())
		defer cancel()
		go s.Run(ctx)

		wantAfter := func(wait time.Duration, mounts ...string) {
			t.Helper()
			time.Sleep(wait)

			var want []string
			for _, m := range mounts {
				want = append(want, fmt.Sprintf("%s: a credential of %sstuck has not been revoked since 2000-01-01T00:00:02Z: "+
					"throttled: too many requests", m, m))
			}
			got := ""
			if err := s.Throttled(); err != nil {
				got = err.Error()
			}
			if got != strings.Join(want, "\n") {
				t.Errorf("got the problems %q, want %q", got, want)
			}
		}

		wantAfter(time.Minute)
		accepted.Store("a/brief/")
		wantAfter(8 * time.Minute)
		wantAfter(3*time.Minute, "a/", "b/")

		accepted.Store("a/")
		wantAfter(time.Minute, "b/")

		// A node that no longer leads reports nothing.
		r.waitIdle()
		cancel()
		wantAfter(time.Second)
	})
}
