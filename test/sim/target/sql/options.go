package sql

import (
	"cmp"
	"net"
	"strconv"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

// Flavour says which real server the model is like.
type Flavour uint8

const (
	// Postgres has transactions, one password for each account, and logins that expire.
	Postgres Flavour = iota
	// MySQL applies statements one by one, lets an account retain a second password, and has no expiry.
	MySQL
)

func (f Flavour) String() string { return [...]string{Postgres: "postgres", MySQL: "mysql"}[f] }

// Plugin returns the plugin name of the flavour's dialect.
func (f Flavour) Plugin() string { return "simulated-" + f.String() + "-plugin" }

// Dialects returns the value of database.Options.Dialects with which an engine reaches all models.
func Dialects() map[string]dialect.SQL {
	return map[string]dialect.SQL{Postgres.Plugin(): modelDialect{Postgres}, MySQL.Plugin(): modelDialect{MySQL}}
}

const (
	// OwnAccount is the name of Leasehold's account.
	OwnAccount = "leasehold"
	// InitialPassword is the password with which that account begins.
	InitialPassword = "initial-password"
	// StaticRights are the rights of Options.Users in the ledger.
	StaticRights = "static"

	ownRights = "admin" // the rights of OwnAccount in the ledger
	port      = "5000"
)

// User is an account that the server has from the beginning.
type User struct{ Name, Password string }

// Options describe a server.
type Options struct {
	Name    string // the name of its host; default: that of the flavour
	Flavour Flavour
	Users   []User // the accounts besides Leasehold's, such as those of static roles
	// ForOtherHosts are the users who cannot log in over the network, as with pg_hba.conf or the host of a MySQL account.
	ForOtherHosts []string
}

func (o Options) withDefaults() Options {
	o.Name = cmp.Or(o.Name, o.Flavour.String())
	return o
}

func (m *Model) addr() string { return net.JoinHostPort(m.options.Name, port) }

// Connection returns the fields of a write to database/config/NAME that allows all roles. All values are strings.
func (m *Model) Connection() map[string]any {
	return map[string]any{
		"plugin_name": m.options.Flavour.Plugin(), "connection_url": m.addr(), "allowed_roles": "*",
		"username": OwnAccount, "password": InitialPassword,
	}
}

// Role returns the field creation_statements of a role. They have two steps, and on MySQL the login works between them, without rights.
func Role(variant int) map[string]any {
	return map[string]any{"creation_statements": "create {{name}} {{password}}; grant {{name}} " + Rights(variant)}
}

// Rights returns what the ledger has for a complete login of Role(variant). It is one word. A login that got several has them sorted,
// with spaces in between.
func Rights(variant int) string { return "rights-" + strconv.Itoa(variant) }

// StaticRole returns the field rotation_statements of a static role. They have two steps: the first sets the password, and the
// second grants StaticRights again, so it changes nothing but can fail.
func StaticRole() map[string]any {
	return map[string]any{"rotation_statements": "password {{name}} {{password}}; grant {{name}} " + StaticRights}
}
