package httpapi_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/replica"
)

// atNext makes requests of root at the next leader, before the interrupted call is continued there.
func (f *failover) atNext(requests ...[3]string) {
	f.afterwards = func() {
		term := f.Proposer.Term()
		f.nodes["n1"].change(func(n *node) { n.leader, n.ready, n.term = "n1", true, term })
		for _, r := range requests {
			if got := f.root(r[0], r[1], r[2]); got.status >= 300 {
				f.t.Errorf("%v: %d %s", r, got.status, got.text)
			}
			f.Settle()
		}
	}
}

func TestACommittedCallTakesNoLockWithoutAuthorization(t *testing.T) {
	withFailover(t, func(t *testing.T, f *failover) {
		token := f.policyToken("app", `path "plain/*" { capabilities = ["update"] }`)

		f.loseAt(0, lessortest.LoseAfter)
		f.afterwards = func() {
			if err := f.Policies.Delete(t.Context(), "", "app"); err != nil {
				t.Error(err)
			}

			disabled := make(chan error, 1)
			go func() {
				_, err := f.Mounts.Disable(t.Context(), "", "plain/")
				disabled <- err
			}()
			synctest.Wait()
			f.Settle()
			if err := <-disabled; err != nil {
				t.Error(err)
			}
			f.Enable("plain/", "lock", lease.MountConfig{})
		}

		got := f.ask("POST", "plain/a", token, "")
		if strings.Contains(got.text, "fencing_token") {
			t.Errorf("a token without a policy has got a lock: %d %s", got.status, got.text)
		}
	})
}

func TestACallThatHasTakenAUseDoesNotSayThatNothingWasDone(t *testing.T) {
	withFailover(t, func(t *testing.T, f *failover) {
		token, id := f.newToken(`"policies":["root"],"num_uses":1`), f.issue("plain/a", "root", "")
		f.Proposer.Fault(func(fsm.Command) lessortest.Outcome {
			for _, n := range f.nodes {
				n.change(func(n *node) { n.leader, n.ready = "", false })
			}
			time.AfterFunc(electionTime, f.Proposer.Elect) // that leader is lost too
			return lessortest.LoseAfter
		})
		got := f.ask("POST", "sys/leases/renew/"+id, token, "")
		if strings.Contains(got.text, "nothing was done") {
			t.Errorf("got %d %s, and the token has %d uses", got.status, got.text, f.Token(token).NumUses)
		}
	})
}

func TestASpentTokenDoesNothingAfterItsParentWasRevoked(t *testing.T) {
	withFailover(t, func(t *testing.T, f *failover) {
		parent := f.newToken(`"policies":["root"]`)
		f.must("POST", "sys/policies/acl/app", `{"policy":"path \"x\" { capabilities = [\"read\"] }"}`)
		token := f.tokenIn(f.ask("POST", "auth/token/create", parent, `{"ttl":"1h","policies":["app"],"num_uses":1}`))
		f.issue("plain/victim", "root", "")
		f.loseResponse.Store(true)
		f.atNext([3]string{"POST", "auth/token/revoke", `{"token":"` + parent + `"}`},
			[3]string{"POST", "sys/policies/acl/app", `{"policy":"path \"*\" { capabilities = [\"update\",\"sudo\"] }"}`})
		want(t, "revoke", f.ask("POST", "sys/leases/revoke-prefix/plain", token, ""), 403)
	})
}

func TestAShortenedLeaseDoesNotOutlastItsCredential(t *testing.T) {
	for _, lose := range []bool{false, true} {
		t.Run(fmt.Sprint(lose), func(t *testing.T) {
			withFailover(t, func(t *testing.T, f *failover) {
				id := f.must("GET", "db/creds/r?ttl=1h", "").str("lease_id")
				f.Fake.LimitTTL(time.Minute)
				if lose {
					f.loseAt(1, lessortest.LoseBefore)
				}
				got := f.must("POST", "sys/leases/renew/"+id, `{"increment":600}`)
				if d := fmt.Sprint(got.body["lease_duration"]); d != "60" {
					t.Errorf("lease_duration is %s, and the target has granted 60", d)
				}
			})
		})
	}
}

func TestTheOldNameOfACredentialTakesNoQuota(t *testing.T) {
	withFailover(t, func(t *testing.T, f *failover) {
		f.must("POST", "sys/quotas/lease-count/q", `{"path":"db/","max_leases":2}`)
		token := f.policyToken("app", `path "db/*" { capabilities = ["read"] }`)
		f.loseAt(1, lessortest.LoseBefore)
		want(t, "issue", f.ask("GET", "db/creds/r", token, ""), 200)
		before := fmt.Sprint(f.must("GET", "sys/quotas/lease-count/q", "").data())
		if err := f.Proposer.Reload(); err != nil {
			t.Fatal(err)
		}
		if after := fmt.Sprint(f.must("GET", "sys/quotas/lease-count/q", "").data()); after != before {
			t.Errorf("%s became %s", before, after)
		}
		want(t, "second", f.ask("GET", "db/creds/r", token, ""), 200)
		want(t, "third", f.ask("GET", "db/creds/r", token, ""), 429)
	})
}

// The credential is created again while its target is down.
func TestAFailedContinuationLeavesNoLease(t *testing.T) {
	withFailover(t, func(t *testing.T, f *failover) {
		f.loseResponse.Store(true)
		f.afterwards = func() { f.Fake.Hang(fake.Create) }
		if got := f.ask("GET", "db/creds/r", "root", ""); got.status < 500 {
			t.Errorf("got %d %s", got.status, got.text)
		}
		f.wantCount("db/", 0)
		f.Fake.Heal()
	})
}

func TestABatchThatIsDeniedMeanwhileDoesNothingNew(t *testing.T) {
	withFailover(t, func(t *testing.T, f *failover) {
		const rule = `path \"mutex/*\" { capabilities = [\"update\"] }`
		token := f.policyToken("app", `path "mutex/*" { capabilities = ["update"] }`)
		f.loseAt(0, lessortest.LoseAfter)
		f.atNext([3]string{"POST", "sys/policies/acl/app",
			`{"policy":"` + rule + ` path \"sys/leases/batch\" { capabilities = [\"deny\"] }"}`})
		f.ask("POST", "sys/leases/batch", token, batchBody(item("issue", "path", "mutex/a"), item("issue", "path", "mutex/b")))
		f.wantCount("mutex/b", 0)
	})
}

// The entry node is the next leader, so the call still has the route of its first attempt when the next one begins.
func TestACommittedCallWritesNothingWithoutAuthorization(t *testing.T) {
	for _, entry := range []string{"n1", "n2"} {
		t.Run(entry, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFailover(t, entry, entry)
				token := f.policyToken("app", `path "plain/*" { capabilities = ["update"] }`)

				f.loseAt(0, lessortest.LoseAfter)
				f.afterwards = func() {
					if _, err := f.Tokens.Revoke(t.Context(), replica.Progress{}, f.Token(token).Hash, false); err != nil {
						t.Error(err)
					}

					disabled := make(chan error, 1)
					go func() {
						_, err := f.Mounts.Disable(t.Context(), "", "plain/")
						disabled <- err
					}()
					synctest.Wait()
					f.Settle()
					if err := <-disabled; err != nil {
						t.Error(err)
					}
					f.Enable("plain/", "fake", lease.MountConfig{})
				}

				got := f.ask("POST", "plain/config", token, `{"value":"unauthorized"}`)
				if stored := f.ask("GET", "plain/config", "root", ""); strings.Contains(stored.text, "unauthorized") {
					t.Errorf("a revoked token has written the configuration of a new mount: %d %s", got.status, got.text)
				}
			})
		})
	}
}

// The token of a namespace revokes one of its leases, and names no namespace. It is gone when the call is continued.
func TestACommittedCallOfAnEndedTokenStaysInItsNamespace(t *testing.T) {
	for _, lose := range []bool{false, true} {
		t.Run(fmt.Sprint(lose), func(t *testing.T) {
			withFailover(t, func(t *testing.T, f *failover) {
				f.must("POST", "sys/namespaces/blue", "")
				f.must("POST", "blue/sys/policies/acl/all", `{"policy":"path \"*\" { capabilities = [\"update\"] }"}`)
				token := f.tokenIn(f.must("POST", "blue/auth/token/create", `{"ttl":"1h","policies":["all"]}`))

				f.must("POST", "blue/sys/mounts/db", `{"type":"fake"}`)
				id := f.must("GET", "blue/db/creds/r", "").str("lease_id")
				f.afterwards = func() {
					if _, err := f.Tokens.Revoke(t.Context(), replica.Progress{}, f.Token(token).Hash, false); err != nil {
						t.Error(err)
					}
				}

				f.loseResponse.Store(lose)
				got := f.ask("POST", "sys/leases/revoke", token, `{"lease_id":"`+id+`"}`)
				if n := got.header.Get(client.RevokedHeader); n != "1" {
					t.Errorf("a token of blue/ is told that it has revoked %q leases, want 1: %d %s", n, got.status, got.text)
				}
			})
		})
	}
}

// The next leader's attempt to destroy the credential fails before the call is back.
func TestAContinuedRevocationReportsTheFirstFailure(t *testing.T) {
	withFailover(t, func(t *testing.T, f *failover) {
		id := f.must("GET", "db/creds/r", "").str("lease_id")
		f.Fake.Inject(fake.Fault{Action: fake.Destroy})
		f.loseAt(0, lessortest.LoseAfter)
		f.afterwards = f.Settle
		want(t, "revoke", f.ask("POST", "sys/leases/revoke/"+id, "root", `{"sync":true}`), 400)
	})
}

// The target refuses a renewal that shortens the lease, which is then no longer renewable.
func TestAContinuedRenewalSaysThatItWasTheLast(t *testing.T) {
	for _, lose := range []bool{false, true} {
		t.Run(fmt.Sprint(lose), func(t *testing.T) {
			withFailover(t, func(t *testing.T, f *failover) {
				id := f.must("GET", "db/creds/r?ttl=1h", "").str("lease_id")
				f.Fake.Inject(fake.Fault{Action: fake.Renew, Err: backend.ErrRefused})
				f.loseResponse.Store(lose)
				got := f.must("POST", "sys/leases/renew/"+id, `{"increment":600}`)
				if got.body["renewable"] != false {
					t.Errorf("got %s, and the lease has renewable=%v", got.text, f.Lease(id).Renewable)
				}
			})
		})
	}
}

// The path of a committed issuance leads to another route that is continued too: a namespace has taken the place of its mount.
func TestACommittedCallReachesNoOtherRoute(t *testing.T) {
	for name, c := range map[string]struct{ path, body string }{
		"a write":   {"plain/sys/leases/revoke-prefix/own", ""},
		"a preview": {"plain/sys/leases/revoke-prefix/own", `{"preview":false}`},
	} {
		t.Run(name, func(t *testing.T) {
			withFailover(t, func(t *testing.T, f *failover) {
				token := f.policyToken("app", `path "plain/*" { capabilities = ["update"] }`)

				f.loseAt(0, lessortest.LoseAfter)
				f.atNext([3]string{"POST", "sys/namespaces/plain", ""}, [3]string{"POST", "plain/sys/mounts/own", `{"type":"lease"}`},
					[3]string{"POST", "plain/own/secret-name", ""})
				create := f.afterwards
				f.afterwards = func() {
					disabled := make(chan error, 1)
					go func() {
						_, err := f.Mounts.Disable(t.Context(), "", "plain/")
						disabled <- err
					}()
					synctest.Wait()
					f.Settle()
					if err := <-disabled; err != nil {
						t.Error(err)
					}
					create()
				}

				got := f.ask("POST", c.path, token, c.body)
				if !f.struck.Load() {
					t.Fatalf("the first attempt has issued nothing: %d %s", got.status, got.text)
				}
				if got.status < 300 {
					t.Errorf("a token without sudo has got %d %s, want a refusal", got.status, got.text)
				}
				if got.status == 500 {
					t.Errorf("a token without sudo has got an internal error: %s", got.text)
				}
			})
		})
	}
}
