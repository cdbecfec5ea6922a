package postgres

import (
	"errors"
	"slices"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/backend/engine/database/statement"
	"github.com/leasehold/leasehold/internal/lazy"
)

// This file refuses a role for its statements. It goes by patterns in their text, which also find what is within a DO block. What a
// function does cannot be seen.

var (
	// passwordClause matches a statement about a role up to its password. The password in the options of a user mapping is another
	// server's, and follows a parenthesis.
	passwordClause = lazy.Regexp(`(?i)\b(CREATE|ALTER)\s+(ROLE|USER|GROUP)\s[^;(]*?\sPASSWORD\s+`)

	// tableWrite matches a statement that can fire a trigger, but not the privilege of the same name in a GRANT or REVOKE.
	tableWrite = lazy.Regexp(`(?i)\b(INSERT|MERGE)\s+INTO\b|\bDELETE\s+FROM\b|` +
		`\bUPDATE\s+([^\s;]+\s+){1,4}SET\b|(^|;|\bBEGIN)\s*TRUNCATE\s`)

	// mysqlAccount matches how MySQL's statements name an account or give it a password.
	mysqlAccount = lazy.Regexp("(?i)\\bIDENTIFIED\\s+(BY|WITH|VIA)\\b|\\}\\}['\"`]?@['\"`]")
)

// CheckStatements implements dialect.Statements.
func (Dialect) CheckStatements(role dialect.Role) error {
	// A role for MySQL may be written before its connection, and may write to tables.
	if role.Account == "" && mysqlAccount().MatchString(sqldb.Code(role, dialect.ForCreation)) {
		return nil
	}

	purposes := []dialect.Purpose{dialect.ForCreation, dialect.ForRenewal, dialect.ForRevocation, dialect.ForRollback, dialect.ForStatic}
	for _, p := range purposes {
		if script, _ := role.Scripts[p].(sqldb.Script); slices.ContainsFunc(script, writesToTable) {
			return errors.New(p.Field() + " write to a table, whose triggers PostgreSQL would run as the connection's account, " +
				"so that a user could take it over: call a SECURITY DEFINER function whose owner may only write to that table")
		}
	}
	return sqldb.CheckNoFixedPassword(role, passwordClause())
}

// writesToTable reports whether a statement can fire a trigger. The text of a COMMENT may have any words.
func writesToTable(t *statement.Template) bool {
	return t.Verb() != "COMMENT" && tableWrite().MatchString(t.WithoutComments())
}
