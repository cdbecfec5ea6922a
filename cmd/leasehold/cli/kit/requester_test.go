package kit_test

import (
	"testing"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli/kit"
)

func TestAnOrphanWithTheNameOfItsCreatorKeepsItsOwnRole(t *testing.T) {
	// Neither token has a login or a name of its own, so each is called "token" and is its own holder.
	orphan := &client.Requester{DisplayName: "token", Holder: "token", Auth: "auth/token/", AuthRole: "billing",
		Creator: &client.Creator{DisplayName: "token", Auth: "auth/token/", AuthRole: "deployer"}}

	if got := kit.RequesterName(orphan); got != "token/billing" {
		t.Errorf("got %q, want token/billing", got)
	}
}
