package httpapi_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
)

// TestPreview checks what a preview says, and that the parameter preview revokes nothing wherever it is set, in query or body.
func TestPreview(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, ids := newSearchRig(t)

		got := r.root("GET", "sys/leases/preview?auth=approle", "")
		want(t, "by login", got, 200)
		owners, _ := got.data()["owners"].([]any)
		if d := got.data(); fmt.Sprint(d["leases"]) != "4" { // two logins, and a lease of each
			t.Errorf("got %s, want four leases", got.text)
		}
		if len(owners) != 1 {
			t.Errorf("got %s, want one owner", got.text)
		}

		want(t, "nothing given", r.root("GET", "sys/leases/preview", ""), 400)

		for _, c := range []struct{ method, path, body string }{
			{"PUT", "sys/leases/revoke-prefix/locks?preview=true", ""},
			{"PUT", "sys/leases/revoke-force/locks", `{"preview":"true"}`},
			{"PUT", "sys/revoke-prefix/locks", `{"preview":true}`},
			{"PUT", "sys/leases/revoke?preview=1", `{"lease_id":"` + ids["bot"] + `"}`},
			{"DELETE", "sys/mounts/locks?preview=true", ""},
			{"DELETE", "sys/mounts/locks", `{"preview":true}`},
			{"DELETE", "sys/auth/approle", `{"preview":true}`},
			{"POST", "auth/token/revoke-accessor", `{"preview":true,"accessor":"` + accessorOf(t, r, ids["ci"]) + `"}`},
		} {
			got := r.root(c.method, c.path, c.body)
			want(t, c.path, got, 200)
			if fmt.Sprint(got.data()["leases"]) == "0" {
				t.Errorf("%s: got %s, want leases", c.path, got.text)
			}
			if got.data()["examples"] == nil {
				t.Errorf("%s: got %s, want examples", c.path, got.text)
			}
		}

		want(t, "a prefix in place of a lease's ID", r.root("PUT", "sys/leases/revoke", `{"lease_id":"locks","preview":true}`), 400)
		got = r.root("PUT", "sys/leases/revoke", `{"lease_id":"locks`+goneEnd+`","preview":true}`)
		if fmt.Sprint(got.data()["leases"]) != "0" {
			t.Errorf("a lease that is gone: got %s, want no leases", got.text)
		}
		if strings.Contains(got.text, ids["bot"]) {
			t.Errorf("a prefix in place of a lease's ID: got %s, want it without %s", got.text, ids["bot"])
		}

		want(t, "a batch",
			r.root("POST", "sys/leases/batch", `{"items":[{"operation":"revoke","lease_id":"`+ids["bot"]+`","preview":true}]}`), 200)
		want(t, "a spelling that is no flag", r.root("PUT", "sys/leases/revoke-prefix/locks?preview=perhaps", ""), 400)

		if left := names(t, r.root("GET", "sys/leases/search?status=active&mount=locks", ""), ids); left != "bot ci ci2" {
			t.Errorf("%q are left, want all", left)
		}
	})
}

func accessorOf(t *testing.T, r *rig, id string) string {
	t.Helper()
	got := r.root("PUT", "sys/leases/lookup", `{"lease_id":"`+id+`"}`)
	who, _ := got.data()["requester"].(map[string]any)
	accessor, _ := who["accessor"].(string)
	return accessor
}

// TestRevokeAtMost checks that a revocation with a limit ends all or nothing.
func TestRevokeAtMost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, ids := newSearchRig(t)
		want(t, "too many", r.root("POST", "sys/leases/revoke-search", `{"prefix":"locks","at_most":2}`), 409)
		want(t, "no number", r.root("POST", "sys/leases/revoke-search", `{"prefix":"locks","at_most":-1}`), 400)
		if left := names(t, r.root("GET", "sys/leases/search?status=active&mount=locks", ""), ids); left != "bot ci ci2" {
			t.Errorf("%q are left, want all", left)
		}
		want(t, "enough", r.root("POST", "sys/leases/revoke-search", `{"prefix":"locks","at_most":3}`), 202)
		if left := names(t, r.root("GET", "sys/leases/search?status=active&mount=locks", ""), ids); left != "" {
			t.Errorf("%q are left, want none", left)
		}
	})
}

// TestSafeguardsAreNeverIgnored: a preview or a limit that a path cannot honor stops the request.
func TestSafeguardsAreNeverIgnored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, ids := newSearchRig(t)
		want(t, "a namespace", r.root("POST", "sys/namespaces/team", ""), 200)

		for _, c := range []struct{ method, path, body string }{
			{"PUT", "sys/leases/revoke-prefix/locks", `{"at_most":1}`},
			{"PUT", "sys/leases/revoke-force/locks?at_most=1", ""},
			{"PUT", "sys/leases/revoke-prefix/locks?preview", ""},
			{"PUT", "sys/leases/revoke-prefix/locks", `{"preview":""}`},
			{"PUT", "sys/leases/revoke-search?preview=true", `{"prefix":"locks"}`},
			{"DELETE", "sys/mounts/locks?at_most=1", ""},
			{"DELETE", "sys/namespaces/team?preview=true", ""},
			{"DELETE", "sys/namespaces/team", `{"preview":true}`},
		} {
			want(t, c.path+" "+c.body, r.root(c.method, c.path, c.body), 400)
		}

		if left := names(t, r.root("GET", "sys/leases/search?status=active&mount=locks", ""), ids); left != "bot ci ci2" {
			t.Errorf("%q are left, want all", left)
		}
		says(t, "the namespace", r.root("GET", "sys/namespaces/team", ""), 200, `"tainted":false`)

		for _, body := range []string{"{}", "null"} { // what some clients send with every DELETE
			want(t, body, r.root("DELETE", "sys/mounts/absent", body), 204)
		}
	})
}
