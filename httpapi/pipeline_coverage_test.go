package httpapi_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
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
	{"PUT", "sys/leases/revoke/$mount", "", 202},
	{"PUT", "sys/leases/revoke-search", `{"prefix":"$mount"}`, 202},
	{"PUT", "sys/leases/revoke-search?mount=$mount", "", 400},
	{"PUT", "sys/leases/preview", `{"prefix":"$mount"}`, 200},
	{"GET", "sys/leases/search?status=ended&prefix=$mount", "", 200},
	{"GET", "sys/leases/search?format=csv&prefix=/$mount", "", 200},
	{"GET", "sys/leases/search?mount=$mount", "", 400},
	{"GET", "sys/leases/search?auth=$mount", "", 400},
	{"LIST", "sys/leases/lookup/$mount", "", 404},
	{"GET", "sys/leases/stats?prefix=$mount", "", 200},
	{"GET", "sys/leases/history?mount=$mount", "", 200},
	{"PUT", "sys/leases/retry", `{"prefix":"$mount"}`, 202},
	{"PUT", "sys/leases/retry", `{"mount":"$mount"}`, 400},
	{"PUT", "sys/leases/reconcile", `{"mount":"$mount"}`, 400},
	{"GET", "sys/locks?prefix=$mount", "", 200},
	{"GET", "sys/rotations?contains=$mount", "", 200},
	{"PUT", "sys/mounts/$mount/freeze", `{"reason":"a test"}`, 400},
	{"PUT", "sys/mounts/$mount/thaw", "", 400},
	{"DELETE", "sys/mounts/$mount", "", 204},
	{"DELETE", "sys/auth/$mount", "", 204},
}

func TestANameInAnotherNamespaceKeepsItsStatusAndWarns(t *testing.T) {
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
					want(t, what, got, q.status)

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
			if meant := got.header.Get(client.OtherNamespaceHeader); got.status != 202 || meant != "" {
				t.Errorf("%s: got %d and the namespace %q, want 202 and none", prefix, got.status, meant)
			}
		}
	})
}

func TestTheIDOfALeaseInAnotherNamespaceNamesIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _, leases := crowdedRig(t)
		for _, c := range []struct{ from, of, meant string }{{"", "shop/eu", "shop/eu"}, {"shop", "", "root"}, {"shop", "blog", "blog"}} {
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
			if !strings.Contains(got.text, "-namespace="+c.meant) {
				t.Errorf("a batch in %q: got %s, want a warning that names %s", c.from, got.text, c.meant)
			}
			want(t, "the lease afterwards", r.root("PUT", "sys/leases/lookup", body, inNamespace(c.of)), 200)
		}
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
					r.call("PUT", "sys/leases/revoke/"+leases[ns], token, ""),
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

		// A tenant learns nothing of its siblings, whatever it may do.
		want(t, "policy", r.root("PUT", "shop/sys/policies/acl/all", `{"policy":"path \"*\" { capabilities = [\"update\", \"sudo\"] }"}`), 204)
		tenant := r.root("POST", "shop/auth/token/create", `{"policies":["all"],"ttl":"1h"}`).object("auth")["client_token"].(string)
		for _, path := range []string{"revoke-prefix/blog/db", "revoke/" + leases["blog"]} {
			if got := r.call("PUT", "shop/sys/leases/"+path, tenant, ""); got.status != 202 || strings.Contains(fmt.Sprint(got.header), "blog") {
				t.Errorf("%s by a tenant: got %d %v", path, got.status, got.header)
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
			{"PUT", "auth/token/revoke-accessor", `{"accessor":"unknown"}`},
		} {
			for from, below := range map[string]string{"": "such as blog, shop, shop/eu", "shop": "such as shop/eu", "blog": ""} {
				got := notCovered(r.root(q[0], q[1], q[2], inNamespace(from)))
				if !strings.HasSuffix(got, below) || (below == "") != (got == "") {
					t.Errorf("%q in %q: got %q, want the end %q", q, from, got, below)
				}
			}
		}

		for _, path := range []string{"sys/leases/search?mount=db", "sys/leases?type=irrevocable&include_child_namespaces=true"} {
			if got := notCovered(r.root("GET", path, "")); got != "" {
				t.Errorf("%s: got %q, want nothing", path, got)
			}
		}
	})
}

// TestACheckCoversWhatEndedWithAToken: a token's leases in a namespace below, and those of its children, end with it. The token is gone
// at once, so no search for it finds them while they wait for their target.
func TestACheckCoversWhatEndedWithAToken(t *testing.T) {
	const byName = `"display_name":"token-carol"`
	for name, revoke := range map[string][2]string{
		"by search":   {"sys/leases/revoke-search", `{` + byName + `}`},
		"by accessor": {"auth/token/revoke-accessor", `{"accessor":"$accessor"}`},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, _, _ := crowdedRig(t)
				r.policyToken("people", `path "shop/db/creds/app" { capabilities = ["read"] }
path "auth/token/create" { capabilities = ["update"] }`)
				arrive := func(parent, name string) (token, accessor string) {
					auth := r.call("POST", "auth/token/create", parent, `{"ttl":"1h","policies":["people"],"display_name":"`+name+`"}`).object("auth")
					token = auth["client_token"].(string)
					want(t, "a lease of "+name, r.call("GET", "shop/db/creds/app", token, ""), 200)
					return token, auth["accessor"].(string)
				}
				carol, accessor := arrive(lessortest.RootToken, "carol")
				arrive(carol, "service")
				arrive(lessortest.RootToken, "dave")

				preview := r.root("PUT", "sys/leases/preview", `{`+byName+`}`)
				if !strings.Contains(preview.text, `{"key":"db/","namespace":"shop/","total":2`) {
					t.Errorf("the preview does not say that the mount is in shop: %s", preview.text)
				}

				heal := r.Fake.Inject(fake.Fault{Action: fake.Destroy})
				r.root("PUT", revoke[0], strings.ReplaceAll(revoke[1], "$accessor", accessor))
				r.Settle()

				// A search for the name cannot know the child of a token that was revoked by something else. It does find her own lease.
				checks := map[string]string{`{` + byName + `}`: "2"}
				if name == "by accessor" {
					checks = map[string]string{`{` + byName + `}`: "1", `{"accessor":"` + accessor + `"}`: "2"}
				}
				checks[`{"display_name":"token-dave"}`] = "<nil>"
				checks[`{"prefix":"db"}`] = "<nil>"
				for criteria, undestroyed := range checks {
					if got := r.root("PUT", "sys/leases/preview", criteria); fmt.Sprint(got.data()["undestroyed"]) != undestroyed {
						t.Errorf("the preview of %s: got %s, want %s undestroyed", criteria, got.text, undestroyed)
					}
				}

				const where = `"leasehold lease search -namespace=shop -status=ended"`
				if got := notCovered(r.root("GET", "sys/leases/search?status=ended&display_name=token-carol", "")); !strings.Contains(got, where) {
					t.Errorf("the search says %q, want %s", got, where)
				}

				stop := r.Lead()
				again := r.root("PUT", "sys/leases/revoke-search", `{`+byName+`,"sync":true}`)
				stop()
				if again.status != 400 || !strings.Contains(again.header.Get(client.HintHeader), where) {
					t.Errorf("the repeated revocation: got %d %v, want 400 with %s", again.status, again.header, where)
				}

				heal()
				r.Clock.Advance(time.Minute)
				r.Settle()
				if got := r.root("PUT", "sys/leases/preview", `{`+byName+`}`); got.data()["undestroyed"] != nil || got.body["warnings"] != nil {
					t.Errorf("after the destruction, the preview is %s", got.text)
				}
				defer r.Lead()()
				want(t, "the last revocation", r.root("PUT", "sys/leases/revoke-search", `{`+byName+`,"sync":true}`), 204)
				if living := r.Fake.Living(); len(living) != 5 {
					t.Errorf("%d credentials are left, want the neighbours' 4 and dave's", len(living))
				}
			})
		})
	}
}

// The search for leftovers takes several steps if others have many.
func TestLeftoversAreFoundBehindThoseOfOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _, _ := crowdedRig(t)
		r.Fake.Inject(fake.Fault{Action: fake.Destroy})
		for _, name := range []string{"dave", "carol"} {
			token := r.root("POST", "auth/token/create", `{"ttl":"1h","display_name":"`+name+`"}`).object("auth")["client_token"].(string)
			for range 3 {
				want(t, "a lease", r.call("GET", "shop/db/creds/app", token, ""), 200)
			}
			want(t, "revoke", r.call("PUT", "auth/token/revoke-self", token, ""), 204)
		}
		r.Settle()

		for step := 2; step < 10; step++ {
			search := fsm.LeftoverSearch{Criteria: lease.Criteria{DisplayName: "token-carol"}, Step: step}
			found := 0
			for more := true; more; {
				r.State.Read(func(v *fsm.View) { more = v.Leftovers(&search, func(*lease.Lease) { found++ }) })
			}
			if found != 3 {
				t.Errorf("in steps of %d: got %d leftovers, want 3", step, found)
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
			"shop/sys/ha-status":     "only in the root namespace: use -namespace=root",
		} {
			if got := r.root("GET", path, "").header.Get(client.HintHeader); !strings.Contains(got, hint) {
				t.Errorf("%s: got the hint %q, want %s", path, got, hint)
			}
		}

		got := r.root("PUT", "sys/policies/acl/typo", `{"policy":"path \"none/*\" { capabilities = [\"read\"] }"}`, inNamespace("blog"))
		if warning := got.header.Get(client.WarningHeader); !strings.Contains(warning, `"leasehold secrets list -namespace=blog"`) {
			t.Errorf("got the warning %q, want the namespace in its command", warning)
		}
	})
}
