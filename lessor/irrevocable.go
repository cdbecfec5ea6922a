package lessor

import (
	"strings"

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
	Reason    string       // the error without the lease's ID and its credential's name, so that equal failures have the same text
}

// irrevocableStep is how many leases Irrevocable looks at under one lock.
const irrevocableStep = 2000

// Irrevocable returns the first limit (zero for all) irrevocable leases of a namespace, sorted by expiry and then by ID,
// and their total number. With children it includes the namespaces below. It reads the state in steps, so it is not one point in time.
func (l *Lessor) Irrevocable(ns string, children bool, limit int) (list []IrrevocableLease, total int) {
	// The zero lease sorts before all others, so the walk begins at the first.
	w := &irrevocableWalk{next: &lease.Lease{}}
	l.replica.Read(func(v *fsm.View) {
		var all bool
		w.namespaces, all = scope(v, ns, children)
		total, _ = countIrrevocable(v, w.namespaces, all)
	})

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

// CountIrrevocable returns the number of irrevocable leases of a namespace, in total and by the accessor of their mount.
func (l *Lessor) CountIrrevocable(ns string, children bool) (total int, byAccessor map[string]int) {
	l.replica.Read(func(v *fsm.View) {
		in, all := scope(v, ns, children)
		total, byAccessor = countIrrevocable(v, in, all)
	})
	return total, byAccessor
}

// scope returns the set of the IDs of ns and, with children, of the namespaces below it. all reports whether these are all that exist.
func scope(v *fsm.View, ns string, children bool) (in map[string]bool, all bool) {
	in = map[string]bool{ns: true}
	root := v.Namespace(ns)
	others := v.Namespaces()
	if root == nil || !children {
		return in, ns == "" && len(others) == 0
	}

	for _, n := range others {
		if strings.HasPrefix(n.Path, root.Path) {
			in[n.ID] = true
		}
	}
	return in, ns == ""
}

// countIrrevocable returns the number of irrevocable leases in the namespaces that scope has selected, in total and by the accessor of
// their mount. It reads counters, so its cost depends on the number of mounts, not on the number of leases.
func countIrrevocable(v *fsm.View, in map[string]bool, all bool) (int, map[string]int) {
	total, counts := 0, make(map[string]int)
	for ns := range in {
		for _, m := range v.Mounts(ns) {
			if n := v.MountCounts(m.ID).Of(lease.Irrevocable); n > 0 {
				counts[m.Accessor] = n
				total += n
			}
		}
	}

	// The remaining irrevocable leases belong to no mount. The counters do not tell their namespace, so they count only if all are
	// selected.
	if all {
		if rest := v.Counts().Of(lease.Irrevocable) - total; rest > 0 {
			counts[NoAccessor] = rest
			total += rest
		}
	}
	return total, counts
}
