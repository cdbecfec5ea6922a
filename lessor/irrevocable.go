package lessor

import (
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

// NoAccessor replaces the accessor of a mount that no longer exists, as in Vault.
const NoAccessor = "mount-accessor-not-found"

// IrrevocableLease is a lease that could not be revoked.
type IrrevocableLease struct {
	LeaseID   string
	Namespace string       // the ID of its namespace
	Accessor  string       // accessor of the mount
	Error     string       // error of the last attempt
	From      lease.Origin // who requested it
	Username  string       // the name of its credential at the target
	Reason    string       // the error without the lease's ID and its credential's name, so that equal failures have the same text
}

// irrevocableStep is how many leases Irrevocable looks at under one lock.
const irrevocableStep = 2000

// Irrevocable returns the first limit (zero for all) irrevocable leases of the namespaces with these IDs, sorted by expiry and then by
// ID, and their total number. It reads the state in steps, so it is not one point in time.
func (l *Lessor) Irrevocable(namespaces []string, limit int) (list []IrrevocableLease, total int) {
	// The zero lease sorts before all others, so the walk begins at the first.
	w := &irrevocableWalk{next: &lease.Lease{}, namespaces: make(map[string]bool, len(namespaces))}
	for _, ns := range namespaces {
		w.namespaces[ns] = true
	}

	total, _ = l.CountIrrevocable(namespaces)
	w.want = total
	if limit > 0 {
		w.want = min(total, limit)
	}
	for w.next != nil && len(w.list) < w.want {
		l.replica.Read(w.step)
	}

	// Some leases may have been destroyed since they were counted. The total must not promise more than a higher limit would list.
	if len(w.list) < w.want {
		total = len(w.list)
	}

	// The error texts are prepared here, outside of the lock.
	for i, le := range w.leases {
		w.list[i].Username = le.ExternalName()
		if le.Ending != nil {
			w.list[i].Error = le.Ending.Error
			w.list[i].Reason = reason(le)
		}
	}
	return w.list, total
}

// irrevocableWalk is one call of Irrevocable.
type irrevocableWalk struct {
	namespaces map[string]bool // the selected namespaces, by ID
	want       int             // how many leases to list
	next       *lease.Lease    // the lease at which the next step begins; nil at the end

	list   []IrrevocableLease // the leases that were found; their errors need no lock, and are added later
	leases []*lease.Lease     // the leases of list, in the same order
}

// step looks at up to irrevocableStep leases from w.next on, and lists those of the selected namespaces.
func (w *irrevocableWalk) step(v *fsm.View) {
	from, left := w.next, irrevocableStep
	w.next = nil
	v.IrrevocableFrom(from, func(le *lease.Lease) bool {
		if left == 0 {
			w.next = le
			return false
		}
		left--

		if w.namespaces[le.Namespace] {
			entry := IrrevocableLease{LeaseID: le.ID, Namespace: le.Namespace, Accessor: NoAccessor, From: v.Requester(le)}
			if m := v.Mount(le.MountID); m != nil {
				entry.Accessor = m.Accessor
			}
			w.list = append(w.list, entry)
			w.leases = append(w.leases, le)
		}
		return len(w.list) < w.want
	})
}

// CountIrrevocable returns the number of irrevocable leases of the namespaces with these IDs, in total and by the accessor of their mount.
func (l *Lessor) CountIrrevocable(namespaces []string) (total int, byAccessor map[string]int) {
	l.replica.Read(func(v *fsm.View) { total, byAccessor = countIrrevocable(v, namespaces) })
	return total, byAccessor
}

// countIrrevocable reads counters, so its cost depends on the number of mounts, not on the number of leases.
func countIrrevocable(v *fsm.View, namespaces []string) (int, map[string]int) {
	total, counts := 0, make(map[string]int)
	for _, ns := range namespaces {
		for _, m := range v.Mounts(ns) {
			if n := v.MountCounts(m.ID).Of(lease.Irrevocable); n > 0 {
				counts[m.Accessor] = n
				total += n
			}
		}
	}

	// Some irrevocable leases may belong to no mount. The counters do not tell their namespace, so they count only if all are selected.
	if rest := v.Counts().Of(lease.Irrevocable) - total; rest > 0 && areAll(v, namespaces) {
		counts[NoAccessor] = rest
		total += rest
	}
	return total, counts
}

// areAll reports whether some different IDs include those of all namespaces. Others may be of namespaces that have been deleted.
func areAll(v *fsm.View, namespaces []string) bool {
	existing := 0
	for _, id := range namespaces {
		if id == "" || v.Namespace(id) != nil {
			existing++
		}
	}
	return existing == 1+len(v.Namespaces())
}
