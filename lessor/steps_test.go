package lessor_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// beyondTwoSteps is more than any list reads under two locks.
const beyondTwoSteps = 4100

func TestListsThatAreReadInStepsAreComplete(t *testing.T) {
	w := lessortest.New(t)
	db := w.Enable("db", "fake", lease.MountConfig{})
	holder := w.NewToken(w.Root(), tokens.Request{Policies: []string{"default"}, TTL: 2 * time.Hour}).Token

	// All of them end at the same time, so every list has them in the order of their IDs.
	var want []string
	for range beyondTwoSteps {
		want = append(want, w.Issue(db, "creds/app", holder, map[string]any{"ttl": "1h"}).Lease.ID)
	}
	slices.Sort(want)
	check := func(list string, got []string) {
		t.Helper()
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %d leases, want each of the %d once, in order", list, len(got), len(want))
		}
	}

	var own []string
	for after, more := "", true; more; more = after != "" {
		page, err := w.Lessor.Own(t.Context(), "", holder, after, 1500, w.Clock.Now())
		if err != nil {
			t.Fatal(err)
		}
		own = append(own, idsOfPage(page)...)
		after = page.Next
	}
	check("the token's own", own)

	byEnd := lessor.SearchRequest{Order: fsm.ByEnd, ExpiresBefore: w.Clock.Now().Add(90 * time.Minute), Limit: 2 * beyondTwoSteps}
	page, err := w.Lessor.Search(t.Context(), "", byEnd, w.Clock.Now())
	if err != nil {
		t.Fatal(err)
	}
	check("by expiry", idsOfPage(page))

	w.Fake.Inject(fake.Fault{Action: fake.Destroy, Err: backend.Permanent(errors.New("wrong password"))})
	w.Clock.Advance(time.Hour + time.Second)
	w.Settle()

	list, total := w.Lessor.Irrevocable([]string{""}, 0)
	var irrevocable []string
	for _, le := range list {
		irrevocable = append(irrevocable, le.LeaseID)
	}
	check("irrevocable", irrevocable)
	if total != beyondTwoSteps {
		t.Errorf("irrevocable: got a total of %d, want %d", total, beyondTwoSteps)
	}
}

func idsOfPage(page *lessor.SearchResult) (ids []string) {
	for _, found := range page.Leases {
		ids = append(ids, found.Lease.ID)
	}
	return ids
}

func TestAMountsKeysAreListedInSteps(t *testing.T) {
	w := lessortest.New(t)
	store := w.Barrier.Store(w.Enable("db", "fake", lease.MountConfig{}).ID)
	put := func(key string) {
		if err := store.Put(t.Context(), key, []byte("{}")); err != nil {
			t.Fatal(err)
		}
	}

	var want []string
	for i := range beyondTwoSteps {
		want = append(want, fmt.Sprint("r", i))
		put("role/" + want[i])
	}
	slices.Sort(want)
	put("role")
	put("roles/other")

	if got, err := store.List("role/"); err != nil || !slices.Equal(got, want) {
		t.Errorf("all keys: got %d, %v, want the %d roles in order", len(got), err, len(want))
	}
	for _, limit := range []int{beyondTwoSteps - 1, beyondTwoSteps} {
		got, more, err := store.Level("role/", "", limit)
		if err != nil || !slices.Equal(got, want[:limit]) {
			t.Errorf("the first %d keys: got %d, %v; want as many roles in order", limit, len(got), err)
		}
		if more != (limit < len(want)) {
			t.Errorf("the first %d keys: more = %v, want %v", limit, more, limit < len(want))
		}
	}
}
