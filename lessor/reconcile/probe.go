package reconcile

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/periodic"
)

// probeAfter is how long a mount that is down goes without a call before its target is tested.
const probeAfter = 30 * time.Second

// ProbeJob returns the job that lists the target of an idle mount that is down, since only a call can show that it has recovered.
func (r *Reconciler) ProbeJob() *periodic.Job {
	return &periodic.Job{
		Name: "probe", Timeout: time.Minute, OnlyLooks: true, Applies: r.hasInventory, Every: r.probeInterval, Run: r.probe,
		First: func(*lease.Mount, bool) lease.Time { return 0 },
	}
}

func (r *Reconciler) probeInterval(m *lease.Mount) time.Duration {
	calls := r.backends.Calls()
	down, connections := calls.Down(m)
	if down == nil {
		return 0
	}
	// Calls through a connection that works say nothing about the others.
	last, _ := calls.Last(m.ID)
	if (len(connections) == 0 || last.Result == backend.CallFailed) && r.replica.Now().Sub(last.Time) < probeAfter {
		return 0
	}
	return probeAfter
}

func (r *Reconciler) probe(ctx context.Context, m *lease.Mount, _ func() error) (lease.Time, error) {
	req := &backend.InventoryRequest{Mount: m, Store: r.barrier.Store(m.ID), Mark: backend.Mark(r.replica.ShortClusterID())}
	// A failure shows in the mount's status, and needs no early retry.
	_ = r.backends.Calls().Observe(ctx, m.ID, backend.CallCheck, func(ctx context.Context) error {
		return r.backends.OfType(m.Type).Inventory(ctx, req, func(backend.Item) error { return nil })
	})
	return 0, nil
}
