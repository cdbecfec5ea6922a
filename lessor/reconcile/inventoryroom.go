package reconcile

import (
	"context"

	"github.com/leasehold/leasehold/internal/fair"
)

// These are numbers of items, each of which takes about 200 bytes of memory.
const (
	// largeInventory is the most that an inventory may have without the turn for large ones.
	largeInventory = 100_000
	// sharedItems is the most that all comparisons without that turn may have together.
	sharedItems = 2 * largeInventory
	// itemStep is how many a comparison is charged for at a time. Its first step is free, so that small ones never wait.
	itemStep = 1000
)

// inventoryLimits bound the memory of the inventories that the leader holds.
type inventoryLimits struct {
	items *fair.Limit
	// large admits one comparison at a time whose items are too many for the other limit: a million need hundreds of megabytes. A target
	// can make that one last for minutes, so the reserve admits one more, of another tenant.
	large *fair.Limit
}

func newInventoryLimits() inventoryLimits {
	return inventoryLimits{items: fair.New(fair.Config{Size: sharedItems}), large: fair.New(fair.Config{Size: 1, Reserve: 1})}
}

// roomFor returns the empty room of a comparison. tenant is that of the mount, whether the comparison is scheduled or requested.
func (l inventoryLimits) roomFor(tenant string) *inventoryRoom {
	owner := fair.BackgroundOf(tenant)
	return &inventoryRoom{limits: l, owner: owner, items: l.items.Empty(owner)}
}

// inventoryRoom is what one comparison holds of the limits.
type inventoryRoom struct {
	limits inventoryLimits
	owner  fair.Owner
	count  int // the items of all its inventories

	items *fair.Share
	turn  *fair.Share // nil unless it has the turn for large inventories, which replaces items
}

// addItem makes room for one more item of an inventory that has size items. Whoever has the turn for large inventories needs nothing else,
// so comparisons cannot wait for each other in a circle.
func (r *inventoryRoom) addItem(ctx context.Context, size int) (err error) {
	if r.turn != nil {
		return nil
	}

	beginsStep := r.count > 0 && r.count%itemStep == 0
	if size < largeInventory && (!beginsStep || r.items.TryGrow(itemStep)) {
		r.count++
		return nil
	}

	if r.turn, err = r.limits.large.Acquire(ctx, r.owner, 1); err != nil {
		return errCanceled(err)
	}
	r.items.Release()
	return nil
}

// release ends the comparison's use of the limits.
func (r *inventoryRoom) release() {
	r.items.Release()
	r.turn.Release()
}
