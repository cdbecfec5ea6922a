//go:build !race

// Thousands of requests follow one another here, which takes too long with the race detector.

package httpapi_test

import (
	"strings"
	"testing"
	"testing/synctest"
)

// TestT4_NothingIsFoundFromAnotherNamespace asks each namespace for all resources of the others, with all methods and
// aliases. The responses must be those for a resource that never existed, and nothing may change.
func TestT4_NothingIsFoundFromAnotherNamespace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, tenants := tenancy(t)
		for path, n := range tenants {
			want(t, "a role", r.root("POST", "auth/token/roles/"+n.role, `{"allowed_policies":"admin"}`, inNamespace(path)), 204)
		}
		r.Settle()
		stop := r.Lead() // some of the responses wait for jobs
		r.findAtHome(tenants["a/"])
		before := r.inventory()
		asked := 0
		for _, home := range tenants {
			for _, from := range tenants {
				if from == home {
					continue
				}
				for what, name := range home.names() {
					for _, q := range questions[what] {
						for who, token := range map[string]string{
							"the administrator": from.admin, "its root": from.owner, "the root token": "root",
							"the cluster's administrator": tenants[""].admin, "a parent's administrator": tenants[parents[from.path]].admin,
						} {
							ask := func(name string) string {
								path, body := strings.ReplaceAll(q.path, "V", name), strings.ReplaceAll(q.body, "V", name)
								return r.call(q.method, path, token, body, inNamespace(from.path)).seen(name)
							}
							there, never := ask(name[0]), ask(name[1])
							if there != never {
								t.Errorf("%s %s for a %s of %q, by %s of %q:\ngot  %s\nwant %s",
									q.method, q.path, what, home.path, who, from.path, there, never)
							}
							asked++
						}
					}
				}
				if r.inventory() != before {
					t.Fatalf("something was changed from %q", from.path)
				}
			}
		}
		stop()
		r.Settle()
		if r.inventory() != before {
			t.Error("something was changed once the jobs were done")
		}
		t.Logf("%d questions", asked)
	})
}
