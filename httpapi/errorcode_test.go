package httpapi_test

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/lease"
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
				delete(a.body, "hint")

				if got != tt.code {
					t.Errorf("%s %s at the %s: code = %q with %d %s, want %q", tt.path, tt.body, node, got, a.status, a.text, tt.code)
				}
				if a.status < 400 {
					t.Errorf("%s %s at the %s: got %d %s, want a refusal", tt.path, tt.body, node, a.status, a.text)
				}
				if len(a.body) != 1 {
					t.Errorf("%s %s at the %s: body = %s, want one field besides the hint", tt.path, tt.body, node, a.text)
				}
			}
		}

		result := p.results(lessortest.RootToken, `{"operation":"renew","lease_id":"locks/a/none"}`)[0]
		if result["error_code"] != string(client.CodeLeaseNotFound) {
			t.Errorf("in a batch: got %v, want %s", result, client.CodeLeaseNotFound)
		}
	})
}

// A subcode is added to an error without changing its status, its code or its message.
func TestErrorSubcodes(t *testing.T) {
	const revocationFailed = "failed to revoke entry: resp: (*logical.Response)(nil) err: "
	replica := lease.SessionsPrefix + "at replica db2:5432 are not ended yet"
	failing := func(text string) func(*fake.Backend, string) {
		return func(f *fake.Backend, _ string) {
			f.Inject(fake.Fault{Action: fake.Destroy, Err: backend.Waiting(errors.New(text))})
		}
	}

	for _, tt := range []struct {
		operation     string
		prepare       func(f *fake.Backend, username string)
		code          client.ErrorCode
		subcode       client.Subcode
		message, hint string
	}{
		{"renew", (*fake.Backend).Lose, client.CodeLeaseNotRenewable, client.SubcodeCredentialGone, "lease is not renewable",
			"request a new lease: a renewal has found that this one's user is gone from the database"},
		{"renew", func(f *fake.Backend, name string) { f.Remove(name) }, client.CodeLeaseNotRenewable, "", "lease is not renewable", ""},
		{"revoke", failing(replica), client.CodeRevocationFailed, client.SubcodeReplicaPending, revocationFailed + replica, ""},
		{"revoke", failing("a lock"), client.CodeRevocationFailed, "", revocationFailed + "a lock", ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := newPair(t)
			p.Lead()
			id := p.root("GET", "db/creds/app", "").body["lease_id"]
			tt.prepare(p.Fake, p.Fake.Living()[0])

			// Whoever asks second learns the same as the first.
			for range 2 {
				a := p.via("PUT", "sys/leases/"+tt.operation, lessortest.RootToken, fmt.Sprintf(`{"lease_id":%q,"sync":true}`, id))
				h := a.header
				delete(a.body, "hint")
				got := fmt.Sprint(a.status, a.body, h[client.ErrorCodeHeader], h.Get(client.SubcodeHeader), h.Get(client.HintHeader))
				want := fmt.Sprint(400, map[string]any{"errors": []string{tt.message}}, []client.ErrorCode{tt.code},
					string(tt.subcode), tt.hint)
				if got != want {
					t.Errorf("%s: got %s, want %s", tt.operation, got, want)
				}
			}
		})
	}
}

func TestAnItemOfABatchHasItsSubcode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		id := p.root("GET", "db/creds/app", "").body["lease_id"]
		p.Fake.Lose(p.Fake.Living()[0])

		result := p.results(lessortest.RootToken, fmt.Sprintf(`{"operation":"renew","lease_id":%q}`, id))[0]
		if result["error_subcode"] != string(client.SubcodeCredentialGone) {
			t.Errorf("got %v, want %s", result, client.SubcodeCredentialGone)
		}
	})
}
