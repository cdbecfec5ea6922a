package jwt

import (
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/tokenparams"
)

// impersonalClaims are claims in which a stranger's token need not differ from that of the intended client.
var impersonalClaims = []string{"aud", "iss", emailVerifiedClaim}

// Defect refuses a role that does not say who may log in, or that has a limit which it would not enforce.
func (r *role) Defect() *backend.Defect {
	switch {
	case !r.namesSomebody():
		return &backend.Defect{
			What: "admits everybody who can get a token from the issuer, whatever its audience",
			Remedy: "say who may log in with bound_subject, bound_claims, group_policies or token_bound_cidrs; " +
				`for everybody, write bound_claims_type=glob and bound_claims='{"sub":"*"}'`,
		}

	case r.Type != typeOIDC && r.MaxAge > 0:
		return &backend.Defect{What: "has max_age, which limits only logins through a browser", Remedy: "write max_age=0, or role_type=oidc"}
	}
	return nil
}

// namesSomebody reports whether the role has a condition that tells its clients from the others of the issuer. An audience does not, since
// at many issuers a client chooses its own.
func (r *role) namesSomebody() bool {
	for path, value := range r.BoundClaims {
		name := strings.TrimPrefix(path, "/")

		// "$OWNER*" becomes this if the variable is not set. Only for sub is it the way to say "everybody".
		matchesAll := r.BoundClaimsType == claimsGlob && name != "sub" && hasOnlyWildcard(value)
		if !matchesAll && !slices.Contains(impersonalClaims, name) {
			return true
		}
	}

	bindsNetworks := len(r.BoundCIDRs) > 0 && !slices.ContainsFunc(r.BoundCIDRs, isEveryAddress)
	return r.BoundSubject != "" || len(r.GroupPolicies) > 0 || bindsNetworks
}

// hasOnlyWildcard reports whether the value of a bound claim is the pattern *, or a list that has it.
func hasOnlyWildcard(value any) bool {
	list, _ := value.([]any)
	return value == "*" || slices.Contains(list, "*")
}

// isEveryAddress reports whether a network is 0.0.0.0/0 or ::/0.
func isEveryAddress(cidr string) bool {
	network, err := tokenparams.ParseCIDR(cidr)
	return err == nil && network.Bits() == 0
}
