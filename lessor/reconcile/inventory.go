package reconcile

import (
	"context"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
)

// largeInventoryLock ensures that only one comparison at a time holds a large inventory: a million items need hundreds of
// megabytes.
type largeInventoryLock struct {
	slot  chan struct{} // holds one element while the lock is taken
	taken bool
}

func (l *largeInventoryLock) lock(ctx context.Context) error {
	if l.taken {
		return nil
	}
	select {
	case l.slot <- struct{}{}:
		l.taken = true
		return nil
	case <-ctx.Done():
		return errCanceled(ctx.Err())
	}
}

func (l *largeInventoryLock) unlock() {
	if l.taken {
		<-l.slot
		l.taken = false
	}
}

// inventory reads all items at the target that carry this cluster's mark, by name.
func (r *Reconciler) inventory(
	ctx context.Context, inv *backend.Spec, m *lease.Mount, large *largeInventoryLock,
) (map[string]backend.Item, error) {
	items := make(map[string]backend.Item)
	req := &backend.InventoryRequest{Mount: m, Store: r.barrier.Store(m.ID), Mark: backend.Mark(r.replica.ShortClusterID())}
	add := func(it backend.Item) error {
		if len(items) >= maxInventory {
			return lease.Errorf(lease.TooLarge, "the target holds more than %d credentials of this cluster", maxInventory)
		}
		if len(items) >= largeInventory {
			if err := large.lock(ctx); err != nil {
				return err
			}
		}
		items[it.ExternalName] = it
		return nil
	}
	err := r.backends.Calls().Observe(ctx, m.ID, backend.CallList, func(ctx context.Context) error { return inv.Inventory(ctx, req, add) })
	return items, err
}
