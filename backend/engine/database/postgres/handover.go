package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/internal/lazy"
)

// This file gives a login's objects to their new owner, once owner.go has chosen it (see drop.go).

// newOwner is the role to which a statement is about to give a login's objects.
type newOwner struct {
	name string // "" if the statement has a word such as CURRENT_USER in its place
	oid  string // an SQL expression for its OID, which is NULL if there is no such role
}

// unchanged is the newOwner for a check of the objects with the owners that they have now.
var unchanged newOwner

// roleName is the pattern of a role's name in a statement, with or without quotes.
const roleName = `(?:"(?:[^"]|"")+"|[\pL\w$]+)`

// nameAtServer returns the name that a match of roleName stands for. The server folds one without quotes to lower case.
func nameAtServer(written string) string {
	if strings.HasPrefix(written, `"`) {
		return strings.ReplaceAll(written[1:len(written)-1], `""`, `"`)
	}
	return strings.ToLower(written)
}

// reassignsTo matches the new owner in a REASSIGN OWNED statement.
var reassignsTo = lazy.Regexp(`(?i)\bREASSIGN\s+OWNED\s+BY\s.+?\sTO\s+(` + roleName + `)`)

// newOwnerIn returns the role to which a statement gives the objects of a login. It finds none if the statement computes the name.
func newOwnerIn(statement, login string) (next newOwner, found bool) {
	match := reassignsTo().FindStringSubmatch(statement)
	if match == nil || !strings.Contains(statement, login) {
		return unchanged, false
	}

	written := match[1]
	if word := strings.ToLower(written); isKeywordForRole(word) {
		return newOwner{oid: "(SELECT oid FROM pg_roles WHERE rolname = " + word + ")"}, true
	}

	name := nameAtServer(written)
	return newOwner{name: name, oid: "(" + oidOf(name) + ")"}, true
}

// isKeywordForRole reports whether a word in lower case stands for a role of the session.
func isKeywordForRole(word string) bool {
	return slices.Contains([]string{"current_user", "current_role", "session_user"}, word)
}

// ownerAfter returns an expression for the owner of an object once the login's objects have gone to next. owner is the column with the
// object's present owner.
func (h *holdings) ownerAfter(owner string, next newOwner) string {
	if next == unchanged {
		return owner
	}
	return "CASE " + owner + " WHEN " + h.owner + " THEN " + next.oid + " ELSE " + owner + " END"
}

// objectsTable returns a FROM clause with the objects that a REASSIGN OWNED would take. Each is joined with its schema n, if it has one.
func (h *holdings) objectsTable() string {
	return `(SELECT classid, objid, ` + schemaOfObject + ` AS schema, ` + isTemporary + ` AS temporary FROM pg_shdepend
		WHERE ` + ownedHereBy(h.owner) + `) objects LEFT JOIN pg_namespace n ON quote_ident(n.nspname) = schema`
}

// checkServerAllows returns an error if the server would refuse to give one of the objects to next. The server checks no privilege for
// tables and types, so it may have locked the tables by the time that it refuses another object.
func (h *holdings) checkServerAllows(ctx context.Context, conn *pgconn.PgConn, next newOwner) error {
	results, err := inspect(ctx, conn, `SELECT pg_describe_object(classid, objid, 0), temporary FROM `+h.objectsTable()+`
		WHERE current_setting('is_superuser') = 'off' AND classid NOT IN ('pg_class'::regclass, 'pg_type'::regclass)
		AND NOT (`+canActAs("current_user", next.oid)+` AND CASE classid
			WHEN 'pg_namespace'::regclass THEN has_database_privilege(current_database(), 'CREATE')
			WHEN 'pg_database'::regclass THEN (SELECT rolcreatedb FROM pg_roles WHERE rolname = current_user)
			ELSE n.nspowner = `+h.owner+` OR `+h.ownsDatabase()+` OR has_schema_privilege(`+next.oid+`, n.oid, 'CREATE') END)
		ORDER BY temporary LIMIT 1`)

	row := firstRow(results, 2)
	refused := h.about(row[0])
	switch {
	case refused.example == "":
		return err

	// The object is a temporary one.
	case row[1] == "t":
		return refused.mustStayError("the server cannot reassign that", "a crash has left it, so have a superuser drop it")
	}
	return h.refusedError(errors.New(sqldb.Brief(refused.example, 60)))
}

// refusedError returns the error for a hand-over that the server does not allow.
func (h *holdings) refusedError(cause error) error {
	return &dialect.OperatorError{Err: fmt.Errorf("it is disabled, but keeps its objects in database %s (the account must be a member "+
		"of their new owner, which needs CREATE on their schemas; for a database, the account needs CREATEDB): %w",
		sqldb.Brief(h.database, 16), cause)}
}

// beginsWithReassign matches a statement that is nothing but a REASSIGN OWNED.
var beginsWithReassign = lazy.Regexp(`(?i)^\s*REASSIGN\s`)

// handOverSchemas gives the login's schemas to the new owner ahead of a REASSIGN OWNED, and does nothing for any other statement. The
// server takes the objects in no fixed order, and refuses a function in a schema that its new owner does not have yet.
func (h *holdings) handOverSchemas(ctx context.Context, conn *pgconn.PgConn, statement, login string) error {
	next, found := newOwnerIn(statement, login)
	if !found || !beginsWithReassign().MatchString(statement) {
		return nil
	}

	results, err := inspect(ctx, conn, "SELECT format('ALTER SCHEMA %I OWNER TO %I', nspname, rolname) FROM pg_namespace, pg_roles o "+
		"WHERE nspowner = "+h.owner+" AND o.oid = "+next.oid)
	if err != nil {
		return err
	}
	return attempt(ctx, conn, firstColumn(results[0])...)
}

// handOver runs the steps of a reassignment, after which the login must own nothing. It does nothing without steps.
func (h *holdings) handOver(ctx context.Context, conn *pgconn.PgConn, login string, steps []string) error {
	if len(steps) == 0 {
		return nil
	}

	for _, step := range steps {
		if err := h.handOverSchemas(ctx, conn, step, login); err != nil {
			return err
		}
	}

	err := h.reassign(ctx, conn, steps)
	if needsOperator(err) {
		return h.refusedError(err)
	}
	if err != nil {
		return err
	}

	// DROP OWNED comes next, and would destroy whatever the login still owns.
	left, err := holdingsOf(ctx, conn, h.owner)
	if left != nil {
		return left.mustStayError("revocation_statements do not reassign it", h.nameAnOwner())
	}
	return err
}

// queryCanceled is the SQLSTATE of a statement that has exceeded statement_timeout.
const queryCanceled = "57014"

// reassign runs the steps that hand the holdings over, within a time limit.
func (h *holdings) reassign(ctx context.Context, conn *pgconn.PgConn, steps []string) error {
	// REASSIGN OWNED keeps each table locked while it waits for the next, so lockBriefly alone could block the first table for long. The
	// whole statement gets 3 s, and 20 ms more for each object, since many objects take their time.
	setLimit := "SELECT pg_catalog.set_config('statement_timeout', (3000 + 20 * pg_catalog.count(*))::text, true) " +
		"FROM pg_catalog.pg_shdepend WHERE " + dependsOn(h.owner) + " AND deptype = 'o'"
	if _, err := inspect(ctx, conn, setLimit); err != nil {
		return err
	}

	resetLimit := fmt.Sprintf("SET LOCAL statement_timeout = %d", serverTimeout.Milliseconds())
	_, err := run(ctx, conn, append(slices.Clone(steps), resetLimit)...)

	// Running out of time is no fault of the role, so the drop is tried again later.
	if e, ok := errors.AsType[*pgconn.PgError](err); ok && e.Code == queryCanceled {
		return &dialect.WaitError{Err: fmt.Errorf("it is waiting for a lock on one table after another, "+
			"as other sessions use them: %w", err)}
	}
	return err
}
