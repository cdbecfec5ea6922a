package postgres

import (
	"errors"
	"net/url"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/internal/lazy"
)

// urlForm is the remedy in the errors about a URL of the wrong form.
const urlForm = "write it as postgresql://{{username}}:{{password}}@host:5432/database?sslmode=verify-full"

var errURL = errors.New("cannot be read: " + urlForm)

// driverOptions configure other drivers' prepared statements and pools, mostly for PgBouncer. Leasehold prepares no statements and
// needs none of them, and the server would refuse them as unknown settings.
var driverOptions = []string{
	"statement_cache_mode", "prefer_simple_protocol", "binary_parameters", "disable_prepared_binary_result", "pgbouncer",
	"prepareThreshold", "prepare_threshold", "preparedStatementCacheQueries", "preferQueryMode", "prepared_statements",
	"statement_cache_size", "prepared_statement_cache_size", "connection_limit", "pool_timeout", "pool_max_conns", "pool_min_conns",
	"pool_max_conn_lifetime", "pool_max_conn_idle_time", "pool_health_check_period", "load_balance_hosts",
}

// keywordOption matches one setting of a connection string of the form "host=db user=app".
var keywordOption = lazy.Regexp(`\s*(\w+)\s*=\s*(?:'(?:\\.|[^'\\])*'|(?:\{\{[^}]*\}\}|\\.|\S)*)`)

// isURL reports whether text is a URL, as opposed to a connection string of the form "host=db user=app".
func isURL(text string) bool {
	return strings.HasPrefix(text, "postgresql://") || strings.HasPrefix(text, "postgres://")
}

// cutAccount splits a URL into its scheme with "://", its account, and what follows the account's "@".
func cutAccount(text string) (scheme, account, rest string, found bool) {
	scheme, rest, _ = strings.Cut(text, "://")

	// The account ends at the last @ before the path, the options or the fragment.
	end := strings.IndexAny(rest, "/?#")
	if end < 0 {
		end = len(rest)
	}
	at := strings.LastIndexByte(rest[:end], '@')
	return scheme + "://", rest[:max(at, 0)], rest[at+1:], at >= 0
}

// namedOption matches an option of a URL with a name like those of PostgreSQL. Its value may contain an @, as in user=app@server.
var namedOption = lazy.Regexp(`[?&][a-z][a-z_.]{3,}=[^&]*`)

// splitsPassword reports whether a URL may have a password with a /, ? or # in it. After a /, the driver would take parts of the
// password for the host and the database, which are looked up and shown. After a ? or #, cutAccount would not find the account.
func splitsPassword(text string) bool {
	_, rest, _ := strings.Cut(text, "://")
	end := strings.IndexAny(rest, "/?#")
	if end < 0 {
		return false
	}

	// A colon before that character may begin a password, which an @ after it would end. An @ in the value of an option does not count.
	_, afterUser, hasColon := strings.Cut(rest[:end], ":")
	mayHavePassword := hasColon && !strings.HasPrefix(afterUser, "{{")
	return mayHavePassword && strings.Contains(namedOption().ReplaceAllString(rest[end:], ""), "@")
}

// Adopt implements dialect.Connections.
func (d Dialect) Adopt(c *dialect.Connection) error {
	m := sqldb.URLScheme().FindStringSubmatch(c.URL)
	switch {
	case c.URL == "":
		return errors.New("is missing: " + urlForm)
	case m != nil && !strings.HasPrefix(m[1], "postgres"):
		return errors.New("begins with " + m[0] + ", but plugin_name is that of PostgreSQL: change it, or " + urlForm)
	case m != nil && !isURL(c.URL):
		return errors.New("begins with " + m[0] + ", which is another driver's form: " + urlForm)
	case m == nil && isURL(strings.TrimLeft(c.URL, " \t\"'")):
		return errors.New("begins with white space or a quote: remove it")
	case m != nil && splitsPassword(c.URL):
		return errors.New("has an @ after a /, ? or #, so it is unclear where a password ends: write {{password}} in its place, " +
			"and the password into that field; write any other @ as %40")
	}

	// Only a URL has an account to move to the fields. A connection string has no scheme.
	if scheme, account, rest, found := cutAccount(c.URL); found && m != nil {
		account, err := c.AdoptAccount(account, url.PathUnescape)
		if err != nil {
			return err
		}
		c.URL = scheme + account + "@" + rest
	}

	// Finally, the driver must be able to read it.
	_, err := d.config(c)
	return err
}

// resolveURL returns the URL of c without options of other drivers, and with the username filled in where {{username}} is only a part of a
// value.
func resolveURL(c *dialect.Connection) string {
	// In a connection string, the username is escaped with backslashes.
	if !isURL(c.URL) {
		text := keywordOption().ReplaceAllStringFunc(c.URL, func(option string) string {
			if slices.Contains(driverOptions, keywordOption().FindStringSubmatch(option)[1]) {
				return ""
			}
			return option
		})
		return sqldb.FillUsername(text, strings.NewReplacer(`'`, `\'`, " ", `\ `, "\t", "\\\t").Replace(c.Username))
	}

	// In a URL, it is percent-encoded. So is an @ within the account, as in {{username}}@server, which would otherwise end the account.
	name := strings.ReplaceAll(url.QueryEscape(c.Username), "+", "%20")
	text, account, rest, found := cutAccount(c.URL)
	if found {
		text += strings.ReplaceAll(sqldb.FillUsername(account, name), "@", "%40") + "@"
	}

	// Remove the options of other drivers.
	path, query, found := strings.Cut(sqldb.FillUsername(rest, name), "?")
	options := slices.DeleteFunc(strings.Split(query, "&"), func(option string) bool {
		key, _, _ := strings.Cut(option, "=")
		return slices.Contains(driverOptions, key)
	})

	if !found || len(options) == 0 {
		return text + path
	}
	return text + path + "?" + strings.Join(options, "&")
}

// urlFaults maps texts in the driver's errors to the cause that is reported instead. The first entry that matches counts. The driver's
// errors are not passed on, because they quote parts of the URL, which may be parts of a password.
var urlFaults = []struct{ text, cause string }{
	{"sslmode is invalid", "sslmode must be disable, allow, prefer, require, verify-ca or verify-full"},
	{"unable to read CA file", "sslrootcert names a file that this node cannot read: put it on every node, or send its content as tls_ca"},
	{"unable to add CA", "sslrootcert names a file without a certificate in PEM"},
	{`"sslcert" and "sslkey"`, "sslcert and sslkey are needed together"},
	{"sslcertmode", "sslcertmode must be disable, allow or require"},
	{"sslkey", "sslkey names a file without a key that this node can read: put it on every node, or send its content as private_key"},
	{"unable to read cert",
		"sslcert names a file that this node cannot read: put it on every node, or send its content as tls_certificate"},
	{"unable to load cert", "sslcert and sslkey are not a matching certificate and key"},
	{"sslpassword", "sslkey is encrypted, and sslpassword is missing"},
	{"unable to decrypt key", "sslpassword does not decrypt sslkey"},
	{"connect_timeout", "connect_timeout must be a number of seconds, without a unit"},
	{"invalid port", "the port must be a number up to 65535; if a password is written in the URL, write {{password}} in its place"},
	{"port numbers", "give one port, or one for each host"},
	{"target_session_attrs", "target_session_attrs must be any, read-write, read-only, primary, standby or prefer-standby"},
	{"channel_binding", "channel_binding must be disable, prefer or require"},
	{"require_auth", "require_auth must list methods such as scram-sha-256"},
	{"protocol_version", "min_protocol_version and max_protocol_version must be 3.0, 3.2 or latest, in ascending order"},
	{"default_query_exec_mode", "default_query_exec_mode has an unknown value: leave it out"},
	{"cache_capacity", "statement_cache_capacity and description_cache_capacity must be numbers: leave them out"},
	{"failed to read service", "service names no entry of a service file on this node"},
	{"key/value separator", "each option after the ? needs exactly one =, with & between options; write %3D for an = in a value"},
	{"percent-encoded", "a % is not followed by a valid escape: write it as %25"},
	{"unexpected spaces", "contains a space: remove it, or write it as %20"},
	{"unterminated quoted", "a quote is not closed"},
}

// urlError returns the cause for which the driver has refused a URL.
func urlError(err error) error {
	refusal, ok := errors.AsType[*pgconn.ParseConfigError](err)
	if !ok {
		return errURL
	}

	// The error's text would include the URL, whose options could match an entry.
	bare := *refusal
	bare.ConnString = ""
	for _, fault := range urlFaults {
		if strings.Contains(bare.Error(), fault.text) {
			return errors.New(fault.cause)
		}
	}
	return errURL
}

// namesUser matches the account in a connection string of the form "host=db user=app".
var namesUser = lazy.Regexp(`(^|\s)user\s*=`)

// MayNameAccount implements dialect.Connections. It is false for a connection string without a user, for which the driver takes that of the
// process.
func (Dialect) MayNameAccount(text string) bool {
	return strings.Contains(text, "://") || namesUser().MatchString(text)
}
