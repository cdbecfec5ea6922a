package sqldb

import (
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/statement"
	"github.com/leasehold/leasehold/internal/lazy"
)

// DeletesData returns the text for dialect.Login.Kept if the role's statements may delete data whoever owns it, and otherwise "". A role
// may give each login a database of its own, for example, which has no owner in MySQL.
func DeletesData(l *dialect.Login) string {
	if slices.ContainsFunc(Statements(l), func(t *statement.Template) bool { return !isHarmless(t) }) {
		return "its role's revocation_statements may delete data. To remove it, save what you need, and run them yourself"
	}
	return ""
}

// isHarmless reports whether a statement is known to delete no data if the login owns nothing. What a DO block, a function or a procedure
// does cannot be seen, so those do not count as harmless.
func isHarmless(t *statement.Template) bool {
	text := strings.TrimSpace(t.WithoutComments())

	switch {
	case runsComment().MatchString(t.String()):
		return false

	// These are harmless only for the login's own objects. The case comes before that of Ends, which would accept them for other roles too.
	case t.Verb() == "REASSIGN", dropsOwned().MatchString(text):
		return ofOwnObjects().MatchString(text)

	case t.Ends(), slices.Contains([]string{"REVOKE", "GRANT", "FLUSH"}, t.Verb()):
		return true
	}
	return endsSessions().MatchString(text) || insertsRow().MatchString(text) || setsRole().MatchString(text)
}

var (
	// runsComment matches a comment that MySQL or MariaDB takes for a part of the statement.
	runsComment = lazy.Regexp(`/\*M?!`)
	// dropsOwned matches the start of DROP OWNED, for whatever role.
	dropsOwned = lazy.Regexp(`(?i)^DROP\s+OWNED\b`)
)

// These match whole statements that are harmless. None has room for another role's objects, or for a call of a function whose name is not
// in the pattern.
var (
	ofOwnObjects = lazy.Regexp(`(?i)^(DROP|REASSIGN)\s+OWNED\s+BY\s+"?\{\{(name|username)\}\}"?(\s+(CASCADE|RESTRICT|TO\s.+))?$`)
	endsSessions = lazy.Regexp(`(?i)^(KILL\s[^()]+|SELECT\s+(pg_catalog\.)?pg_terminate_backend\s*\([^()]*\)\s+` +
		`FROM\s+(pg_catalog\.)?pg_stat_activity\s([^()]|\bpg_backend_pid\(\))*)$`)
	insertsRow = lazy.Regexp(`(?i)^INSERT\s+INTO\s+[^\s()]+\s*(\([^()]*\))?\s*VALUES\s*\(([^()]|\bnow\(\))*\)$`)
	setsRole   = lazy.Regexp(`(?i)^(SET(\s+LOCAL)?\s+ROLE\s[^()]+|RESET\s+ROLE)$`)
)
