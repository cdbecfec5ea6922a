package tokens

import (
	"testing"

	"github.com/leasehold/leasehold/backend/tokenparams"
)

// Release 0.9.0 has stored these for disallowed_policies=["admin","ops"] from a shell, and for token_bound_cidrs=10.0.0.5/2.
func TestAStoredRoleWithJoinedPoliciesOrALostDigitIsADefect(t *testing.T) {
	for name, role := range map[string]Role{
		"joined": {AllowedPoliciesGlob: []string{"*"}, DisallowedPolicies: []string{"[admin", "ops]"}},
		"digit":  {Params: tokenparams.Params{BoundCIDRs: []string{"0.0.0.0/2"}, WrittenCIDRs: []string{"10.0.0.5/2"}}},
	} {
		if role.defect() == nil {
			t.Errorf("%s: got no defect", name)
		}
	}
}
