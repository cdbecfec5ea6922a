package dynamic

import (
	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/field"
)

// These are the fields of the routes of roles and logins.
var (
	roleFields = field.NewTable(core.NameField,
		field.Field{Name: "db_name", Kind: field.Text, Help: "The connection that creates the users."},
		field.Field{Name: "creation_statements", Kind: field.Texts, Help: "The statements that create a user."},
		field.Field{Name: "revocation_statements", Kind: field.Texts, Help: "The statements that drop a user."},
		field.Field{Name: "renew_statements", Kind: field.Texts, Help: "The statements that extend a user."},
		field.Field{Name: "rollback_statements", Kind: field.Texts, Help: "The statements that clean up after a failed creation."},
		field.Field{Name: "reassign_owned_to", ShownEmpty: true, Kind: field.Text, Help: "The PostgreSQL role that takes over a user's " +
			"objects when its lease ends."},
		field.Field{Name: "default_ttl", Kind: field.Duration, Help: "The default TTL of users."},
		field.Field{Name: "max_ttl", Kind: field.Duration, Help: "The maximum TTL, including renewals.",
			Restriction: backend.MaxTTLRestriction},
		field.Field{Name: "credential_type", Kind: field.Text, Help: "The type of credentials: password."},
		field.Field{Name: "credential_config", Optional: true, Kind: field.Map, Help: "Can contain password_policy, " +
			"which overrides the connection's."},
		backend.MaxHoldersField,
	).Named("DatabaseRole")

	credsFields = field.NewTable(core.NameField,
		field.Field{Name: "ttl", Kind: field.Duration, Help: "How long the user lives before its lease has to be renewed."},
		backend.WaitField,
	)

	loginFields = field.NewTable(
		field.Field{Name: "username", Kind: field.Text, Help: "The name of the user."},
		field.Field{Name: "password", Kind: field.Text, Help: "The password of the account."},
	).With(core.ClientFields...).Named("DatabaseLogin")
)
