package replica

import (
	"iter"
	"strings"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/mountname"
)

// leasesPerRead is the number of leases visited under one read lock.
const leasesPerRead = 500

// Mounts returns the mounts of all namespaces.
func (r *Replica) Mounts() (all []*lease.Mount) {
	r.Read(func(v *fsm.View) { v.EachMount(func(m *lease.Mount) { all = append(all, m) }) })
	return all
}

// MountName returns the name of a mount in problems and the server's log. It must not be called inside Read.
func (r *Replica) MountName(m *lease.Mount) (name mountname.Name) {
	r.Read(func(v *fsm.View) { name = v.MountName(m) })
	return name
}

// TargetLeases yields the leases and intents of a mount that have an object at its target. It holds no lock while it yields.
func (r *Replica) TargetLeases(m *lease.Mount) iter.Seq[*lease.Lease] {
	return func(yield func(*lease.Lease) bool) {
		from := m.Path
		for {
			page, next, more := r.targetLeasesFrom(m, from)
			for _, le := range page {
				if !yield(le) {
					return
				}
			}

			if !more {
				return
			}
			from = next
		}
	}
}

// targetLeasesFrom visits up to leasesPerRead leases below the mount's path, beginning at the ID from, and returns those that
// TargetLeases yields. If there may be more, the next page begins at next.
func (r *Replica) targetLeasesFrom(m *lease.Mount, from string) (page []*lease.Lease, next string, more bool) {
	visited := 0
	r.Read(func(v *fsm.View) {
		v.Ascend(m.Namespace, from, func(le *lease.Lease) bool {
			if !strings.HasPrefix(le.ID, m.Path) {
				return false
			}
			if le.MountID == m.ID && le.Kind == lease.Target {
				page = append(page, le)
			}

			// This is the smallest string that sorts after the ID.
			next = le.ID + "\x00"
			visited++
			return visited < leasesPerRead
		})
	})
	return page, next, visited == leasesPerRead
}
