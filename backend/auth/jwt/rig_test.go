package jwt_test

import (
	"context"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/jwt"
	"github.com/leasehold/leasehold/backend/auth/jwt/jwttest"
	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

type params = map[string]any

// rig is a mount whose issuer is on this machine.
type rig struct {
	*backendtest.AuthMount[*jwt.Backend]
	issuer *jwttest.Issuer
}

// newRig returns a mount that finds the issuer's keys by discovery.
func newRig(t testing.TB) *rig {
	r := &rig{backendtest.NewAuthMount(t, jwt.New(jwt.Options{Dialer: dialtest.New(t)})), jwttest.New(t)}
	r.Must(backend.Write, "config", params{"oidc_discovery_url": r.issuer.URL})
	return r
}

func (r *rig) login(role, token string) (*backend.LoginPlan, error) {
	return r.Login(context.Background(), params{"role": role, "jwt": token})
}

// enter calls login and fails the test on an error.
func (r *rig) enter(role, token string) *backend.LoginPlan {
	r.Helper()
	plan, err := r.login(role, token)
	if err != nil {
		r.Fatalf("login by %s: %v", role, err)
	}
	return plan
}
