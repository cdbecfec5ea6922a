package replica

import (
	"iter"
	"strings"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

// leasesPerRead is the number of leases visited under one read lock.
const leasesPerRead = 500

// Mounts returns the mounts of all namespaces.
func (r *Replica) Mounts() (all []*lease.Mount) {
	r.Read(func(v *fsm.View) { v.EachMount(func(m *lease.Mount) { all = append(all, m) }) })
	return all
}

// TargetLeases yields the leases and intents of a mount that have an object at its target. It holds no lock while it yields.
func (r *Replica) TargetLeases(m *lease.Mount) iter.Seq[*lease.Lease] {
	return func(yield func(*lease.Lease) bool) {
		for from, looked := m.Path, leasesPerRead; looked == leasesPerRead; {
			var page []*lease.Lease
			looked = 0
			r.Read(func(v *fsm.View) {
				v.Ascend(m.Namespace, from, func(le *lease.Lease) bool {
					if !strings.HasPrefix(le.ID, m.Path) {
						return false
					}
					from = le.ID + "\x00"
					if le.MountID == m.ID && le.Kind == lease.Target {
						page = append(page, le)
					}
					looked++
					return looked < leasesPerRead
				})
			})
			for _, le := range page {
				if !yield(le) {
					return
				}
			}
		}
	}
}
