package lessor_test

import (
	"context"
	"maps"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/mounts"
)

// TestIrrevocableCountAndList checks the count by accessor, the order by expiry and ID, and that a limited list has the
// first leases.
func TestIrrevocableCountAndList(t *testing.T) {
	w := lessortest.New(t)
	total, counts := w.Lessor.CountIrrevocable([]string{""})
	if total != 0 {
		t.Errorf("none: total of the count = %d, want 0", total)
	}
	if len(counts) != 0 || counts == nil {
		t.Errorf("none: counts = %#v, want an empty map that is not nil", counts)
	}

	list, total := w.Lessor.Irrevocable([]string{""}, 0)
	if len(list) != 0 {
		t.Errorf("none: list = %v, want it empty", list)
	}
	if total != 0 {
		t.Errorf("none: total of the list = %d, want 0", total)
	}

	a, b := w.Enable("a", "fake", lease.MountConfig{}), w.Enable("b", "fake", lease.MountConfig{})
	ctx := context.Background()
	if _, err := w.Proposer.Propose(ctx, &command.PutNamespace{Id: "n1", Path: "team/"}); err != nil {
		t.Fatal(err)
	}
	inNS, err := w.Mounts.Enable(ctx, mounts.Request{Namespace: "n1", Path: "a", Type: "fake"})
	if err != nil {
		t.Fatal(err)
	}
	issue := func(m *lease.Mount, ttl time.Duration) string {
		return w.Issue(m, "creds/ci", w.Root(), map[string]any{"ttl": ttl.String()}).Lease.ID
	}
	late, early, mid := issue(a, 3*time.Hour), issue(b, time.Hour), issue(a, 2*time.Hour)
	below := issue(inNS, time.Minute)
	issue(a, time.Hour) // stays active
	for _, id := range []string{late, early, mid} {
		makeIrrevocable(t, w, id)
	}
	makeIrrevocableIn(t, w, "n1", below)

	check := func(ns []string, want map[string]int, ids ...string) {
		t.Helper()
		total, counts := w.Lessor.CountIrrevocable(ns)
		if total != len(ids) {
			t.Errorf("count in %q: total = %d, want %d", ns, total, len(ids))
		}
		if !maps.Equal(counts, want) {
			t.Errorf("count in %q: counts = %v, want %v", ns, counts, want)
		}

		for limit := range len(ids) + 2 {
			list, total := w.Lessor.Irrevocable(ns, limit)
			n := min(limit, len(ids))
			if limit == 0 {
				n = len(ids)
			}
			if len(list) != n {
				t.Errorf("list in %q by %d: got %d leases, want %d", ns, limit, len(list), n)
				continue
			}
			if total != len(ids) {
				t.Errorf("list in %q by %d: total = %d, want %d", ns, limit, total, len(ids))
				continue
			}

			for i, got := range list {
				if got.LeaseID != ids[i] {
					t.Errorf("list in %q: lease at %d = %s, want %s", ns, i, got.LeaseID, ids[i])
				}
				if got.Error != "wrong password" {
					t.Errorf("list in %q: error at %d = %q, want wrong password", ns, i, got.Error)
				}
				if want[got.Accessor] == 0 {
					t.Errorf("list in %q: accessor at %d = %s, want one of %v", ns, i, got.Accessor, want)
				}
			}
		}
	}
	check([]string{""}, map[string]int{a.Accessor: 2, b.Accessor: 1}, early, mid, late)
	check([]string{"", "n1"}, map[string]int{a.Accessor: 2, b.Accessor: 1, inNS.Accessor: 1}, below, early, mid, late)
	check([]string{"n1"}, map[string]int{inNS.Accessor: 1}, below)
	check([]string{"n2"}, map[string]int{})
}
