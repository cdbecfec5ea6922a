package httpapi_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/leasehold/leasehold/backend/all"
	"github.com/leasehold/leasehold/backend/auth/jwt/jwttest"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// The subject ci has the name of its role, as a user of userpass has. But a JWT's subjects differ by case.
func TestASubjectInAnotherCaseIsAnotherHolder(t *testing.T) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		t.Fatal(err)
	}
	config := fmt.Sprintf(`{"jwt_validation_pubkeys":[%q]}`, pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))

	r := newRigWith(t, lessortest.Options{Backends: all.List(dialtest.New(t))})
	want(t, "the method", r.root("POST", "sys/auth/jwt", `{"type":"jwt"}`), 204)
	r.root("POST", "auth/jwt/config", config)
	r.root("POST", "auth/jwt/role/ci", `{"role_type":"jwt","user_claim":"sub","bound_audiences":"a","bound_claims":{"sub":["ci","CI"]}}`)

	logIn := func(subject string) string {
		now := time.Now().Unix()
		claims := jwttest.Claims{"sub": subject, "aud": "a", "iat": now, "exp": now + 600}
		signed := jwttest.Sign(t, jose.JSONWebKey{Key: key, Algorithm: string(jose.ES256)}, claims)
		return r.bearerIn(r.call("POST", "auth/jwt/login", "", fmt.Sprintf(`{"role":"ci","jwt":%q}`, signed)))
	}
	lower, upper := logIn("ci"), logIn("CI")

	want(t, "the revocation", r.root("POST", "sys/leases/revoke-search", `{"display_name":"jwt-CI"}`), 202)
	if !r.isValid(lower) || r.isValid(upper) {
		t.Errorf("valid: ci %t and CI %t, want only ci", r.isValid(lower), r.isValid(upper))
	}
}
