package httpapi_test

import (
	"fmt"
	"testing"
	"testing/synctest"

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
	for command := range 2 {
		for _, outcome := range []lessortest.Outcome{lessortest.Refuse, lessortest.LoseBefore, lessortest.LoseAfter} {
			t.Run(fmt.Sprint(command, "-", outcome), func(t *testing.T) {
				withCarolInAFailover(t, func(t *testing.T, f *failover, login string) {
					orphan := f.createWith(login, "team/auth/token/create-orphan", "app")
					id := f.issue("team/db/creds/app", orphan, "")
					f.afterwards = func() { f.Lead() }
					f.loseAt(command, outcome)

					want(t, "the revocation", f.ask("POST", "sys/leases/revoke-search?sync=true", "root", carolAndOrphans), 204)
					if !f.struck.Load() || f.accepts(login) || f.accepts(orphan) || f.Lease(id) != nil {
						t.Errorf("failover %t, login %t, orphan %t, lease %v",
							f.struck.Load(), f.accepts(login), f.accepts(orphan), f.Lease(id))
					}
				})
			})
		}
	}
}
