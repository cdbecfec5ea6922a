package lessor_test

import (
	"testing"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/mounts"
)

// The namespaces of a call are chosen before they are counted, so one of them may have been deleted in between.
func TestADeletedNamespaceDoesNotBringOthersIntoTheCountOfIrrevocableLeases(t *testing.T) {
	w := lessortest.New(t)
	if _, err := w.Proposer.Propose(t.Context(), &command.PutNamespace{Id: "denied", Path: "team/"}); err != nil {
		t.Fatal(err)
	}
	m, err := w.Mounts.Enable(t.Context(), mounts.Request{Namespace: "denied", Path: "a", Type: "fake"})
	if err != nil {
		t.Fatal(err)
	}
	makeIrrevocableIn(t, w, "denied", w.Issue(m, "creds/ci", w.Root(), nil).Lease.ID)

	if total, counts := w.Lessor.CountIrrevocable([]string{"", "deleted"}); total != 0 {
		t.Errorf("got %d leases, %v, want none: the only one is in a namespace that was not selected", total, counts)
	}
}
