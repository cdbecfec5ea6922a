package lessor_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

func TestHistoryIsCutForAFullNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := lessortest.New(t)
		m := w.Enable("slots/", "lease", lease.MountConfig{})
		for range 100 {
			if _, err := w.Lessor.Issue(t.Context(), w.Request(m, backend.Write, "a")); err != nil {
				t.Fatal(err)
			}
		}
		w.Clock.Advance(1000 * time.Hour)
		w.Settle()

		var exhausted atomic.Uint64
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go w.Lessor.FitHistory(exhausted.Load)(ctx)

		for _, c := range []struct {
			name      string
			exhausted uint64
			want      int
		}{
			{"no node is full", 0, fsm.DefaultHistoryBytes},
			{"the history is not the cause", 128 << 20, fsm.DefaultHistoryBytes},
			{"the history is too large", 16_000, 1000},
			{"the limit is not the default", 1600, 1000},
		} {
			exhausted.Store(c.exhausted)
			time.Sleep(5 * time.Second)
			w.State.Read(func(v *fsm.View) {
				if _, got := v.HistoryLimits(); got != c.want {
					t.Errorf("%s: got a limit of %d, want %d", c.name, got, c.want)
				}
			})
		}
	})
}
