package lessor_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// The namespaces a/ and b/ have too many leases to be sorted in one step. Those of c/ lie between them in every order.
func TestASearchAcrossManyLeasesFindsEachOnce(t *testing.T) {
	defer lessor.SetMaxPassed(1000)()
	w := lessortest.New(t)
	mounts := []*lease.Mount{w.EnableIn("a/", "db", "fake"), w.EnableIn("b/", "db", "fake"), w.EnableIn("c/", "db", "fake")}
	covered := []*fsm.Namespace{{ID: mounts[0].Namespace, Path: "a/"}, {ID: mounts[1].Namespace, Path: "b/"}}

	var want []string
	for i := range beyondTwoSteps {
		// Groups of leases end at the same instant.
		if i%7 == 0 {
			w.Clock.Advance(time.Millisecond)
		}
		for _, m := range mounts {
			if id := w.Issue(m, "creds/app", w.Root(), map[string]any{"ttl": "1h"}).Lease.ID; m != mounts[2] {
				want = append(want, id)
			}
		}
	}
	slices.Sort(want)

	for _, order := range []fsm.Order{fsm.ByID, fsm.ByIssue, fsm.ByEnd} {
		for _, descending := range []bool{false, true} {
			req := lessor.SearchRequest{Criteria: lessor.Criteria{Mount: "db"}, Order: order, Descending: descending, Limit: len(want) + 1}
			var got []string
			pages := 0
			for more := true; more; more = req.After != "" {
				page, err := w.Lessor.SearchAcross(t.Context(), covered, req, w.Clock.Now())
				if err != nil {
					t.Fatal(err)
				}
				if strings.Contains(page.Next, mounts[2].Namespace) {
					t.Errorf("order %d: the position %q names a lease of another namespace", order, page.Next)
				}
				got, req.After = append(got, idsOfPage(page)...), page.Next
				pages++
			}

			if slices.Sort(got); !slices.Equal(got, want) {
				t.Errorf("order %d, descending %v: got %d leases, want each of the %d once", order, descending, len(got), len(want))
			}
			if order == fsm.ByID && pages != 1 {
				t.Errorf("a search that passes no lease has taken %d pages", pages)
			}
			if order == fsm.ByEnd && pages == 1 {
				t.Error("no page has stopped early, so its position was not tested")
			}
		}
	}
}
