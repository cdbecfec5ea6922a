//go:build integration && !race

package httpapi_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// While a job is marking, no index leads to the ended leases, and one search looks at fewer than there are.
func TestAPreviewFindsAnEndedLeaseBehindAnyNumberOfOthers(t *testing.T) {
	p := newPeople(t)
	id := p.lease("carol", "")
	var mountID, address string
	p.State.Read(func(v *fsm.View) { mountID, address = v.Lease(id).MountID, v.Lease(id).Address.String() })

	owner := p.Root().Hash
	for i := range 330_000 {
		grant := &command.Grant{
			Id: fmt.Sprintf("db/creds/a/%08d", i), MountId: mountID, Path: "db/creds/a", Role: "a", Owner: owner, Ttl: int64(time.Hour),
		}
		if _, err := p.Proposer.Propose(t.Context(), &command.Issue{Grant: grant}); err != nil {
			t.Fatal(err)
		}
	}

	criteria := `{"mount":"db","address":"` + address + `"}`
	want(t, "the revocation", p.root("PUT", "sys/leases/revoke-search", criteria), 202)
	if got := p.check(lessortest.RootToken, criteria); got != counted {
		t.Errorf("the preview is %s", got)
	}
}
