package approle

import (
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/tokenparams"
)

// The parameters and the responses of the routes.
var (
	nameField = field.Field{Name: "role_name", Kind: field.Text, InPath: true, Help: "The name of the role."}
	idField   = field.Trimmed("secret_id", "The secret ID, which a login sends with the ID of its role.")
	onlyName  = field.NewTable(nameField)

	idOfRole     = field.Trimmed("role_id", "The ID that identifies the role in a login.")
	roleIDFields = field.NewTable(nameField, idOfRole).Named("ApproleRoleID")
	localField   = field.NewTable(field.Field{Name: "local_secret_ids", Kind: field.Bool,
		Help: "As it was written. It has no effect with one cluster."}).Named("ApproleLocal")
	loginFields  = field.NewTable(field.Trimmed("role_id", "The ID of the role that logs in."), idField).Named("ApproleLogin")
	accessorList = field.Paging.With(nameField)

	boundCIDRs = field.Field{Name: "secret_id_bound_cidrs", Aliases: []string{oldBoundCIDRs}, Kind: field.Strings,
		Canonical: tokenparams.NormalCIDR, Help: "The addresses and networks from which logins are allowed.",
		Restriction: field.Restricts("the role now admits logins from any address")}

	// roleFields are the fields of a role. Some are also accepted under their deprecated names.
	roleFields = field.NewTable(append(tokenparams.Fields("policies", "period"), nameField,
		hidden(idOfRole),
		field.Field{Name: "bind_secret_id", Kind: field.Bool, Null: true, Help: "Whether a login needs a secret_id.",
			Restriction: field.Restricts("the role now admits logins with its role ID alone")},
		boundCIDRs,
		field.Field{Name: "secret_id_num_uses", Kind: field.Int, Help: "The number of logins that a new secret_id allows; 0: no limit.",
			Restriction: field.Restricts("new secret IDs now allow any number of logins")},
		field.Field{Name: "secret_id_ttl", Kind: field.Duration, Help: "How long a new secret_id is valid; 0: forever.",
			Restriction: field.Restricts("new secret IDs are now valid for ever")},
		field.Field{Name: "local_secret_ids", Kind: field.Bool, Help: "Accepted and returned, but has no effect with one cluster."},
	)...).Harmless(tokenparams.Harmless...).Harmless("name", "enable_local_secret_ids").Named("ApproleRole")

	// These are the parameters with which a secret_id is created.
	newSecretID = field.NewTable(nameField,
		field.Field{Name: "num_uses", Kind: field.Int, Null: field.Unchanged,
			Help: "The number of logins it allows; default: the role's setting."},
		field.Field{Name: "ttl", Kind: field.Duration, Null: field.Unchanged, Help: "How long it is valid; default: the role's setting."},
		cidrs("cidr_list", "The addresses and networks from which logins with it are allowed."),
		cidrs("token_bound_cidrs", "The addresses and networks from which the token can be used, instead of the role's."),
		// Older versions of hvac send meta.
		field.Field{Name: "metadata", Aliases: []string{"meta"}, Kind: field.Map, Help: "Metadata of the token, by key."},
	).Named("SecretID")
	customSecretID = newSecretID.With(idField).Named("CustomSecretID")

	// These name an existing secret_id, for a lookup or a deletion.
	secretIDAlone = field.NewTable(nameField, idField).Named("ApproleSecretID")
	accessorAlone = field.NewTable(nameField,
		field.Trimmed("secret_id_accessor", "The accessor of the secret_id, which does not allow logins.")).Named("ApproleAccessor")

	// These are the responses to the creation of a secret_id and to a lookup.
	madeSecretID = field.NewTable(idField, *accessorAlone.Find("secret_id_accessor"),
		field.Field{Name: "secret_id_ttl", Kind: field.Duration, Help: "How long it is valid; 0: forever."},
		field.Field{Name: "secret_id_num_uses", Kind: field.Int, Help: "The number of logins it allows; 0: no limit."},
	).Named("ApproleSecretID")
	shownSecretID = field.NewTable(append(newSecretID.Pick("cidr_list", "token_bound_cidrs", "metadata"),
		*accessorAlone.Find("secret_id_accessor"),
		field.Field{Name: "secret_id_num_uses", Kind: field.Int, Help: "The number of logins that remain; 0: no limit."},
		field.Field{Name: "secret_id_ttl", Kind: field.Duration, Help: "How long it is valid after its creation; 0: forever."},
		field.Field{Name: "creation_time", Kind: field.Text, Help: "When it was created."},
		field.Field{Name: "last_updated_time", Kind: field.Text, Help: "When it last lost a use, or else when it was created."},
		field.Field{Name: "expiration_time", Kind: field.Text, Help: "When it expires."},
	)...).Named("ApproleSecretIDInfo")
)

// hidden returns f as a field that responses do not show.
func hidden(f field.Field) field.Field {
	f.WriteOnly = true
	return f
}

// cidrs returns a field for networks, which are stored as they were written.
func cidrs(name, help string) field.Field {
	return field.Field{Name: name, Kind: field.Strings, Canonical: tokenparams.NormalCIDR, Help: help}
}
