package httpapi_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/testsize"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// finishedCall prepares a call. do makes it, and checks that it has its normal response and has taken effect once.
type finishedCall func(f *failover) (do func())

var finishedCalls = map[string]finishedCall{
	"issue": func(f *failover) func() {
		return func() {
			got := f.must("POST", "plain/a", `{"ttl":"1h","data":{"k":"v"}}`)
			if f.Lease(got.str("lease_id")) == nil || got.data()["k"] != "v" || fmt.Sprint(got.body["lease_duration"]) != "3600" {
				f.t.Errorf("got %s", got.text)
			}
			f.wantCount("plain/", 1)
		}
	},
	"issue at a target":            issuanceWith(),
	"issue at a target with a key": issuanceWith(header("Idempotency-Key", "own")),
	"issue the last lease of a quota": func(f *failover) func() {
		f.must("POST", "sys/quotas/lease-count/one", `{"path":"db/","max_leases":1}`)
		token := f.policyToken("app", `path "db/*" { capabilities = ["read"] }`)
		return func() {
			got := f.ask("GET", "db/creds/r", token, "")
			want(f.t, "issue", got, 200)
			f.wantCount("db/", 1)
		}
	},
	"take a lock": func(f *failover) func() {
		return func() {
			got := f.must("POST", "mutex/job", `{"ttl":"10s"}`)
			if f.Lease(got.str("lease_id")) == nil || got.data()["fencing_token"] == nil {
				f.t.Errorf("got %s", got.text)
			}
		}
	},
	"renew":             renewalOf("POST", "plain/a"),
	"renew at a target": renewalOf("GET", "db/creds/r"),
	"revoke":            revocationBy(func(id string) (string, string) { return "revoke", `{"lease_id":"` + id + `"}` }),
	"revoke a prefix":   revocationBy(func(string) (string, string) { return "revoke-prefix/plain", "" }),
	"revoke a search": func(f *failover) func() {
		token := f.newToken(`"policies":["root"]`)
		f.issue("plain/a", token, "")
		body := `{"accessor":"` + f.Token(token).Accessor + `"}`
		return func() {
			want(f.t, "revoke", f.ask("POST", "sys/leases/revoke-search", "root", body), 202)
			f.wantCount("plain/", 0)
		}
	},
	"renew by the older path, with a bound token and a rule for parameters": func(f *failover) func() {
		f.must("POST", "sys/policies/acl/renewer",
			`{"policy":"path \"sys/leases/renew\" { capabilities = [\"update\"] denied_parameters = { increment = [] } }"}`)
		f.must("POST", "auth/token/roles/bound", `{"token_bound_cidrs":"192.0.2.0/24"}`)
		token := f.tokenIn(f.must("POST", "auth/token/create/bound", `{"policies":["renewer"],"no_default_policy":true}`))
		id := f.issue("plain/a", "root", "")
		from := func(addr string) func(*http.Request) { return func(r *http.Request) { r.RemoteAddr = addr } }
		return func() {
			want(f.t, "renew", f.ask("POST", "sys/renew", token, `{"lease_id":"`+id+`"}`, from("192.0.2.7:1")), 200)
			want(f.t, "from elsewhere", f.ask("POST", "sys/renew", token, `{"lease_id":"`+id+`"}`, from("198.51.100.7:1")), 403)
			want(f.t, "a denied parameter", f.ask("POST", "sys/renew", token, `{"lease_id":"`+id+`","increment":9}`, from("192.0.2.7:1")), 403)
			f.wantRenewals(id, 1)
		}
	},
	"issue in a namespace, by header and path": func(f *failover) func() {
		f.must("POST", "sys/namespaces/a", "")
		f.must("POST", "a/sys/namespaces/b", "")
		f.must("POST", "a/b/sys/mounts/plain", `{"type":"lease"}`)
		return func() {
			want(f.t, "issue", f.ask("POST", "b/plain/x", "root", "", header("X-Vault-Namespace", "a")), 200)
			if keys, _ := f.must("LIST", "a/b/sys/leases/lookup/plain/x", "").data()["keys"].([]any); len(keys) != 1 {
				f.t.Errorf("the namespace has the leases %v, want one", keys)
			}
			f.wantCount("plain/", 0)
		}
	},
	"create a token": func(f *failover) func() {
		return func() {
			token := f.newToken(`"policies":["default"]`)
			want(f.t, "use it", f.ask("GET", "auth/token/lookup-self", token, ""), 200)
			f.wantCount("auth/token/create/", 1)
		}
	},
	"renew a token with limited uses": func(f *failover) func() {
		token := f.newToken(`"policies":["default"],"num_uses":3`)
		return func() {
			want(f.t, "renew", f.ask("POST", "auth/token/renew-self", token, ""), 200)
			if got := f.Token(token); got.NumUses != 2 || f.Lease(got.LeaseID).Generation != 1 {
				f.t.Errorf("%d uses are left after %d renewals, want 2 after 1", got.NumUses, f.Lease(got.LeaseID).Generation)
			}
		}
	},
	"renew with the last use": func(f *failover) func() {
		token, id := f.newToken(`"policies":["root"],"num_uses":1`), f.issue("plain/a", "root", "")
		return func() {
			want(f.t, "renew", f.ask("POST", "sys/leases/renew/"+id, token, ""), 200)
			want(f.t, "one more", f.ask("POST", "sys/leases/renew/"+id, token, ""), 403)
			f.wantRenewals(id, 1)
		}
	},
	"revoke-self": func(f *failover) func() {
		token := f.newToken(`"policies":["default"]`)
		return func() {
			want(f.t, "revoke", f.ask("POST", "auth/token/revoke-self", token, ""), 204)
			f.wantCount("auth/token/create/", 0)
		}
	},
	"revoke by accessor": func(f *failover) func() {
		accessor := f.Token(f.newToken(`"policies":["default"]`)).Accessor
		return func() {
			want(f.t, "revoke", f.ask("POST", "auth/token/revoke-accessor", "root", `{"accessor":"`+accessor+`"}`), 204)
			f.wantCount("auth/token/create/", 0)
		}
	},
	"log in with the last use of a secret ID": appRoleLogin(1),
	"log in with a secret ID of two uses":     appRoleLogin(2),
	"log in with a wrong password": func(f *failover) func() {
		f.must("POST", "sys/auth/up", `{"type":"userpass","options":{"lockout_threshold":"2"}}`)
		f.must("POST", "auth/up/users/ann", `{"password":"right-password"}`)
		return func() {
			want(f.t, "the first failure", f.ask("POST", "auth/up/login/ann", "", `{"password":"wrong"}`), 400)
			f.Proposer.Fault(nil)
			want(f.t, "the second failure", f.ask("POST", "auth/up/login/ann", "", `{"password":"wrong"}`), 400)
			want(f.t, "locked", f.ask("POST", "auth/up/login/ann", "", `{"password":"right-password"}`), 403)
		}
	},
	"renew a token with the last use":              aboutToken("renew", 200),
	"revoke a token with the last use":             aboutToken("revoke-orphan", 204),
	"a batch that spends the token of a namespace": batchInNamespace,
	"a batch":                     batchOfAll(`"num_uses":0`, 0),
	"a batch with limited uses":   batchOfAll(`"num_uses":9`, 3),
	"a batch that ends its token": batchThatEndsItsToken,
}

func issuanceWith(edit ...func(*http.Request)) finishedCall {
	return func(f *failover) func() {
		return func() {
			got := f.ask("GET", "db/creds/r", "root", "", edit...)
			want(f.t, "issue", got, 200)
			f.wantCount("db/", 1)

			f.Proposer.Fault(nil)
			f.Settle()
			f.Clock.Advance(lessor.DefaultIntentDeadline)
			f.Settle()

			le, living := f.Lease(got.str("lease_id")), f.Fake.Living()
			switch {
			case le == nil:
				f.t.Errorf("got %s, whose lease does not exist", got.text)
			case le.Status != lease.Active:
				f.t.Errorf("the lease %+v has the status %v, want active", le, le.Status)
			case !slices.Equal(living, []string{le.ExternalName()}):
				f.t.Errorf("the target has %v, want only %s", living, le.ExternalName())
			case !strings.Contains(got.text, living[0]):
				f.t.Errorf("got %s, want the credential %s", got.text, living[0])
			}
		}
	}
}

func (f *failover) wantRenewals(id string, n uint32) {
	f.t.Helper()
	if got := f.Lease(id).Generation; got != n {
		f.t.Errorf("the lease was renewed %d times, want %d", got, n)
	}
}

func renewalOf(method, path string) finishedCall {
	return func(f *failover) func() {
		id := f.must(method, path+"?ttl=1m", `{"ttl":"1m"}`).str("lease_id")
		return func() {
			if got := f.must("POST", "sys/leases/renew/"+id, `{"increment":600}`); fmt.Sprint(got.body["lease_duration"]) != "600" {
				f.t.Errorf("got %s", got.text)
			}
			f.wantRenewals(id, 1)
		}
	}
}

func revocationBy(request func(id string) (verb, body string)) finishedCall {
	return func(f *failover) func() {
		verb, body := request(f.issue("plain/a", "root", ""))
		return func() {
			if got := f.must("POST", "sys/leases/"+verb, body); got.header.Get("X-Leasehold-Revoked") != "1" {
				f.t.Errorf("got the headers %v, want one revoked lease", got.header)
			}
			f.wantCount("plain/", 0)
		}
	}
}

func aboutToken(verb string, status int) finishedCall {
	return func(f *failover) func() {
		caller, token := f.newToken(`"policies":["root"],"num_uses":1`), f.newToken(`"policies":["default"]`)
		return func() { want(f.t, verb, f.ask("POST", "auth/token/"+verb, caller, `{"token":"`+token+`"}`), status) }
	}
}

func batchInNamespace(f *failover) func() {
	f.must("POST", "sys/namespaces/blue", "")
	f.must("POST", "blue/sys/mounts/own", `{"type":"lease"}`)
	f.must("POST", "blue/sys/policies/acl/all", `{"policy":"path \"*\" { capabilities = [\"update\"] }"}`)
	token := f.tokenIn(f.must("POST", "blue/auth/token/create", `{"ttl":"1h","policies":["all"],"num_uses":2}`))
	id := f.must("POST", "blue/own/a", "").str("lease_id")
	return func() { f.batch(token, item("renew", "lease_id", id), item("lookup", "lease_id", id)) }
}

func appRoleLogin(uses int) finishedCall {
	return func(f *failover) func() {
		f.must("POST", "sys/auth/approle", `{"type":"approle"}`)
		f.must("POST", "auth/approle/role/app", fmt.Sprintf(`{"role_id":"app","secret_id_num_uses":%d}`, uses))
		secret := f.must("POST", "auth/approle/role/app/secret-id", `{"metadata":"{\"host\":\"a\"}"}`).data()["secret_id"]
		body := fmt.Sprintf(`{"role_id":"app","secret_id":%q}`, secret)
		return func() {
			for range uses {
				token := f.Token(f.tokenIn(f.ask("POST", "auth/approle/login", "", body)))
				if token == nil {
					f.t.Error("the token of the login does not exist")
				} else if token.Meta["host"] != "a" {
					f.t.Errorf("the token's metadata = %v, want the host a", token.Meta)
				}
				f.Proposer.Fault(nil)
			}
			want(f.t, "one too many", f.ask("POST", "auth/approle/login", "", body), 400)
			f.wantCount("auth/approle/", uses)
		}
	}
}

// batch sends items that must all succeed.
func (f *failover) batch(token string, items ...string) {
	f.t.Helper()
	got := f.ask("POST", "sys/leases/batch", token, batchBody(items...))
	if want(f.t, "batch", got, 200); strings.Count(got.text, `"status":20`) != len(items) {
		f.t.Errorf("got %s", got.text)
	}
}

func item(operation, field, value string) string {
	return fmt.Sprintf(`{"operation":%q,%q:%q}`, operation, field, value)
}

func batchOfAll(uses string, left int) finishedCall {
	return func(f *failover) func() {
		token := f.newToken(`"policies":["root"],` + uses)
		renewed, revoked := f.issue("plain/old", "root", ""), f.issue("plain/old", "root", "")
		return func() {
			f.batch(token, item("issue", "path", "plain/new"), item("renew", "lease_id", renewed), item("issue", "path", "db/creds/r"),
				item("revoke", "lease_id", revoked), item("lookup", "lease_id", renewed), item("issue", "path", "mutex/job"))
			f.wantRenewals(renewed, 1)
			for _, prefix := range []string{"plain/new/", "plain/old/", "db/", "mutex/"} {
				f.wantCount(prefix, 1)
			}
			if got := f.Token(token).NumUses; got != left {
				f.t.Errorf("%d uses are left, want %d", got, left)
			}
		}
	}
}

func batchThatEndsItsToken(f *failover) func() {
	token, id := f.newToken(`"policies":["root"]`), f.issue("plain/a", "root", "")
	own := f.Token(token).LeaseID
	return func() {
		f.batch(token, item("renew", "lease_id", id), item("revoke", "lease_id", own))
		f.wantRenewals(id, 1)
	}
}

// TestS25_ACallIsFinishedOnce loses the leader at each command of each kind of call, with each outcome of that command, and after the
// last one. The next leader is the entry node or another one, and in half of the runs it is lost too.
func TestS25_ACallIsFinishedOnce(t *testing.T) {
	for name, prepare := range finishedCalls {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ways := []struct {
				entry, next string
				twice       bool
			}{{"n2", "n1", false}, {"n2", "n2", true}, {"n1", "n2", true}, {"n1", "n1", false}}

			for _, way := range testsize.Pick(ways[:1], ways) {
				run := func(what string, arm func(*failover)) (struck bool) {
					synctest.Test(t, func(t *testing.T) {
						f := newFailover(t, way.entry, way.next)
						do := prepare(f)
						if way.twice {
							f.afterwards = func() { f.loseAt(0, lessortest.LoseAfter) }
						}

						arm(f)
						do()
						if struck = f.struck.Load(); t.Failed() {
							t.Fatalf("in %+v, %s", way, what)
						}
					})
					return struck
				}

				for _, outcome := range []lessortest.Outcome{lessortest.Refuse, lessortest.LoseBefore, lessortest.LoseAfter} {
					n := 0
					for run(fmt.Sprintf("command %d has the outcome %d", n, outcome), func(f *failover) { f.loseAt(n, outcome) }) {
						n++
					}
					if n == 0 {
						t.Fatal("the call has proposed nothing")
					}
				}

				if way.entry == "n2" {
					run("the response is lost", func(f *failover) { f.loseResponse.Store(true) })
				}
			}
		})
	}
}
