package clientcert

import (
	"slices"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/roles"
	"github.com/leasehold/leasehold/backend/tokenparams"
)

// The parameters and the responses of the routes.
var (
	nameField = field.Field{Name: "name", Kind: field.Text, InPath: true, Help: "The name of the role."}

	configFields = field.NewTable(
		field.Field{Name: "disable_binding", Kind: field.Bool,
			Help: "Whether tokens can be renewed without the certificate of their login."},
		field.Field{Name: aliasMetaField, Kind: field.Bool, Help: "Whether templates in policies can use the metadata of a login."},
	).Harmless("ocsp_cache_size", "role_cache_size", "enable_metadata_on_failures").Named("CertConfig")

	roleFields = field.NewTable(append(tokenparams.Fields("policies", "ttl", "max_ttl", "period", "num_uses", "bound_cidrs"), nameField,
		field.Trimmed("certificate", "The CA whose certificates can log in, or individual client certificates, in PEM.").TakingPEM(),
		field.Trimmed("display_name", "The display name of tokens; default: the name of the role."),
		patterns("allowed_names", "The common name, or a DNS or email name."),
		patterns("allowed_common_names", "The common name."),
		patterns("allowed_dns_sans", "A DNS name."),
		patterns("allowed_email_sans", "An email address."),
		patterns("allowed_uri_sans", "A URI."),
		patterns("allowed_organizational_units", "An organizational unit."),
		field.Field{Name: "required_extensions", Kind: field.Strings,
			Help:        "Extensions that a certificate must have, all of them, as OID:VALUE; * matches any text.",
			Restriction: field.Restricts("the role now admits certificates with any extensions, if they meet its other conditions")},
		field.Field{Name: "allowed_metadata_extensions", Kind: field.Strings,
			Help: "The OIDs of extensions that are copied into the token's metadata."},
		field.Field{Name: "ocsp_enabled", Kind: field.Bool, Help: "OCSP is not supported; always false."},
		field.Field{Name: "ocsp_fail_open", Kind: field.Bool, Help: "OCSP is not supported; always false."},
		field.Field{Name: "ocsp_query_all_servers", Kind: field.Bool, Help: "OCSP is not supported; always false."},
		field.Field{Name: "ocsp_ca_certificates", Kind: field.Text, Help: "OCSP is not supported; always empty."},
		field.Field{Name: "ocsp_servers_override", Kind: field.Strings, Help: "OCSP is not supported; always empty."},
	)...).Harmless(tokenparams.Harmless...).Harmless("ocsp_max_retries", "ocsp_this_update_max_age").Named("CertRole")

	crlName   = field.Field{Name: "name", Kind: field.Text, InPath: true, Help: "The name of the list."}
	onlyCRL   = field.NewTable(crlName)
	crlFields = field.NewTable(crlName,
		field.Trimmed("crl", "The revocation list, in PEM.").TakingPEM(),
		field.Trimmed("url", "Not supported, always empty: send the list itself in crl."),
	).Harmless("serials").Named("CertCRL")
	shownCRL = field.NewTable(
		field.Field{Name: "serials", Kind: field.Object, Help: "The revoked certificates, by serial number."},
	).Named("CertCRL")

	loginFields = field.NewTable(
		field.Field{Name: "name", Kind: field.Text, Normal: roles.NormalName,
			Help: "The role to log in with; default: the first one that accepts the certificate."},
	).Named("CertLogin")
)

// routes returns all routes. Those of the roles come from the embedded Roles.
func (b *Backend) routes() []backend.Route {
	return slices.Concat([]backend.Route{
		{Path: "config", Operation: backend.Read, Output: configFields, Serve: readConfig, Help: "Reads the settings of the method."},
		{Path: "config", Operation: backend.Write, Input: configFields, Serve: writeConfig,
			Help: "Changes the settings of the method: disable_binding, enable_identity_alias_metadata."},
	}, b.RoleRoutes(roleFields, "Creates or changes a role: certificate, allowed_common_names, allowed_dns_sans and other rules, "+
		"token_policies, token_ttl and the other fields of tokens."), []backend.Route{
		{Path: "crls", Operation: backend.List, Input: field.Paging, Serve: revocationLists.ServeList,
			Help: "Lists the revocation lists: after, limit."},
		{Path: "crls/{name}", Operation: backend.Read, Input: onlyCRL, Output: shownCRL, Serve: roles.Named(readCRL),
			Help: "Reads the serial numbers of a revocation list."},
		{Path: "crls/{name}", Operation: backend.Write, Input: crlFields, Serve: roles.Named(writeCRL),
			Help: "Stores a revocation list: crl."},
		{Path: "crls/{name}", Operation: backend.Delete, Input: onlyCRL, Serve: roles.Named(revocationLists.ServeDelete),
			Help: "Deletes a revocation list. Its certificates are accepted again."},
		{Path: "login", Operation: backend.Write, Class: backend.Login, Input: loginFields,
			Help: "Logs in with the client certificate of the connection: name."},
	})
}

// patterns returns a field with a list of patterns for a part of the certificate. what names that part in the help text.
func patterns(name, what string) field.Field {
	return field.Field{Name: name, Kind: field.Strings, Globs: true, Help: what + " One of the entries must match; * matches any text.",
		Restriction: field.Restricts("the role now admits every certificate that it trusts and that meets its other conditions")}
}
