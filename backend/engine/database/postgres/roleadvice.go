package postgres

import (
	"regexp"
	"strings"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
)

// This file warns of a role's statements. It goes by patterns in their text, which also find what is within a DO block. What a function
// does cannot be seen.

var (
	// ownedStatement matches a DROP OWNED or a REASSIGN OWNED.
	ownedStatement = regexp.MustCompile(`(?i)\b(DROP|REASSIGN)\s+OWNED\s+BY\b`)

	// writesToTable matches a statement that can fire a trigger, but not the privilege of the same name in a GRANT or REVOKE.
	writesToTable = regexp.MustCompile(`(?i)\b(INSERT|MERGE)\s+INTO\b|\bDELETE\s+FROM\b|` +
		`\bUPDATE\s+([^\s;]+\s+){1,4}SET\b|(^|;|\bBEGIN)\s*TRUNCATE\s`)

	// createsRole matches the statement that creates a role which cannot log in by default, and allowsLogin what may change that.
	createsRole = regexp.MustCompile(`(?i)\bCREATE\s+ROLE\b`)
	allowsLogin = regexp.MustCompile(`(?i)\bLOGIN\b|\bCREATE\s+USER\b|\b(SELECT|CALL|PERFORM)\s+[\w."]+\s*\(`)
)

// RoleAdvice implements dialect.RoleAdviser.
func (Dialect) RoleAdvice(role dialect.Role) (advice []string) {
	// The role's statements run before reassign_owned_to applies. They also end the logins that exist already, so nothing in the creation
	// statements makes this harmless.
	first := ownedStatement.FindStringSubmatch(sqldb.Code(role, dialect.ForRevocation))
	if first != nil && strings.EqualFold(first[1], "DROP") {
		advice = append(advice, "revocation_statements have DROP OWNED without a REASSIGN OWNED before it, which deletes what a user "+
			`creates as its own: set that field to "", and Leasehold drops users with their privileges, but keeps their tables`)
	}

	if text := adviceOnObjects(role); text != "" {
		advice = append(advice, text)
	}

	purposes := []dialect.Purpose{dialect.ForCreation, dialect.ForRenewal, dialect.ForRevocation, dialect.ForRollback, dialect.ForStatic}
	for _, p := range purposes {
		if writesToTable.MatchString(sqldb.Code(role, p)) {
			advice = append(advice, p.Field()+" write to a table, and PostgreSQL runs its triggers as the connection's account: "+
				"keep that table in a schema that users cannot use, or a user with the TRIGGER privilege on it can take the account over")
		}
	}

	creation := sqldb.Code(role, dialect.ForCreation)
	if createsRole.MatchString(creation) && !allowsLogin.MatchString(creation) {
		advice = append(advice, "creation_statements create a role that cannot log in: add LOGIN to CREATE ROLE")
	}
	return append(advice, sqldb.PasswordAdvice(role)...)
}
