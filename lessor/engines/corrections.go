package engines

import (
	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// backendFor is Backend, except that a mount that is being moved or disabled still serves its connections. With a wrong password
// it could otherwise never destroy its credentials.
func (r *Router) backendFor(mount *lease.Mount, op backend.Operation, path string) (*backend.Spec, error) {
	if mount.Tainted != 0 {
		if b := r.backends.Of(mount); b != nil && r.isCorrection(b, op, path) {
			return b, nil
		}
	}
	return r.Backend(mount, path)
}

// isCorrection reports whether a call is served, and its writes are stored, even while its mount is being emptied.
func (r *Router) isCorrection(b *backend.Spec, op backend.Operation, path string) bool {
	route, _, err := b.Find(op, path)
	return err == nil && route.Connection && r.replica.FeatureLevel() >= feature.Corrections
}
