package jwt

import (
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/roles"
	"github.com/leasehold/leasehold/backend/tokenparams"
)

// The parameters of the config and of roles.
var (
	nameField = field.Field{Name: "role_name", Kind: field.Text, InPath: true, Help: "The name of the role."}

	configFields = field.NewTable(
		field.Trimmed("oidc_discovery_url", "The issuer's URL, without /.well-known/openid-configuration."),
		caOf("oidc_discovery_ca_pem", "oidc_discovery_url"),
		field.Trimmed("jwks_url", "The URL of the issuer's keys."),
		caOf("jwks_ca_pem", "jwks_url"),
		field.Field{Name: "jwt_validation_pubkeys", Kind: field.Texts, Normal: strings.TrimSpace, PEM: true,
			Help: "The issuer's public keys, in PEM."},
		field.Trimmed("bound_issuer", "The required value of the claim iss; default: the issuer at oidc_discovery_url, or else any.").
			Restricting(&field.Restriction{
				Without: "tokens of any issuer that signs with these keys are now admitted",
				Holds:   func(config field.Shown) bool { return config.Lacks("oidc_discovery_url") },
			}),
		field.Field{Name: "jwt_supported_algs", Kind: field.Strings, Normal: normalAlgorithm,
			Help:        "The allowed signature algorithms; default: RS, PS, ES and EdDSA.",
			Restriction: field.Restricts("tokens with any asymmetric signature algorithm are now admitted")},
		field.Field{Name: "default_role", Kind: field.Text, Normal: roles.NormalName, Help: "The default role of logins."},
		field.Trimmed("oidc_client_id", "The client ID at the identity provider, for logins through a browser."),
		field.Field{Name: "oidc_client_secret", Kind: field.Text, Normal: strings.TrimSpace, WriteOnly: true,
			Help: "The client secret at the identity provider."},
		field.Trimmed("oidc_response_mode", "The response mode of the identity provider: query."),
		field.Field{Name: "oidc_response_types", Kind: field.Strings, Help: "The response type of the identity provider: code."},
		field.Field{Name: "namespace_in_state", Kind: field.Bool, Help: "Accepted and returned, but has no effect: " +
			"redirect URIs do not need a namespace here."},
		field.Field{Name: "skip_jwks_validation", Kind: field.Bool, WriteOnly: true,
			Help: "Whether to store the config even if the issuer does not respond."},
	).Harmless("provider_config", "status", "unsupported_critical_cert_extensions").Named("JwtConfig")

	roleFields = field.NewTable(append(tokenparams.Fields("policies", "ttl", "max_ttl", "period", "num_uses", "bound_cidrs"), nameField,
		field.Trimmed("role_type", "The type of the role: jwt for machines, oidc for people with a browser."),
		field.Trimmed("user_claim", "The claim that identifies the user."),
		field.Field{Name: "user_claim_json_pointer", Kind: field.Bool, Help: "Whether user_claim is a JSON pointer."},
		field.Field{Name: "bound_audiences", Kind: field.Strings,
			Help:        "The accepted audiences; a token must have one of them. Roles of type oidc always require the client ID.",
			Restriction: field.Restricts("the role now admits tokens without an audience, or with the type oidc any for the client ID")},
		field.Trimmed("bound_subject", "The required value of the claim sub; empty: any.").Restricting(
			field.Restricts("the role now admits every subject of the issuer that meets its other conditions")),
		field.Field{Name: "bound_claims", Kind: field.Object, Help: "The required values of claims, by name or JSON pointer.",
			Restriction: field.Restricts("the role now admits every token of the issuer that meets its other conditions, " +
				"such as those of other repositories or users")},
		field.Field{Name: "bound_claims_type", Kind: field.Text, Normal: normalClaimsType,
			Help: "string, or glob, which lets * in bound_claims match any text."},
		field.Field{Name: "claim_mappings", Kind: field.Map, Help: "The claims to copy into the token's metadata, with their names there."},
		field.Trimmed("groups_claim", "A claim that must be a list of groups.").Restricting(
			field.Restricts("the role now admits tokens without that claim")),
		groupPoliciesOfRole,
		leeway("expiration_leeway", "The lifetime of tokens without the claim exp; 0: 150s."),
		leeway("not_before_leeway", "How long before its expiry a token without the claims nbf and iat becomes valid; 0: 150s."),
		leeway("clock_skew_leeway", "The allowed difference between the issuer's clock and this one; 0: 60s."),
		field.Field{Name: "allowed_redirect_uris", Kind: field.Strings,
			Help: "The allowed redirect URIs; for loopback addresses, any port is allowed."},
		field.Field{Name: "oidc_scopes", Kind: field.Strings, Help: "The scopes to request in addition to openid."},
		field.Field{Name: "max_age", Kind: field.Duration,
			Help:        "The maximum time since the user's login at the identity provider; 0: no limit.",
			Restriction: field.Restricts("the role now admits users however long ago they logged in at the identity provider")},
	)...).Harmless(tokenparams.Harmless...).Harmless("name", "verbose_oidc_logging", "oauth2_metadata", "callback_mode",
		"poll_interval", "oidc_disable_confirmation").Named("JwtRole")

	groupPoliciesOfRole = field.Field{Name: groupPoliciesField, Kind: field.Object, ShownEmpty: true, CanReplace: "token_policies",
		Help:        "The policies that each group grants, in addition to token_policies. Somebody in none of these groups is refused.",
		Restriction: field.Restricts("the role now admits " + everybody)}
)

// The parameters of logins.
var (
	askedRole = field.Field{
		Name: "role", Kind: field.Text, Normal: roles.NormalName, Help: "The role to log in with; default: default_role of the config.",
	}
	jwtField = field.Trimmed("jwt", "The token of the workload, signed by the issuer.")
	redirect = field.Trimmed("redirect_uri", "The redirect URI for the browser.")
	nonce    = field.Trimmed("client_nonce", "A secret of the client, which must be the same at the start and the end of the login.")
	state    = field.Trimmed("state", "The state that the identity provider returned.")
	code     = field.Trimmed("code", "The code that the identity provider returned.")

	loginFields   = field.NewTable(askedRole, jwtField).Named("JwtLogin")
	authURLFields = field.NewTable(askedRole, redirect, nonce).Named("JwtBrowserLogin")
	authURL       = field.NewTable(field.Trimmed("auth_url",
		"The URL for the browser; empty if there is no such role or it does not allow the redirect URI.")).Named("JwtAuthUrl")
	callbackFields = field.NewTable(state, code, nonce, field.Trimmed("id_token", "Ignored: the server gets the ID token with the code."),
		field.Trimmed("error", "The identity provider's reason, if it refused the login."),
		field.Trimmed("error_description", "The same in words."))
	explainFields = field.NewTable(askedRole, jwtField, redirect, state, code, nonce).Named("JwtExplain")
	explained     = field.NewTable(
		field.Trimmed("role", "The requested role."),
		field.Field{Name: "accepted", Kind: field.Bool, Help: "Whether the login would succeed."},
		field.Trimmed("reason", "Why the login would fail."),
		field.Field{Name: "claims", Kind: field.Object, Help: "The claims of the token, if the issuer has signed it."},
		field.Field{Name: "token_policies", Kind: field.Strings, Optional: true, Help: "The policies that the login would get."},
		field.Field{Name: "groups", Kind: field.Strings, Optional: true, Help: "The groups of the token that group_policies has."},
		field.Field{Name: "metadata", Kind: field.Map, Optional: true, Help: "The metadata that the login's token would get."},
		field.Field{Name: "display_name", Kind: field.Text, Optional: true, Help: "The display name that the login's token would get."},
	).Named("JwtExplained")
)

const callbackPath = "oidc/callback"

// routes returns all routes. Those of the roles come from the embedded Roles.
func (b *Backend) routes() []backend.Route {
	return slices.Concat([]backend.Route{
		{Path: "config", Operation: backend.Read, Output: configFields, Serve: readConfig,
			Help: "Reads which issuers' tokens are accepted."},
		{Path: "config", Operation: backend.Write, Input: configFields, Serve: b.writeConfig,
			Help: "Sets which issuer's tokens are accepted, by one of oidc_discovery_url, jwks_url and jwt_validation_pubkeys, " +
				"with bound_issuer, default_role and others; for logins through a browser also oidc_client_id and oidc_client_secret."},
	}, b.RoleRoutes(roleFields,
		"Creates or changes a role: role_type, user_claim, allowed_redirect_uris, bound_audiences, bound_subject, bound_claims, "+
			"claim_mappings, token_policies, token_ttl and the other fields of tokens."), []backend.Route{
		{Path: "login", Operation: backend.Write, Class: backend.Login, Input: loginFields, Help: "Logs a workload in: role, jwt."},
		{Path: "oidc/auth_url", Operation: backend.Write, Class: backend.Open, Input: authURLFields, Output: authURL, Serve: b.authURL,
			Help: "Starts a login through a browser and returns the URL for it: role, redirect_uri, client_nonce."},
		{Path: callbackPath, Operation: backend.Read, Class: backend.Login, Input: callbackFields, Once: true,
			Help: "Completes a login through a browser: state, code, client_nonce."},
		{Path: "explain", Operation: backend.Write, Class: backend.Query, Input: explainFields, Output: explained, Serve: b.explain,
			Help: "Explains whether a login would succeed, and why not: role with jwt or redirect_uri, or state, code and client_nonce."},
	})
}

// caOf returns the field with the CA certificates for the URL in another field. They restrict nothing without that URL.
func caOf(name, urlField string) field.Field {
	return field.Trimmed(name, "Trusted CA certificates for it, in PEM; default: those of the system.").TakingPEM().Restricting(
		&field.Restriction{
			Without: backend.CARestriction.Without,
			Holds:   func(config field.Shown) bool { return !config.Lacks(urlField) },
		})
}

// leeway returns the field of a tolerance for the times in a token.
func leeway(name, help string) field.Field {
	return field.Field{Name: name, Kind: field.Leeway, Help: help + " Less than 0: none."}
}

// normalClaimsType converts spellings with the same meaning to one form.
func normalClaimsType(t string) string {
	if t = strings.TrimSpace(t); t == "" {
		return claimsString
	}
	return t
}

// reader returns a reader of a request's parameters.
func (b *Backend) reader(req *backend.Request) *field.Reader {
	fields, _ := b.Fields(req.Operation, req.Path)
	return fields.Read(req.Params)
}
