package rabbitmq

import (
	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/rotation"
)

var (
	nameField = field.Field{Name: "name", Kind: field.Text, InPath: true, Help: "The name of the role."}
	onlyName  = field.NewTable(nameField)

	connectionFields = field.NewTable(
		field.Field{Name: "connection_uri", Kind: field.Text, Normal: normalURI, Help: "The URL of the management API."},
		field.Trimmed("username", "The account that manages users. It needs the tag administrator."),
		field.Field{Name: "password", Kind: field.Text, WriteOnly: true, Help: "The password of that account."},
		field.Trimmed("ca_cert", "The certificates to trust, in PEM; default: those of the system.").TakingPEM().Restricting(
			backend.CARestriction),
		field.Trimmed("username_template", "The template for user names."),
		field.Field{Name: "password_policy", Kind: field.Text, Help: "The password policy for users and for rotate-root."},
		field.Field{Name: "verify_connection", Kind: field.Bool, Null: true, Help: "Whether to test the account first; default: true."},
		field.Field{Name: "force", Kind: field.Bool, WriteOnly: true, Help: "Whether to change connection_uri even if there are leases."},
	).With(rotation.Fields...).Named("RabbitmqConnection")
	checkFields = field.NewTable(
		field.Field{Name: "ready", Kind: field.Bool, Help: "Whether the check passed; the warnings list what is missing."},
	).Named("RabbitmqCheck")
	limitsFields = field.NewTable(
		field.Field{Name: "ttl", Kind: field.Duration, Help: "The default TTL of roles without their own; 0: the mount's."},
		field.Field{Name: "max_ttl", Kind: field.Duration, Help: "The maximum TTL of all roles, including renewals; 0: the mount's.",
			Restriction: backend.MaxTTLRestriction},
	).Named("RabbitmqLimits")
	roleFields = field.NewTable(nameField,
		field.Field{Name: "tags", Kind: field.Text, Help: "The tags of a user, separated by commas."},
		field.Field{Name: "vhosts", Kind: field.Object, Help: "By virtual host, the patterns configure, write and read."},
		field.Field{Name: "vhost_topics", Kind: field.Object, Help: "By virtual host and exchange, the patterns write and read.",
			Restriction: field.Restricts("new users can now use any routing key at the topic exchanges that vhosts allows")},
		field.Field{Name: "default_ttl", Aliases: []string{"ttl"}, Kind: field.Duration, Help: "The default TTL; 0: that of config/lease."},
		field.Field{Name: "max_ttl", Kind: field.Duration, Help: "The maximum TTL, including renewals; 0: that of config/lease.",
			Restriction: backend.MaxTTLRestriction},
	).Named("RabbitmqRole")
	credsFields = field.NewTable(nameField,
		field.Field{Name: "ttl", Kind: field.Duration, Help: "The TTL of the user."},
	).Harmless(backend.WaitParam).Named("RabbitmqCreds")
	loginFields = field.NewTable(
		field.Field{Name: "username", Kind: field.Text, Help: "The name of the user."},
		field.Field{Name: "password", Kind: field.Text, Help: "Its password."},
	).Named("RabbitmqLogin")
)
