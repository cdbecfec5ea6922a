package httpapi_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/lease"
)

// TestRevocationsTellHowMany: the status of a revocation is the same whether or not there was anything to revoke, so a header has
// the number.
func TestRevocationsTellHowMany(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.Enable("locks/", "lease", lease.MountConfig{})
		one := r.issue("locks/a", "root", "")
		r.issue("locks/b", "root", "")
		r.issue("locks/b", "root", "")

		for _, q := range []struct {
			path   string
			status int
			count  string
		}{
			{"revoke/" + one, 202, "1"},
			{"revoke/" + one, 202, "0"},
			{"revoke/unknown" + goneEnd, 202, "0"},
			{"revoke-prefix/lock", 202, "0"},
			{"revoke-prefix/locks/b", 202, "2"},
		} {
			if got := r.root("PUT", "sys/leases/"+q.path, ""); got.status != q.status {
				t.Errorf("%s: got %d %s, want %d", q.path, got.status, got.text, q.status)
			} else if got.header.Get("X-Leasehold-Revoked") != q.count {
				t.Errorf("%s: got the count %q, want %s", q.path, got.header.Get("X-Leasehold-Revoked"), q.count)
			}
		}
	})
}

// TestSearchesAndTokensTellOfNone: these revocations count their leases later, but say at once if there are none.
func TestSearchesAndTokensTellOfNone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _ := newSearchRig(t)
		for _, q := range []struct{ path, body, count string }{
			{"sys/leases/revoke-search", `{"prefix":"lock","at_most":5}`, "0"},
			{"sys/leases/revoke-search", `{"label":"team:coer"}`, "0"},
			{"sys/leases/revoke-search", `{"label":"team:core"}`, ""},
			{"sys/leases/revoke-search", `{"prefix":"locks"}`, ""},
			{"auth/token/revoke", `{"token":"hvs.unknown"}`, "0"},
			{"auth/token/revoke-accessor", `{"accessor":"0YC32hlVYSVDUMa6WYISNrZ2"}`, "0"},
		} {
			if got := r.root("PUT", q.path, q.body); got.status >= 300 {
				t.Errorf("%s %s: got %d %s, want success", q.path, q.body, got.status, got.text)
			} else if got.header.Get("X-Leasehold-Revoked") != q.count {
				t.Errorf("%s %s: got %v, want the count %q", q.path, q.body, got.header, q.count)
			}
		}
	})
}

// TestT29_ARevocationBeyondTheOwnScopeSaysWhy: "lease not found" alone reads as "already gone". The reason must not reveal whether the
// lease exists.
func TestT29_ARevocationBeyondTheOwnScopeSaysWhy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.Enable("names/", "lease", lease.MountConfig{})
		others := r.issue("names/a", "root", "")
		const ownOnly = `path "sys/leases/revoke" {
  capabilities = ["update"]
  lease_scope = "own"
}
`
		plain := r.policyToken("plain", ownOnly)
		onCall := r.policyToken("on-call", ownOnly+`path "sys/leases/revoke/names/*" { capabilities = ["update"] }`)
		revoke := func(token, id string) reply {
			return r.call("PUT", "sys/leases/revoke", token, `{"lease_id":"`+id+`"}`)
		}

		for token, hint := range map[string]string{plain: "", onCall: "put the ID into the path"} {
			living, missing := revoke(token, others), revoke(token, "names/a/missing")
			want(t, "the lease of another token", living, 400, "lease not found")
			if errors := living.errors(); len(errors) != 2 || !strings.Contains(errors[1], "policies reach only its own leases") {
				t.Errorf("got the errors %q, want the reason as the second", errors)
			}

			got := living.header.Get(client.HintHeader)
			if living.text != missing.text {
				t.Errorf("a living lease gets %s, and a missing one %s", living.text, missing.text)
			}
			if got != missing.header.Get(client.HintHeader) {
				t.Errorf("a living lease gets the hint %q, and a missing one %q", got, missing.header.Get(client.HintHeader))
			}
			if !strings.HasPrefix(got, hint) {
				t.Errorf("got the hint %q, want it to begin with %q", got, hint)
			} else if (hint == "") != (got == "") {
				t.Errorf("got the hint %q, want none", got)
			}
		}

		// The refusal of the path must not send the caller to a form that cannot work either.
		denied := r.call("PUT", "sys/leases/revoke/"+others, plain, "")
		hint := denied.header.Get(client.HintHeader)
		if denied.status != 403 {
			t.Errorf("with the ID in the path: got %d %s, want 403", denied.status, denied.text)
		}
		if !strings.HasPrefix(hint, "for a lease of another token, add a rule") {
			t.Errorf("with the ID in the path: got the hint %q, want the advice to add a rule", hint)
		}

		item := r.call("PUT", "sys/leases/batch", plain, batchBody(item("revoke", "lease_id", others)))
		if !strings.Contains(item.text, `"lease not found","nothing was revoked`) {
			t.Errorf("in a batch: got %s", item.text)
		}
	})
}
