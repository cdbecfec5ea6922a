package leases

import (
	"cmp"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/fsm/ordered"
	"github.com/leasehold/leasehold/internal/lease"
)

// manyLeases is the number of leases from which on a display name stays in one tree, so that further leases do not move it. Such names are
// few enough to be sorted when somebody asks.
const manyLeases = 128

// names orders the names of the holders that have leases in a namespace by their number of leases.
type names struct {
	all ordered.Tree[*name]
	// bySize holds at index n the names with n leases, and at the last index those with manyLeases or more. A tree without names is nil.
	bySize  [manyLeases + 1]ordered.Tree[*name]
	methods interned[method]
}

// name counts the leases of the holders with one display name at one auth method, whatever their roles.
type name struct {
	in          *names // the names of its namespace
	displayName string
	*method
	leases int
}

// method identifies an auth method by its path and the name of its namespace.
type method struct{ auth, namespace string }

func newNames() *names { return &names{all: ordered.NewTree(lessName)} }

func compareNames(a, b *name) int {
	if a.displayName != b.displayName {
		return strings.Compare(a.displayName, b.displayName)
	}
	return cmp.Or(strings.Compare(a.auth, b.auth), strings.Compare(a.namespace, b.namespace))
}

func lessName(a, b *name) bool { return compareNames(a, b) < 0 }

// of returns the name of a holder. It is in no tree until it has a lease.
func (ns *names) of(h lease.Holder) *name {
	n := &name{in: ns, displayName: h.Name, method: ns.methods.of(method{h.Auth, h.Namespace})}
	if known, ok := ns.all.Get(n); ok {
		return known
	}
	return n
}

// add adds delta, which is 1 or -1, to the leases of a name, and moves the name to the tree for its new number.
func (n *name) add(delta int) {
	ns := n.in
	from := min(n.leases, manyLeases)
	n.leases += delta
	to := min(n.leases, manyLeases)
	if from == to {
		return
	}

	// A name without leases is in no tree. A tree is dropped with its last name.
	if from == 0 {
		ns.all.Set(n)
	} else if tree := ns.bySize[from]; tree.Len() == 1 {
		ns.bySize[from] = nil
	} else {
		tree.Delete(n)
	}

	if to == 0 {
		ns.all.Delete(n)
		return
	}
	if ns.bySize[to] == nil {
		ns.bySize[to] = ordered.NewTree(lessName)
	}
	ns.bySize[to].Set(n)
}

// largest returns the names with the most leases, at most limit of them.
func (ns *names) largest(limit int) []*name {
	var found []*name

	// The names with many leases come first. Their tree is ordered by name, so they have to be sorted here.
	if many := ns.bySize[manyLeases]; many != nil {
		found = many.Items()
		slices.SortFunc(found, func(a, b *name) int { return cmp.Or(cmp.Compare(b.leases, a.leases), compareNames(a, b)) })
		found = found[:min(limit, len(found))]
	}

	for size := manyLeases - 1; size > 0 && len(found) < limit; size-- {
		if tree := ns.bySize[size]; tree != nil {
			tree.Scan(func(n *name) bool {
				found = append(found, n)
				return len(found) < limit
			})
		}
	}
	return found
}

// NameCount is the number of a holder's leases, by stored status. The holder has no role: those with one name are counted together.
type NameCount struct {
	Holder lease.Holder
	Tally  lease.Tally
}

// LargestNames returns the holders that have the most leases in a namespace, at most limit of them, the largest first, and the number of
// all holders.
func (t *Table) LargestNames(namespace string, limit int) (largest []NameCount, all int) {
	of := t.principals.names[namespace]
	if of == nil {
		return nil, 0
	}

	// A name keeps only its total. The counts by status are summed from its principals.
	for _, n := range of.largest(limit) {
		one := NameCount{Holder: lease.Holder{Name: n.displayName, Login: lease.Login{Auth: n.auth}, Namespace: n.namespace}}
		t.principals.eachOfName(namespace, n, func(p *Principal) { one.Tally.Add(p.tally) })
		largest = append(largest, one)
	}
	return largest, of.all.Len()
}

// eachOfName calls fn with the principals that a name counts.
func (ps *principals) eachOfName(namespace string, n *name, fn func(*Principal)) {
	ps.own.named(namespace, n.displayName, func(p *Principal) bool {
		if p.name == n {
			fn(p)
		}
		return true
	})

	// A token that has the name of its holder was met above.
	ps.inherited.named(namespace, n.displayName, func(p *Principal) bool {
		if p.name == n && p.displayName != n.displayName {
			fn(p)
		}
		return true
	})
}
