package mysql

import (
	"context"
	"database/sql"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lazy"
)

// At MySQL, IDENTIFIED BY keeps the authentication plugin of an account. At MariaDB it replaces the plugin by mysql_native_password, so the
// default statements name the one that is to stay.

// keptPlugin is the plugin that the default statements keep. Most others take no password. parsec does, but the driver cannot log in with
// it, and hashes.go could not keep its password out of the server's logs. mysql_old_password is too weak to keep.
const keptPlugin = "ed25519"

// passwordStatement returns the default statement for an account that has a plugin, which is "" if it is not known.
func passwordStatement(account, plugin, password string) string {
	if plugin == keptPlugin {
		return "ALTER USER " + account + " IDENTIFIED VIA " + plugin + " USING PASSWORD(" + syntax.QuoteText(password) + ")"
	}
	return "ALTER USER " + account + " IDENTIFIED BY " + syntax.QuoteText(password)
}

// readPlugins sets u.plugins. Of an account with several authentication methods, the server shows the last. A lasting refusal leaves the
// plugins unknown, but any other error is returned, so that it costs no account its plugin.
func (u *userAccounts) readPlugins(ctx context.Context, c *sql.Conn) error {
	query := "SELECT RTRIM(Host), RTRIM(plugin) FROM mysql.user WHERE VERSION() LIKE '%MariaDB%' AND User = " + syntax.QuoteText(u.name)
	rows, err := queryTable(ctx, c, query, 2)
	if err != nil && !classify(err).Permanent {
		return err
	}

	u.plugins = map[string]string{}
	for _, row := range rows {
		u.plugins[row[0]] = row[1]
	}
	return nil
}

// keptPluginClause matches the line of SHOW GRANTS for an account that has keptPlugin.
var keptPluginClause = lazy.Regexp(` IDENTIFIED VIA (.* OR )?` + keptPlugin + ` USING `)

// ownKeptPlugin returns keptPlugin if the account of c has it, and otherwise "". It needs no privilege, and treats errors as
// readPlugins does.
func ownKeptPlugin(ctx context.Context, c *sql.Conn) (string, error) {
	grants, err := queryColumn(ctx, c, "SHOW GRANTS")
	if err != nil && !classify(err).Permanent {
		return "", err
	}

	if slices.ContainsFunc(grants, keptPluginClause().MatchString) {
		return keptPlugin, nil
	}
	return "", nil
}

// pluginAdvice warns if the default statement replaces the account's plugin.
func (u *userAccounts) pluginAdvice() (advice []string) {
	for _, host := range u.defaultHosts() {
		plugin := u.plugins[host]
		if plugin == "" || plugin == "mysql_native_password" || plugin == keptPlugin {
			continue
		}

		advice = append(advice, fmt.Sprintf("a rotation replaces the plugin %.30q of %s by mysql_native_password: "+
			"to use another, set rotation_statements with IDENTIFIED VIA", plugin, field.CleanText(u.name)))
	}
	return advice
}
