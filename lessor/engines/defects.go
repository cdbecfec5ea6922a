package engines

import "github.com/leasehold/leasehold/backend"

// Defects returns what engines find wrong with the settings of mounts, in all namespaces. Each path begins with that of the namespace.
func (r *Router) Defects() (found []backend.Defect) {
	for _, m := range r.allMounts() {
		b := r.backends.Of(m.Mount)
		if b == nil || b.FindDefects == nil {
			continue
		}
		for _, defect := range b.FindDefects(r.barrier.Store(m.ID)) {
			found = append(found, backend.Defect{Path: m.name.String() + defect.Path, What: defect.What, Remedy: defect.Remedy})
		}
	}
	return found
}
