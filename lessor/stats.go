package lessor

import (
	"strings"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

// These are the default and the maximum number of children that Stats returns.
const (
	DefaultStatsChildren = 1000
	MaxStatsChildren     = 10_000
)

// Stats contains the number of leases below a path.
type Stats struct {
	fsm.PathStats
	Expiring []int // as in fsm.Stats

	Children []ChildStats // sorted by the path of their namespace, and then by key
	More     bool         // there are more children after these
	Last     Place        // the place of the last child

	Prefix            string // the prefix as the first namespace spells it, with a trailing slash; "" for all leases
	SweepingTokenJobs int    // the most revocations that are still marking leases in one namespace: see fsm.View.SweepingTokenJobs
	// Activity is what this node has applied since it started, in all namespaces.
	Activity fsm.Activity
}

// ChildStats counts the leases of one path segment in a namespace.
type ChildStats struct {
	Namespace string // the ID of the namespace
	fsm.ChildStats
}

// Stats counts the leases below prefix in some namespaces, which must be sorted by path, by their status when the second of now began. It
// also returns the counts of the path segments directly below prefix that come after a place, at most limit of them (zero for
// DefaultStatsChildren). The cost depends on the numbers of namespaces and of returned segments, not on that of leases. It works on any
// node whose state is fresh enough for the caller.
func (l *Lessor) Stats(in []*fsm.Namespace, prefix string, now lease.Time, after Place, limit int) (*Stats, error) {
	if prefix = strings.Trim(prefix, "/"); prefix != "" {
		if err := lease.CheckPath(prefix); err != nil {
			return nil, lease.Errorf(lease.Invalid, "invalid prefix: %v", err)
		}
	}

	switch {
	case limit < 0 || limit > MaxStatsChildren:
		return nil, lease.Errorf(lease.Invalid, "limit: %d is not between 1 and %d: page with 'after'", limit, MaxStatsChildren)
	case limit == 0:
		limit = DefaultStatsChildren
	}

	out := &Stats{Expiring: make([]int, len(fsm.ExpirySpans)+1)}
	for _, ns := range in {
		// A full page still asks for one more segment, to learn whether there is any.
		room := limit - len(out.Children)
		var found fsm.Stats
		l.replica.Read(func(v *fsm.View) {
			stored := l.router.NamesIn(v, ns.ID).Prefix(prefix)
			found = v.Stats(ns.ID, stored, now, after.KeyIn(ns.Path), max(room, 1))

			if out.Prefix == "" && stored != "" {
				out.Prefix = stored + "/"
			}
			out.SweepingTokenJobs = max(out.SweepingTokenJobs, v.SweepingTokenJobs(ns.ID))
			out.Activity = v.Activity()
		})

		out.addTotals(found)
		if ns.Path >= after.Namespace {
			out.addChildren(ns, found, room)
		}
	}
	return out, nil
}

// addTotals adds the counts of one namespace.
func (s *Stats) addTotals(found fsm.Stats) {
	s.Tally.Add(found.Tally)
	for i, n := range found.Expiring {
		s.Expiring[i] += n
	}

	// Zero means that no lease expires.
	if next := found.Next; next != 0 && (s.Next == 0 || next < s.Next) {
		s.Next = next
	}
}

// addChildren adds as many segments of one namespace as there is room for.
func (s *Stats) addChildren(ns *fsm.Namespace, found fsm.Stats, room int) {
	s.More = s.More || found.More || len(found.Children) > room
	for _, child := range found.Children[:min(room, len(found.Children))] {
		s.Children = append(s.Children, ChildStats{ns.ID, child})
		s.Last = Place{ns.Path, child.Key}
	}
}
