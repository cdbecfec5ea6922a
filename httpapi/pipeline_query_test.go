package httpapi_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// With a target that is down, a revocation that waits fails with 400, and one that does not gets 202.
func TestSyncCountsInTheQuery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, follower := lockRig(t)
		defer r.Lead()()
		r.Enable("db", "fake", lease.MountConfig{})
		r.Fake.Inject(fake.Fault{Action: fake.Destroy})

		for _, c := range []struct {
			query, body string
			status      int
			warns       bool
		}{
			{"sync=true", "", 400, false},
			{"sync=1", `{"sync":true}`, 400, false},
			{"sync=true", `{"sync":null}`, 400, false},
			{"sync=false", "", 202, false},
			{"sync=false", `{"sync":true}`, 400, false},
			{"sync=true", `{"sync":false}`, 202, true},
			{"sync=maybe", "", 202, true},
			{"sync", "", 202, true},
			{"sync=true&sync=false", "", 202, true},
		} {
			for _, route := range []string{"sys/leases/revoke/", "sys/revoke/", "sys/leases/revoke-prefix/"} {
				for _, node := range []http.Handler{r.server.Handler(), follower} {
					id := r.root("GET", "db/creds/app", "").str("lease_id")
					what := route + "?" + c.query + " " + c.body
					got := ask(t, node, "POST", route+id+"?"+c.query, lessortest.RootToken, c.body)

					want(t, what, got, c.status)
					if warns := strings.Contains(got.header.Get(client.WarningHeader), "ignored: sync"); warns != c.warns {
						t.Errorf("%s: got the warnings %q", what, got.header.Values(client.WarningHeader))
					}
					want(t, what+", then a renewal", r.root("PUT", "sys/leases/renew/"+id, ""), 400)
				}
			}
		}
	})
}

func TestPoliciesAndTheAuditLogSeeSyncInTheQuery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		file := r.auditFile()
		token := r.policyToken("patient", `path "sys/leases/revoke/*" {
  capabilities = ["update"]
  required_parameters = ["sync"]
}`)

		want(t, "without sync", r.call("POST", "sys/leases/revoke/none", token, ""), 403)
		want(t, "with sync", r.call("POST", "sys/leases/revoke/none"+goneEnd+"?sync=true", token, ""), 204)
		if _, text := auditLines(t, file); !strings.Contains(string(text), `"sync":`) {
			t.Errorf("the audit log lacks the parameter:\n%s", text)
		}
	})
}

func TestSyncInTheQueryIsIgnoredIfTheRuleRefusesIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		token := r.policyToken("hasty", `path "sys/leases/revoke-prefix/*" {
  capabilities = ["update", "sudo"]
  denied_parameters = { sync = [] }
}`)

		want(t, "in the body", r.call("POST", "sys/leases/revoke-prefix/db", token, `{"sync":true}`), 403)
		got := r.call("POST", "sys/leases/revoke-prefix/db?sync=true", token, "")
		if got.status != 202 {
			t.Errorf("in the query: got %d %s, want 202", got.status, got.text)
		} else if !strings.Contains(got.header.Get(client.WarningHeader), "ignored: sync") {
			t.Errorf("in the query: got %v, want a warning that sync is ignored", got.header)
		}
	})
}

func TestIgnoredParametersOfAQueryAreNamedInTheHeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.Enable("names", "lease", lease.MountConfig{})
		kept := r.issue("names/kept", "root", "")

		for _, c := range []struct {
			method, path, body string
			status             int
			ignored            string
		}{
			{"POST", "sys/leases/renew?increment=1m&x=1", `{"lease_id":"` + kept + `"}`, 200, "increment, x"},
			{"GET", "sys/mounts?a%0d%0ab=1", "", 200, "a"},

			{"POST", "sys/leases/revoke/none" + goneEnd + "?lease_id=" + kept, "", 400, ""},
			{"POST", "sys/leases/revoke/none" + goneEnd + "?preview=true&consistency=stale", "", 200, ""},
			{"POST", "sys/leases/preview?prefix=names", "", 200, ""},
			{"GET", "sys/leases/lookup?list=true&limit=1", "", 200, ""},
			{"GET", "sys/health?standbyok=true&sealedcode=299&uninitcode=299", "", 200, ""},
		} {
			got := r.root(c.method, c.path, c.body)
			want(t, c.path, got, c.status)

			warning := got.header.Get(client.WarningHeader)
			if (c.ignored == "") != (warning == "") {
				t.Errorf("%s: got the warning %q, want one: %v", c.path, warning, c.ignored != "")
			} else if c.ignored != "" && !strings.Contains(warning, "ignored: "+c.ignored) {
				t.Errorf("%s: got the warning %q, want one for %q", c.path, warning, c.ignored)
			}
			if strings.ContainsAny(warning, "\r\n") {
				t.Errorf("%s: the warning %q has a line break", c.path, warning)
			}
		}

		want(t, "the lease that only queries have named", r.root("PUT", "sys/leases/renew/"+kept, ""), 200)
	})
}
