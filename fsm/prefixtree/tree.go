package prefixtree

import (
	"slices"
	"strings"
	"time"

	"github.com/tidwall/btree"

	"github.com/leasehold/leasehold/fsm/expiry"
	"github.com/leasehold/leasehold/internal/lease"
)

// Tree is the counted prefix tree of all namespaces.
type Tree struct {
	roots    map[root]*Node     // the root of each group of each namespace
	detached map[*Node]struct{} // all detached nodes
}

// Group determines which leases are counted together.
type Group uint8

const (
	InMount      Group = iota // pending and active, below the path of their mount
	OutsideMount              // pending and active, elsewhere: wrapping tokens, which have their own path
	InQuotas                  // the same, for those wrapping tokens that quotas count
	Ending                    // revoking and irrevocable
)

// root is the key of a tree's root node.
type root struct {
	namespace string // the ID of the namespace
	group     Group
}

// Node counts the leases below one path.
type Node struct {
	parent           *Node                     // nil for a root, which has no counts
	name             string                    // the last segment with its slash, "" for a namespace; shares memory with an ID
	children         *btree.Map[string, *Node] // the children that are not detached, by name; nil if there are none
	detachedChildren map[string][]*Node        // the detached children, by name; a name can have several
	counts           [2]int32                  // pending and active leases, or revoking and irrevocable ones in Ending
	detachedCounts   [2]int32                  // the part of counts that is on detached nodes further down
	expiries         [2]expiry.Histogram       // the pending and the active leases by the second of their end, if they have one
	detached         bool                      // a job has ended all leases of the node
	ofLease          bool                      // the node counts a single lease, whose exact ID a job covers
}

// New returns the empty tree.
func New() *Tree {
	return &Tree{roots: make(map[root]*Node), detached: make(map[*Node]struct{})}
}

// segments returns the names of the nodes on the way to a path, which has no slash at its end.
func segments(path string) []string {
	if path == "" {
		return nil
	}
	return strings.SplitAfter(path+"/", "/")[:strings.Count(path, "/")+1]
}

// slot determines where a lease is counted in its nodes.
type slot struct {
	status uint8 // the index into Node.counts
	second int64 // the second in which it ends; -1 if it never ends or is being revoked
}

// slotOf returns where a lease with its stored status and end is counted.
func slotOf(l *lease.Lease) slot {
	if l.Status >= lease.Revoking {
		return slot{uint8(l.Status - lease.Revoking), -1}
	}

	s := slot{uint8(l.Status - lease.Pending), -1}
	if l.ExpireTime != 0 {
		s.second = endSecond(l.ExpireTime)
	}
	return s
}

// endSecond returns the first whole second at or after t.
func endSecond(t lease.Time) int64 {
	second := t.Second()
	if int64(t)%int64(time.Second) > 0 {
		second++
	}
	return max(second, 0)
}

// Add counts a new lease and returns the node that counts it.
func (t *Tree) Add(l *lease.Lease, g Group) *Node {
	n := t.nodeOf(root{l.Namespace, g}, l.ID)
	n.add(slotOf(l), 1)
	return n
}

// Remove removes a lease from the counts of n.
func (t *Tree) Remove(n *Node, l *lease.Lease) {
	n.add(slotOf(l), -1)
	t.prune(n)
}

// Replace counts l instead of old, which n counts, and returns the node that counts l.
func (t *Tree) Replace(n *Node, old, l *lease.Lease, g Group) *Node {
	from, to := slotOf(old), slotOf(l)
	switch {
	// The lease has ended, and moves to the chain of nodes in another group.
	case (old.Status >= lease.Revoking) != (g == Ending):
		t.Remove(n, old)
		return t.Add(l, g)

	// Nothing that is counted has changed.
	case from == to:

	// Only the end has moved, as in a renewal, so the counts stay.
	case from.status == to.status && from.second >= 0 && to.second >= 0:
		for at := n; at.parent != nil; at = at.parent {
			at.expiries[to.status].Add(to.second, 1)
			at.expiries[to.status].Add(from.second, -1)
		}

	default:
		n.add(to, 1)
		n.add(from, -1)
	}
	return n
}

// add adds delta, which may be negative, to the counts of a node and of all nodes above it.
func (n *Node) add(s slot, delta int) {
	// Once the walk has passed a detached node, the nodes above also count the lease in detachedCounts.
	detached := false
	for ; n.parent != nil; n = n.parent {
		n.counts[s.status] += int32(delta)
		if detached {
			n.detachedCounts[s.status] += int32(delta)
		}
		if s.second >= 0 {
			n.expiries[s.status].Add(s.second, delta)
		}
		detached = detached || n.detached
	}
}

// DropNamespace removes a namespace without leases.
func (t *Tree) DropNamespace(id string) {
	for g := InMount; g <= Ending; g++ {
		delete(t.roots, root{id, g})
	}
}

// nodeOf returns the node that counts the lease with an ID, which is that of the ID up to its last slash. It creates missing nodes on the
// way.
func (t *Tree) nodeOf(r root, id string) *Node {
	n := t.roots[r]
	if n == nil {
		n = new(Node)
		t.roots[r] = n
	}

	n = n.child("")
	for from := 0; ; {
		slash := strings.IndexByte(id[from:], '/')
		if slash < 0 {
			return n
		}
		n = n.child(id[from : from+slash+1])
		from += slash + 1
	}
}

// child returns the child with a name, and creates it if necessary.
func (n *Node) child(name string) *Node {
	if n.children == nil {
		n.children = new(btree.Map[string, *Node])
	} else if c, ok := n.children.Get(name); ok {
		return c
	}

	c := &Node{parent: n, name: name}
	n.children.Set(name, c)
	return c
}

// prune removes a node without leases, and the nodes above it that have become empty.
func (t *Tree) prune(n *Node) {
	for n.parent != nil && n.counts == [2]int32{} {
		parent := n.parent
		if n.detached {
			delete(t.detached, n)
			parent.dropDetached(n)
		} else {
			parent.children.Delete(n.name)
			if parent.children.Len() == 0 {
				parent.children = nil
			}
		}
		n = parent
	}
}

// dropDetached removes a child from the detached children of n.
func (n *Node) dropDetached(child *Node) {
	left := slices.DeleteFunc(n.detachedChildren[child.name], func(c *Node) bool { return c == child })
	if len(left) > 0 {
		n.detachedChildren[child.name] = left
		return
	}

	delete(n.detachedChildren, child.name)
	if len(n.detachedChildren) == 0 {
		n.detachedChildren = nil
	}
}

// addDetached adds a detached node to its parent.
func (t *Tree) addDetached(n *Node) {
	n.detached = true
	t.detached[n] = struct{}{}
	if n.parent.detachedChildren == nil {
		n.parent.detachedChildren = make(map[string][]*Node)
	}
	n.parent.detachedChildren[n.name] = append(n.parent.detachedChildren[n.name], n)
}

// Detach records that all leases of a group below a path have ended. path has no slash at its end; "" is the whole namespace. A lease whose
// ID is exactly path needs DetachLease. The cost does not depend on the number of leases.
func (t *Tree) Detach(namespace string, g Group, path string) {
	n := t.roots[root{namespace, g}]
	if n == nil || n.children == nil {
		return
	}

	// If the path has no node, there are no leases to detach.
	n, ok := n.children.Get("")
	for _, name := range segments(path) {
		if !ok || n.children == nil {
			return
		}
		n, ok = n.children.Get(name)
	}
	if !ok {
		return
	}

	n.parent.children.Delete(n.name)
	if n.parent.children.Len() == 0 {
		n.parent.children = nil
	}
	t.addDetached(n)

	// The nodes above still count these leases, but as detached. Those that were detached before are already counted so.
	for above := n.parent; above.parent != nil; above = above.parent {
		for i := range above.detachedCounts {
			above.detachedCounts[i] += n.counts[i] - n.detachedCounts[i]
		}
	}
}

// DetachLease records that one lease, which n counts, has ended. It returns the node that counts the lease from now on.
func (t *Tree) DetachLease(n *Node, l *lease.Lease) *Node {
	if l.Status >= lease.Revoking || n.isDetached() {
		return n
	}

	// The lease gets a detached node of its own below n. Adding it there counts it in n a second time, so its old count is taken away.
	own := &Node{parent: n, name: l.ID[strings.LastIndexByte(l.ID, '/')+1:], ofLease: true}
	t.addDetached(own)
	own.add(slotOf(l), 1)
	n.add(slotOf(l), -1)
	return own
}

// isDetached reports whether a node, or one above it, is detached.
func (n *Node) isDetached() bool {
	for ; n != nil; n = n.parent {
		if n.detached {
			return true
		}
	}
	return false
}
