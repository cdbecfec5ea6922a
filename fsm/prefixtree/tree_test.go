package prefixtree_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm/prefixtree"
	"github.com/leasehold/leasehold/internal/lease"
)

// TestCountsFollowTheLeases: leases are added, changed, covered and removed at random. The tests of package fsm compare Stats
// with a scan for every path.
func TestCountsFollowTheLeases(t *testing.T) {
	type counted struct {
		lease *lease.Lease
		node  *prefixtree.Node
	}
	group := func(l *lease.Lease) prefixtree.Group {
		if l.Status >= lease.Revoking {
			return prefixtree.Ending
		}
		return prefixtree.InMount
	}
	known := func(namespace string) bool { return namespace == "" }

	for seed := range uint64(20) {
		chance := rand.New(rand.NewPCG(seed, 1))
		tree, leases := prefixtree.New(), map[string]*counted{}
		for step := range 3000 {
			id := fmt.Sprintf("db/%d/%d", chance.IntN(4), chance.IntN(20))
			switch c := leases[id]; {
			case c == nil:
				l := &lease.Lease{ID: id, Source: new(lease.Source), Status: lease.Active,
					ExpireTime: lease.Time(1+chance.IntN(50)) * lease.Time(time.Second)}
				leases[id] = &counted{l, tree.Add(l, group(l))}
			case chance.IntN(100) == 0:
				tree.Detach("", prefixtree.InMount, []string{"", "db", "db/1"}[chance.IntN(3)])
			case chance.IntN(20) == 0:
				c.node = tree.DetachLease(c.node, c.lease)
			case chance.IntN(2) == 0:
				next := *c.lease
				next.Status = max(next.Status, lease.Status(1+chance.IntN(4)))
				c.node = tree.Replace(c.node, c.lease, &next, group(&next))
				c.lease = &next
			default:
				tree.Remove(c.node, c.lease)
				delete(leases, id)
			}

			if step%100 == 0 {
				got := tree.Stats(prefixtree.Query{Limit: 10}).Tally.Total()
				if err := tree.Check(known); err != nil {
					t.Fatalf("seed %d, step %d: %v", seed, step, err)
				}
				if got != len(leases) {
					t.Fatalf("seed %d, step %d: %d leases are counted, want %d", seed, step, got, len(leases))
				}
			}
		}

		for _, c := range leases {
			tree.Remove(c.node, c.lease)
		}
		got := tree.Stats(prefixtree.Query{Limit: 10})
		if got.Tally.Total() != 0 {
			t.Errorf("seed %d: all are gone, and %d are counted", seed, got.Tally.Total())
		}
		if len(got.Children) != 0 {
			t.Errorf("seed %d: all are gone, and the children %+v are listed", seed, got.Children)
		}
	}
}
