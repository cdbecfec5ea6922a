package database

import "github.com/leasehold/leasehold/backend"

// This file finds the stored objects that would now be refused, for `operator diagnose`.

// findDefects reports the connections that refuseIdleRestrictions refuses. It is Spec.FindDefects.
func (b *Backend) findDefects(store backend.Store) (found []backend.Defect) {
	// What cannot be read fails wherever it is used, and is not reported here.
	names, _ := connections.Names(store)
	for _, name := range names {
		c, _, err := b.dialects.loadConnection(store, name)
		if c == nil || err != nil || c.dialect() == nil {
			continue
		}

		if err := c.refuseIdleRestrictions(); err != nil {
			found = append(found, backend.Defect{
				Path: "config/" + name, What: "has a restriction that is not enforced", Remedy: err.Error(),
			})
		}
	}
	return found
}
