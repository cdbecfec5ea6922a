package reconcile

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
)

const (
	// maxServersAtOnce is the number of servers whose parts one reading lists at the same time.
	maxServersAtOnce = 16

	// remainingTimeout limits the listing of the other parts after one has failed. The comparison fails in any case, and its caller
	// should hear that before it gives up, however many parts hang.
	remainingTimeout = 15 * time.Second

	// stepReserve is the time that a reading of the inventory leaves, before the deadline of the comparison, for each later step: the
	// second reading, and the report. So the other parts are still reported if one hangs until its time is up.
	stepReserve = 3 * time.Second
)

var errNoTimeLeft = lease.Errorf(lease.Upstream, "it was not listed in the time that was left")

// inventory is one reading of the items at a target that carry this cluster's mark.
type inventory struct {
	calls   *backend.CallLog
	engine  *backend.Spec
	request backend.InventoryRequest

	parts    []backend.InventoryPart // the parts of the target, which are listed separately
	partsErr error                   // why the engine could not name the parts

	mu      sync.Mutex // guards the fields below while parts are listed
	room    *inventoryRoom
	items   map[string]backend.Item // the items that were listed, by name
	sources map[string]int          // the index in parts of the part that each item is from, by name; 0 is left out
	listed  map[string]bool         // the paths of the parts that were listed to their end
}

// newInventory returns an inventory in which nothing is listed yet.
func (r *Reconciler) newInventory(engine *backend.Spec, m *lease.Mount, room *inventoryRoom) *inventory {
	inv := &inventory{
		calls: r.backends.Calls(), engine: engine, room: room,
		items: map[string]backend.Item{}, sources: map[string]int{}, listed: map[string]bool{},
		request: backend.InventoryRequest{Mount: m, Store: r.barrier.Store(m.ID), Mark: backend.Mark(r.replica.ShortClusterID())},
	}
	if engine.InventoryParts != nil {
		inv.parts, inv.partsErr = engine.InventoryParts(inv.request.Store)
	}
	return inv
}

// take implements backend.Round.Listed: it adds the items of a part that the engine has listed for its own purposes. Only the first listing
// of a part counts.
func (inv *inventory) take(ctx context.Context, path string, items map[string]backend.Item) {
	index := slices.IndexFunc(inv.parts, func(p backend.InventoryPart) bool { return p.Path == path })
	if index < 0 || inv.isListed(path) {
		return
	}

	// After an error, such as too many items, the part does not count as listed. So read lists it again, and reports the error.
	_ = inv.list(ctx, index, func(ctx context.Context, _ *backend.InventoryRequest, add func(backend.Item) error) error {
		backend.NoteContactAt(ctx, path)
		for _, it := range items {
			if err := add(it); err != nil {
				return err
			}
		}
		return nil
	})
}

// read lists the parts of the target that are neither listed yet nor in report.Failures, and adds those that fail to report.Failures. If
// the target has parts, it stops when only reserve is left until the deadline of ctx. It returns an error only if the parts are unknown, or
// if a target without parts fails.
func (inv *inventory) read(ctx context.Context, report *Report, reserve time.Duration) error {
	if inv.partsErr != nil {
		return inv.partsErr
	}

	// An engine without parts lists its whole target in one call.
	if inv.engine.InventoryParts == nil {
		inv.parts = []backend.InventoryPart{{}}
		return inv.list(ctx, 0, inv.engine.Inventory)
	}

	failed := map[string]bool{}
	for _, f := range report.Failures {
		failed[f.Path] = true
	}
	isDone := func(p backend.InventoryPart) bool { return failed[p.Path] || inv.isListed(p.Path) }

	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(-reserve))
		defer cancel()
	}
	errs := inv.listParts(ctx, isDone, report.IsPartial())

	// The first failure becomes the error of the comparison, so those that only follow from others come last.
	var late []PartFailure
	for i, err := range errs {
		if errors.Is(err, errNoTimeLeft) {
			late = append(late, PartFailure{inv.parts[i].Path, err})
		} else if err != nil {
			report.Failures = append(report.Failures, PartFailure{inv.parts[i].Path, lease.UpstreamError(err)})
		}
	}
	report.Failures = append(report.Failures, late...)
	return nil
}

// listParts lists the servers in parallel, up to maxServersAtOnce of them, and the parts of each server one after the other. It returns an
// error, or nil, for each of inv.parts. hasFailed says that an earlier reading has had a failure.
func (inv *inventory) listParts(ctx context.Context, skip func(backend.InventoryPart) bool, hasFailed bool) []error {
	// remainingTimeout ends the listing by a cancellation, not by a deadline. The call log would record an expired deadline as a failure,
	// even of a healthy server whose turn came late.
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	// The timer is idle until the first failure, which leaves the other parts remainingTimeout.
	timer := time.AfterFunc(math.MaxInt64, func() { cancel(errNoTimeLeft) })
	defer timer.Stop()
	noteFailure := sync.OnceFunc(func() { timer.Reset(remainingTimeout) })
	if hasFailed {
		noteFailure()
	}

	var servers []string
	partsAt := map[string][]int{}
	for i, part := range inv.parts {
		if skip(part) {
			continue
		}
		if partsAt[part.Server] == nil {
			servers = append(servers, part.Server)
		}
		partsAt[part.Server] = append(partsAt[part.Server], i)
	}

	errs := make([]error, len(inv.parts))
	var group errgroup.Group
	group.SetLimit(maxServersAtOnce)
	for _, server := range servers {
		group.Go(func() error {
			for _, i := range partsAt[server] {
				if errs[i] = inv.listInTime(ctx, i); errs[i] != nil {
					noteFailure()
				}
			}
			return nil
		})
	}

	// The goroutines return no error, since each part has its own in errs.
	_ = group.Wait()
	return errs
}

// listInTime lists one part. If the time was up before it began, or the failure of another part has cut it off, the error is errNoTimeLeft,
// so that the part is not taken for the cause.
func (inv *inventory) listInTime(ctx context.Context, index int) (err error) {
	// The request and the job recover from panics only in their own goroutines, and this is another one.
	defer func() {
		if fault := recover(); fault != nil {
			err = fmt.Errorf("the backend panicked: %s", backend.DescribePanic(fault))
		}
	}()

	if ctx.Err() != nil {
		return errNoTimeLeft
	}

	err = inv.list(ctx, index, inv.engine.Inventory)
	if err != nil && errors.Is(context.Cause(ctx), errNoTimeLeft) {
		return errNoTimeLeft
	}
	return err
}

// lister lists the items of a part, and passes each to a callback. It is the type of backend.Spec.Inventory.
type lister func(context.Context, *backend.InventoryRequest, func(backend.Item) error) error

// list adds the items that from yields for the part at index, and marks the part as listed. Each part is a call of its own in the call log,
// so that its result counts for its own connection.
func (inv *inventory) list(ctx context.Context, index int, from lister) error {
	request := inv.request
	request.Part = inv.parts[index].Path
	err := inv.calls.Observe(ctx, request.Mount.ID, backend.CallList, func(ctx context.Context) error {
		return from(ctx, &request, func(it backend.Item) error { return inv.add(ctx, it, index) })
	})
	if err != nil {
		return err
	}

	inv.mu.Lock()
	defer inv.mu.Unlock()
	inv.listed[request.Part] = true
	return nil
}

// isListed reports whether a part was listed to its end.
func (inv *inventory) isListed(path string) bool {
	inv.mu.Lock()
	defer inv.mu.Unlock()
	return inv.listed[path]
}

// add records an item of the part at index. If several parts have the item, an open copy counts before a closed one, and then the part with
// the lowest index, no matter which has responded first. That decides through which part an orphan is destroyed.
func (inv *inventory) add(ctx context.Context, it backend.Item, index int) error {
	inv.mu.Lock()
	defer inv.mu.Unlock()

	earlier, known := inv.items[it.ExternalName]
	earlierCounts := inv.sources[it.ExternalName] <= index

	// One server may be a copy of another. An item that is disabled at one must not hide that it works at the other, so the copy that is
	// not closed counts, whatever the index.
	if earlier.Closed() != it.Closed() {
		earlierCounts = it.Closed()
	}

	switch {
	case known && earlierCounts:
		return nil
	case known:
		delete(inv.sources, it.ExternalName)
	case len(inv.items) >= maxInventory:
		return lease.Errorf(lease.TooLarge, "the target holds more than %d credentials of this cluster", maxInventory)
	default:
		if err := inv.room.addItem(ctx, len(inv.items)); err != nil {
			return err
		}
	}

	inv.items[it.ExternalName] = it
	if index > 0 {
		inv.sources[it.ExternalName] = index
	}
	return nil
}

// covers reports whether a part that was listed to its end would have had the item of a lease.
func (inv *inventory) covers(le *lease.Lease) bool {
	return slices.ContainsFunc(inv.parts, func(p backend.InventoryPart) bool { return p.Holds(le) && inv.listed[p.Path] })
}
