package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/backend/engine/database/statement"
)

// validUntil returns the statement that sets the expiry of a login. It fails if the login does not exist, and so proves that the statements
// before it have created it.
func validUntil(name, end string) string {
	return "ALTER ROLE " + syntax.QuoteName(name) + " VALID UNTIL " + syntax.QuoteText(end)
}

// requireLogin returns a query that fails with divisionByZero unless a role can log in. So it stops the COMMIT that follows in its batch,
// without a further round trip. It runs under the operator's search path.
func requireLogin(name string) string {
	return "SELECT 1 OPERATOR(pg_catalog./) pg_catalog.count(*) AS has_login FROM pg_catalog.pg_roles " +
		"WHERE rolcanlogin AND rolname OPERATOR(pg_catalog.=) " + syntax.QuoteText(name)
}

const divisionByZero = "SQLSTATE 22012"

// errNoLogin is the error for creation statements whose user could never connect.
var errNoLogin = &dialect.OperatorError{Err: errors.New("creation_statements create a role that cannot log in: add LOGIN to CREATE ROLE")}

// laterEnd selects the later of a login's expiry and end, or end if the login does not expire. There is no row if it does not exist.
func laterEnd(name, end string) string {
	return "SELECT to_char(greatest(nullif(rolvaliduntil, 'infinity'), timestamptz " + syntax.QuoteText(end) +
		") AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI:SS+00') FROM pg_catalog.pg_roles WHERE rolname = " + syntax.QuoteText(name)
}

// oidOf selects the OID of a login.
func oidOf(name string) string {
	return "SELECT oid FROM pg_catalog.pg_roles WHERE rolname = " + syntax.QuoteText(name)
}

// Create implements dialect.Logins. It runs the statements in one transaction. So a login that exists already is complete, and only gets a
// new password and a new expiry.
func (s *server) Create(ctx context.Context, l *dialect.Login) (warnings []string, err error) {
	steps, err := sqldb.Statements(l).Render(l.Values())
	if err != nil {
		return nil, err
	}

	// The attempt runs again after a conflict in the catalog, or after a refused verifier, so it resets what it records.
	refused := false
	var heard privilegeWarnings
	attempt := func(conn *pgconn.PgConn, h *concealer, exists bool) error {
		refused = false
		defer heard.listen(conn)()

		// A login that exists already may have been blocked by hand, and stays so.
		todo := steps
		checks := []string{validUntil(l.Name, l.Expiration()), requireLogin(l.Name)}
		if exists {
			todo = []string{"ALTER ROLE " + syntax.QuoteName(l.Name) + " PASSWORD " + syntax.QuoteText(l.Secret)}
			checks = checks[:1]
		}

		todo, err := h.conceal(ctx, conn, todo)
		if err != nil {
			return err
		}

		// The server responds to the COMMIT of a failed transaction with ROLLBACK, and not with an error.
		results, err := run(ctx, conn, slices.Concat(todo, checks, []string{"COMMIT"})...)
		if err == nil && results[len(results)-1].CommandTag.String() != "COMMIT" {
			err = errors.New("the transaction was not committed")
		}

		if errors.As(err, new(*pgconn.PgError)) {
			err = creationError(err, results, len(todo))

			// The rollback statements must not run for a login that existed before.
			refused = !exists
		}
		return discardChanged(sqldb.Statements(l), err)
	}

	err = withVerifiers(s.conn, l.Secret, func(h *concealer) error {
		return s.transact(ctx, l.Name, oidOf(l.Name), func(conn *pgconn.PgConn, oid string) error { return attempt(conn, h, oid != "") })
	})

	// A conflict with another transaction is not a refusal of the statements.
	if refused && err != nil && !classify(err).Busy {
		return nil, s.undo(ctx, l, err)
	}
	return heard.warnings(), err
}

// creationError is like stepError, for the batch of Create.
func creationError(err error, results []*pgconn.Result, statements int) error {
	// The role's statements are followed by validUntil, and then by requireLogin.
	if succeeded(results) == statements+1 && classify(err).Code == divisionByZero {
		return errNoLogin
	}
	return stepError(err, results, statements)
}

// stepError adds to the error of a batch the number of the statement that failed, or that it came after the role's statements. statements
// is how many of those the batch began with.
func stepError(err error, results []*pgconn.Result, statements int) error {
	if failed := succeeded(results) + 1; failed <= statements {
		return &dialect.StatementError{Number: failed, Err: err}
	}
	return fmt.Errorf("after the statements: %w", err)
}

// discardChanged returns err. If the statements have succeeded and may have changed the session, it returns sqldb.ErrDiscard, so that the
// connection is not used again.
func discardChanged(list []*statement.Template, err error) error {
	if err == nil && slices.ContainsFunc(list, (*statement.Template).Lasting) {
		return sqldb.ErrDiscard
	}
	return err
}

// undo runs the role's rollback statements after the server has refused the creation and rolled back its transaction. It returns cause,
// along with the error of those statements.
func (s *server) undo(ctx context.Context, l *dialect.Login, cause error) error {
	if len(sqldb.Rollback(l)) == 0 || ctx.Err() != nil {
		return cause
	}

	steps, err := sqldb.Rollback(l).Render(l.Values())
	if err == nil {
		err = s.transact(ctx, l.Name, "SELECT 1", func(conn *pgconn.PgConn, _ string) error {
			results, err := run(ctx, conn, append(steps, "COMMIT")...)
			if err != nil {
				err = stepError(err, results, len(steps))
			}
			return discardChanged(sqldb.Rollback(l), err)
		})
	}
	if err != nil {
		return fmt.Errorf("%w; then rollback_statements: %w", cause, err)
	}
	return cause
}

// Renew implements dialect.Logins. It never moves the expiry to an earlier time: a late call of a former leader may arrive after the new
// leader has renewed the lease for longer.
func (s *server) Renew(ctx context.Context, l *dialect.Login) error {
	steps, err := sqldb.Statements(l).Render(l.Values())
	if err != nil {
		return err
	}

	first := []string{idleBriefly, lockName(l.Name), laterEnd(l.Name, l.Expiration())}

	// Without statements, only the login's own row is changed.
	turn := s.inTurn
	if len(steps) == 0 {
		turn = outOfTurn
	}

	return s.transactIn(ctx, turn, first, func(conn *pgconn.PgConn, end string) error {
		if end == "" {
			return dialect.ErrAbsent
		}

		results, err := run(ctx, conn, append(slices.Clone(steps), validUntil(l.Name, end), "COMMIT")...)
		if err != nil {
			err = stepError(err, results, len(steps))
		}
		return discardChanged(sqldb.Statements(l), err)
	})
}

// Names implements dialect.Logins.
func (s *server) Names(ctx context.Context, mark, after string, limit int) ([]string, error) {
	var names []string
	err := s.session(ctx, func(conn *pgconn.PgConn) error {
		results, err := query(ctx, conn, pageQuery("rolname", mark, after, limit))
		if err != nil {
			return err
		}
		for _, row := range results[0].Rows {
			names = append(names, string(row[0]))
		}
		return nil
	})
	return names, err
}

// pageQuery selects columns of the logins that Names returns.
func pageQuery(columns, mark, after string, limit int) string {
	return "SELECT " + columns + " FROM pg_catalog.pg_roles WHERE strpos(rolname, " + syntax.QuoteText(mark) +
		`) > 0 AND rolname COLLATE "C" > ` + syntax.QuoteText(after) + ` ORDER BY rolname COLLATE "C" LIMIT ` + strconv.Itoa(limit)
}
