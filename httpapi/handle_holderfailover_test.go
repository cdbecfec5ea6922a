package httpapi_test

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// withCarolInAFailover runs a test with two nodes, the namespace team/ with the engine db, and the token of carol's login.
func withCarolInAFailover(t *testing.T, test func(t *testing.T, f *failover, login string)) {
	synctest.Test(t, func(t *testing.T) {
		f := newFailover(t, "n2", "n2")
		f.must("POST", "sys/namespaces/team", "")
		f.must("POST", "team/sys/mounts/db", `{"type":"fake"}`)
		for _, ns := range []string{"", "team/"} {
			f.must("PUT", ns+"sys/policies/acl/staff", policyBody(`path "*" { capabilities = ["create", "read", "update", "sudo"] }`))
		}

		f.enrol(carol)
		test(t, f, f.logInAs(carol))
	})
}

func (f *failover) accepts(token string) bool {
	return f.ask("GET", "auth/token/lookup-self", token, "").status == 200
}

func TestTheNextLeaderEndsTheOrphansBelow(t *testing.T) {
	for _, outcome := range []lessortest.Outcome{lessortest.Refuse, lessortest.LoseBefore, lessortest.LoseAfter} {
		t.Run(fmt.Sprint(outcome), func(t *testing.T) {
			withCarolInAFailover(t, func(t *testing.T, f *failover, login string) {
				orphan := f.createWith(login, "team/auth/token/create-orphan", "app")
				id := f.issue("team/db/creds/app", orphan, "")
				f.afterwards = func() { f.Lead() }
				f.loseAt(0, outcome)

				want(t, "the revocation", f.ask("POST", "sys/leases/revoke-search?sync=true", "root", carolAndOrphans), 204)
				if !f.struck.Load() || f.accepts(login) || f.accepts(orphan) || f.Lease(id) != nil {
					t.Errorf("failover %t, login %t, orphan %t, lease %v",
						f.struck.Load(), f.accepts(login), f.accepts(orphan), f.Lease(id))
				}
			})
		})
	}
}

func TestOrphansBelowThatEndedBeforeAFailoverAreNoMiss(t *testing.T) {
	withCarolInAFailover(t, func(t *testing.T, f *failover, login string) {
		orphan := f.createWith(login, "team/auth/token/create-orphan", "app")
		f.issue("team/db/creds/app", orphan, "")
		want(t, "her logout", f.ask("POST", "auth/token/revoke-self", login, ""), 204)
		f.loseAt(0, lessortest.LoseAfter)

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
		f.loseAt(0, lessortest.LoseAfter)

		got := f.ask("POST", "sys/leases/revoke-search?sync=true", "root", `{"display_name":"token-deployer","include_orphans":true}`)
		if got.status < 300 && f.Lives(f.Lease(id).ExternalName()) {
			t.Errorf("got %d %s with %v, and the credential still works", got.status, got.text, got.header)
		}
	})
}
