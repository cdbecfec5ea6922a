package mysql

import (
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/internal/lazy"
)

// passwordPlugins is the pattern of the plugins that take a password or its hash. For others, such as PAM or LDAP, the text in that place
// is a name.
const passwordPlugins = `(mysql_native_password|mysql_old_password|caching_sha2_password|sha256_password|ed25519|parsec)`

// passwordClause matches the words before a password or its hash.
var passwordClause = lazy.Regexp(`(?i)(\bIDENTIFIED\s+BY|\b` + passwordPlugins + "['\"`]?" + `\s+(BY|AS|USING)|` +
	`\bSET\s+PASSWORD\s+FOR\s[^=;]+=)\s*((OLD_)?PASSWORD\s*\(?\s*)?`)

// CheckStatements implements dialect.Statements. A role may write to a table, since the triggers of MySQL run as their definer.
func (Dialect) CheckStatements(role dialect.Role) error {
	return sqldb.CheckNoFixedPassword(role, passwordClause())
}
