package httpapi_test

import (
	"testing"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

func TestOrphansBelowThatEndedBeforeAFailoverAreNoMiss(t *testing.T) {
	withCarolInAFailover(t, func(t *testing.T, f *failover, login string) {
		orphan := f.createWith(login, "team/auth/token/create-orphan", "app")
		f.issue("team/db/creds/app", orphan, "")
		want(t, "her logout", f.ask("POST", "auth/token/revoke-self", login, ""), 204)
		f.loseAt(1, lessortest.LoseAfter)

		got := f.must("POST", "sys/leases/revoke-search", carolAndOrphans)
		if !f.accepts(orphan) && got.header.Get(client.RevokedHeader) == "0" {
			t.Errorf("the call has revoked her orphan, and says that it found nothing: %v", got.header)
		}
	})
}

func TestWhoRevokesThemselvesEndsTheirOrphansBelowDespiteAFailover(t *testing.T) {
	withCarolInAFailover(t, func(t *testing.T, f *failover, login string) {
		orphan := f.createWith(login, "team/auth/token/create-orphan", "app")
		f.afterwards = f.Settle
		f.loseAt(0, lessortest.LoseAfter)

		got := f.ask("POST", "sys/leases/revoke-search", login, carolAndOrphans)
		if got.status != 202 || f.accepts(orphan) {
			t.Errorf("got %d %s; valid: the login %t, the orphan %t", got.status, got.text, f.accepts(login), f.accepts(orphan))
		}
	})
}

func TestSyncWaitsForTheOrphansOfAPlainTokenAfterAFailover(t *testing.T) {
	withCarolInAFailover(t, func(t *testing.T, f *failover, _ string) {
		deployer := f.createWith(lessortest.RootToken, "auth/token/create", "deployer")
		id := f.issue("team/db/creds/app", f.createWith(deployer, "team/auth/token/create-orphan", "app"), "")
		f.Fake.Inject(fake.Fault{Action: fake.Destroy})
		f.afterwards = f.Settle
		f.loseAt(1, lessortest.LoseAfter)

		got := f.ask("POST", "sys/leases/revoke-search?sync=true", "root", `{"display_name":"token-deployer","include_orphans":true}`)
		if got.status < 300 && f.Lives(f.Lease(id).ExternalName()) {
			t.Errorf("got %d %s with %v, and the credential still works", got.status, got.text, got.header)
		}
	})
}
