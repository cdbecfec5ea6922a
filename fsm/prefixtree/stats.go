package prefixtree

import (
	"slices"
	"sort"
	"time"

	"github.com/leasehold/leasehold/internal/lease"
)

// Stats counts leases below a path.
type Stats struct {
	PathStats
	// Expiring counts the active leases that end within each of the spans between ExpirySpans. The last span has no upper bound.
	// Leases that never end are not counted.
	Expiring []int
	Children []ChildStats // sorted by Key
	More     bool         // there are more children after these
}

// PathStats counts the leases at and below one path.
type PathStats struct {
	Tally lease.Tally // the number of leases by status; pending and active ones that are detached or past their end count as revoking
	Next  lease.Time  // the first end of an active lease, rounded up to a whole second; 0: there is none
}

// ChildStats holds the counts of one segment below a path.
type ChildStats struct {
	Key string // the segment, with a slash at its end
	PathStats
}

// ExpirySpans are the bounds of Stats.Expiring, counted from now. A lease that ends exactly at a bound is in the span before it.
var ExpirySpans = []time.Duration{time.Minute, 5 * time.Minute, 15 * time.Minute, time.Hour, 6 * time.Hour,
	24 * time.Hour, 7 * 24 * time.Hour}

// Query is a request for the stats of one path.
type Query struct {
	Namespace string // the ID of the namespace
	Path      string // without a slash at its end
	Second    int64  // leases that end by this second count as ended
	After     string // only children after this key are returned
	Limit     int    // the maximum number of children

	// Lease is the lease whose ID is exactly Path, and Node is the node that counts it. Both are nil if there is no such lease.
	Lease *lease.Lease
	Node  *Node
}

// Stats answers a query. It reads no lease except Query.Lease, so its cost does not depend on the number of leases, but on the children
// returned and on the detached nodes.
func (t *Tree) Stats(ask Query) Stats {
	q := &query{tree: t, second: ask.Second}
	place := q.find(ask.Namespace, ask.Path)

	out := Stats{Expiring: make([]int, len(ExpirySpans)+1)}
	for _, at := range place {
		q.tally(at, &out.PathStats)
		q.expiring(at, out.Expiring)
	}

	// A lease is counted at the node of its directory, which is above the path. Only one that was detached alone has a node that find
	// returns.
	if ask.Lease != nil && !ask.Node.ofLease {
		q.addLease(ask.Lease, ask.Node, &out)
	}

	var names []string
	names, out.More = childNames(place, ask.After, ask.Limit)
	out.Children = make([]ChildStats, len(names))
	for i, name := range names {
		out.Children[i].Key = name
		for _, at := range below(place, name) {
			q.tally(at, &out.Children[i].PathStats)
		}
	}
	return out
}

// query holds what one call of Stats, Living or ActiveEnding needs to correct the counts of nodes.
type query struct {
	tree     *Tree
	second   int64             // leases that end by this second count as ended
	detached map[*Node][]*Node // the topmost detached nodes below each node; filled when first needed
}

// branch is one of the nodes that stand for a path. A path has one in each group, and another for each time that it was detached.
type branch struct {
	*Node
	group Group
	dead  bool // the node, or one above it, is detached, so all its leases have ended
}

// find returns the branches of a path.
func (q *query) find(namespace, path string) []branch {
	var place []branch
	for g := InMount; g <= Ending; g++ {
		if n := q.tree.roots[root{namespace, g}]; n != nil {
			place = append(place, branch{n, g, false})
		}
	}

	// The child of a root with the empty name stands for the whole namespace.
	place = below(place, "")
	if path == "" {
		return place
	}

	names := segments(path)
	for i, name := range names {
		next := below(place, name)

		// A lease whose ID is exactly this path may have been detached by itself. Its node has a name without a slash.
		if i == len(names)-1 {
			next = append(next, below(place, name[:len(name)-1])...)
		}
		place = next
	}
	return place
}

// below returns the branches one segment further down.
func below(place []branch, name string) []branch {
	var out []branch
	for _, at := range place {
		if at.children != nil {
			if child, ok := at.children.Get(name); ok {
				out = append(out, branch{child, at.group, at.dead})
			}
		}
		for _, child := range at.detachedChildren[name] {
			out = append(out, branch{child, at.group, true})
		}
	}
	return out
}

// childNames returns up to limit names of the segments below a path, sorted and beginning behind after, and whether there are more.
func childNames(place []branch, after string, limit int) (names []string, more bool) {
	for _, at := range place {
		// Each branch contributes one name beyond the limit, which tells whether there are more.
		n := 0
		if at.children != nil {
			at.children.Ascend(after, func(name string, _ *Node) bool {
				if name > after {
					names = append(names, name)
					n++
				}
				return n <= limit
			})
		}

		// The node of a single lease is no segment.
		for name, detached := range at.detachedChildren {
			if name > after && !detached[0].ofLease {
				names = append(names, name)
			}
		}
	}

	slices.Sort(names)
	names = slices.Compact(names)
	if len(names) > limit {
		return names[:limit], true
	}
	return names, false
}

// tally adds the counts of a branch.
func (q *query) tally(at branch, to *PathStats) {
	if at.group == Ending {
		to.Tally[lease.Revoking] += int(at.counts[0])
		to.Tally[lease.Irrevocable] += int(at.counts[1])
		return
	}

	// Leases that are detached or past their end have ended, whatever their stored status.
	for status, n := range at.counts {
		living := 0
		if !at.dead {
			living = int(n-at.detachedCounts[status]) - q.ended(at.Node, status, q.second)
		}
		to.Tally[lease.Pending+lease.Status(status)] += living
		to.Tally[lease.Revoking] += int(n) - living
	}

	if at.dead {
		return
	}
	if next := q.next(at.Node); next >= 0 {
		to.endsAt(next)
	}
}

// endsAt lowers Next to second, in which an active lease ends, unless Next is earlier.
func (s *PathStats) endsAt(second int64) {
	if t := lease.Time(second) * lease.Time(time.Second); s.Next == 0 || t < s.Next {
		s.Next = t
	}
}

// active is the index of the active leases in Node.counts and Node.expiries, outside the group Ending.
const active = int(lease.Active - lease.Pending)

// ended returns how many leases with a status end in second or before, without those on detached nodes below n. n must not be detached
// itself.
func (q *query) ended(n *Node, status int, second int64) int {
	sum := n.expiries[status].UpTo(second)
	for _, detached := range q.detachedBelow(n, status) {
		sum -= detached.expiries[status].UpTo(second)
	}
	return sum
}

// next returns the first second after that of the query in which an active lease of a node ends, -1 if there is none. The node must not be
// detached.
func (q *query) next(n *Node) int64 {
	expiries := &n.expiries[active]
	first := expiries.After(q.second)
	if first < 0 || len(q.detachedBelow(n, active)) == 0 {
		return first
	}

	// The lease that ends first may be on a detached node. So search for the first second in which the corrected count grows.
	over, last := q.ended(n, active, q.second), expiries.Last()
	at := first + int64(sort.Search(int(last-first)+1, func(i int) bool {
		return q.ended(n, active, first+int64(i)) > over
	}))
	if at > last {
		return -1
	}
	return at
}

// expiring adds the active leases of a branch to the spans of Stats.Expiring in which they end.
func (q *query) expiring(at branch, spans []int) {
	if at.group == Ending || at.dead {
		return
	}

	// The histograms count up to a second, so each span is the difference of two such counts.
	over := q.ended(at.Node, active, q.second)
	for i, bound := range ExpirySpans {
		n := q.ended(at.Node, active, q.second+int64(bound/time.Second))
		spans[i] += n - over
		over = n
	}
	spans[len(ExpirySpans)] += q.ended(at.Node, active, at.expiries[active].Last()) - over
}

// detachedBelow returns the topmost detached nodes below a node that is not detached itself, if any of them holds leases with
// status.
func (q *query) detachedBelow(n *Node, status int) []*Node {
	if n.detachedCounts[status] == 0 {
		return nil
	}

	// Each detached node is listed for its ancestors up to the next detached one, whose histograms already include it.
	if q.detached == nil {
		q.detached = make(map[*Node][]*Node)
		for detached := range q.tree.detached {
			for above := detached.parent; above.parent != nil && !above.detached; above = above.parent {
				q.detached[above] = append(q.detached[above], detached)
			}
		}
	}
	return q.detached[n]
}

// addLease adds the lease whose ID is exactly the requested path, which no branch counts.
func (q *query) addLease(l *lease.Lease, n *Node, to *Stats) {
	s := slotOf(l)
	switch {
	case l.Status >= lease.Revoking:
		to.Tally[l.Status]++

	// The lease is stored as pending or active, but a job covers it or it is past its end.
	case n.isDetached(), s.second >= 0 && s.second <= q.second:
		to.Tally[lease.Revoking]++

	default:
		to.Tally[l.Status]++
		if l.Status != lease.Active || s.second < 0 {
			return
		}

		to.endsAt(s.second)
		span := sort.Search(len(ExpirySpans), func(i int) bool {
			return s.second <= q.second+int64(ExpirySpans[i]/time.Second)
		})
		to.Expiring[span]++
	}
}
