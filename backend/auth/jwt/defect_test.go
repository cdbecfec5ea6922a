package jwt_test

import (
	"errors"
	"maps"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/jwt/jwttest"
	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/internal/lease"
)

func TestARoleSaysWhoMayLogIn(t *testing.T) {
	r := newRig(t)
	for _, c := range []struct {
		fields  params
		refused bool
	}{
		{params{}, true},
		{params{"groups_claim": "groups"}, true},
		{params{"allowed_redirect_uris": "https://app.example/"}, true},
		{params{"bound_claims": params{"aud": "leasehold", "/iss": "x", "email_verified": true}}, true},
		{params{"token_bound_cidrs": "10.0.0.0/8,0.0.0.0/0"}, true},
		{params{"bound_subject": "job", "max_age": "1h"}, true},
		{params{"bound_claims_type": "glob", "bound_claims": params{"repository": "*"}}, true},
		{params{"bound_claims_type": "glob", "bound_claims": params{"repository": []any{"acme/*", "*"}}}, true},

		{params{"bound_subject": "job"}, false},
		{params{"bound_claims": params{"aud": "leasehold", "repository": "acme/app"}}, false},
		{params{"bound_claims_type": "glob", "bound_claims": params{"sub": "*"}}, false},
		{params{"bound_claims_type": "glob", "bound_claims": params{"repository": "acme/*", "ref": "*"}}, false},
		{params{"groups_claim": "groups", "group_policies": params{"shop": "read"}}, false},
		{params{"token_bound_cidrs": "10.0.0.0/8"}, false},
		{params{"bound_subject": "ann", "max_age": "1h", "allowed_redirect_uris": "https://app.example/"}, false},
	} {
		role := params{"user_claim": "sub", "bound_audiences": "leasehold"}
		maps.Copy(role, c.fields)
		r.Must(backend.Delete, "role/ci", nil)

		_, err := r.Handle(backend.Write, "role/ci", role)
		refusal, _ := errors.AsType[*lease.Error](err)
		if (err != nil) != c.refused || (refusal != nil && !refusal.Unsafe) {
			t.Errorf("%v: got %v; want it refused as unsafe: %t", c.fields, err, c.refused)
		}
	}
}

func TestAStoredRoleThatNamesNobodyWorksAndIsADefect(t *testing.T) {
	r := newRig(t)
	r.Must(backend.Write, "role/sound", params{"user_claim": "sub", "bound_subject": "job"})
	if err := r.Store.Put(t.Context(), "role/old", []byte(`{"user_claim": "sub", "bound_audiences": ["leasehold"]}`)); err != nil {
		t.Fatal(err)
	}

	r.enter("old", r.issuer.Token(t, jwttest.Claims{"sub": "anybody", "aud": "leasehold"}))
	r.Must(backend.Read, "role/old", nil)
	if found := r.Spec.FindDefects(r.Store); len(found) != 1 || found[0].Path != "role/old" {
		t.Errorf("defects = %+v, want one of role/old", found)
	}

	_, err := r.Handle(backend.Write, "role/old", params{"token_ttl": "1h"})
	backendtest.Refused(t, err, lease.Invalid, "the role admits everybody")

	r.Must(backend.Write, "role/old", params{"bound_subject": "job"})
	if found := r.Spec.FindDefects(r.Store); len(found) != 0 {
		t.Errorf("defects after the correction = %+v, want none", found)
	}
}
