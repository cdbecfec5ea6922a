package periodic_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/periodic"
)

func TestHangingMountsDelayNoOtherNamespace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const hangingMounts = 100
		r := &rig{t: t}
		var begun atomic.Int32
		release := make(chan struct{})

		engine := fake.New().Spec()
		engine.Type = "busy"
		engine.Tasks = []backend.Task{{
			Name: "work", Timeout: time.Hour,
			Run: func(ctx context.Context, round *backend.Round) (lease.Time, error) {
				if round.Mount.Path == "well/" {
					r.rounds.Add(1)
					return everySecond(round)
				}
				begun.Add(1)
				select {
				case <-release:
				case <-ctx.Done():
				}
				return 0, nil
			},
		}}
		r.World = lessortest.NewWith(t, lessortest.Options{Backends: []backend.Backend{engine}})
		for i := range hangingMounts {
			r.EnableIn("team/", fmt.Sprint("db", i), "busy")
		}
		r.Enable("well", "busy", lease.MountConfig{})
		r.EnableIn("other/", "well", "busy")

		r.lead()
		if n := r.pass(20); n != 2*21 {
			t.Errorf("got %d rounds in 20 seconds, want one at once and one each second at both other mounts", n)
		}
		if n := begun.Load(); n != periodic.MaxRuns {
			t.Errorf("%d rounds hang, want %d", n, periodic.MaxRuns)
		}

		close(release)
		if r.pass(0); begun.Load() != hangingMounts {
			t.Errorf("%d rounds have begun in the end, want one at each of the %d mounts", begun.Load(), hangingMounts)
		}
	})
}
