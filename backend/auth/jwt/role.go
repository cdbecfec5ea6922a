package jwt

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/leasehold/leasehold/backend/auth/jwt/claims"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/tokenparams"
	"github.com/leasehold/leasehold/internal/lease"
)

// The values of bound_claims_type.
const (
	claimsString = "string"
	claimsGlob   = "glob"
)

// role has the conditions for a login and the properties of its token. Its lists and maps are never changed in place.
type role struct {
	Type      string `json:"role_type,omitempty"` // typeOIDC, or "" for jwt
	UserClaim string `json:"user_claim"`
	// UserClaimPointer is only stored and shown: any name of a claim that begins with a slash is read as a JSON pointer.
	UserClaimPointer bool `json:"user_claim_json_pointer,omitempty"`

	BoundAudiences  []string          `json:"bound_audiences,omitempty"`
	BoundSubject    string            `json:"bound_subject,omitempty"`
	BoundClaims     claims.Rules      `json:"bound_claims,omitempty"`
	BoundClaimsType string            `json:"bound_claims_type"`        // claimsString or claimsGlob
	ClaimMappings   map[string]string `json:"claim_mappings,omitempty"` // keys in the token's metadata, by claim

	GroupsClaim   string        `json:"groups_claim,omitempty"`
	GroupPolicies groupPolicies `json:"group_policies,omitempty"`

	ExpirationLeeway time.Duration `json:"expiration_leeway,omitempty"`
	NotBeforeLeeway  time.Duration `json:"not_before_leeway,omitempty"`
	ClockSkewLeeway  time.Duration `json:"clock_skew_leeway,omitempty"`
	Written          field.Written `json:"written,omitempty"` // texts as they were sent, for responses
	browserRole
	tokenparams.Params

	defaultType string // the type of a new role if none was sent
}

func (r *role) leeways() claims.Leeways {
	return claims.Leeways{Expiration: r.ExpirationLeeway, NotBefore: r.NotBeforeLeeway, ClockSkew: r.ClockSkewLeeway}
}

// newRole returns a role with the defaults.
func newRole(defaultType string) *role {
	return &role{BoundClaimsType: claimsString, defaultType: defaultType}
}

// Read applies the fields that were sent. Null and the empty value reset a field to its default, except for role_type: see readType.
func (r *role) Read(in *field.Reader) {
	// The type is read before user_claim, by which readType tells a new role from a stored one.
	claimBefore := r.GroupsClaim
	r.readType(in)

	texts := map[string]*string{"user_claim": &r.UserClaim, "bound_subject": &r.BoundSubject, "groups_claim": &r.GroupsClaim,
		"bound_claims_type": &r.BoundClaimsType}
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		if in.Has(name) {
			*texts[name] = in.String(name)
			checkTexts(in, name, *texts[name])
		}
	}

	field.Update(in, "user_claim_json_pointer", &r.UserClaimPointer)
	if in.Has("bound_audiences") {
		r.BoundAudiences = in.Strings("bound_audiences")
		checkTexts(in, "bound_audiences", r.BoundAudiences...)
	}
	field.Update(in, "bound_claims", (*map[string]any)(&r.BoundClaims))
	field.Update(in, "claim_mappings", &r.ClaimMappings)

	for name, to := range map[string]*time.Duration{"expiration_leeway": &r.ExpirationLeeway, "not_before_leeway": &r.NotBeforeLeeway,
		"clock_skew_leeway": &r.ClockSkewLeeway} {
		if in.Has(name) {
			*to = in.LeewayAsWritten(name)
		}
	}

	r.readGroups(in, claimBefore)
	r.browserRole.read(in)

	r.Written = r.Written.Update(in)
	r.Params.Read(in)
	r.check(in)
}

// check records an error in the reader if the role cannot be stored as it is.
func (r *role) check(in *field.Reader) {
	switch {
	case r.UserClaim == "":
		in.Failf("a user claim must be defined on the role")
	case r.Type == typeOIDC && len(r.RedirectURIs) == 0:
		in.Failf("'allowed_redirect_uris' must be set if 'role_type' is 'oidc' or unspecified.")
	case len(r.GroupPolicies) > 0 && r.GroupsClaim == "":
		in.Failf("group_policies needs groups_claim: the name of the claim with the groups, such as groups")
	case r.BoundClaimsType != claimsString && r.BoundClaimsType != claimsGlob:
		in.Failf("invalid 'bound_claims_type': %q: choose string or glob", field.CleanText(r.BoundClaimsType))
	}

	r.checkBoundClaims(in)

	// Each mapped claim needs a key of its own in the metadata.
	checkTexts(in, "claim_mappings", slices.Sorted(maps.Keys(r.ClaimMappings))...)
	named := map[string]bool{}
	for _, claim := range slices.Sorted(maps.Keys(r.ClaimMappings)) {
		key := r.ClaimMappings[claim]
		checkTexts(in, "claim_mappings", key)
		switch {
		case key == "":
			in.Failf("claim_mappings: %q has no name in the metadata: give it one", field.CleanText(claim))
		case key == metaRole:
			in.Failf("metadata key %q is reserved and may not be a mapping destination", key)
		case named[key]:
			in.Failf("multiple keys are mapped to metadata key %q", field.CleanText(key))
		}
		named[key] = true
	}
}

// checkBoundClaims refuses rules that are empty or too large, or that have a value of a type that is not allowed.
func (r *role) checkBoundClaims(in *field.Reader) {
	checkTexts(in, "bound_claims", slices.Sorted(maps.Keys(r.BoundClaims))...)
	for _, name := range slices.Sorted(maps.Keys(r.BoundClaims)) {
		values, isList := r.BoundClaims[name].([]any)
		if !isList {
			values = []any{r.BoundClaims[name]}
		}
		if len(values) == 0 || len(values) > maxRules {
			in.Failf("bound_claims: %q has %d values: give 1 to %d", field.CleanText(name), len(values), maxRules)
		}

		// A value of an allowed type skips the error below.
		for _, value := range values {
			switch value := value.(type) {
			case string:
				checkTexts(in, "bound_claims", value)
				continue
			case bool, json.Number:
				if r.BoundClaimsType != claimsGlob {
					continue
				}
			}
			in.Failf("bound_claims: %q must be a string or a list of strings; "+
				"numbers and booleans are allowed unless bound_claims_type is glob", field.CleanText(name))
		}
	}
}

// Warnings returns warnings about settings that are valid but rarely intended.
func (r *role) Warnings(mount *lease.Mount) []string {
	warnings := append(r.LongLived(mount), r.ofBrowser()...)
	if r.GroupsClaim != "" && len(r.GroupPolicies) == 0 {
		warnings = append(warnings, "groups_claim: the claim is required at login, but grants no policies: map them in group_policies")
	}
	return warnings
}

// Data returns the role as responses show it.
func (r *role) Data(string) map[string]any {
	data := r.Params.Data()
	maps.Copy(data, map[string]any{
		"role_type": cmp.Or(r.Type, typeJWT), "user_claim": r.UserClaim, "user_claim_json_pointer": r.UserClaimPointer,
		"bound_audiences": append([]string{}, r.BoundAudiences...), "bound_subject": r.BoundSubject,
		"bound_claims": map[string]any(r.BoundClaims), "bound_claims_type": r.BoundClaimsType,
		"claim_mappings": r.ClaimMappings, "groups_claim": r.GroupsClaim,
		"expiration_leeway": int64(r.ExpirationLeeway / time.Second), "not_before_leeway": int64(r.NotBeforeLeeway / time.Second),
		"clock_skew_leeway": int64(r.ClockSkewLeeway / time.Second),
	})

	// An empty map is shown too. Otherwise Terraform would not notice that the role has lost its map, and so admits everybody.
	groups := map[string][]string{}
	maps.Copy(groups, r.GroupPolicies)
	data[groupPoliciesField] = groups

	maps.Copy(data, r.browserRole.data())
	return r.Written.Show(data)
}
