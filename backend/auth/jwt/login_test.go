package jwt_test

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/jwt/jwttest"
	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/internal/lease"
)

// The claims of tokens from the documentation of each platform.
var (
	github = jwttest.Claims{"sub": "repo:acme/app:ref:refs/heads/main", "aud": "https://github.com/acme", "repository": "acme/app",
		"repository_id": "74", "repository_owner": "acme", "ref": "refs/heads/main", "ref_type": "branch", "environment": "prod",
		"job_workflow_ref": "acme/app/.github/workflows/deploy.yml@refs/heads/main", "run_id": "29", "actor": "ann"}
	githubWithIDs = with(github, "sub", "repo:acme@65/app@74:ref:refs/heads/main")
	gitlab        = jwttest.Claims{"sub": "project_path:acme/app:ref_type:branch:ref:main", "aud": "https://vault.example.com",
		"project_id": "22", "project_path": "acme/app", "namespace_id": "7", "ref": "main", "ref_type": "branch", "ref_protected": "true",
		"user_login": "ann"}
	kubernetes = jwttest.Claims{"sub": "system:serviceaccount:shop:billing", "aud": []string{"vault"},
		"kubernetes.io": params{"namespace": "shop",
			"pod": params{"name": "billing-0", "uid": "5c"}, "serviceaccount": params{"name": "billing", "uid": "a1"}}}
)

func with(c jwttest.Claims, name string, value any) jwttest.Claims {
	changed := jwttest.Claims{name: value}
	for n, v := range c {
		if n != name {
			changed[n] = v
		}
	}
	return changed
}

func TestPlatformsLogIn(t *testing.T) {
	r := newRig(t)
	byClaims := params{"user_claim": "repository", "bound_audiences": "https://github.com/acme", "token_policies": "ci", "token_ttl": "10m",
		"bound_claims":   params{"repository": "acme/app", "ref": "refs/heads/main"},
		"claim_mappings": params{"run_id": "run", "absent": "none"}}

	tests := map[string]struct {
		role       params
		claims     jwttest.Claims
		user, meta string // meta is one additional entry of the metadata, as "key=value"
	}{
		"GitHub":                     {byClaims, github, "acme/app", "run=29"},
		"GitHub with IDs in the sub": {byClaims, githubWithIDs, "acme/app", "run=29"},
		"GitHub's subjects by a glob": {params{"user_claim": "sub", "bound_audiences": "https://github.com/acme",
			"bound_claims_type": "glob", "bound_claims": params{"sub": []any{"repo:acme/app:*", "repo:acme@65/app@74:*"}}}, githubWithIDs,
			"repo:acme@65/app@74:ref:refs/heads/main", ""},
		"GitLab": {params{"user_claim": "project_path", "bound_audiences": "https://vault.example.com",
			"bound_claims": `{"project_id": "22", "ref_protected": "true"}`, "claim_mappings": "user_login=user"}, gitlab,
			"acme/app", "user=ann"},
		"Kubernetes by JSON pointers": {params{"user_claim": "/kubernetes.io/serviceaccount/uid", "user_claim_json_pointer": true,
			"bound_audiences": "vault", "bound_claims": params{"/kubernetes.io/namespace": "shop"},
			"claim_mappings": params{"/kubernetes.io/pod/name": "pod"}}, kubernetes, "a1", "pod=billing-0"},
		"Kubernetes by the whole name": {params{"user_claim": "sub", "bound_audiences": "vault,other",
			"bound_subject": "system:serviceaccount:shop:billing"}, kubernetes, "system:serviceaccount:shop:billing", ""},
		"a role that only binds places": {params{"user_claim": "sub", "token_bound_cidrs": "192.0.2.0/24"}, with(kubernetes, "aud", nil),
			"system:serviceaccount:shop:billing", ""},
	}

	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			r.Must(backend.Delete, "role/one", nil)
			r.Must(backend.Write, "role/one", test.role)
			plan := r.enter(" One", r.issuer.Token(t, test.claims)+"\n")

			want := map[string]string{"role": "one"}
			if key, value, ok := strings.Cut(test.meta, "="); ok {
				want[key] = value
			}
			if plan.DisplayName != "jwt-"+test.user {
				t.Errorf("display name = %q, want %q", plan.DisplayName, "jwt-"+test.user)
			}
			if !reflect.DeepEqual(plan.Meta, want) {
				t.Errorf("meta = %v, want %v", plan.Meta, want)
			}
			if plan.Role != "one" {
				t.Errorf("role = %q, want one", plan.Role)
			}
			if plan.Alias != (backend.Alias{Name: test.user, HasMeta: true}) {
				t.Errorf("alias = %+v, want %s with metadata", plan.Alias, test.user)
			}
		})
	}

	r.Must(backend.Write, "role/ci", byClaims)
	plan := r.enter("ci", r.issuer.Token(t, github))
	if plan.TTL != 10*time.Minute {
		t.Errorf("TTL = %v, want the role's 10m", plan.TTL)
	}
	if !reflect.DeepEqual(plan.Policies, []string{"ci"}) {
		t.Errorf("policies = %v, want the role's, ci", plan.Policies)
	}
}

// Errors about the token itself have Vault's texts.
func TestWrongTokensAreTold(t *testing.T) {
	r := newRig(t)
	r.Must(backend.Write, "role/ci", params{"user_claim": "sub", "bound_subject": "s", "token_ttl": 60})
	now := time.Now()
	at := func(d time.Duration) int64 { return now.Add(d).Unix() }

	tests := []struct {
		name, want string // "": the token is accepted
		claims     jwttest.Claims
	}{
		{"another issuer", "error validating token: invalid issuer (iss) claim", jwttest.Claims{"iss": "https://elsewhere.test"}},
		{"expired 70s ago", "error validating token: invalid expiration time (exp) claim: token is expired",
			jwttest.Claims{"exp": at(-70 * time.Second)}},
		{"expired 50s ago", "", jwttest.Claims{"iat": at(-time.Hour), "exp": at(-50 * time.Second)}},
		{"not yet valid", "error validating token: invalid not before (nbf) claim: token not yet valid",
			jwttest.Claims{"nbf": at(70 * time.Second)}},
		{"issued in the future", "error validating token: invalid issued at (iat) claim: token issued in the future",
			jwttest.Claims{"nbf": at(0), "iat": at(70 * time.Second)}},
		{"without times", "error validating token: no issued at (iat), not before (nbf), or expiration time (exp) claims in token",
			jwttest.Claims{"iat": nil, "exp": nil}},
		{"issued 200s ago, no expiry", "", jwttest.Claims{"iat": at(-200 * time.Second), "exp": nil}},
		{"issued 220s ago, no expiry", "error validating token: invalid expiration",
			jwttest.Claims{"iat": at(-220 * time.Second), "exp": nil}},
		{"a time that is none", "error validating token: invalid expiration", jwttest.Claims{"exp": 1e300}},
	}

	for _, test := range tests {
		for _, role := range []string{"ci", "unknown"} { // the error is the same whether or not the role exists
			_, err := r.login(role, r.issuer.Token(t, with(test.claims, "sub", "s")))
			switch {
			case test.want != "":
				backendtest.Refused(t, err, lease.Invalid, test.want)
			case role == "ci" && err != nil:
				t.Errorf("%s: %v", test.name, err)
			}
		}
	}

	for body, want := range map[string]string{`role`: "missing role", `jwt`: "missing token"} {
		p := params{"role": "ci", "jwt": "x"}
		delete(p, body)
		_, err := r.Method.Login(t.Context(), r.Request(backend.Write, "login", p))
		backendtest.Refused(t, err, lease.Invalid, want)
	}

	_, err := r.login("ci", "nonsense")
	backendtest.Refused(t, err, lease.Invalid, "error validating token: it is not a JSON Web Token")
}

// A valid token of the issuer, which for GitHub anybody can get, reveals nothing about the roles. The reason is in the error's
// cause, for the log.
func TestTheRolesRulesAreNotTold(t *testing.T) {
	r := newRig(t)

	roles := map[string]struct {
		role   params
		reason string
	}{
		"unknown": {nil, `role "unknown" could not be found`},
		"subject": {params{"user_claim": "sub", "bound_subject": "other", "bound_audiences": "https://github.com/acme"},
			"invalid subject (sub) claim"},
		"audience": {params{"user_claim": "sub", "bound_audiences": "other"},
			`audience claim does not match any expected audience: it is "https://github.com/acme"`},
		"aud": {params{"user_claim": "sub", "bound_claims": params{"ref": "refs/heads/main"}},
			"audience claim found in JWT but no audiences bound to the role"},
		"user": {params{"user_claim": "email", "bound_audiences": "https://github.com/acme"}, `claim "email" not found in token`},
		"groups": {params{"user_claim": "sub", "groups_claim": "teams", "bound_audiences": "https://github.com/acme"},
			`"teams" claim not found in token`},
		"missing": {params{"user_claim": "sub", "bound_audiences": "https://github.com/acme", "bound_claims": params{"team": "x"}},
			`claim "team" is missing`},
		"value": {params{"user_claim": "sub", "bound_audiences": "https://github.com/acme", "bound_claims": params{"ref": "refs/tags/*"}},
			`claim "ref" does not match any associated bound claim values: it is "refs/heads/main", and the role requires "refs/tags/*"`},
		"type": {params{"user_claim": "sub", "bound_audiences": "https://github.com/acme",
			"bound_claims": params{"run_id": json.Number("29")}}, `write it in bound_claims as the token does: "29"`},
	}

	responses := map[string]bool{}
	for name, test := range roles {
		if test.role != nil {
			test.role["token_bound_cidrs"] = "10.0.0.0/8"
			r.Must(backend.Write, "role/"+name, test.role)
		}
		_, err := r.login(name, r.issuer.Token(t, github))
		whole := backendtest.Refused(t, err, lease.Invalid, "error validating claims: ")
		if !strings.Contains(whole, test.reason) {
			t.Errorf("%s: the log gets %q, want %q in it", name, whole, test.reason)
		}

		response := err.(*lease.Error).Message
		responses[response] = true
		if len(responses) > 1 {
			t.Errorf("%s: the answer tells roles apart: %v", name, responses)
		}
	}

	// A caller who fulfils the rules may learn that only the address is wrong.
	r.Must(backend.Write, "role/place",
		params{"user_claim": "sub", "bound_audiences": "https://github.com/acme", "token_bound_cidrs": "10.0.0.0/8"})
	_, err := r.login("place", r.issuer.Token(t, github))
	backendtest.Refused(t, err, lease.Denied, "permission denied")
}

// TestForgedTokens checks that only the issuer's private key can make a valid token.
func TestForgedTokens(t *testing.T) {
	r := newRig(t)
	r.Must(backend.Write, "role/ci", params{"user_claim": "sub", "bound_subject": "s"})
	c := r.issuer.Fill(jwttest.Claims{"sub": "s"})
	other, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}

	const unsigned = "error validating token: error verifying token signature: failed to verify id token signature"
	forged := map[string]string{
		"another key under the issuer's name": jwttest.Sign(t, jose.JSONWebKey{Key: other, KeyID: "key-1", Algorithm: "RS256"}, c),
		"another key without a name":          jwttest.Sign(t, jose.JSONWebKey{Key: other, Algorithm: "PS512"}, c),
	}
	for name, token := range forged {
		_, err := r.login("ci", token)
		if !strings.Contains(backendtest.Refused(t, err, lease.Invalid, unsigned), "it is not signed by any key of the issuer") {
			t.Errorf("%s: got %v", name, err)
		}
	}

	shared := jwttest.Sign(t, jose.JSONWebKey{Key: []byte(strings.Repeat("k", 32)), KeyID: "key-1", Algorithm: "HS256"}, c)
	_, err = r.login("ci", shared)
	backendtest.Refused(t, err, lease.Invalid,
		"error validating token: invalid algorithm (alg) header parameter: token signed with unexpected algorithm")
	_, err = r.login("ci", "eyJhbGciOiJub25lIn0."+strings.Split(shared, ".")[1]+".")
	backendtest.Refused(t, err, lease.Invalid, "error validating token: ")
}

// TestPublicKeys checks that a config may contain the keys, of all kinds and in all common formats.
func TestPublicKeys(t *testing.T) {
	r := newRig(t)
	one, _ := rsa.GenerateKey(rand.Reader, 2048)
	two, _ := ecdsa.GenerateKey(elliptic.P384(), rand.Reader)
	_, three, _ := ed25519.GenerateKey(rand.Reader)

	encode := func(kind string, der []byte, err error) string {
		if err != nil {
			t.Fatal(err)
		}
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
	}
	pkix := func(key any) string {
		der, err := x509.MarshalPKIXPublicKey(key)
		return encode("PUBLIC KEY", der, err)
	}
	texts := []any{encode("RSA PUBLIC KEY", x509.MarshalPKCS1PublicKey(&one.PublicKey), nil), pkix(&two.PublicKey) + pkix(three.Public())}

	r.Must(backend.Write, "config", params{"jwt_validation_pubkeys": texts})
	r.Must(backend.Write, "role/ci", params{"user_claim": "sub", "bound_subject": "s"})
	for algorithm, key := range map[string]any{"RS256": one, "PS384": one, "ES384": two, "EdDSA": three} {
		r.enter("ci",
			jwttest.Sign(t, jose.JSONWebKey{Key: key, KeyID: "any", Algorithm: algorithm}, r.issuer.Fill(jwttest.Claims{"sub": "s"})))
	}

	_, err := r.login("ci", r.issuer.Token(t, jwttest.Claims{"sub": "s"}))
	backendtest.Refused(t, err, lease.Invalid, "error validating token: error verifying token signature")

	r.Must(backend.Write, "config", params{"jwt_validation_pubkeys": texts, "jwt_supported_algs": "es384"})
	_, err = r.login("ci", jwttest.Sign(t, jose.JSONWebKey{Key: one, Algorithm: "RS256"}, r.issuer.Fill(jwttest.Claims{"sub": "s"})))
	backendtest.Refused(t, err, lease.Invalid, "error validating token: invalid algorithm (alg)")
}

func TestRenewalGoesByTheRoleOfNow(t *testing.T) {
	r := newRig(t)
	r.Must(backend.Write, "role/ci", params{"user_claim": "sub", "bound_subject": "s", "token_ttl": "10m"})
	renewal := &backend.LoginRenewal{Mount: r.Mount, Store: r.Store, Token: &lease.Token{Role: "ci"}}

	r.Must(backend.Write, "role/ci", params{"token_ttl": "20m", "token_max_ttl": "1h"})
	limits, err := r.Method.RenewLogin(t.Context(), renewal)
	switch {
	case err != nil:
		t.Errorf("renewal: %v", err)
	case limits.TTL != 20*time.Minute:
		t.Errorf("TTL = %v, want 20m", limits.TTL)
	case limits.MaxTTL != time.Hour:
		t.Errorf("max TTL = %v, want 1h", limits.MaxTTL)
	}

	r.Must(backend.Delete, "role/ci", nil)
	if role, err := r.Method.RenewLogin(t.Context(), renewal); role != nil || err != nil {
		t.Errorf("got %v, %v; want no role", role, err)
	}
}

// BenchmarkLogin measures a login on this node until the token is issued, with cached keys.
func BenchmarkLogin(b *testing.B) {
	r := newRig(b)
	r.Must(backend.Write, "role/ci", params{"user_claim": "repository", "bound_audiences": "https://github.com/acme", "token_ttl": 600,
		"bound_claims": params{"repository": "acme/app", "ref": "refs/heads/main"}})
	token := r.issuer.Token(b, github)
	b.ReportAllocs()
	for b.Loop() {
		r.enter("ci", token)
	}
}

func TestATokenMustNameTheDiscoveredIssuer(t *testing.T) {
	r := newRig(t)
	r.Must(backend.Write, "config", params{"oidc_discovery_url": r.issuer.URL + "/"})
	r.Must(backend.Write, "role/ci", params{"user_claim": "sub", "bound_subject": "s"})
	of := func(issuer any) string { return r.issuer.Token(t, jwttest.Claims{"sub": "s", "iss": issuer}) }

	r.enter("ci", of(r.issuer.URL))
	for _, other := range []any{r.issuer.URL + "/tenant", "", nil} {
		_, err := r.login("ci", of(other))
		backendtest.Refused(t, err, lease.Invalid, "error validating token: invalid issuer (iss) claim")
	}

	// Some providers name another issuer in their tokens than in their document.
	r.Must(backend.Write, "config", params{"oidc_discovery_url": r.issuer.URL, "bound_issuer": "https://sts.example/"})
	r.enter("ci", of("https://sts.example/"))
}

func TestAnUnverifiedAddressFailsABoundEmail(t *testing.T) {
	const ann = "ann@example.com"
	r := newRig(t)
	for _, c := range []struct {
		bound    params
		verified any
		admitted bool
	}{
		{params{"email": ann}, false, false},
		{params{"/email": ann}, "false", false},
		{params{"email": ann}, true, true},
		{params{"email": ann}, nil, true},
		{params{"email": ann, "email_verified": []any{true, false}}, false, true},
		{params{"sub": "s"}, false, true},
	} {
		r.Must(backend.Write, "role/staff", params{"user_claim": "email", "bound_claims": c.bound})

		_, err := r.login("staff", r.issuer.Token(t, jwttest.Claims{"sub": "s", "email": ann, "email_verified": c.verified}))
		if (err == nil) != c.admitted {
			t.Errorf("%v with email_verified=%v: got %v; want a login: %t", c.bound, c.verified, err, c.admitted)
		}
	}
}
