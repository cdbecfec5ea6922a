package engines

import (
	"context"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
)

// Defects returns what engines find wrong with the settings of mounts, in all namespaces. Each path begins with that of the namespace.
func (r *Router) Defects() (found []backend.Defect) {
	for _, m := range r.allMounts() {
		for _, defect := range r.defectsOf(m.Mount) {
			found = append(found, backend.Defect{Path: m.name.String() + defect.Path, What: defect.What, Remedy: defect.Remedy})
		}
	}
	return found
}

// defectsOf returns the defects of one mount, with paths within it.
func (r *Router) defectsOf(m *lease.Mount) []backend.Defect {
	b := r.backends.Of(m)
	if b == nil {
		return nil
	}

	// These reads wait for nothing, so they need no deadline.
	found := b.DefectsOfPEM(context.Background(), r.BackendRequest(Request{Mount: m}))
	if err := b.RefuseIdleOptions(m.Options); err != nil {
		found = append(found, backend.Defect{What: "has a setting that is not enforced", Remedy: "tune the mount: " + err.Error()})
	}
	if b.FindDefects != nil {
		found = append(found, b.FindDefects(r.barrier.Store(m.ID))...)
	}
	return found
}
