package httpapi_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/kv"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// multi returns text in the format of Vault's error for a caller with a valid token but without permission.
func multi(text string) string { return "1 error occurred:\n\t* " + text + "\n\n" }

// sample returns a path that a row of the route table serves.
func sample(row httpapi.Row) string {
	for pattern, rest := range map[string]string{
		"sys/mounts/*/tune": "locks", "sys/mounts/*": "new", "sys/auth/*/tune": "token", "sys/auth/*": "new",
		"sys/namespaces/*": "team", "sys/policies/acl/*": "app", "sys/policy/*": "app", "sys/leases/jobs/*": "1",
		"auth/token/create/*": "ci", "auth/token/roles/*": "ci",
	} {
		if row.Path == pattern {
			return strings.Replace(row.Path, "*", rest, 1)
		}
	}
	return strings.Replace(row.Path, "*", "locks/a/x", 1)
}

// isDenied distinguishes a refusal by access control from other 403 responses.
func isDenied(a reply) bool {
	list := a.errors()
	return a.status == http.StatusForbidden && len(list) > 0 && strings.Contains(list[0], "permission denied")
}

func TestEveryRouteIsDocumented(t *testing.T) {
	pages, err := filepath.Glob("../docs/reference/api/*.md")
	if err != nil {
		t.Fatal(err)
	}

	var text []byte
	for _, name := range append(pages, "../docs/reference/api.md") {
		page, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		text = append(text, page...)
	}

	for _, row := range httpapi.Rows() {
		shown := row.Path
		for pattern, name := range map[string]string{
			"sys/mounts/*/tune": "sys/mounts/:path/tune", "sys/mounts/*/freeze": "sys/mounts/:path/freeze",
			"sys/mounts/*/thaw": "sys/mounts/:path/thaw", "sys/remount/status/*": "sys/remount/status/:id",
			"sys/mounts/*": "sys/mounts/:path", "sys/internal/ui/mounts/*": "sys/internal/ui/mounts/:path",
			"sys/quotas/lease-count/*": "sys/quotas/lease-count/:name", "sys/quotas/rate-limit/*": "sys/quotas/rate-limit/:name",
			"sys/locks/break/*": "sys/locks/break/:path", "sys/audit/*": "sys/audit/:path", "sys/audit-hash/*": "sys/audit-hash/:path",
			"sys/auth/*/tune": "sys/auth/:path/tune", "sys/auth/*": "sys/auth/:path", "sys/namespaces/*": "sys/namespaces/:path",
			"sys/policies/acl/*": "sys/policies/acl/:name", "sys/policy/*": "sys/policy/:name", "sys/leases/jobs/*": "sys/leases/jobs/:id",
			"sys/policies/password/*":          "sys/policies/password/:name",
			"sys/policies/password/*/generate": "sys/policies/password/:name/generate",
			"sys/pprof/*":                      "sys/pprof/:name",
			"sys/quotas/storage/*":             "sys/quotas/storage/:name",
			"auth/token/create/*":              "auth/token/create/:name", "auth/token/roles/*": "auth/token/roles/:name",
		} {
			if shown == pattern {
				shown = name
			}
		}

		if rest, ok := strings.CutSuffix(shown, "/*"); ok {
			name := ":lease_id"
			if strings.Contains(rest, "prefix") || strings.Contains(rest, "force") || strings.HasSuffix(rest, "lookup") {
				name = ":prefix"
			}
			shown = rest + "/" + name
		}

		if !strings.Contains(string(text), "`"+shown+"`") {
			t.Errorf("neither docs/reference/api.md nor a page in docs/reference/api names `%s`", shown)
		}
		if row.Help == "" {
			t.Errorf("%s %s has no help text", row.Method, row.Path)
		}
	}
}

func TestT5_UnknownPathsAndVerbsAreToldOnlyToThoseWhoMayKnow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		none := r.policyToken("none", `path "x" { capabilities = ["read"] }`)

		for _, c := range []struct {
			method, path string
			status       int
			text         string
		}{
			{"GET", "sys/nothing", 404, multi("unsupported path")},
			{"GET", "sys/leases/", 404, multi("unsupported path")},
			{"LIST", "sys/leases", 404, multi("unsupported path")},
			{"POST", "sys/leases/revoke-prefix", 404, multi("unsupported path")},
			{"POST", "sys/leases/lookup/a/b", 405, multi("unsupported operation")},
			{"GET", "sys/leases/renew", 405, multi("unsupported operation")},
			{"DELETE", "sys/leases/revoke/a/b", 405, multi("unsupported operation")},
			{"HEAD", "sys/leases/lookup", 405, ""},
			{"POST", "sys/leases/count", 405, multi("unsupported operation")},
			{"POST", "sys/leases", 405, multi("unsupported operation")},
			{"SCAN", "sys/leases/lookup", 405, multi("unsupported operation")},
			{"GET", "auth/token/nothing", 404, multi("unsupported path")},
			{"GET", "nope/x", 404, `no handler for route "nope/x". route entry not found.`},
		} {
			name := c.method + " " + c.path
			want(t, name+" without a token", r.call(c.method, c.path, "", ""), 403)
			want(t, name+" without a policy", r.call(c.method, c.path, none, ""), 403)

			got := r.root(c.method, c.path, "")
			if c.text == "" {
				want(t, name, got, c.status)
			} else {
				want(t, name, got, c.status, c.text)
			}
		}
	})
}

// TestT2_OneAnswerForEveryBadToken checks that missing, malformed, unknown, expired and revoked tokens give the same response.
func TestT2_OneAnswerForEveryBadToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		expired := r.NewToken(r.Root(), tokens.Request{Policies: []string{"default"}, TTL: time.Minute}).Bearer
		revoked := r.NewToken(r.Root(), tokens.Request{Policies: []string{"default"}, TTL: time.Hour}).Bearer
		want(t, "revoke", r.root("POST", "auth/token/revoke", `{"token":"`+revoked+`"}`), 204)
		r.Clock.Advance(2 * time.Minute)
		texts := map[string]bool{}
		for _, token := range []string{"", "x", "lhs.unknown", expired, revoked, strings.Repeat("a", 4000)} {
			got := r.call("GET", "auth/token/lookup-self", token, "")
			want(t, token, got, 403, "permission denied", "invalid token")

			// Only the lack of a token is named, which the caller knows.
			if token == "" {
				got.text = got.withoutHint()
			}
			texts[got.text] = true
		}
		if len(texts) != 1 {
			t.Errorf("got %d different answers, want one: %v", len(texts), texts)
		}
	})
}

func TestBearerHeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		for _, c := range []struct {
			vault, authorization string
			status               int
		}{
			{"", "Bearer root", 200}, {"", "bearer root", 403}, {"", "root", 403},
			{"root", "Bearer wrong", 200}, {"wrong", "Bearer root", 403},
			{"", "Bearer  root ", 200}, {"", "Basic dTpw", 403},
		} {
			got := r.call("GET", "auth/token/lookup-self", c.vault, "", header("Authorization", c.authorization))
			want(t, fmt.Sprint(c), got, c.status)
		}
		beside := func(r *http.Request) { r.Header["Authorization"] = []string{"Basic dTpw", "Bearer root"} }
		want(t, "beside a login to a proxy", r.call("GET", "auth/token/lookup-self", "", "", beside), 200)
	})
}

// TestT4_TheLeaseThatIsActedOnIsAuthorized checks that a policy for one lease's path cannot be used for another lease,
// wherever the request names it.
func TestT4_TheLeaseThatIsActedOnIsAuthorized(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.Enable("locks/", "lease", lease.MountConfig{})
		mine, other := r.issue("locks/mine", "root", ""), r.issue("locks/other", "root", "")

		for _, verb := range []string{"renew", "revoke"} {
			for _, base := range []string{"sys/leases/" + verb, "sys/" + verb} {
				token := r.policyToken(verb, fmt.Sprintf("path %q { capabilities = [\"update\"] }", "sys/leases/"+verb+"/"+mine))
				escaped := strings.ReplaceAll(other, "/", "%2F")
				for what, c := range map[string][2]string{
					"by path":                {base + "/" + other, ""},
					"by body over path":      {base + "/" + mine, `{"lease_id":"` + other + `"}`},
					"by body":                {base, `{"lease_id":"` + other + `"}`},
					"by form over path":      {base + "/" + mine, "lease_id=" + other},
					"percent-encoded":        {base + "/" + escaped, ""},
					"a lease that is not":    {base + "/locks/other/none", ""},
					"upper case":             {base + "/" + strings.ToUpper(mine), ""},
					"encoded twice":          {base + "/" + strings.ReplaceAll(other, "/", "%252F"), ""},
					"a body that only looks": {base + "/" + other, `{"lease_id":""}`},
				} {
					got := r.call("PUT", c[0], token, c[1], header("Content-Type", "application/x-www-form-urlencoded"))
					if !isDenied(got) {
						t.Errorf("%s %s: got %d %s, want it denied", base, what, got.status, got.text)
					}
				}

				if got := r.call("PUT", base+"/"+mine, token, ""); isDenied(got) {
					t.Errorf("%s of the lease in the rule: got %s, want it allowed", base, got.text)
				}
				if got := r.call("PUT", base+"/"+mine+"/", token, ""); got.status != 400 {
					t.Errorf("%s with a slash at the end: got %d, want 400", base, got.status)
				}
			}
		}

		switch l := r.Lease(other); {
		case l == nil:
			t.Error("the other lease is gone")
		case l.Ending != nil:
			t.Errorf("the other lease was revoked: %+v", l)
		case l.LastRenewal != 0:
			t.Errorf("the other lease was renewed: %+v", l)
		}
	})
}

func TestT4_OldAliasesAreNoWayRoundADeny(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.Enable("locks/", "lease", lease.MountConfig{})
		id := r.issue("locks/a", "root", "")
		r.Lead()

		grant := `path "sys/*" { capabilities = ["update", "sudo"] }` + "\n"
		for _, c := range []struct{ deny, path, body string }{
			{"sys/leases/revoke/*", "sys/revoke/" + id, ""},
			{"sys/leases/revoke", "sys/revoke", `{"lease_id":"` + id + `"}`},
			{"sys/leases/revoke-prefix/*", "sys/revoke-prefix/locks", ""},
			{"sys/leases/revoke-force/*", "sys/revoke-force/locks/", ""},
			{"sys/revoke/*", "sys/revoke/" + id, ""},
		} {
			token := r.policyToken("p", grant+fmt.Sprintf("path %q { capabilities = [\"deny\"] }", c.deny))
			if got := r.call("PUT", c.path, token, c.body); !isDenied(got) {
				t.Errorf("%s with a deny on %s: got %d %s, want it denied", c.path, c.deny, got.status, got.text)
			}
			want(t, "revoke", r.root("POST", "auth/token/revoke", `{"token":"`+token+`"}`), 204)
		}
	})
}

// TestT29_OwnLeasesOnly checks that with lease_scope "own" a token can only use its own leases and those of its
// descendants. For all other leases the response is that of an unknown lease, whether or not they exist. Clients get a new
// secret after that response, but not after a denial.
func TestT29_OwnLeasesOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.Enable("locks/", "lease", lease.MountConfig{})
		issue := `path "locks/*" { capabilities = ["update"] }` + "\n" + `path "auth/token/create" { capabilities = ["update"] }`
		if err := r.Policies.Put(t.Context(), "", "issue", issue); err != nil {
			t.Fatal(err)
		}
		mine := r.NewToken(r.Root(), tokens.Request{Policies: []string{"issue", "default"}, TTL: time.Hour})
		child := r.NewToken(mine.Token, tokens.Request{Policies: []string{"issue", "default"}, TTL: time.Hour})
		stranger := r.NewToken(r.Root(), tokens.Request{Policies: []string{"issue", "default"}, TTL: time.Hour})

		ids := map[string]string{
			"own": r.issue("locks/a", mine.Bearer, ""), "the child's": r.issue("locks/a", child.Bearer, ""),
			"a stranger's": r.issue("locks/a", stranger.Bearer, ""),
			"root's":       r.issue("locks/a", "root", ""), "no lease": "locks/a/none", "odd": "../x",
			"its own token's": mine.Lease.ID, "the stranger's token's": stranger.Lease.ID,
		}
		allowed := []string{"own", "the child's", "its own token's"}

		for path, text := range map[string]string{
			"sys/leases/lookup": "invalid lease", "sys/leases/renew": "lease not found", "sys/renew": "lease not found",
		} {
			texts := map[string]bool{}
			for what, id := range ids {
				got := r.call("PUT", path, mine.Bearer, `{"lease_id":"`+id+`"}`)
				if slices.Contains(allowed, what) {
					if isDenied(got) {
						t.Errorf("%s of %s: got %d %s, want it allowed", path, what, got.status, got.text)
					}
					continue
				}
				want(t, path+" of "+what, got, 400, text)
				texts[got.text] = true
			}
			if len(texts) != 1 {
				t.Errorf("%s: got %d different refusals, want one: %v", path, len(texts), texts)
			}
		}

		// The child cannot use leases of its parent.
		want(t, "lookup by the child",
			r.call("PUT", "sys/leases/lookup", child.Bearer, `{"lease_id":"`+ids["own"]+`"}`), 400, "invalid lease")

		// A rule with lease_scope grants nothing on a path that does not act on a single lease.
		scoped := r.policyToken("scoped", `path "sys/leases/tidy" {
		capabilities = ["update"]
		lease_scope = "own"
	}`)
		want(t, "tidy with a scoped rule", r.call("PUT", "sys/leases/tidy", scoped, ""), 403)
	})
}

// TestT29_WritesDoNotTellWhatIsThere checks that a caller who may neither create nor update gets the same error whether or
// not a value exists. A caller with one of the two permissions can find out, as in Vault, because that is their purpose.
func TestT29_WritesDoNotTellWhatIsThere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWith(t, lessortest.Options{Backends: []backend.Backend{kv.New()}})
		r.Enable("secret/", "kv", lease.MountConfig{})
		want(t, "a value", r.root("POST", "secret/x1", `{"a":1}`), 204)

		for caps, differ := range map[string]bool{
			"": false, `"read", "list", "delete", "sudo"`: false, `"deny"`: false,
			`"create"`: true, `"update"`: true, `"create", "update"`: false,
		} {
			rules := `path "other" { capabilities = ["update"] }`
			if caps != "" {
				rules = `path "secret/*" { capabilities = [` + caps + `] }`
			}
			token := r.policyToken("p", rules)
			there, none := r.call("POST", "secret/x1", token, "{}"), r.call("POST", "secret/x2", token, "{}") // both refused
			if same := there.seen("x1") == none.seen("x2"); same == differ {
				t.Errorf("with [%s]: got %s and %s, want them to differ: %t", caps, there.text, none.text, differ)
			}
		}

		// A rule that forbids the parameters does so in both cases.
		token := r.policyToken("p", `path "secret/*" {
		capabilities = ["create"]
		denied_parameters = { "a" = [] }
	}`)
		there, none := r.call("POST", "secret/x1", token, `{"a":2}`), r.call("POST", "secret/x2", token, `{"a":2}`)
		if !isDenied(there) {
			t.Errorf("with a denied parameter: got %d %s, want it denied", there.status, there.text)
		}
		if there.seen("x1") != none.seen("x2") {
			t.Errorf("with a denied parameter: got %s and %s, want the same denial", there.text, none.text)
		}
	})
}

func TestPolicyChangesCountAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		token := r.policyToken("p", `path "sys/mounts" { capabilities = ["read"] }`)
		want(t, "before", r.call("GET", "sys/mounts", token, ""), 200)
		want(t, "write", r.root("PUT", "sys/policies/acl/p", `{"policy":"path \"x\" {\n capabilities = [\"read\"]\n}"}`), 204)
		want(t, "after", r.call("GET", "sys/mounts", token, ""), 403)
		want(t, "delete", r.root("DELETE", "sys/policies/acl/p", ""), 204)
		want(t, "after it was deleted", r.call("GET", "x", token, ""), 403)
	})
}

func TestLimitedUseTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		token := r.NewToken(r.Root(), tokens.Request{Policies: []string{"root"}, TTL: time.Hour, NumUses: 2}).Bearer
		want(t, "first use", r.call("GET", "sys/mounts", token, ""), 200)
		if got := r.call("GET", "auth/token/lookup-self", token, ""); got.status != 200 {
			t.Errorf("the last use: got %d %s, want 200", got.status, got.text)
		}
		want(t, "one use too many", r.call("GET", "sys/mounts", token, ""), 403, "permission denied")
		r.Settle()
		if r.Token(token) != nil {
			t.Error("the spent token is still there")
		}
	})
}

// TestARefusedLastUseEndsWhatTheTokenLeased checks that a refused request also consumes the last use, so that the token and
// its leases end at once.
func TestARefusedLastUseEndsWhatTheTokenLeased(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.Enable("locks/", "lease", lease.MountConfig{})
		want(t, "policy",
			r.root("PUT", "sys/policies/acl/locker", `{"policy":"path \"locks/*\" { capabilities = [\"create\", \"update\"] }"}`), 204)
		token := r.NewToken(r.Root(), tokens.Request{Policies: []string{"locker"}, TTL: time.Hour, NumUses: 2}).Bearer
		id := r.issue("locks/a", token, "")
		want(t, "the last use", r.call("GET", "sys/mounts", token, ""), 403)
		r.Settle()
		if le := r.Lease(id); le != nil {
			t.Errorf("the lease is still there: %+v", le)
		}
		if r.Token(token) != nil {
			t.Error("the spent token is still there")
		}
	})
}

// TestALastUseLeasesNothing checks that the last use of a token cannot create a lease, because that would be revoked with
// the token.
func TestALastUseLeasesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.Enable("locks/", "lease", lease.MountConfig{})
		r.Enable("db/", "fake", lease.MountConfig{})
		for _, c := range [][2]string{{"POST", "locks/a"}, {"GET", "db/creds/r"}} {
			token := r.NewToken(r.Root(), tokens.Request{Policies: []string{"root"}, TTL: time.Hour, NumUses: 2}).Bearer
			want(t, "the use before the last", r.call(c[0], c[1], token, ""), 200)
			got := r.call(c[0], c[1], token, "")
			want(t, "the last use", got, 400)
			if !strings.HasPrefix(strings.Join(got.errors(), ""), "Secret cannot be returned; token had one use left") {
				t.Errorf("%s: got %s", c[1], got.text)
			}
			want(t, "one use too many", r.call(c[0], c[1], token, ""), 403, "permission denied")
		}
	})
}

func TestNamespaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.namespace("abc12", "team/")
		r.Enable("locks/", "lease", lease.MountConfig{})
		id := r.issue("locks/a", "root", "")
		in := header("X-Vault-Namespace", "team")

		want(t, "unknown namespace", r.root("GET", "sys/mounts", "", header("X-Vault-Namespace", "nope")), 404, "namespace not found")
		want(t, "unknown namespace without a token", r.call("GET", "sys/mounts", "", "", header("X-Vault-Namespace", "nope")), 403)

		got := r.root("GET", "sys/mounts", "", in)
		want(t, "its mounts", got, 200)
		if h := got.header.Get("X-Vault-Namespace"); h != "team/" {
			t.Errorf("got namespace %q, want team/", h)
		}
		if got.data()["locks/"] != nil {
			t.Errorf("got the mounts %v, want none of the root's", got.data())
		}

		for _, path := range []string{"lookup", "renew", "revoke"} {
			want(t, path+" of a lease in another namespace", r.root("PUT", "sys/leases/"+path, `{"lease_id":"`+id+`"}`, in), 400)
		}
		if l := r.Lease(id); l == nil {
			t.Error("the lease of the root namespace is gone after a revocation from a child namespace")
		} else if l.Ending != nil {
			t.Error("the lease of the root namespace was revoked from a child namespace")
		}

		inner := r.NewToken(r.Root(), tokens.Request{Namespace: "abc12", Policies: []string{"default"}, TTL: time.Hour}).Bearer
		want(t, "a child's token in the root", r.call("GET", "sys/internal/ui/resultant-acl", inner, ""), 403)
		want(t, "a child's token in the root about itself", r.call("GET", "auth/token/lookup-self", inner, ""), 200)
		want(t, "a child's token at home", r.call("GET", "auth/token/lookup-self", inner, "", in), 200)
	})
}
