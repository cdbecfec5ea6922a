package reconcile

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// LargeInventory is the number of items above which an inventory is large.
const LargeInventory = largeInventory

// Sighted returns the number of mounts for which possible orphans are remembered.
func (r *Reconciler) Sighted() int {
	r.seen.mu.Lock()
	defer r.seen.mu.Unlock()
	return len(r.seen.at)
}

func TestOneLargeInventoryAtATime(t *testing.T) {
	limits := newInventoryLimits()
	first, second := limits.roomFor("team/"), limits.roomFor("team/")
	for range 2 { // both inventories of one comparison
		if err := first.addItem(t.Context(), largeInventory); err != nil {
			t.Fatal(err)
		}
	}

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := second.addItem(ctx, largeInventory); err == nil {
		t.Error("a second one did not wait")
	}

	first.release()
	if err := second.addItem(t.Context(), largeInventory); err != nil {
		t.Errorf("after the first has left: %v", err)
	}
}

func TestManyInventoriesAreBoundedTogether(t *testing.T) { synctest.Test(t, testManyInventories) }

func testManyInventories(t *testing.T) {
	limits := newInventoryLimits()

	// list returns how many items a comparison can hold without waiting.
	list := func(tenant string, items int) (held int) {
		impatient, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()

		room := limits.roomFor(tenant)
		for held < items && room.addItem(impatient, held) == nil {
			held++
		}
		return held
	}

	const comparisons = 50
	held := 0
	for range comparisons {
		held += list("loud/", largeInventory)
	}

	if most := sharedItems + largeInventory + comparisons*itemStep; held > most {
		t.Errorf("one tenant holds %d items, want at most %d", held, most)
	}
	if got := list("loud/", itemStep); got != itemStep {
		t.Errorf("a small inventory of the same tenant waits after %d items", got)
	}
	if got := list("quiet/", largeInventory); got != largeInventory {
		t.Errorf("an inventory of another tenant waits after %d items", got)
	}
}
