package reconcile

import (
	"context"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
)

// These limit the listing of the remaining parts after one has failed. The comparison fails in any case, and its caller should hear
// that before it gives up, however many parts hang.
const (
	remainingTimeout = 15 * time.Second
	maxServersAtOnce = 16
)

// reportReserve is the part of a request's time that no inventory may use up, so that what was found can still be reported.
const reportReserve = 3 * time.Second

var errNoTimeLeft = lease.Errorf(lease.Upstream, "it was not listed within the %s that are left after a failure", remainingTimeout)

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

// inventory is one reading of the items at a target that carry this cluster's mark.
type inventory struct {
	calls   *backend.CallLog
	engine  *backend.Spec
	request backend.InventoryRequest

	mu     sync.Mutex // guards the fields below while parts are listed
	large  *largeInventoryLock
	items  map[string]backend.Item // by name
	listed []backend.InventoryPart // those that were listed to their end
}

// readInventory lists the parts of the target that are not in report.Failures, and adds those that fail. It returns an error only if
// the target fails as a whole.
func (r *Reconciler) readInventory(
	ctx context.Context, engine *backend.Spec, report *Report, large *largeInventoryLock,
) (*inventory, error) {
	m := report.Mount
	inv := &inventory{
		calls: r.backends.Calls(), engine: engine, large: large, items: map[string]backend.Item{},
		request: backend.InventoryRequest{Mount: m, Store: r.barrier.Store(m.ID), Mark: backend.Mark(r.replica.ShortClusterID())},
	}
	if engine.InventoryParts == nil {
		return inv, inv.list(ctx, backend.InventoryPart{})
	}

	parts, err := engine.InventoryParts(inv.request.Store)
	if err != nil {
		return nil, err
	}
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(-reportReserve))
		defer cancel()
	}

	failed := map[string]bool{}
	for _, f := range report.Failures {
		failed[f.Path] = true
	}
	parts = slices.DeleteFunc(parts, func(p backend.InventoryPart) bool { return failed[p.Path] })

	// As long as orphans may be destroyed, the order matters: it decides through which part that is done.
	for len(parts) > 0 && !report.IsPartial() {
		if err := inv.list(ctx, parts[0]); err != nil {
			report.Failures = append(report.Failures, PartFailure{parts[0].Path, lease.UpstreamError(err)})
		}
		parts = parts[1:]
	}
	report.Failures = append(report.Failures, inv.listRemaining(ctx, parts)...)
	return inv, nil
}

// listRemaining lists parts at several servers at once, and returns the failures in the order of the parts.
func (inv *inventory) listRemaining(ctx context.Context, parts []backend.InventoryPart) (failures []PartFailure) {
	// A deadline would count against a healthy server whose turn came late. A cancellation does not.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer time.AfterFunc(remainingTimeout, cancel).Stop()

	var servers []string
	partsAt := map[string][]int{}
	for i, part := range parts {
		if partsAt[part.Server] == nil {
			servers = append(servers, part.Server)
		}
		partsAt[part.Server] = append(partsAt[part.Server], i)
	}

	errs := make([]error, len(parts))
	var group errgroup.Group
	group.SetLimit(maxServersAtOnce)
	for _, server := range servers {
		group.Go(func() error {
			for _, i := range partsAt[server] {
				errs[i] = inv.listInTime(ctx, parts[i])
			}
			return nil
		})
	}
	_ = group.Wait() // each part has its own error

	for i, err := range errs {
		if err != nil {
			failures = append(failures, PartFailure{parts[i].Path, lease.UpstreamError(err)})
		}
	}
	return failures
}

// listInTime is list, but does not blame the part if ctx ends.
func (inv *inventory) listInTime(ctx context.Context, part backend.InventoryPart) error {
	if ctx.Err() != nil {
		return errNoTimeLeft
	}
	err := inv.list(ctx, part)
	if err != nil && ctx.Err() != nil {
		return errNoTimeLeft
	}
	return err
}

// list adds the items of one part. Each part is a call of its own, so that its result counts for its own connection.
func (inv *inventory) list(ctx context.Context, part backend.InventoryPart) error {
	request := inv.request
	request.Part = part.Path
	err := inv.calls.Observe(ctx, request.Mount.ID, backend.CallList, func(ctx context.Context) error {
		return inv.engine.Inventory(ctx, &request, func(it backend.Item) error { return inv.add(ctx, it) })
	})
	if err != nil {
		return err
	}

	inv.mu.Lock()
	defer inv.mu.Unlock()
	inv.listed = append(inv.listed, part)
	return nil
}

func (inv *inventory) add(ctx context.Context, it backend.Item) error {
	inv.mu.Lock()
	defer inv.mu.Unlock()
	if _, there := inv.items[it.ExternalName]; there {
		return nil
	}

	if len(inv.items) >= maxInventory {
		return lease.Errorf(lease.TooLarge, "the target holds more than %d credentials of this cluster", maxInventory)
	}
	if len(inv.items) >= largeInventory {
		if err := inv.large.lock(ctx); err != nil {
			return err
		}
	}
	inv.items[it.ExternalName] = it
	return nil
}

// covers reports whether a part that was listed to its end would have had the item of a lease.
func (inv *inventory) covers(le *lease.Lease) bool {
	return slices.ContainsFunc(inv.listed, func(p backend.InventoryPart) bool { return p.Holds(le) })
}
