package dueindex_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm/dueindex"
	"github.com/leasehold/leasehold/internal/lease"
)

// A bucket has no order, and only its first leases are kept while it is read.
func TestPagesThroughACrowdedSecondHaveEveryLeaseInOrder(t *testing.T) {
	const start = lease.Time(1_700_000_000 * 1e9)
	x := dueindex.New()
	x.Begin(start)

	// A hundred leases end at each instant, as those of a batch do.
	sorted := make([]*lease.Lease, 500)
	for i := range sorted {
		end := start.Add(time.Hour + time.Duration(i/100))
		sorted[i] = &lease.Lease{ID: fmt.Sprintf("a/%02d-%d", i%100, i), Source: &lease.Source{MountID: "m"}, ExpireTime: end}
	}
	for _, i := range rand.New(rand.NewPCG(1, 2)).Perm(len(sorted)) {
		x.Add(&dueindex.Entry{Lease: sorted[i]})
	}

	allPages := func(next func(lease.Time, string, int) []*lease.Lease, from lease.Time) (all []*lease.Lease) {
		for page := next(from, "", 7); len(page) > 0; {
			all = append(all, page...)
			last := page[len(page)-1]
			page = next(last.ExpireTime, last.ID, 7)
		}
		return all
	}

	if got := allPages(x.EndsAfter, start); !slices.Equal(got, sorted) {
		t.Errorf("ascending: got %d leases, want all %d in order", len(got), len(sorted))
	}
	slices.Reverse(sorted)
	if got := allPages(x.EndsBefore, start.Add(2*time.Hour)); !slices.Equal(got, sorted) {
		t.Errorf("descending: got %d leases, want all %d in order", len(got), len(sorted))
	}
}
