package httpapi_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/approle"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

func TestT29_HintsNameOnlyWhatTheCallerReaches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWith(t, lessortest.Options{Backends: []backend.Backend{approle.New()}})
		for _, path := range []string{"mounts/ours", "mounts/theirs"} {
			want(t, path, r.root("POST", "sys/"+path, `{"type":"lease"}`), 204)
		}
		want(t, "the method", r.root("POST", "sys/auth/apps", `{"type":"approle"}`), 204)
		token := r.policyToken("app", `path "ours/*" { capabilities = ["update"] }
			path "our/*" { capabilities = ["update"] }
			path "apps/*" { capabilities = ["update"] }`)
		hint := func(path, token string) string { return r.call("POST", path, token, "").header.Get(client.HintHeader) }

		for _, path := range []string{"our/a", "apps/role/a"} {
			if got := hint(path, token); !strings.HasPrefix(got, "no secrets engine is enabled there") {
				t.Errorf("%s: got the hint %q, want that no secrets engine is enabled there", path, got)
			} else if strings.Contains(got, "theirs") {
				t.Errorf("%s: got the hint %q, want nothing of the mount theirs", path, got)
			}
		}
		for _, caller := range []string{token, "unknown"} {
			for _, path := range []string{"their/a", "auth/apps/roles/a", "auth/apps/role"} {
				if got := hint(path, caller); got != "" {
					t.Errorf("%s, which the caller may not use: got the hint %q", path, got)
				}
			}
		}
		if existing, absent := hint("auth/apps/role", ""), hint("their/a", ""); existing != absent {
			t.Errorf("without a token: got the hint %q for a mount, and %q for none", existing, absent)
		}
		if got := hint("apps/role/a", "root"); !strings.HasSuffix(got, "the path is auth/apps/role/a") {
			t.Errorf("the root token gets the hint %q", got)
		}
	})
}

func TestT29_AdviceNeedsTheRightToList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRigWith(t, lessortest.Options{Backends: []backend.Backend{approle.New()}})
		want(t, "the method", r.root("POST", "sys/auth/apps", `{"type":"approle"}`), 204)
		writer := r.policyToken("writer", `path "sys/policies/acl/*" { capabilities = ["create", "update"] }
			path "auth/apps/role/*" { capabilities = ["create", "update"] }`)

		for path, body := range map[string]string{
			"sys/policies/acl/new": policyBody(`path "absent/*" { capabilities = ["read"] }`),
			"auth/apps/role/new":   `{"token_ttl":"1h","token_policies":"absent"}`,
		} {
			for token, advised := range map[string]bool{"root": true, writer: false} {
				got := r.call("POST", path, token, body)
				want(t, path, got, 204)
				if advice := got.header.Get(client.WarningHeader); strings.Contains(advice, "absent") != advised {
					t.Errorf("%s: got the advice %q, want some: %t", path, advice, advised)
				}
			}
		}
	})
}

func TestT29_AdviceRevealsNoNamespace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		want(t, "the namespace", r.root("POST", "sys/namespaces/acme", ""), 200)
		writer := r.policyToken("writer", `path "sys/policies/acl/*" { capabilities = ["create", "update"] }
			path "sys/mounts" { capabilities = ["read"] }`)

		for _, name := range []string{"acme", "other"} {
			got := r.call("PUT", "sys/policies/acl/new", writer, policyBody(`path "`+name+`/x" { capabilities = ["read"] }`))
			if advice := got.header.Get(client.WarningHeader); advice != "" {
				t.Errorf("%s: got the advice %q", name, advice)
			}
		}
	})
}

func TestARevocationByPathIsToldOfTheOtherForm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		got := r.call("PUT", "sys/leases/revoke/jobs/a/1", r.defaultHolder("", issueOnly), "")
		if hint := got.header.Get(client.HintHeader); got.status != 403 {
			t.Errorf("got %d %s, want 403", got.status, got.text)
		} else if !strings.Contains(hint, "lease_id in the body") {
			t.Errorf("got the hint %q, want the form with lease_id in the body", hint)
		}
	})
}
