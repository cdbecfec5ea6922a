package postgres

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"
)

// To end a login's sessions and to reassign its objects, the account joins the login: it becomes its member. Up to PostgreSQL 15, a role's
// statements can make the login a member of the account instead, and the server allows no cycle. The membership then has to be reversed.
//
// That takes the account's rights from the login, and with them from its views, functions and foreign keys. So no other session may ever
// see the reversal while the login owns objects: its transaction drops the login, undoes the reversal, or is rolled back.

// inAccount is the condition that the role u is a member of the account, directly or through groups.
const inAccount = "pg_has_role(u.oid, current_user, 'MEMBER')"

// join returns the statement that makes the account a member of a login. The server refuses it for a login that is inAccount.
func join(conn *pgconn.PgConn, name string) string {
	grant := "GRANT " + syntax.QuoteName(name) + " TO CURRENT_USER"

	// The defaults of these options depend on the account, and on createrole_self_grant.
	if hasGrantOptions(conn) {
		grant += " WITH INHERIT TRUE, SET TRUE"
	}
	return grant
}

// reversal lets the account join a login that is inAccount: it takes the login out of the groups that lead to the account, and makes the
// account a member of the login. The zero value is for any other login, and does nothing.
type reversal struct {
	groups []string // the groups of the login that lead to the account; the account itself may be one of them
	steps  []string // the statements that make the reversal
	undo   []string // the statements that take it back
}

// reversalsQuery selects a row for each group through which one of the logins is a member of the account: the login, the group, and whether
// it has the ADMIN OPTION there. Groups that are superusers are left out: to pg_has_role, they are members of every role. There is no row
// for a login whose rights the account has already, as a superuser does.
func reversalsQuery(names ...string) string {
	return `SELECT u.rolname, g.rolname, m.admin_option FROM (SELECT oid, rolname` + rolesNamed(names) + `) u
		JOIN pg_auth_members m ON m.member = u.oid JOIN pg_roles g ON g.oid = m.roleid
		WHERE NOT g.rolsuper AND pg_has_role(g.oid, current_user, 'MEMBER') AND NOT pg_has_role(u.oid, 'USAGE') ORDER BY 1, 2`
}

// readReversals returns the reversals by the names of their logins.
func readReversals(conn *pgconn.PgConn, result *pgconn.Result) map[string]reversal {
	reversals := map[string]reversal{}
	for _, row := range result.Rows {
		name := string(row[0])
		group := string(row[1])
		admin := string(row[2]) == "t"
		login := syntax.QuoteName(name)

		r, found := reversals[name]
		if !found {
			r = reversal{steps: []string{join(conn, name)}, undo: []string{"REVOKE " + login + " FROM CURRENT_USER"}}
		}

		// The login must leave all these groups before the account can join it, so each REVOKE goes to the front.
		grant := "GRANT " + syntax.QuoteName(group) + " TO " + login
		if admin {
			grant += " WITH ADMIN OPTION"
		}
		r.groups = append(r.groups, group)
		r.steps = slices.Insert(r.steps, 0, "REVOKE "+syntax.QuoteName(group)+" FROM "+login)
		r.undo = append(r.undo, grant)
		reversals[name] = r
	}
	return reversals
}

// reversalOf returns the reversal for a login, within a transaction.
func reversalOf(ctx context.Context, conn *pgconn.PgConn, name string) (reversal, error) {
	results, err := inspect(ctx, conn, reversalsQuery(name))
	if err != nil {
		return reversal{}, err
	}
	return readReversals(conn, results[0])[name], nil
}

// reversalToSignal returns the reversal that the account needs to end a login's sessions. With pg_signal_backend, it needs none.
func reversalToSignal(ctx context.Context, conn *pgconn.PgConn, name string) (reversal, error) {
	results, err := query(ctx, conn, reversalsQuery(name), "SELECT pg_has_role('pg_signal_backend', 'USAGE')")
	if err != nil || value(results) == "t" {
		return reversal{}, err
	}
	return readReversals(conn, results[0])[name], nil
}

// apply makes the reversal within a transaction. The caller must call undoForOwner before it commits.
func (r reversal) apply(ctx context.Context, conn *pgconn.PgConn) error {
	if len(r.steps) == 0 {
		return nil
	}
	_, err := run(ctx, conn, r.steps...)
	return err
}

// undoForOwner gives the login its memberships back if it still owns objects in any database.
func (r reversal) undoForOwner(ctx context.Context, conn *pgconn.PgConn, oid string) error {
	if len(r.steps) == 0 {
		return nil
	}

	results, err := inspect(ctx, conn, ownsObjectsQuery(oid))
	if err != nil || value(results) != "t" {
		return err
	}
	_, err = run(ctx, conn, r.undo...)
	return err
}

// ownsObjectsQuery selects whether a login owns something that outlasts it, in any database.
func ownsObjectsQuery(oid string) string {
	return "SELECT EXISTS (SELECT FROM pg_shdepend WHERE " + ownedBy(oid) + ")"
}

// reverseUnlessOwner commits the reversal for a login that owns nothing, and reports whether it has. Only then can the account end its
// sessions at replicas without pg_signal_backend. The login must have no sessions left at the primary, where it could create something.
func (s *server) reverseUnlessOwner(ctx context.Context, name, oid string) (reversed bool, err error) {
	first := []string{idleBriefly, lockName(name), ownsObjectsQuery(oid)}
	err = s.transactIn(ctx, outOfTurn, first, func(conn *pgconn.PgConn, owns string) error {
		reversed = owns != "t"
		if !reversed {
			_, err := run(ctx, conn, "COMMIT")
			return err
		}

		r, err := reversalOf(ctx, conn, name)
		if err != nil {
			return err
		}
		_, err = run(ctx, conn, slices.Concat([]string{s.commitQuickly(), lockBriefly}, r.steps, []string{"COMMIT"})...)
		return err
	})
	return reversed, err
}
