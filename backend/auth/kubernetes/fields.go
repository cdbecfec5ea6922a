package kubernetes

import (
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/roles"
	"github.com/leasehold/leasehold/backend/tokenparams"
)

// The fields of the requests and responses.
var (
	nameField = field.Field{Name: "role_name", Aliases: []string{"name"}, Kind: field.Text, InPath: true, Help: "The name of the role."}

	configFields = field.NewTable(
		field.Field{Name: "kubernetes_host", Kind: field.Text, Normal: normalHost, Help: "The URL of the API server."},
		field.Trimmed("kubernetes_ca_cert",
			"Trusted CA certificates for it, in PEM; default: those of the pod's cluster, or else of the system.",
		).TakingPEM().Restricting(clusterCA),
		field.Field{Name: "token_reviewer_jwt", Kind: field.Text, Normal: strings.TrimSpace, WriteOnly: true,
			Help: "The token for TokenReview calls; default: the pod's own, or else the caller's."},
		field.Field{Name: "disable_local_ca_jwt", Kind: field.Bool, Help: "Whether to ignore the certificates and the token of this pod."},
		field.Field{Name: "pem_keys", Kind: field.Texts, Normal: strings.TrimSpace, Help: "Accepted and returned, but has no effect: " +
			"the API server checks each token."},
		field.Trimmed("issuer", "Stored and shown, without effect."),
		field.Field{Name: "disable_iss_validation", Kind: field.Bool, Null: true, Help: "Stored and shown, without effect."},
	).Harmless("token_reviewer_jwt_set", "use_annotations_as_alias_metadata").Named("KubernetesConfig")
	shownConfig = configFields.With(
		field.Field{Name: "token_reviewer_jwt_set", Kind: field.Bool, Help: "Whether there is a token_reviewer_jwt."},
	).Named("KubernetesConfig")

	roleFields = field.NewTable(append(tokenparams.Fields("policies", "ttl", "max_ttl", "period", "num_uses", "bound_cidrs"), nameField,
		field.Field{Name: "bound_service_account_names", Kind: field.Strings, Globs: true,
			Help: "The service accounts that can log in; * matches any text."},
		field.Field{Name: "bound_service_account_namespaces", Kind: field.Strings, Globs: true,
			Help: "The allowed namespaces of the service accounts; * matches any text."},
		field.Trimmed("audience", "The required audience of tokens; default: that of the API server.").Restricting(
			field.Restricts("the role now admits its service accounts' tokens for the API server, which every pod has")),
		field.Field{Name: "alias_name_source", Kind: field.Text, Normal: normalSource,
			Help: "The name of a login in templates: serviceaccount_uid, or serviceaccount_name for namespace/name."},
	)...).Harmless(tokenparams.Harmless...).Named("KubernetesRole")

	loginFields = field.NewTable(
		field.Field{Name: "role", Kind: field.Text, Normal: roles.NormalName, Help: "The role to log in with."},
		field.Trimmed("jwt", "The token of the pod's service account."),
	).Named("KubernetesLogin")
)

// clusterCA is the restriction of kubernetes_ca_cert.
var clusterCA = field.Restricts("an API server with a certificate from the CA of the pod's cluster, or else from any CA that " +
	"the nodes' system trusts, is now believed")

// routes returns the paths of the auth method.
func (b *Backend) routes() []backend.Route {
	return slices.Concat([]backend.Route{
		{Path: "config", Operation: backend.Read, Output: shownConfig, Serve: readConfig,
			Help: "Reads the settings for the API server, without the token."},
		{Path: "config", Operation: backend.Write, Input: configFields, Serve: b.writeConfig,
			Help: "Sets how to reach the API server: kubernetes_host, kubernetes_ca_cert, token_reviewer_jwt, disable_local_ca_jwt."},
	}, b.RoleRoutes(roleFields, "Creates or changes a role: bound_service_account_names, bound_service_account_namespaces, audience, "+
		"token_policies, token_ttl and the other fields of tokens."), []backend.Route{
		{Path: "login", Operation: backend.Write, Class: backend.Login, Input: loginFields, Help: "Logs a pod in: role, jwt."},
	})
}

// normalHost returns the URL of an API server without white space around it and without final slashes, so that a path can be appended.
func normalHost(url string) string { return strings.TrimRight(strings.TrimSpace(url), "/") }

// normalSource returns an alias_name_source without white space around it, and the default in place of an empty one.
func normalSource(s string) string {
	if s = strings.TrimSpace(s); s == "" {
		return sourceUID
	}
	return s
}
