package httpapi_test

import (
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// The code of an error is in a header, at the leader and through a follower. The body stays as Vault's clients know it.
func TestErrorCodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.issue("locks/a", lessortest.RootToken, `{"ttl":"1h"}`)
		p.issue("locks/a", lessortest.RootToken, `{"ttl":"1h"}`)
		want(t, "a quota", p.root("POST", "sys/quotas/lease-count/two", `{"path":"locks","max_leases":2}`), 200)
		token := p.policyToken("most", `path "*" { capabilities = ["create", "read", "update", "sudo"] }
path "sys/quotas/*" { capabilities = ["deny"] }`) // quotas do not hold for those who may change them
		for _, tt := range []struct {
			method, path, body string
			code               client.ErrorCode
		}{
			{"PUT", "sys/leases/renew", `{"lease_id":"locks/a/none"}`, client.CodeLeaseNotFound},
			{"PUT", "sys/leases/lookup", `{"lease_id":"locks/a/none"}`, client.CodeLeaseNotFound},
			{"PUT", "sys/leases/revoke-search", `{"prefix":"locks","at_most":1}`, client.CodeAtMostExceeded},
			{"PUT", "locks/b", `{"ttl":"1h"}`, client.CodeLeaseQuotaExceeded},
			{"PUT", "auth/token/lookup", `{"token":"hvs.none"}`, client.CodeTokenNotFound},
			{"PUT", "sys/wrapping/unwrap", `{}`, client.CodeWrappingTokenMissing},
			{"PUT", "sys/wrapping/unwrap", `{"token":"hvs.none"}`, client.CodeWrappingTokenInvalid},
			{"POST", "sys/mounts/locks", `{"type":"lease"}`, client.CodePathInUse},
			{"POST", "sys/namespaces/locks", `{}`, client.CodePathInUse},
			{"POST", "sys/mounts/new", `{"type":"none"}`, client.CodeMountTypeUnknown},
			{"POST", "sys/mounts/none/tune", `{"description":"x"}`, client.CodeMountNotFound},
			{"GET", "sys/leases/search?mount=none", "", client.CodeMountNotFound},
			{"GET", "sys/internal/ui/mounts/none", "", client.CodeMountNotVisible},
			{"PUT", "sys/seal-key/use", `{"key":"a whole key"}`, client.CodeFingerprintInvalid},
			{"PUT", "locks/b", `{"ttl":"lease not found"}`, ""}, // the text decides nothing
		} {
			for node, a := range map[string]reply{
				"leader":   p.call(tt.method, tt.path, token, tt.body),
				"follower": p.via(tt.method, tt.path, token, tt.body),
			} {
				got := client.ErrorCode(a.header.Get(client.ErrorCodeHeader))
				if got != tt.code || a.status < 400 || len(a.body) != 1 {
					t.Errorf("%s %s at the %s: got %q with %d %s, want %q", tt.path, tt.body, node, got, a.status, a.text, tt.code)
				}
			}
		}
		result := p.results(lessortest.RootToken, `{"operation":"renew","lease_id":"locks/a/none"}`)[0]
		if result["error_code"] != string(client.CodeLeaseNotFound) {
			t.Errorf("in a batch: got %v, want %s", result, client.CodeLeaseNotFound)
		}
	})
}
