package engines

import "github.com/leasehold/leasehold/backend"

// TenantMount is a mount in a namespace, with what it uses of the nodes.
type TenantMount struct {
	Path string // begins with the namespace's
	Uses []backend.NodeUse
	Err  error // why its settings could not be read
}

// TenantNodeUses returns the mounts in namespaces that use something of the nodes, or may do so.
func (r *Router) TenantNodeUses() (found []TenantMount) {
	for _, m := range r.allMounts() {
		b := r.backends.Of(m.Mount)
		if m.Namespace == "" || b == nil || b.NodeUses == nil {
			continue
		}
		uses, err := b.NodeUses(r.barrier.Store(m.ID))
		if len(uses) > 0 || err != nil {
			found = append(found, TenantMount{Path: m.name.String(), Uses: uses, Err: err})
		}
	}
	return found
}
