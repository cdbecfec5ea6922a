package fake

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend"
)

// Inventory lists the objects with the mark, sorted by name. All mounts share one target, like two mounts for the same database
// server. The creation time is the expiry that Create got, less the TTL.
func (b *Backend) Inventory(ctx context.Context, r *backend.InventoryRequest, fn func(backend.Item) error) error {
	var items []backend.Item
	call := Call{Action: Inventory, Mount: mountPath(r.Mount), Attempt: 1}
	err := b.do(ctx, call, func(bool) error {
		// A fault of the stage Twice runs this function twice.
		items = nil
		for name, t := range b.objects {
			if strings.Contains(name, r.Mark) {
				items = append(items, backend.Item{
					ExternalName: name, Internal: []byte(created + name), Role: t.role, Created: t.created,
				})
			}
		}
		return nil
	})
	if err != nil {
		return err
	}

	// fn is called without the lock, so it may call the Backend.
	slices.SortFunc(items, func(a, b backend.Item) int { return strings.Compare(a.ExternalName, b.ExternalName) })
	for _, item := range items {
		if err := fn(item); err != nil {
			return err
		}
	}
	return nil
}

// Add puts an object that was created at the given time into the target, without a call to the engine. It is an orphan if its name contains
// a cluster's mark.
func (b *Backend) Add(externalName string, at time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.objects[externalName] = &object{login: true, grants: true, created: at}
}

// Remove removes an object without a call to the engine, and reports whether it existed.
func (b *Backend) Remove(externalName string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	_, ok := b.objects[externalName]
	delete(b.objects, externalName)
	return ok
}

// probe is recorded as an Inventory call without a mount, so the faults that make inventories fail make it fail too.
func (b *Backend) probe(ctx context.Context, _ string, _ backend.Store, _ string) error {
	return b.do(ctx, Call{Action: Inventory, Attempt: 1}, func(bool) error { return nil })
}

// Lose is like Remove, but the refusal of the object's renewal then says that it is gone, as that of a database user does.
func (b *Backend) Lose(externalName string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.objects, externalName)
	b.lost[externalName] = true
}

// isLost is Spec.IsGone.
func (b *Backend) isLost(externalName string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.lost[externalName]
}
