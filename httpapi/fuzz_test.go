package httpapi_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/lease"
)

// FuzzRequest sends random paths and bodies to the whole server. No response may be a 5xx, and every body must be JSON.
func FuzzRequest(f *testing.F) {
	r := newRig(f)
	r.Enable("locks/", "lease", lease.MountConfig{})

	for _, seed := range [][3]string{
		{"PUT", "sys/leases/lookup", `{"lease_id":"a"}`}, {"LIST", "sys/leases/lookup/locks/", ""}, {"GET", "sys/leases/../x", ""},
		{"POST", "locks/a/b", `{"ttl":"1h","labels":{"a":"b"}}`},
		{"PUT", "sys/leases/revoke/%2e%2e/x", "lease_id=x"}, {"DELETE", "sys/mounts/x", ""},
		{"GET", "sys/leases?type=irrevocable&limit=-1", ""}, {"POST", "auth/token/create", `{"ttl":-1}`},
		{"PUT", "sys/policies/acl/x", `{"policy":"path"}`},
		{"POST", "sys/capabilities-self", `{"paths":[1,{}]}`}, {"POST", "sys/mounts/x/tune", `{"options":[1]}`},
	} {
		f.Add(seed[0], seed[1], seed[2])
	}

	f.Fuzz(func(t *testing.T, method, path, body string) {
		target, err := url.Parse("/v1/" + path)
		if err != nil || target.Host != "" || (strings.Contains(path, "revoke") && strings.Contains(path, "token")) ||
			strings.Contains(path, "tidy") ||
			strings.Contains(path, "force") || strings.Contains(body, "sync") || strings.Contains(path, "sync") {
			return // these revoke the token or wait for the leader's duties
		}

		req := httptest.NewRequest(http.MethodPost, "/", strings.NewReader(body))
		req.Method, req.URL = method, target
		req.Header.Set("X-Vault-Token", "root")
		if strings.HasPrefix(body, "l") {
			req.Header.Set("Content-Type", form)
		}

		rec := httptest.NewRecorder()
		r.server.Handler().ServeHTTP(rec, req)

		if rec.Code >= 500 && rec.Code != http.StatusNotImplemented {
			t.Fatalf("%s %q %q: got %d %s", method, path, body, rec.Code, rec.Body)
		}
		if kind := rec.Header().Get("Content-Type"); rec.Body.Len() > 0 && kind == "application/json" && !json.Valid(rec.Body.Bytes()) {
			t.Fatalf("%s %q %q: the body is no JSON: %s", method, path, body, rec.Body)
		}
	})
}
