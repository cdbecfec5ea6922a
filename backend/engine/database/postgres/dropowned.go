package postgres

import (
	"context"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/backend/engine/database/statement"
	"github.com/leasehold/leasehold/internal/lazy"
)

// This file keeps a DROP OWNED in a role's statements from deleting the login's objects (see revocation.go). Roles have it to take away
// privileges, and seldom mean it to take the tables too. So the objects are handed over just before it, as if the role had a REASSIGN OWNED
// there. A role that does mean to delete them names them first, as in DROP SCHEMA ... CASCADE.
//
// The text of a DO block or of a call does not always tell what it does. Such a statement is tried, and undone if objects are then missing.

// These match the text of a statement, also within a DO block.
var (
	dropsOwned  = lazy.Regexp(`(?i)\bDROP\s+OWNED\b`)
	givesAway   = lazy.Regexp(`(?i)\bREASSIGN\s+OWNED\b|\bOWNER\s+TO\b`)
	dropsByName = lazy.Regexp(`(?i)\bDROP\s+(SCHEMA|TABLE|VIEW|MATERIALIZED|SEQUENCE|FUNCTION|PROCEDURE|ROUTINE|TYPE|DOMAIN)\b`)
)

// calls matches the call of a function or a procedure in a DO block. Its group is the name.
var calls = lazy.Regexp(`(?i)(?:\b(?:PERFORM|CALL|SELECT)\s|:=)\s*([\w."]+)\s*\(`)

// mayDropOwned reports whether a statement has a DROP OWNED, or runs code that may have one.
func mayDropOwned(t *statement.Template) bool {
	text := t.WithoutComments()
	runsCode := slices.Contains([]string{"DO", "CALL", "SELECT", "WITH"}, t.Verb())
	return dropsOwned().MatchString(text) || (runsCode && !onlyDropsByName(text))
}

// onlyDropsByName reports whether code deletes objects that it names, and calls nothing but the server's own functions.
func onlyDropsByName(text string) bool {
	// The comments within a DO block are a part of its text.
	code := ignored().ReplaceAllString(text, " ")
	return dropsByName().MatchString(code) && !callsUnknown(code)
}

// callsUnknown reports whether code calls a function or a procedure that may not be the server's own.
func callsUnknown(code string) bool {
	return slices.ContainsFunc(calls().FindAllStringSubmatch(code, -1), func(call []string) bool {
		name := strings.ToLower(call[1])
		return !strings.HasPrefix(name, "pg_") && !slices.Contains([]string{"format", "count", "exists", "quote_ident"}, name)
	})
}

// surelyDropsOwned reports whether a statement has a DROP OWNED for the login, and nothing that may take care of its objects first.
func surelyDropsOwned(t *statement.Template) bool {
	text := t.WithoutComments()
	namesLogin := t.Uses("name") || t.Uses("username")
	return namesLogin && dropsOwned().MatchString(text) && !givesAway().MatchString(text) && !dropsByName().MatchString(text)
}

// chooseOwner records who would get the login's objects before the role's statements begin. Those may revoke its group ahead of their DROP
// OWNED. It is no error if there is no safe owner, since none may be needed.
func (r *revocation) chooseOwner(ctx context.Context, conn *pgconn.PgConn, before priorState) error {
	r.reassignment = nil
	if !slices.ContainsFunc(sqldb.Statements(r.login), mayDropOwned) {
		return nil
	}

	steps, err := before.owned.reassignment(ctx, conn, r.login)
	if err == nil {
		r.reassignment = steps
	}

	// An error of the server has ended the transaction.
	if conn.TxStatus() != 'T' || conn.IsClosed() {
		return err
	}
	return nil
}

// runSparingObjects runs the statement at an index. If that would delete objects of the login, it hands them over first.
func (r *revocation) runSparingObjects(ctx context.Context, conn *pgconn.PgConn, before priorState, i int) error {
	results, err := inspect(ctx, conn, recordObjectsQuery(r.oid))
	if err != nil {
		return err
	}
	atRisk := value(results) == "t"

	if atRisk && !surelyDropsOwned(sqldb.Statements(r.login)[i]) {
		harmless, err := r.try(ctx, conn, i)
		if harmless || err != nil {
			return err
		}
	}

	if atRisk {
		if err := r.handOverBefore(ctx, conn, before, i); err != nil {
			r.kept = r.meanToKeep()
			return err
		}
	}

	_, err = r.runPart(ctx, conn, i, i+1)
	return err
}

// try runs the statement at an index, and undoes it unless the objects that recordObjectsQuery has recorded are all still there.
func (r *revocation) try(ctx context.Context, conn *pgconn.PgConn, i int) (harmless bool, err error) {
	if _, err := run(ctx, conn, "SAVEPOINT trial"); err != nil {
		return false, err
	}
	if _, err := r.runPart(ctx, conn, i, i+1); err != nil {
		return false, err
	}

	results, err := inspect(ctx, conn, objectsRemainQuery())
	if err != nil {
		return false, err
	}

	harmless = value(results) == "t"
	steps := []string{"RELEASE SAVEPOINT trial"}
	if !harmless {
		steps = slices.Insert(steps, 0, "ROLLBACK TO SAVEPOINT trial")
	}
	_, err = run(ctx, conn, steps...)
	return harmless, err
}

// handOverBefore gives the login's objects to their new owner, ahead of the statement at an index.
func (r *revocation) handOverBefore(ctx context.Context, conn *pgconn.PgConn, before priorState, i int) error {
	// The statements may have used SET ROLE. The hand-over runs as the account, and they get their role back afterwards.
	results, err := run(ctx, conn, "SELECT pg_catalog.current_setting('role')", "SET LOCAL role TO DEFAULT")
	if err != nil {
		return err
	}
	resumeRole := "SELECT pg_catalog.set_config('role', " + syntax.QuoteText(value(results[:1])) + ", true)"

	// If there was no safe owner at first, the objects that stood in the way may have been dropped by now.
	steps := r.reassignment
	if steps == nil {
		left, err := holdingsOf(ctx, conn, r.oid)
		if err != nil {
			return err
		}
		if left != nil {
			left.accountGroups = before.reversal.groups
		}
		if steps, err = left.reassignment(ctx, conn, r.login); err != nil {
			return err
		}
	}

	rest := commandsOf(r.statements[i:], r.login.Name)
	for _, step := range steps {
		if next, found := newOwnerIn(step, r.login.Name); found {
			if err := before.checkStatements(ctx, conn, next, rest); err != nil {
				return err
			}
		}
	}

	if err := before.owned.handOver(ctx, conn, r.login.Name, steps); err != nil {
		return err
	}
	_, err = run(ctx, conn, resumeRole)
	return err
}

// recordObjectsQuery selects whether a DROP OWNED would delete lasting objects of a login. It also records those for objectsRemainQuery, at
// the server, since they can be many. Databases and tablespaces do not count: DROP OWNED leaves them.
func recordObjectsQuery(oid string) string {
	return `SELECT count(*) > 0, length(set_config('leasehold.objects',
			coalesce(json_agg(json_build_object('classid', classid, 'objid', objid)), '[]')::text, true))
		FROM pg_shdepend WHERE ` + ownedBy(oid) + ` AND dbid <> 0 AND ` + inThisDatabase
}

// objectsRemainQuery selects whether all recorded objects of the usual kinds still exist, whoever owns them now. pg_shdepend cannot tell,
// since it has no rows for what the first superuser owns.
func objectsRemainQuery() string {
	catalogs := []string{"pg_class", "pg_namespace", "pg_proc", "pg_type", "pg_extension", "pg_publication", "pg_foreign_server"}

	var cases strings.Builder
	for _, catalog := range catalogs {
		cases.WriteString(" WHEN '" + catalog + "'::regclass THEN EXISTS (SELECT FROM " + catalog + " WHERE oid = objid)")
	}

	return `SELECT bool_and(CASE classid` + cases.String() + `
			WHEN 'pg_largeobject'::regclass THEN EXISTS (SELECT FROM pg_largeobject_metadata WHERE oid = objid) ELSE true END)
		FROM json_to_recordset(current_setting('leasehold.objects')::json) recorded (classid oid, objid oid)`
}
