package jwt_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/jwt/jwttest"
	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/certtest"
)

func TestConfigs(t *testing.T) {
	r := newRig(t)
	moved := httptest.NewServer(http.RedirectHandler(r.issuer.URL+"/keys", http.StatusFound))
	defer moved.Close()
	gone := jwttest.New(t)
	gone.Stop()

	tests := map[string]struct {
		config params
		want   string
	}{
		"nothing": {params{"bound_issuer": "x"},
			"exactly one of 'jwt_validation_pubkeys', 'jwks_url' or 'oidc_discovery_url' must be set"},
		"two":        {params{"jwks_url": r.issuer.URL, "oidc_discovery_url": r.issuer.URL}, "exactly one of"},
		"plain http": {params{"jwks_url": "http://issuer.example.com/keys"}, "jwks_url: plain http to issuer.example.com"},
		"no URL":     {params{"jwks_url": "issuer.example.com"}, "jwks_url: not a URL"},
		"no keys": {params{"jwks_url": r.issuer.URL + "/.well-known/openid-configuration"},
			"error checking jwks URL: the issuer publishes no public signing key"},
		"404": {params{"jwks_url": r.issuer.URL + "/nothing"},
			"error checking jwks URL: " + strings.TrimPrefix(r.issuer.URL, "http://") + " responds to /nothing with 404"},
		"a redirect": {params{"jwks_url": moved.URL},
			"error checking jwks URL: " + strings.TrimPrefix(moved.URL, "http://") + " redirects (302)"},
		"nobody there": {params{"oidc_discovery_url": gone.URL}, "error checking oidc discovery URL: call"},
		"another name": {params{"oidc_discovery_url": strings.Replace(r.issuer.URL, "127.0.0.1", "localhost", 1)},
			`error checking oidc discovery URL: the issuer identifies itself as "` + r.issuer.URL + `"`},
		"a shared secret": {params{"jwks_url": r.issuer.URL + "/keys", "jwt_supported_algs": "HS256"},
			"invalid jwt_supported_algs: unsupported signing algorithm: HS256"},
		"no PEM": {params{"jwt_validation_pubkeys": "MIIB"},
			"error parsing public key: data does not contain any valid public keys"},
		"a private key": {params{"jwt_validation_pubkeys": "-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----"},
			"error parsing public key: the PEM contains a private key"},
		"not a certificate": {params{"jwks_url": "https://issuer.example.com/keys", "jwks_ca_pem": "x"},
			"the certificates of jwks_url: no certificate in it"},
		"a role of no name":  {params{"jwks_url": r.issuer.URL + "/keys", "default_role": "a/b"}, "default_role: role_name:"},
		"a metadata service": {params{"jwks_url": "https://user@issuer.example.com/keys"}, "jwks_url: contains a user name"},
	}

	for name, test := range tests {
		_, err := r.Handle(backend.Write, "config", test.config)
		if err == nil {
			t.Errorf("%s: it is kept", name)
			continue
		}
		backendtest.Refused(t, err, lease.Invalid, test.want)
	}
	if got := r.Must(backend.Read, "config", nil).Data["oidc_discovery_url"]; got != r.issuer.URL {
		t.Errorf("after refused ones the config is %v", got)
	}

	r.Must(backend.Write, "config", params{"oidc_discovery_url": r.issuer.URL + "/", "default_role": "CI"}) // with an extra slash
	want := params{"oidc_discovery_url": r.issuer.URL + "/", "oidc_discovery_ca_pem": "", "jwks_url": "", "jwks_ca_pem": "",
		"jwt_validation_pubkeys": []string{}, "bound_issuer": "", "jwt_supported_algs": []string{}, "default_role": "CI",
		"oidc_client_id": "", "oidc_response_mode": "", "oidc_response_types": []string{}, "namespace_in_state": false}
	if got := r.Must(backend.Read, "config", nil).Data; !reflect.DeepEqual(got, want) {
		t.Errorf("got  %v\nwant %v", got, want)
	}

	r.Must(backend.Write, "role/ci", params{"user_claim": "sub", "bound_subject": "s"})
	r.enter("", r.issuer.Token(t, jwttest.Claims{"sub": "s"}))
}

// TestAnIssuerThatIsNotThereYet checks that an unavailable issuer can be configured on request, and that logins fail until it is
// available.
func TestAnIssuerThatIsNotThereYet(t *testing.T) {
	r := newRig(t)
	late := jwttest.New(t)
	late.Stop()
	resp := r.Must(backend.Write, "config", params{"jwks_url": late.URL + "/keys", "skip_jwks_validation": true})
	if resp == nil || len(resp.Warnings) != 1 {
		t.Errorf("got %+v, want a warning", resp)
	}
	r.Must(backend.Write, "role/ci", params{"user_claim": "sub", "bound_subject": "s"})
	token := late.Token(t, jwttest.Claims{"sub": "s"})
	_, err := r.login("ci", token)
	backendtest.Refused(t, err, lease.Unavailable, "error validating token: the issuer's keys cannot be fetched at the moment")
	late.Restart(t)
	r.enter("ci", token)
}

func TestRoles(t *testing.T) {
	r := newRig(t)
	bad := map[string]params{
		"a user claim must be defined on the role": {"bound_subject": "s"},
		"the role admits everybody":                {"user_claim": "sub"},
		`'allowed_redirect_uris' must be set`:      {"role_type": "oidc", "user_claim": "sub", "bound_subject": "s"},
		`metadata key "role" is reserved`: {"user_claim": "sub", "bound_subject": "s",
			"claim_mappings": params{"a": "role"}},
		`multiple keys are mapped to metadata key "x"`: {"user_claim": "sub", "bound_subject": "s", "claim_mappings": "a=x,b=x"},
		`invalid 'bound_claims_type'`: {"user_claim": "sub", "bound_subject": "s",
			"bound_claims_type": "regexp"},
		`bound_claims: "a" must be a string`: {"user_claim": "sub", "bound_claims": params{"a": params{}}},
		`bound_claims: "b" has 0 values`:     {"user_claim": "sub", "bound_claims": params{"b": []any{}}},
		`bound_claims: "c" must be a string`: {"user_claim": "sub", "bound_claims_type": "glob",
			"bound_claims": params{"c": true}},
		"'token_ttl' cannot be greater than 'token_max_ttl'": {"user_claim": "sub", "bound_subject": "s", "token_ttl": 2,
			"token_max_ttl": 1},
	}
	bad[`multiple keys are mapped to metadata key "x"`]["claim_mappings"] = params{"a": "x", "b": "x"}

	for want, role := range bad {
		_, err := r.Handle(backend.Write, "role/bad", role)
		backendtest.Refused(t, err, lease.Invalid, want)
	}

	resp := r.Must(backend.Write, "role/ci", params{"user_claim": "sub", "bound_claims": params{"n": json.Number("1.0"), "b": true},
		"clock_skew_leeway": "-5m", "expiration_leeway": "2m"})
	switch {
	case resp == nil:
		t.Error("got no response, want a warning of tokens that stay")
	case len(resp.Warnings) != 1:
		t.Errorf("warnings = %q, want one of tokens that stay", resp.Warnings)
	case !strings.HasPrefix(resp.Warnings[0], "token_ttl is not set, so each login leaves a token that is valid for 768h"):
		t.Errorf("warning = %q, want one of tokens that stay for 768h", resp.Warnings[0])
	}
	if resp := r.Must(backend.Write, "role/ci", params{"token_ttl": "10m"}); resp != nil { // the other fields stay unchanged
		t.Errorf("got %+v, want no warning", resp)
	}

	neutral := params{"allowed_redirect_uris": []any{}, "oidc_scopes": nil, "verbose_oidc_logging": false, "max_age": json.Number("0")}
	if resp := r.Must(backend.Write, "role/ci", neutral); resp != nil { // as hvac and Terraform send them
		t.Errorf("got %+v, want no warning", resp)
	}
	if resp := r.Must(backend.Write, "role/ci", params{"oidc_scopes": []any{"email"}}); resp == nil ||
		!strings.Contains(resp.Warnings[0], "oidc_scopes") {
		t.Errorf("got %+v, want a warning", resp)
	}

	data := r.Must(backend.Read, "role/ci", nil).Data
	want := params{"role_type": "jwt", "user_claim": "sub", "clock_skew_leeway": int64(-300), "expiration_leeway": int64(120),
		"not_before_leeway": int64(0), "bound_claims": params{"n": json.Number("1.0"), "b": true}, "bound_claims_type": "string",
		"token_ttl": int64(600)}
	for name, value := range want {
		if !reflect.DeepEqual(data[name], value) {
			t.Errorf("%s: got %#v, want %#v", name, data[name], value)
		}
	}

	exp := time.Now().Add(-5 * time.Second).Unix() // the role does not allow any clock skew
	_, err := r.login("ci", r.issuer.Token(t, jwttest.Claims{"sub": "s", "n": 1, "b": true, "exp": exp}))
	backendtest.Refused(t, err, lease.Invalid, "error validating token: invalid expiration time")
	r.enter("ci", r.issuer.Token(t, jwttest.Claims{"sub": "s", "n": 1, "b": true}))

	if got := r.Must(backend.List, "role", nil).Data["keys"]; !reflect.DeepEqual(got, []string{"ci"}) {
		t.Errorf("got roles %v", got)
	}
	if path := r.Spec.NormalizePath("role/CI"); path != "role/ci" {
		t.Errorf("got path %q", path)
	}
}

func TestExplain(t *testing.T) {
	r := newRig(t)
	r.Must(backend.Write, "role/ci", params{"user_claim": "repository", "bound_audiences": "https://github.com/acme",
		"bound_claims": params{"ref": "refs/heads/main"}, "token_policies": "deploy"})
	explain := func(c jwttest.Claims) params {
		return r.Must(backend.Write, "explain", params{"role": "ci", "jwt": r.issuer.Token(t, c)}).Data
	}

	good := explain(github)
	if good["accepted"] != true {
		t.Errorf("a good token: accepted = %v, want true", good["accepted"])
	}
	if good["reason"] != "" {
		t.Errorf("a good token: reason = %q, want none", good["reason"])
	}
	if good["display_name"] != "jwt-acme/app" {
		t.Errorf("a good token: display_name = %v, want jwt-acme/app", good["display_name"])
	}
	if !reflect.DeepEqual(good["token_policies"], []string{"deploy"}) {
		t.Errorf("a good token: token_policies = %v, want deploy", good["token_policies"])
	}

	bad := explain(with(github, "ref", "refs/heads/dev"))
	want := `role "ci": claim "ref" does not match any associated bound claim values: it is "refs/heads/dev", and the role requires "refs/heads/main"`
	if bad["accepted"] != false {
		t.Errorf("another branch: accepted = %v, want false", bad["accepted"])
	}
	if bad["reason"] != want {
		t.Errorf("another branch: reason = %q, want %q", bad["reason"], want)
	} else if bad["claims"].(params)["actor"] != "ann" {
		t.Errorf("another branch: claims = %v, want the actor ann", bad["claims"])
	}
}

func TestAWriteOfTheConfigDropsNoRestrictionThatItOmits(t *testing.T) {
	ca := certtest.SelfSigned("ca").PEM()
	for _, c := range []struct {
		source, name string
		value, empty any
	}{
		{"jwks_url", "bound_issuer", "https://id.example", ""},
		{"oidc_discovery_url", "bound_issuer", "https://id.example", ""},
		{"jwks_url", "jwt_supported_algs", "ES256", []any{}},
		{"jwks_url", "jwks_ca_pem", ca, ""},
		{"oidc_discovery_url", "oidc_discovery_ca_pem", ca, ""},
	} {
		r := newRig(t)
		config := params{c.source: r.issuer.URL, "skip_jwks_validation": true}
		config[c.name] = c.value
		r.Must(backend.Write, "config", config)

		delete(config, c.name)
		_, err := r.Handle(backend.Write, "config", config)
		backendtest.Refused(t, err, lease.Invalid, c.name+" is set, and would be dropped")

		config[c.name] = c.empty
		r.Must(backend.Write, "config", config)
	}
}
