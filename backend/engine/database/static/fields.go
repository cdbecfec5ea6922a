package static

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/rotation"
	"github.com/leasehold/leasehold/internal/lease"
)

const (
	// MinOverlap is the shortest overlap. It leaves a client that obeys ttl the time to read again, also during a failover.
	MinOverlap = 5 * time.Second
	// advisedOverlap is the shortest overlap that gets no warning. It also covers clients that pause for a minute between retries.
	advisedOverlap = 2 * time.Minute

	// pausedField is Vault's name for the field that pauses a role.
	pausedField = "disable_automated_rotation"
)

// These are the fields of the routes in api.go.
var (
	lastRotationField = field.Field{Name: "last_vault_rotation", Kind: field.Text, Help: "When the password was first shown, in RFC 3339."}

	staticRoleFields = field.NewTable(append(scheduleFields(), core.NameField,
		field.Field{Name: "db_name", Kind: field.Text, Help: "The connection that changes the password."},
		field.Field{Name: "username", Kind: field.Text, Help: "The account, which must exist. It cannot be changed."},
		field.Field{Name: "usernames", ShownEmpty: true, OldFormOf: []string{"username"}, Kind: field.Strings,
			Help: "Two accounts that alternate, instead of username."},
		field.Field{Name: "overlap", ShownEmpty: true, Kind: field.Duration, Help: "How long the old password works after a rotation."},
		field.Field{Name: "rotation_statements", Kind: field.Texts, Help: "The statements that change the password."},
		field.Field{Name: "credential_type", Kind: field.Text, Help: "The type of credentials: password."},
		field.Field{Name: "credential_config", Optional: true, Kind: field.Map, Help: "password_policy: the policy for new passwords."},
		field.Field{Name: "skip_import_rotation", WriteOnly: true, Null: field.Unchanged, Kind: field.Bool,
			Help: "Whether a new role keeps the account's password. The default is the connection's skip_static_role_import_rotation."},
		field.Field{Name: "password", WriteOnly: true, Kind: field.Text, Help: "The password of an account that is taken over."},
	)...).Harmless(lastRotationField.Name, "overlap_ends").Named("DatabaseStaticRole")

	shownStaticRole = field.NewTable(append(staticRoleFields.Pick("db_name", "username", "overlap", "rotation_statements",
		"credential_type", "credential_config", "rotation_period", "rotation_schedule", "rotation_window", pausedField, "imported_from"),
		lastRotationField,
		field.Field{Name: "usernames", ShownEmpty: true, Kind: field.Strings, Help: "The two accounts that alternate."},
		field.Field{Name: "overlap_ends", Optional: true, Kind: field.Text,
			Help: "When the old password is due to stop working, in RFC 3339."},
	)...).Named("DatabaseStaticRole")

	staticCredsFields = field.NewTable(append(staticRoleFields.Pick("rotation_period", "rotation_schedule", "rotation_window"),
		lastRotationField,
		field.Field{Name: "username", Kind: field.Text, Help: "The name of the account."},
		field.Field{Name: "password", Kind: field.Text, Help: "The password of the account."},
		field.Field{Name: "ttl", Kind: field.Duration, Help: "When to read again; 0 while a rotation is due."},
	)...).With(core.ClientFields...).Named("DatabaseStaticLogin")

	rotateRoleFields = field.NewTable(core.NameField,
		field.Field{Name: "skip_overlap", Kind: field.Bool, Help: "Whether all old passwords stop working at once, as after a leak."})
)

// scheduleFields returns the fields of a schedule, with paused as a second name for Vault's pausedField.
func scheduleFields() []field.Field {
	fields := slices.Clone(rotation.Fields)
	i := slices.IndexFunc(fields, func(f field.Field) bool { return f.Name == pausedField })
	fields[i].Aliases = []string{"paused"}
	fields[i].AliasesShown = true
	return fields
}

// data returns what a read of the role shows.
func (r *staticRole) data() map[string]any {
	data := r.Schedule.Show(map[string]any{
		"db_name":             r.Connection,
		"username":            r.Usernames[0],
		"rotation_statements": core.NotNil(r.Statements),
		"credential_type":     "password",
		"usernames":           []string{},
		"overlap":             int64(r.Overlap / time.Second),
		"last_vault_rotation": r.Rotated.Std().Format(time.RFC3339Nano),
	})

	// A role without a schedule reads back as it has to be written, with rotation_period=0.
	if !r.Schedule.IsSet() {
		data["rotation_period"] = 0
	}

	if r.twoAccounts() {
		data["usernames"] = r.Usernames
	}
	data[pausedField] = r.Schedule.Paused

	// The remaining fields appear only in a role that uses them.
	if r.Schedule.Paused {
		data["paused"] = true
	}
	if r.Former != nil {
		data["overlap_ends"] = r.Former.Until.Std().Format(time.RFC3339Nano)
	}
	if r.Policy != "" {
		data["credential_config"] = map[string]string{"password_policy": r.Policy}
	}
	return data
}

// resolvePause lets paused decide if a write has both names for the pause and they disagree. That happens when a role is read, edited
// and written back.
func resolvePause(params map[string]any) (resolved map[string]any, advice string) {
	rawDisabled, hasDisabled := params[pausedField]
	if !hasDisabled || params["paused"] == nil {
		return params, ""
	}

	// Values that are not booleans are left for the reader of the fields to refuse.
	paused, pausedErr := field.ParseBool(params["paused"])
	disabled, disabledErr := field.ParseBool(rawDisabled)
	if pausedErr != nil || disabledErr != nil || paused == disabled {
		return params, ""
	}

	resolved = maps.Clone(params)
	resolved[pausedField] = paused

	// A read never returns paused=false, so that is surely meant. But paused=true may be left over from the read, while the operator has
	// edited the other field.
	if paused {
		advice = "paused and " + pausedField + " differ, and paused is now true: send only one of them"
	}
	return resolved, advice
}

// read applies the settings that were sent, and returns the first error. Errors that Vault has too have its texts.
func (r *staticRole) read(in *field.Reader, now lease.Time) error {
	field.Update(in, "db_name", &r.Connection)
	if r.Connection == "" {
		in.Failf("database name is a required field")
	}
	r.readUsernames(in)

	// A new role may be without a schedule only if the request says so, with rotation_period=0.
	r.Schedule.Read(in, r.lastChange(), now)
	if !r.isStored() && !r.Schedule.IsSet() {
		if period := in.Raw("rotation_period"); period == nil || period == "" {
			in.Failf("rotation_period is required to create static accounts: send it, or rotation_schedule, " +
				"or rotation_period=0 to rotate only on request")
		}
	}

	field.Update(in, "overlap", &r.Overlap)
	field.Update(in, "rotation_statements", &r.Statements)
	if kind := in.String("credential_type"); kind != "" && kind != "password" {
		in.Failf("credential_type: %q is not supported: leave it out, or send password", field.CleanText(kind))
	}
	r.Policy = core.PolicyInConfig(in, r.Policy)

	r.checkOverlap(in, now)
	return in.Err()
}

// readUsernames reads the accounts of a new role, and checks that those of a stored one stay the same.
func (r *staticRole) readUsernames(in *field.Reader) {
	single := in.String("username")
	pair := in.Strings("usernames")
	hasSingle := single != ""
	hasPair := len(pair) > 0

	switch {
	case hasPair && (len(pair) != 2 || pair[0] == pair[1]):
		in.Failf("usernames: send two different accounts, or one in username")

	// A read returns the first of two accounts as username, so that much is accepted beside usernames.
	case hasPair && hasSingle && single != pair[0]:
		in.Failf("username: with usernames, leave it out")

	case r.isStored():
		changesSingle := hasSingle && single != r.Usernames[0]
		changesPair := hasPair && !slices.Equal(pair, r.Usernames)
		if changesSingle || changesPair {
			in.Failf("cannot update static account username")
		}

	case hasPair:
		r.Usernames = pair

	case hasSingle:
		r.Usernames = []string{single}

	default:
		in.Failf("username is a required field to create a static account")
	}
}

// checkOverlap records an error in the reader if the overlap does not fit the role's accounts or its schedule.
func (r *staticRole) checkOverlap(in *field.Reader, now lease.Time) {
	shortest := r.Schedule.ShortestInterval(now)
	switch {
	case !r.hasOverlap() && r.twoAccounts():
		in.Failf("overlap is required with usernames: send how long the former account works after a rotation, such as 10m")
	case r.hasOverlap() && r.Overlap < MinOverlap:
		in.Failf("overlap must be %d seconds or more, so that clients can read again during a failover", MinOverlap/time.Second)
	case shortest > 0 && r.Overlap >= shortest:
		in.Failf("overlap must be shorter than the time between two rotations, which can be %s", lease.FormatTTL(shortest))
	}
}

// checkFor returns an error for settings that cannot work with a connection. It does not call the server. If cluster is not empty, it
// also refuses accounts whose names have the mark of that cluster's leased logins.
func (r *staticRole) checkFor(c *core.Connection, cluster string) error {
	statements, err := c.Dialect().Parse(dialect.ForStatic, r.Statements)
	if err != nil {
		return lease.Errorf(lease.Invalid, "%s: %s", dialect.ForStatic.Field(), err)
	}
	if r.twoAccounts() && !statements.Empty() && !statements.UsesName() {
		return lease.Errorf(lease.Invalid, "rotation_statements: {{name}} is missing: with usernames, they must work for either account")
	}

	if r.twoPasswords() && c.Dialect().Traits().Passwords == dialect.OnePassword {
		return errOnePassword
	}
	if r.twoPasswords() && !dialect.Blank(core.Decoded(r.Statements)) {
		return lease.Errorf(lease.Invalid, "rotation_statements: an overlap with one account needs the default ones: leave them out")
	}

	for _, name := range r.Usernames {
		if err := checkStaticUsername(c, cluster, name); err != nil {
			return err
		}
	}
	return nil
}

// checkStaticUsername returns an error if a static role must not have an account of this name. cluster is as for checkFor.
func checkStaticUsername(c *core.Connection, cluster, name string) error {
	if err := dialect.CheckText("username", name); err != nil {
		return lease.Errorf(lease.Invalid, "username: %s", err)
	}

	serverLimit := cmp.Or(c.Dialect().Traits().MaxAccountName, core.MaxName)
	if name == "" || len(name) > min(serverLimit, core.MaxName) || field.CleanText(name) != name {
		return lease.Errorf(lease.Invalid, "username: %q is empty, too long, or has control characters", field.CleanText(name))
	}

	// A comparison would take such an account for an orphan.
	mark := backend.Mark(cluster)
	hasMark := strings.Contains(name, mark) || strings.Contains(name, dialect.PlainName(mark))
	if cluster != "" && hasMark {
		return lease.Errorf(lease.Invalid, "username: %q has the mark of this cluster's leased logins, which are dropped "+
			"when they have no lease: use another account", name)
	}

	return core.AsInvalid(c.Dialect().CheckAccount(c.Settings(), name))
}

var errOnePassword = lease.Errorf(lease.Invalid, "overlap: an account of this server has only one password: send two accounts in usernames")

// checkStatements returns an error if the connection's dialect finds the statements of a static role unsafe.
func (r *staticRole) checkStatements(c *core.Connection) error {
	// It is for checkFor to refuse statements that cannot be read.
	script, _ := c.Dialect().Parse(dialect.ForStatic, r.Statements)
	scripts := map[dialect.Purpose]dialect.Script{dialect.ForStatic: script}
	return core.CheckStatements(c.Dialect(), dialect.Role{Account: c.User(), Scripts: scripts})
}
