package core

import (
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/rotation"
)

// These are the name in a path, and the fields of the routes that take no more than that and force.
var (
	NameField    = field.Field{Name: "name", Kind: field.Text, InPath: true, Help: "The name of the connection or role."}
	forceField   = field.Field{Name: "force", Kind: field.Bool, Help: "Whether to delete it even if leases need the connection."}
	OnlyName     = field.NewTable(NameField)
	DeleteFields = field.NewTable(NameField, forceField)
)

// commonFields are the settings of a connection, without its plugin, the options of the dialects and the fields of the schedule.
var commonFields = []field.Field{
	{Name: "connection_url", Kind: field.Text, Help: "The URL of the server."},
	// Both URLs say where passwords are sent, so an access policy that restricts connection_url must not be evaded through client_url.
	{Name: "client_url", ShownEmpty: true, Kind: field.Text, CanReplace: "connection_url",
		Help: "The URL at which clients reach the database, without an account."},
	{Name: "username", Kind: field.Text, Help: "The account that creates and drops users."},
	{Name: "password", Kind: field.Text, Help: "The password of the account."},
	{Name: "allowed_roles", Globs: true, Kind: field.Strings, Help: "The roles that can use the connection; * matches any text."},
	{Name: "verify_connection", Null: true, Kind: field.Bool, Help: "Whether to test the connection before it is stored."},
	{Name: "username_template", Optional: true, Kind: field.Text, Help: "The template for user names."},
	{Name: "plain_usernames", ShownEmpty: true, Kind: field.Bool, Help: "Whether user names have only a-z, 0-9 and _."},
	{Name: "password_authentication", Optional: true, Kind: field.Text,
		Help: "What statements get: hashes where the server stores them (password), always verifiers (scram-sha-256), " +
			"or plain text (plain)."},
	{Name: "disable_escaping", Optional: true, Kind: field.Bool, Help: "Accepted and returned, but has no effect: " +
		"the account needs no escaping."},
	{Name: "password_policy", Kind: field.Text, Help: "The password policy for users and for rotate-root."},
	{Name: "root_rotation_statements", Aliases: []string{"root_credentials_rotate_statements"}, Kind: field.Texts,
		Help: "The statements that change the account's password."},
	{Name: skipImportField, Kind: field.Bool, Help: "Whether new static roles keep the passwords of their accounts by default."},
	{Name: "max_open_connections", Kind: field.Int, Help: "The maximum number of open connections."},
	{Name: "max_idle_connections", Kind: field.Int, Help: "The maximum number of idle connections."},
	{Name: "max_connection_idle_time", ShownEmpty: true, Kind: field.Duration, ShownAs: field.Text,
		Help: "How long an idle connection stays open."},
	{Name: "max_connection_lifetime", Kind: field.Duration, ShownAs: field.Text, Help: "The maximum age of a connection."},
	// The account logs in at the replicas too, so they could also be used to evade an access policy for connection_url.
	{Name: "replicas", ShownEmpty: true, Kind: field.Strings, CanReplace: "connection_url", UnlessNamed: true,
		Help: "Additional servers at which sessions are ended, as host:port."},
	{Name: "tls_ca", Optional: true, Kind: field.Text, PEM: true, Help: "Trusted CA certificates, in PEM.",
		Restriction: field.Restricts("the account's password now goes to any server that the other settings accept, " +
			"which may be without a verified certificate")},
	{Name: "tls_certificate", Optional: true, Kind: field.Text, PEM: true, Help: "The client certificate, in PEM."},
	{Name: "private_key", Kind: field.Text, PEM: true, Help: "The key of the client certificate, in PEM."},
	{Name: "tls_certificate_key", OldFormOf: []string{"tls_certificate", "private_key"}, Kind: field.Text, PEM: true,
		Help: "The client certificate and its key in one text."},
	{Name: "tls_server_name", Optional: true, Kind: field.Text, Help: "The name in the server's certificate, if it is not the host."},
}

// connectionTables returns the fields of a connection as it is written, and as it is read.
func (reg *Registry) connectionTables() (written, shown *field.Table) {
	plugin := field.Field{Name: "plugin_name", Kind: field.Text, Help: "The type of database, such as " + reg.kinds[0].Plugins[0] + "."}
	written = field.NewTable(append([]field.Field{NameField, forceField, plugin}, commonFields...)...)

	// As in Vault, a read has most settings inside connection_details, and only a few at the top level.
	details := written.Pick("connection_url", "disable_escaping", "username", "max_open_connections", "max_idle_connections",
		"max_connection_lifetime", "max_connection_idle_time", "username_template", "plain_usernames", "password_authentication",
		"tls_ca", "tls_certificate", "tls_server_name", "replicas", "client_url")
	shown = field.NewTable(written.Pick("plugin_name", "allowed_roles", "password_policy", "verify_connection", skipImportField,
		"client_url")...)

	// The options of all dialects can be written. Those that are secrets are not read back.
	var options []field.Field
	for _, o := range reg.options {
		options = append(options, o.Field)
		if !o.WriteOnly {
			details = append(details, o.Field)
		}
	}

	details = append(details, field.Field{Name: tlsDefaultField, Optional: true, Kind: field.Bool,
		Help: "Whether servers beyond loopback are verified with TLS, unless another setting declines that."})

	// An account inside connection_url counts as username and password when an access policy is checked.
	written = written.With(options...).With(rotation.Fields...).WithImplied(reg.accountInURL).
		Harmless("connection_details", "plugin_version", "running_plugin_version", "tls_skip_verify", tlsDefaultField)
	shown = shown.With(
		field.Field{Name: "plugin_version", Kind: field.Text, Help: "Always empty."},
		field.Field{Name: "connection_details", Kind: field.Object, Fields: field.NewTable(details...),
			Help: "How to connect to the server."},
		field.Field{Name: "root_credentials_rotate_statements", Kind: field.Texts, Help: "The same as root_rotation_statements."},
	).With(rotation.Fields...)

	return written.Named("DatabaseConnection"), shown.Named("DatabaseConnection")
}
