package httpapi_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/userpass"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

func TestAWrongPrefixGetsAHint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		withUI, withoutUI := uiServer(t, true), uiServer(t, false)

		for _, c := range []struct {
			server       http.Handler
			method, path string
			status       int
			hint         string
		}{
			{withUI, "PUT", "/sys/leases/renew", 404, "put /v1/"},
			{withUI, "GET", "/postgresql/creds/x", 404, "put /v1/"},
			{withUI, "GET", "/V1/sys/health", 404, "put /v1/"},
			{withUI, "GET", "/api/v1/sys/health", 404, "put /v1/"},
			{withUI, "GET", "/ui/v1/sys/health", 404, "leave /ui out"},
			{withUI, "PUT", "/ui//v1/sys/leases/renew", 405, "leave /ui out"},
			{withoutUI, "GET", "/ui/v1/sys/health", 404, "put /v1/"},
		} {
			for _, token := range []string{lessortest.RootToken, "unknown", ""} {
				got := fetch(c.server, c.method, c.path, "X-Vault-Token", token)
				if hint := got.Header().Get(client.HintHeader); got.Code != c.status {
					t.Errorf("%s with %q: got status %d, want %d", c.path, token, got.Code, c.status)
				} else if !strings.HasPrefix(hint, c.hint) {
					t.Errorf("%s with %q: got the hint %q, want %q", c.path, token, hint, c.hint)
				}
			}
		}
	})
}

func TestADoubledPrefixGetsOneHintWithAnyToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		limited := p.policyToken("limited", `path "db/*" { capabilities = ["read"] }`)

		hints := map[string]bool{}
		for token, status := range map[string]int{lessortest.RootToken: 404, limited: 403, "unknown": 403, "": 403} {
			for _, got := range []reply{p.call("PUT", "v1/sys/leases/renew", token, ""), p.via("PUT", "v1/sys/leases/renew", token, "")} {
				want(t, token, got, status)
				hints[got.header.Get(client.HintHeader)] = true
			}
			hints[p.call("PUT", "v1/sys/leases/renew", token, "", inNamespace("missing")).header.Get(client.HintHeader)] = true
		}

		want(t, "a namespace", p.root("POST", "sys/namespaces/team", ""), 200)
		hints[p.root("GET", "team/v1/sys/mounts", "").header.Get(client.HintHeader)] = true

		for hint := range hints {
			if len(hints) != 1 {
				t.Errorf("got the hint %q, one of %d, want the same one for all", hint, len(hints))
			}
			if !strings.HasPrefix(hint, "leave v1/ out") {
				t.Errorf("got the hint %q, want the advice to leave v1/ out", hint)
			}
		}
	})
}

func TestT2_AMisplacedTokenGetsAHintWhateverItsValidity(t *testing.T) {
	const missing, misnamed, otherForm = "missing or empty", "named exactly", "Authorization: Bearer"

	// SECRET stands for a token. An empty hint means that there is none.
	cases := []struct {
		path    string
		headers map[string]string
		hint    string
	}{
		{"sys/leases/renew", nil, missing},
		{"sys/leases/renew", map[string]string{"X-Vault-Token": ""}, missing},
		{"sys/leases/renew", map[string]string{"Authorization": "Bearer"}, missing},
		{"sys/leases/renew", map[string]string{"Authorization": "Token SECRET"}, otherForm},
		{"sys/leases/renew", map[string]string{"Authorization": "Basic SECRET"}, otherForm},
		{"sys/leases/renew", map[string]string{"Authorization": "bearer SECRET"}, otherForm},
		{"sys/leases/renew", map[string]string{"Authorization": "SECRET"}, otherForm},
		{"sys/leases/renew", map[string]string{"Vault-Token": "SECRET"}, misnamed},
		{"sys/leases/renew", map[string]string{"X-Auth-Token": "SECRET"}, misnamed},
		{"sys/leases/renew", map[string]string{"X-Token": "SECRET"}, misnamed},
		{"sys/leases/renew", map[string]string{"X-Leasehold-Token": "SECRET"}, misnamed},
		{"sys/leases/renew", map[string]string{"X_Vault_Token": "SECRET"}, misnamed},
		{"sys/leases/renew", map[string]string{"X-Bao-Token": "SECRET"}, misnamed},
		{"sys/leases/renew", map[string]string{"X-Vault-Token": "Bearer SECRET"}, "without the word Bearer"},
		{"sys/leases/renew?token=SECRET", nil, "in the URL"},
		{"auth/token/create", nil, missing},
		{"auth/token/create", map[string]string{"Authorization": "Token SECRET"}, otherForm},
		{"db/creds/x", nil, missing},
		{"absent/creds/x", nil, missing},
		{"sys/leases/renew", map[string]string{"X-Vault-Request": "true", "User-Agent": "curl/8.5.0"}, missing},
		{"sys/leases/renew", map[string]string{"X-Vault-Request": "true"}, ""},
		{"sys/leases/renew", map[string]string{"X-Vault-Token": "unknown", "X-Token": "SECRET"}, ""},
		{"auth/absent/login", nil, "check the credentials and the path"},
	}

	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		for _, c := range cases {
			responses := map[string]bool{}
			for _, token := range []string{lessortest.RootToken, "unknown"} {
				path := strings.ReplaceAll(c.path, "SECRET", token)
				setHeaders := func(r *http.Request) {
					for name, value := range c.headers {
						r.Header.Set(name, strings.ReplaceAll(value, "SECRET", token))
					}
				}

				for _, got := range []reply{p.call("PUT", path, "", "", setHeaders), p.via("PUT", path, "", "", setHeaders)} {
					want(t, path, got, 403, "permission denied", "invalid token")
					hint := strings.Join(got.header.Values(client.HintHeader), "\n")
					if !strings.Contains(hint, c.hint) {
						t.Errorf("%s with %v: got the hint %q, want %q", c.path, c.headers, hint, c.hint)
					} else if (hint == "") != (c.hint == "") {
						t.Errorf("%s with %v: got the hint %q, want none", c.path, c.headers, hint)
					}
					responses[got.text+hint] = true
				}
			}
			if len(responses) != 1 {
				t.Errorf("%s with %v: got different responses: %v", c.path, c.headers, responses)
			}
		}
	})
}

func TestAHintIsInTheBodyToo(t *testing.T) {
	const vaultToken = "hvs.CAESIJ2a8dW1xqVv5cS0example"

	synctest.Test(t, func(t *testing.T) {
		r := newRigWith(t, lessortest.Options{Backends: []backend.Backend{userpass.New()}})
		want(t, "the method", r.root("POST", "sys/auth/userpass", `{"type":"userpass"}`), 204)
		root := lessortest.RootToken
		app := r.policyToken("app", `path "secret/data/app/*" { capabilities = ["read"] }
			path "secret/metadata/app/*" { capabilities = ["list"] }`)

		for _, c := range []struct {
			method, path, token, body string
			status                    int
			hint                      string
		}{
			{"GET", "sys/mounts", "", "", 403, "missing or empty"},
			{"GET", "sys/mounts", `"` + root + `"`, "", 403, "quotes or spaces"},
			{"GET", "sys/mounts", "$VAULT_TOKEN", "", 403, "double quotes"},
			{"GET", "sys/mounts", vaultToken, "", 403, "token of Vault"},
			{"GET", "auth/userpass/login/ann", "", "", 403, "log in with POST"},
			{"GET", "sys/mounts", "0YC32hlVYSVDUMa6WYISNrZ2", "", 403, "looks like an accessor"},
			{"GET", "secret/app/db", app, "", 403, "use secret/data/app/db"},
			{"GET", "secret/data/data/app/db", app, "", 403, "use secret/data/app/db"},
			{"GET", "secret/metadata/app/", app, "", 403, "list the path"},
			{"POST", "auth/userpass/login/ann", "", `{password:wrong}`, 400, "single quotes"},
			{"POST", "auth/userpass/login", "", `{"username":"ann","password":"wrong"}`, 403, "name into the path"},
			{"GET", "auth/absent/login", "", "", 403, "log in with POST"},
			{"POST", "auth/userpass/login/ann", "", `{"password":"wrong"}`, 400, "in a namespace"},
			{"POST", "auth/absent/login/ann", "", `{"password":"wrong"}`, 403, "in a namespace"},
			{"PUT", "sys/leases/renew", root, `{"lease_id":"0YC32hlVYSVDUMa6WYISNrZ2"}`, 400, "give the whole ID"},
			{"PUT", "sys/leases/lookup", root, `{"lease_id":"0YC32hlVYSVDUMa6WYISNrZ2"}`, 400, "give the whole ID"},
			{"PUT", "sys/policies/acl/a", root, policyBody(`path "a" { capabilities = ["get"] }`), 400, "use read for GET"},
		} {
			got := r.call(c.method, c.path, c.token, c.body)
			want(t, c.path, got, c.status)

			hint := got.str("hint")
			if !strings.Contains(hint, c.hint) {
				t.Errorf("%s %s: got %s, want the hint %q", c.method, c.path, got.text, c.hint)
			}
			if hint != got.header.Get(client.HintHeader) {
				t.Errorf("%s %s: got the header %q, want the body's hint %q", c.method, c.path, got.header.Get(client.HintHeader), hint)
			}
		}

		for _, path := range []string{"/sys/mounts", "/ui/v1/sys/mounts"} {
			if got := fetch(uiServer(t, true), "GET", path).Body.String(); !strings.Contains(got, `"hint":"`) {
				t.Errorf("%s: got %s", path, got)
			}
		}
	})
}

// Vault's client takes a 404 with any other key for a failure.
func TestA404OfTheAPIHasItsHintOnlyInTheHeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got := newRig(t).root("GET", "absent/creds/app", "")

		want(t, "a path without a mount", got, 404)
		if got.header.Get(client.HintHeader) == "" {
			t.Errorf("got the headers %v, want a hint", got.header)
		}
		if len(got.body) != 1 {
			t.Errorf("got the body %s, want only the errors", got.text)
		}
	})
}
