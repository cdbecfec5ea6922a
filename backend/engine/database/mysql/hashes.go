package mysql

import (
	"context"
	"crypto/sha512"
	"database/sql/driver"
	"encoding/base64"
	"fmt"
	"strings"

	"filippo.io/edwards25519"
	gomysql "github.com/go-sql-driver/mysql"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/lazy"
)

// MariaDB writes statements to its logs as they were sent, also to the binary log. So each statement that sets a password gets the hash
// that the server would have made of it. MySQL removes passwords from its logs itself.

// errNotAHash is the error code for a hash that does not suit the account's plugin.
const errNotAHash = 1372

// execConcealed runs a statement with hashes in place of its passwords.
func (c *conn) execConcealed(ctx context.Context, statement string, args []driver.NamedValue) (driver.Result, error) {
	settings := c.connector.settings
	concealed := statement
	if c.state.mariadb && settings.Conceals {
		concealed = replacePasswords(statement, nativeHash)
	}

	result, err := c.driverConn.ExecContext(ctx, concealed, args)
	if concealed == statement {
		return result, err
	}

	// SET PASSWORD does not name the plugin of its account, which may be the other one.
	if hasCode(err, errNotAHash) {
		result, err = c.driverConn.ExecContext(ctx, replacePasswords(statement, ed25519Key), args)
	}
	if !c.hasRefusedHash(ctx, err) {
		return result, err
	}

	if settings.FallBack == nil {
		// The server has responded, so its error must stay one with a code. The code that it has sent may mean "try again later".
		return nil, fmt.Errorf("%w: %w", dialect.ErrHashRefused, &gomysql.MySQLError{Number: errNotAHash, Message: err.Error()})
	}
	result, err = c.driverConn.ExecContext(ctx, statement, args)
	if err == nil {
		settings.FallBack()
	}
	return result, err
}

// hasRefusedHash reports whether the error of the last statement means that the server wants a password itself, as it does once a plugin
// validates passwords. The code for that is also the one of a read-only server.
func (c *conn) hasRefusedHash(ctx context.Context, err error) bool {
	const option = "strict-password-validation"
	if !hasCode(err, errCannotUser) {
		return hasCode(err, errNotAHash) || (hasCode(err, errReadOnly) && strings.Contains(err.Error(), option))
	}

	// ALTER USER says only that it has failed, and leaves the cause among the warnings.
	rows, err := c.driverConn.QueryContext(ctx, "SHOW WARNINGS", nil)
	if err != nil {
		return false
	}
	defer rows.Close()

	for row := make([]driver.Value, len(rows.Columns())); rows.Next(row) == nil; {
		if strings.Contains(fmt.Sprintf("%s", row), option) {
			return true
		}
	}
	return false
}

// quotedText matches a text in single or double quotes.
const quotedText = `(?:'(?:[^'\\]|''|\\.)*'|"(?:[^"\\]|""|\\.)*")`

// passwordClauses matches the clauses that take a password. It matches texts, names and comments too, so that no clause is found inside
// them. The groups are: IDENTIFIED BY and its password; a plugin's clause and the plugin's name; the password in PASSWORD().
var passwordClauses = lazy.Regexp(`(?is)` +
	`(\bIDENTIFIED\s+BY\s*)(` + quotedText + `)` +
	`|(\b(?:VIA|WITH|OR)\s+['"\x60]?(\w+)['"\x60]?\s+(?:USING|AS)\s+)?\bPASSWORD\s*\(\s*(` + quotedText + `)\s*\)` +
	`|` + quotedText + `|\x60[^\x60]*\x60|(?:#|--\s)[^\n]*|/\*\*/|/\*(?:[^!M]|M[^!]).*?\*/`)

// replacePasswords returns a statement with hashes in place of the passwords whose plugins have a known hash. ofAccount makes the hash for
// a PASSWORD() that follows no plugin's name.
func replacePasswords(statement string, ofAccount func(password string) string) string {
	// Most statements have no such clause, and some are long.
	if upper := strings.ToUpper(statement); !strings.Contains(upper, "IDENTIFIED") && !strings.Contains(upper, "PASSWORD") {
		return statement
	}

	return passwordClauses().ReplaceAllStringFunc(statement, func(clause string) string {
		m := passwordClauses().FindStringSubmatch(clause)
		identifiedBy, pluginClause, plugin := m[1], m[3], strings.ToLower(m[4])

		password, isKnown := unquote(m[2] + m[5])
		switch {
		case !isKnown:
			return clause
		case identifiedBy != "":
			return "IDENTIFIED BY PASSWORD '" + nativeHash(password) + "'"
		case plugin == "":
			return "'" + ofAccount(password) + "'"
		case plugin == "mysql_native_password":
			return pluginClause + "'" + nativeHash(password) + "'"
		case plugin == "ed25519":
			return pluginClause + "'" + ed25519Key(password) + "'"
		}
		return clause
	})
}

// unquote returns the content of a quotedText. isKnown is false if there is none, or if it has a backslash, whose meaning depends on
// sql_mode. No generated password has one.
func unquote(quoted string) (text string, isKnown bool) {
	if len(quoted) <= 2 || strings.Contains(quoted, `\`) {
		return "", false
	}

	quote := quoted[:1]
	return strings.ReplaceAll(quoted[1:len(quoted)-1], quote+quote, quote), true
}

// ed25519Key returns what the plugin ed25519 stores: the public key whose seed is the password, of whatever length.
func ed25519Key(password string) string {
	digest := sha512.Sum512([]byte(password))

	// The only error is that for another length.
	secret, _ := edwards25519.NewScalar().SetBytesWithClamping(digest[:32])
	return base64.RawStdEncoding.EncodeToString(new(edwards25519.Point).ScalarBaseMult(secret).Bytes())
}
