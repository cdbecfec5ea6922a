package reconcile_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/reconcile"
)

// Two targets of one tenant list a large inventory, and then hang.
func TestLargeInventoriesOfOneTenantTakeTurnsAndDelayNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hanging atomic.Int32

		engine := fake.New().Spec()
		engine.Type = "large"
		engine.Inventory = func(ctx context.Context, req *backend.InventoryRequest, add func(backend.Item) error) error {
			for i := range reconcile.LargeInventory + 1 {
				if err := add(backend.Item{ExternalName: fmt.Sprint(i)}); err != nil {
					return err
				}
			}

			if req.Mount.Path == "hangs/" {
				hanging.Add(1)
				<-ctx.Done()
			}
			return ctx.Err()
		}
		w := lessortest.NewWith(t, lessortest.Options{Backends: []backend.Backend{engine}})

		for _, namespace := range []string{"loud/a/", "loud/b/"} {
			m := w.EnableIn(namespace, "hangs", "large")
			go w.Reconciler.Reconcile(t.Context(), m.Namespace, m.Path, false)
		}
		synctest.Wait()

		m := w.EnableIn("quiet/", "well", "large")
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := w.Reconciler.Reconcile(ctx, m.Namespace, m.Path, false); err != nil {
			t.Errorf("the quiet tenant's comparison: %v", err)
		}

		synctest.Wait()
		if n := hanging.Load(); n != 1 {
			t.Errorf("the loud tenant holds %d large inventories, want 1", n)
		}
	})
}
