package leases

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/lease"
)

// TestNamesAreOrderedByTheirLeases compares the largest names with those that a sort finds, while names grow beyond manyLeases and
// shrink again.
func TestNamesAreOrderedByTheirLeases(t *testing.T) {
	random, all := rand.New(rand.NewPCG(1, 2)), newNames()
	var known []*name
	for i := range 40 {
		known = append(known, all.of(lease.Holder{Name: fmt.Sprintf("n%02d", i)}))
	}

	grown := 0
	for step := range 40_000 {
		n := known[random.IntN(1+random.IntN(len(known)))] // some more often than others
		if growing := step < 15_000; n.leases > 0 && random.IntN(10) >= 8 == growing {
			n.add(-1)
		} else if growing {
			n.add(1)
		}
		grown = max(grown, n.leases)
		if step%97 != 0 && step < 39_900 {
			continue
		}

		want := slices.DeleteFunc(slices.Clone(known), func(n *name) bool { return n.leases == 0 })
		slices.SortFunc(want, func(a, b *name) int {
			return cmp.Or(cmp.Compare(b.leases, a.leases), strings.Compare(a.displayName, b.displayName))
		})
		limit := 1 + random.IntN(len(known)+5)
		switch got := all.largest(limit); {
		case all.all.Len() != len(want):
			t.Fatalf("step %d: %d names are counted, want %d", step, all.all.Len(), len(want))
		case !slices.Equal(got, want[:min(limit, len(want))]):
			t.Fatalf("step %d: the largest %d of %d names differ from those of the sorted list", step, limit, all.all.Len())
		}
	}

	if grown <= manyLeases {
		t.Errorf("the largest name had %d leases, want more than %d: that tests too little", grown, manyLeases)
	}
	if all.all.Len() == len(known) {
		t.Errorf("all %d names are left: that tests too little", all.all.Len())
	}
}
