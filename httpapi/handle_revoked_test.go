package httpapi_test

import (
	"testing"
	"testing/synctest"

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
			{"revoke/unknown", 202, "0"},
			{"revoke-prefix/lock", 202, "0"},
			{"revoke-prefix/locks/b", 202, "2"},
		} {
			if got := r.root("PUT", "sys/leases/"+q.path, ""); got.status != q.status || got.header.Get("X-Leasehold-Revoked") != q.count {
				t.Errorf("%s: got %d with %q, want %d with %s",
					q.path, got.status, got.header.Get("X-Leasehold-Revoked"), q.status, q.count)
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
			{"auth/token/revoke-accessor", `{"accessor":"unknown"}`, "0"},
		} {
			if got := r.root("PUT", q.path, q.body); got.status >= 300 || got.header.Get("X-Leasehold-Revoked") != q.count {
				t.Errorf("%s %s: got %d with %v, want the count %q", q.path, q.body, got.status, got.header, q.count)
			}
		}
	})
}
