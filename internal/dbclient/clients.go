package dbclient

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
)

// kind is a kind of database.
type kind struct {
	name              string   // the name that messages use
	programs          []string // its clients; the first that is installed is used, unless the URL's scheme names another
	port              string   // the default port
	numberedDatabases bool     // a database is selected by a number, not by a name

	// tlsOptions has the TLS modes, by the name of a URL's option and by its value in lower case.
	tlsOptions map[string]map[string]tlsMode
	// tlsRemedy says how a person names the CA, and how to decline the mode that applies if the URL has none.
	tlsRemedy string

	// ignored are the user's variables that would take precedence over the address, the account or the TLS mode.
	ignored []string

	// command returns the client's arguments, and the variables to add.
	command func(c *Client, t *Target) (args, variables []string)
}

var (
	postgres = &kind{
		name: "PostgreSQL", programs: []string{"psql"}, port: "5432", command: psqlCommand,
		ignored:   []string{"PGSERVICE", "PGHOSTADDR"},
		tlsRemedy: "set PGSSLROOTCERT to the file of its CA, or decline with PGSSLMODE=disable or with ?sslmode=disable in client_url",
		tlsOptions: map[string]map[string]tlsMode{"sslmode": {
			"disable": tlsDisabled, "allow": tlsAllowed, "prefer": tlsPreferred, "require": tlsRequired,
			"verify-ca": tlsVerifyCA, "verify-full": tlsVerifyHost,
		}},
	}
	mysql = &kind{
		name: "MySQL", programs: []string{"mysql", "mariadb"}, port: "3306", command: mysqlCommand,
		tlsRemedy: "add -- --ssl-ca=FILE, or decline with ?tls=false in client_url",
		tlsOptions: map[string]map[string]tlsMode{
			"ssl-mode": {
				"disabled": tlsDisabled, "preferred": tlsPreferred, "required": tlsRequired,
				"verify_ca": tlsVerifyCA, "verify_identity": tlsVerifyHost,
			},
			// This is the spelling of connection_url.
			"tls": {"false": tlsDisabled, "preferred": tlsPreferred, "skip-verify": tlsRequired, "true": tlsVerifyHost},
		},
	}
	redis = &kind{
		name: "Redis", programs: []string{"redis-cli", "valkey-cli"}, port: "6379", numberedDatabases: true, command: redisCommand,
	}

	// kinds maps the scheme of a URL to its kind of database.
	kinds = map[string]*kind{"postgresql": postgres, "postgres": postgres, "mysql": mysql, "mariadb": mysql, "redis": redis, "rediss": redis}
)

// Client is an installed client of a database.
type Client struct {
	Name, Path string // the program's name, and where it was found; both are "" for AnyProgram

	kind      *kind
	isMariaDB bool // the program is MariaDB's client, whatever its name
}

// Find looks for the client of a target's database in PATH.
func Find(ctx context.Context, t *Target) (*Client, error) {
	// The scheme mariadb makes the client of that name the first choice.
	names := t.kind.programs
	if slices.Contains(names, t.scheme) {
		names = slices.Concat([]string{t.scheme}, names)
	}

	for _, name := range names {
		path, err := exec.LookPath(name)
		if err != nil {
			continue
		}

		// MariaDB installs its client under both names, and has other options for TLS than MySQL.
		c := &Client{Name: name, Path: path, kind: t.kind}
		if t.kind == mysql {
			version, err := exec.CommandContext(ctx, path, "--no-defaults", "--version").Output()
			if err != nil {
				return nil, fmt.Errorf("%s does not start: %w", path, err)
			}
			c.isMariaDB = strings.Contains(string(version), "MariaDB")
		}
		return c, nil
	}
	return nil, fmt.Errorf("the client %s is not in PATH", strings.Join(t.kind.programs, " or "))
}

// AnyProgram returns a Client without a program, whose Command has the environment for any tool of a target's database. It fails for all
// but PostgreSQL, because only its tools take the whole connection from the environment.
func AnyProgram(t *Target) (*Client, error) {
	if t.kind != postgres {
		return nil, fmt.Errorf("the tools of %s take the host from their arguments, so the environment cannot tell them where to go", t.kind.name)
	}
	return &Client{kind: t.kind}, nil
}

// Command returns the arguments and the environment with which the client logs in at a target. inherited is the user's environment.
func (c *Client) Command(t *Target, inherited []string) (args, environment []string, err error) {
	if t.kind != c.kind {
		return nil, nil, errors.New("client_url has changed to another kind of database")
	}
	if t.User == "" || t.password == "" {
		return nil, nil, errors.New("client_url has no account")
	}

	if t.isDecidedBy(inherited) {
		chosen := *t
		chosen.tls = tlsDefault
		t = &chosen
	}

	args, variables := c.kind.command(c, t)

	// The inherited variables that would compete with ours are dropped. Their case does not matter, because Windows ignores it.
	replaced := slices.Clone(c.kind.ignored)
	for _, variable := range variables {
		replaced = append(replaced, nameOf(variable))
	}
	kept := slices.DeleteFunc(slices.Clone(inherited), func(variable string) bool {
		return slices.Contains(replaced, strings.ToUpper(nameOf(variable)))
	})
	return args, append(kept, variables...), nil
}

// nameOf returns the name in "NAME=value".
func nameOf(variable string) string {
	name, _, _ := strings.Cut(variable, "=")
	return name
}

// psqlCommand is the command for PostgreSQL. It uses only variables: psql would read a database's name in an argument as a whole connection
// string.
func psqlCommand(_ *Client, t *Target) (args, variables []string) {
	variables = []string{"PGHOST=" + t.host, "PGPORT=" + t.port, "PGUSER=" + t.User, "PGPASSWORD=" + t.password}
	if t.database != "" {
		variables = append(variables, "PGDATABASE="+t.database)
	}

	// tlsDefault has no name in the table, so the user's own variables stay in effect for it.
	for name, mode := range t.kind.tlsOptions["sslmode"] {
		if mode == t.tls {
			// With a Kerberos ticket, libpq would otherwise try GSSAPI in place of TLS.
			variables = append(variables, "PGSSLMODE="+name, "PGGSSENCMODE=disable")
		}
	}
	return nil, variables
}

// mysqlCommand is the command for MySQL and MariaDB.
func mysqlCommand(c *Client, t *Target) (args, variables []string) {
	// The client must read no option file, since a password there would replace the login's. --no-defaults works only as the first
	// argument. Without --local-infile=0, the database could ask for any of the user's files.
	args = []string{"--no-defaults", "--protocol=TCP", "--local-infile=0", "--host=" + t.host, "--port=" + t.port, "--user=" + t.User}
	if t.database != "" {
		args = append(args, "--database="+t.database)
	}
	args = append(args, mysqlTLSArgs(c, t)...)

	// --no-defaults does not cover MySQL's file of login paths, so a variable points that at an empty file.
	return args, []string{"MYSQL_PWD=" + t.password, "MYSQL_TEST_LOGIN_FILE=" + os.DevNull}
}

// mysqlTLSArgs returns the arguments for the target's TLS mode, which MySQL's client and MariaDB's spell differently.
func mysqlTLSArgs(c *Client, t *Target) []string {
	if !c.isMariaDB {
		var args []string
		for name, mode := range t.kind.tlsOptions["ssl-mode"] {
			if mode == t.tls {
				args = append(args, "--ssl-mode="+strings.ToUpper(name))
			}
		}

		// Without TLS, a user's first login encrypts the password with the server's public key, which the client must be allowed to fetch.
		// The prefix "loose" makes clients that lack the option ignore it.
		if t.tls == tlsDisabled {
			args = append(args, "--loose-get-server-public-key")
		}
		return args
	}

	// MariaDB's client falls back to plain text unless it verifies the certificate, so it cannot require TLS without that.
	switch t.tls {
	case tlsDefault:
		return nil
	case tlsDisabled:
		return []string{"--skip-ssl"}
	case tlsPreferred:
		return []string{"--ssl", "--skip-ssl-verify-server-cert"}
	}
	return []string{"--ssl", "--ssl-verify-server-cert"}
}

// redisCommand is the command for Redis and Valkey.
func redisCommand(_ *Client, t *Target) (args, variables []string) {
	args = []string{"-h", t.host, "-p", t.port, "--user", t.User}
	if t.database != "" {
		args = append(args, "-n", t.database)
	}
	if t.tls != tlsDefault {
		args = append(args, "--tls", "--sni", t.host)
	}

	// Valkey's client, which may be installed as redis-cli, prefers its own variable.
	return args, []string{"REDISCLI_AUTH=" + t.password, "VALKEYCLI_AUTH=" + t.password}
}
