package lessor_test

import (
	"fmt"
	"testing"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/pace"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// The work is as long as for one namespace with all the leases, although each namespace takes less than a step.
func TestWorkAcrossManySmallNamespacesCanPause(t *testing.T) {
	w := lessortest.New(t)
	var ids []string
	var covered []*fsm.Namespace
	for i := range 20 {
		path := fmt.Sprintf("team%02d/", i)
		m := w.EnableIn(path, "db", "fake")
		ids, covered = append(ids, m.Namespace), append(covered, &fsm.Namespace{ID: m.Namespace, Path: path})
		for range 400 {
			w.Issue(m, "creds/app", w.Root(), nil)
		}
	}

	rests := 0
	ctx := pace.NewContext(t.Context(), func() { rests++ })

	if _, _, err := w.Lessor.CountBy(ctx, ids, "label:team", 0, w.Clock.Now()); err != nil || rests == 0 {
		t.Errorf("statistics by label: got %d chances to pause in 8,000 leases and %v, want some", rests, err)
	}

	rests = 0
	req := lessor.SearchRequest{Order: fsm.ByID, Limit: 10_000}
	if _, err := w.Lessor.SearchAcross(ctx, covered, req, w.Clock.Now()); err != nil || rests == 0 {
		t.Errorf("a search: got %d chances to pause in 8,000 leases and %v, want some", rests, err)
	}
}
