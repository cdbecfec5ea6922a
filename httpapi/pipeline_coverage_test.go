package httpapi_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// crowdedRig returns a rig whose root namespace, shop, shop/eu and blog each have a mount db with one lease. It also returns a follower,
// and the leases by namespace.
func crowdedRig(t *testing.T) (r *rig, follower http.Handler, leases map[string]string) {
	r, follower = lockRig(t)
	want(t, "shop", r.root("POST", "sys/namespaces/shop", ""), 200)
	want(t, "shop/eu", r.root("POST", "shop/sys/namespaces/eu", ""), 200)
	want(t, "blog", r.root("POST", "sys/namespaces/blog", ""), 200)

	leases = make(map[string]string)
	for _, ns := range []string{"", "shop", "shop/eu", "blog"} {
		want(t, "mount", r.root("POST", "sys/mounts/db", `{"type":"fake"}`, inNamespace(ns)), 204)
		leases[ns] = r.root("GET", "db/creds/app", "", inNamespace(ns)).str("lease_id")
	}
	return r, follower, leases
}

func notCovered(got reply) string {
	return strings.Join(got.header.Values(client.NotCoveredHeader), "\n")
}

// requestsThatNameAMount have $mount in each place that takes a mount or a prefix, and the status for one that does not exist.
var requestsThatNameAMount = []struct {
	method, path, body string
	status             int
}{
	{"PUT", "sys/leases/revoke-prefix/$mount", `{"sync":true}`, 204},
	{"PUT", "sys/revoke-prefix/$mount/creds", "", 202},
	{"PUT", "sys/leases/revoke-prefix/$mount?preview=true", "", 200},
	{"PUT", "sys/leases/revoke-force/$mount", "", 204},
	{"PUT", "sys/leases/revoke/$mount", "", 400},
	{"PUT", "sys/leases/revoke-search", `{"prefix":"$mount"}`, 202},
	{"PUT", "sys/leases/revoke-search?mount=$mount", "", 400},
	{"PUT", "sys/leases/preview", `{"prefix":"$mount"}`, 200},
	{"GET", "sys/leases/search?status=ended&prefix=$mount", "", 200},
	{"GET", "sys/leases/search?format=csv&prefix=/$mount", "", 200},
	{"GET", "sys/leases/search?mount=$mount", "", 400},
	{"LIST", "sys/leases/lookup/$mount", "", 404},
	{"GET", "sys/leases/stats?prefix=$mount", "", 200},
	{"GET", "sys/leases/history?mount=$mount", "", 200},
	{"PUT", "sys/leases/retry", `{"prefix":"$mount"}`, 202},
	{"PUT", "sys/leases/retry", `{"mount":"$mount"}`, 400},
	{"PUT", "sys/leases/reconcile", `{"mount":"$mount"}`, 400},
	{"GET", "sys/locks?prefix=$mount", "", 200},
	{"PUT", "sys/mounts/$mount/freeze", `{"reason":"a test"}`, 400},
	{"PUT", "sys/mounts/$mount/thaw", "", 400},
	{"DELETE", "sys/mounts/$mount", "", 204},
}

func TestANameInAnotherNamespaceFailsAChangeAndWarnsARead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, follower, _ := crowdedRig(t)
		defer r.Lead()()

		for _, c := range []struct{ from, mount, meant string }{
			{"", "shop/db", "shop"},
			{"", "shop/eu/db", "shop/eu"},
			{"shop", "eu/db", "shop/eu"},
			{"shop", "shop/db", "shop"}, // the full path from an alert, with the namespace already chosen
			{"blog", "shop/db", "shop"},
			{"", "nowhere/db", ""},
		} {
			for _, q := range requestsThatNameAMount {
				fill := strings.NewReplacer("$mount", c.mount).Replace
				for _, node := range []http.Handler{r.server.Handler(), follower} {
					what := fmt.Sprintf("%s %s %s in %q", q.method, fill(q.path), fill(q.body), c.from)
					got := ask(t, node, q.method, fill(q.path), lessortest.RootToken, fill(q.body), inNamespace(c.from))
					status := q.status
					if changes := q.method == "DELETE" || (q.method == "PUT" && q.path != "sys/leases/preview"); changes && c.meant != "" {
						status = 400
					}
					want(t, what, got, status)

					if meant := got.header.Get(client.OtherNamespaceHeader); meant != c.meant {
						t.Errorf("%s: got the namespace %q, want %q", what, meant, c.meant)
					}
					warnings := got.header.Values(client.WarningHeader)
					if c.meant != "" && (len(warnings) != 1 || !strings.Contains(warnings[0], "-namespace="+c.meant+",")) {
						t.Errorf("%s: got the warnings %q, want one with the flag", what, warnings)
					}
				}
			}
		}

		if living := r.Fake.Living(); len(living) != 4 {
			t.Errorf("%d credentials are left, want all 4: no revocation may reach into another namespace", len(living))
		}
	})
}

func TestAMountThatIsNamedLikeANamespaceIsNotMisdirected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _, _ := crowdedRig(t)
		want(t, "mount", r.root("POST", "blog/sys/mounts/shop/db", `{"type":"fake"}`), 204)

		for _, prefix := range []string{"shop", "shop/db", "shop/db/creds"} {
			got := r.root("PUT", "blog/sys/leases/revoke-prefix/"+prefix, "")
			if meant := got.header.Get(client.OtherNamespaceHeader); got.status != 202 {
				t.Errorf("%s: got %d %s, want 202", prefix, got.status, got.text)
			} else if meant != "" {
				t.Errorf("%s: got the namespace %q, want none", prefix, meant)
			}
		}
	})
}

// Teams name their mounts and auth methods after themselves, and their scripts remove them more than once.
func TestOnlyWhatExistsElsewhereMakesAnAuthMethodOrAFullPathMisdirected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _, _ := crowdedRig(t)
		for _, q := range []struct{ method, path, body, meant string }{
			{"GET", "sys/leases/search?auth=shop/token", "", "shop"},
			{"GET", "sys/leases/history?auth=shop/auth/token", "", "shop"},
			{"DELETE", "sys/auth/shop/token", "", "shop"},
			{"DELETE", "sys/auth/shop", "", ""},
			{"DELETE", "sys/auth/shop/gone", "", ""},
			{"DELETE", "shop/sys/mounts/shop", "", ""},
			{"DELETE", "blog/sys/mounts/shop/gone", "", ""},
			{"POST", "sys/mounts/shop/db", `{"type":"unknown"}`, ""},
			{"GET", "shop/sys/rotations?contains=shop", "", ""},
		} {
			if meant := r.root(q.method, q.path, q.body).header.Get(client.OtherNamespaceHeader); meant != q.meant {
				t.Errorf("%s %s: got the namespace %q, want %q", q.method, q.path, meant, q.meant)
			}
		}
	})
}

func TestTheIDOfALeaseThatIsNotBelowNamesItsNamespace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _, leases := crowdedRig(t)
		for _, c := range []struct{ from, of, meant string }{{"shop", "", "root"}, {"shop", "blog", "blog"}} {
			id := leases[c.of]
			body := `{"lease_id":"` + id + `"}`
			for _, q := range [][3]string{
				{"PUT", "sys/leases/revoke", body}, {"PUT", "sys/leases/revoke/" + id, ""}, {"PUT", "sys/leases/revoke?preview=true", body},
				{"PUT", "sys/leases/lookup", body}, {"PUT", "sys/leases/renew", body}, {"PUT", "sys/leases/retry", body},
				{"GET", "sys/leases/history/" + id, ""},
			} {
				got := r.root(q[0], q[1], q[2], inNamespace(c.from))
				if meant := got.header.Get(client.OtherNamespaceHeader); meant != c.meant {
					t.Errorf("%q in %q: got the namespace %q, want %q", q, c.from, meant, c.meant)
				}
			}

			got := r.root("PUT", "sys/leases/batch", batchBody(item("revoke", "lease_id", id)), inNamespace(c.from))
			if !strings.Contains(got.text, `"status":400`) {
				t.Errorf("a batch in %q: got %s, want its item refused", c.from, got.text)
			}
			want(t, "the lease afterwards", r.root("PUT", "sys/leases/lookup", body, inNamespace(c.of)), 200)
		}
	})
}

func TestT29_TheNamespaceOfATokenIsNamedToWhoMayAskThere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _, _ := crowdedRig(t)
		auth := r.root("POST", "shop/eu/auth/token/create", `{"ttl":"1h","policies":["default"]}`).object("auth")
		token, accessor := `{"token":"`+auth["client_token"].(string)+`"}`, `{"accessor":"`+auth["accessor"].(string)+`"}`

		const here = `path "*" { capabilities = ["update", "sudo"] }` + "\n"
		everywhere := r.policyToken("everywhere", here)
		elsewhere := r.policyToken("elsewhere", here+`path "shop/*" { capabilities = ["list"] }`)
		for path, body := range map[string]string{
			"auth/token/lookup": token, "auth/token/revoke": token, "auth/token/revoke-orphan": token, "auth/token/renew": token,
			"auth/token/lookup-accessor": accessor, "auth/token/revoke-accessor": accessor,
			"sys/leases/revoke-search": accessor, "sys/leases/preview": accessor,
		} {
			for _, from := range []string{"", "blog"} {
				if from == "" && strings.HasPrefix(path, "auth/token/") {
					continue // the token leads to its namespace
				}
				for caller, meant := range map[string]string{everywhere: "shop/eu", elsewhere: ""} {
					if got := r.call("PUT", path, caller, body, inNamespace(from)); got.header.Get(client.OtherNamespaceHeader) != meant {
						t.Errorf("%s in %q: got %d %v, want the namespace %q", path, from, got.status, got.header, meant)
					}
				}
			}
		}
		want(t, "the token afterwards", r.root("PUT", "shop/eu/auth/token/lookup", token), 200)
	})
}

// TestT29_AChildIsNamedOnlyToACallerWhoMaySeeIt: anybody else gets the same response as for a name that does not exist.
func TestT29_AChildIsNamedOnlyToACallerWhoMaySeeIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _, leases := crowdedRig(t)
		const leaseRules = `path "sys/leases/*" { capabilities = ["read", "list", "update", "sudo"] }` + "\n"

		for i, c := range []struct {
			rule string
			sees []string
		}{
			{"", nil},
			{`path "blog/db/creds/app" { capabilities = ["read"] }`, []string{"blog"}},
			{`path "sys/namespaces" { capabilities = ["list"] }`, []string{"blog", "shop"}},
		} {
			token := r.policyToken(fmt.Sprint("operator", i), leaseRules+c.rule)
			for _, ns := range []string{"blog", "shop"} {
				for _, got := range []reply{
					r.call("PUT", "sys/leases/revoke-prefix/"+ns+"/db", token, ""),
					r.call("GET", "sys/leases/search?display_name=nobody", token, ""),
				} {
					if named := strings.Contains(fmt.Sprint(got.header), ns); named != slices.Contains(c.sees, ns) {
						t.Errorf("with the rule %q, %s is named: %v: %v", c.rule, ns, named, got.header)
					}
					if got.header.Get(client.OtherNamespaceHeader) == "" && notCovered(got) == "" {
						t.Errorf("with the rule %q, nothing says that there is more than was searched: %v", c.rule, got.header)
					}
				}
			}
		}

		lister := r.policyToken("lister", `path "sys/namespaces" { capabilities = ["list"] }`)
		if got := notCovered(r.call("GET", "sys/leases/history", lister, "")); !strings.HasSuffix(got, "such as blog, shop: add -all-namespaces") {
			t.Errorf("who may list only the children is told %q", got)
		}

		// A tenant learns nothing of its siblings, whatever it may do.
		want(t, "policy", r.root("PUT", "shop/sys/policies/acl/all", `{"policy":"path \"*\" { capabilities = [\"update\", \"sudo\"] }"}`), 204)
		tenant := r.root("POST", "shop/auth/token/create", `{"policies":["all"],"ttl":"1h"}`).object("auth")["client_token"].(string)
		for path, status := range map[string]int{"revoke-prefix/blog/db": 202, "revoke/" + leases["blog"]: 403} {
			if got := r.call("PUT", "shop/sys/leases/"+path, tenant, ""); got.status != status {
				t.Errorf("%s by a tenant: got %d %s, want %d", path, got.status, got.text, status)
			} else if strings.Contains(fmt.Sprint(got.header), "blog") {
				t.Errorf("%s by a tenant: got %v, want nothing of blog", path, got.header)
			}
		}
	})
}

func TestAnEmptyResultSaysThatNamespacesBelowWereNotSearched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _, _ := crowdedRig(t)
		for _, q := range [][3]string{
			{"GET", "sys/leases/search?status=ended", ""},
			{"GET", "sys/leases/preview?display_name=nobody", ""},
			{"PUT", "sys/leases/revoke-search", `{"display_name":"nobody"}`},
			{"PUT", "sys/leases/revoke-prefix/db/creds/none", ""},
			{"LIST", "sys/leases/lookup/db/creds/none", ""},
			{"GET", "sys/leases?type=irrevocable", ""},
			{"GET", "sys/leases/history", ""},
			{"PUT", "sys/leases/retry", `{"mount":"db"}`},
		} {
			for from, below := range map[string]string{"": "such as blog, shop, shop/eu", "shop": "such as shop/eu", "blog": ""} {
				got := notCovered(r.root(q[0], q[1], q[2], inNamespace(from)))
				if !strings.HasSuffix(strings.TrimSuffix(got, ": "+client.AddAllNamespaces), below) {
					t.Errorf("%q in %q: got %q, want the end %q", q, from, got, below)
				} else if (below == "") != (got == "") {
					t.Errorf("%q in %q: got %q, want no note", q, from, got)
				}
			}
		}

		for _, path := range []string{"sys/leases/search?mount=db", "sys/leases/stats", "sys/leases/stats?by=role"} {
			if got := notCovered(r.root("GET", path, "")); !strings.HasSuffix(got, client.AddAllNamespaces) {
				t.Errorf("%s, which finds leases: got %q", path, got)
			}
		}

		for _, path := range []string{"sys/leases/search?mount=db" + withChildren, "sys/leases?type=irrevocable" + withChildren} {
			if got := notCovered(r.root("GET", path, "")); got != "" {
				t.Errorf("%s: got %q, want nothing", path, got)
			}
		}
	})
}

func TestSuggestedCommandsHaveTheNamespaceOfTheRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _, _ := crowdedRig(t)
		for path, hint := range map[string]string{
			"none/creds/app":         `"leasehold secrets enable"`,
			"shop/eu/none/creds/app": `"leasehold secrets enable -namespace=shop/eu"`,
			"shop/db/cred/app":       "db/creds/{path} (in the namespace shop/)",
			"shop/sys/ha-status":     "only in the root namespace: use -namespace=root",
		} {
			if got := r.root("GET", path, "").header.Get(client.HintHeader); !strings.Contains(got, hint) {
				t.Errorf("%s: got the hint %q, want %s", path, got, hint)
			}
		}

		if hint := r.root("GET", "none/a", "", inNamespace("root")).header.Get(client.HintHeader); !strings.Contains(hint, "-namespace=root") {
			t.Errorf("with the root namespace in the header: got the hint %q", hint)
		}

		got := r.root("PUT", "sys/policies/acl/typo", `{"policy":"path \"none/*\" { capabilities = [\"read\"] }"}`, inNamespace("blog"))
		if warning := got.header.Get(client.WarningHeader); !strings.Contains(warning, `"leasehold secrets list -namespace=blog"`) {
			t.Errorf("got the warning %q, want the namespace in its command", warning)
		}
	})
}
