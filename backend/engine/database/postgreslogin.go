package database

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/backend/engine/database/statement"
)

// validUntil sets the expiry of a login. It fails if the login does not exist, and so proves that the statements before it have
// created it.
func validUntil(name, end string) string {
	return "ALTER ROLE " + postgresSyntax.QuoteName(name) + " VALID UNTIL " + postgresSyntax.QuoteText(end)
}

// laterEnd selects the later of a login's expiry and end; no row if the login does not exist.
func laterEnd(name, end string) string {
	return "SELECT to_char(greatest(nullif(rolvaliduntil, 'infinity'), timestamptz " + postgresSyntax.QuoteText(end) +
		") AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI:SS+00') FROM pg_catalog.pg_roles WHERE rolname = " + postgresSyntax.QuoteText(name)
}

// oidOf selects the OID of a login.
func oidOf(name string) string {
	return "SELECT oid FROM pg_catalog.pg_roles WHERE rolname = " + postgresSyntax.QuoteText(name)
}

// create runs the statements in one transaction. A login that exists was created by a committed transaction, so it is complete
// and only gets a new password and a new expiry.
func (p *postgres) create(ctx context.Context, l *login) (warnings []string, err error) {
	steps, err := l.statements().render(l.values())
	if err != nil {
		return nil, err
	}
	refused := false
	var heard privilegeWarnings
	err = p.transact(ctx, l.name, oidOf(l.name), func(conn *pgconn.PgConn, found string) error {
		todo := steps
		refused = false
		defer heard.listen(conn)()
		if found != "" {
			todo = []string{"ALTER ROLE " + postgresSyntax.QuoteName(l.name) + " PASSWORD " + postgresSyntax.QuoteText(l.secret)}
		}
		results, err := run(ctx, conn, append(slices.Clone(todo), validUntil(l.name, l.expiration()), "COMMIT")...)
		if err == nil && results[len(results)-1].CommandTag.String() != "COMMIT" {
			err = errors.New("the transaction was not committed")
		}
		var answer *pgconn.PgError
		if errors.As(err, &answer) {
			err, refused = stepError(err, results, len(todo)), found == "" // no rollback for a login that existed before
		}
		return discardChanged(l.statements(), err)
	})
	if refused && err != nil && !(postgresDialect{}).classify(err).busy {
		return nil, p.undo(ctx, l, err)
	}
	return heard.warnings(), err
}

// stepError adds the number of the statement that failed, or that it came after the role's statements.
func stepError(err error, results []*pgconn.Result, statements int) error {
	failed := len(results) + 1
	if n := len(results); n > 0 && results[n-1].Err != nil { // it failed after its first row
		failed = n
	}
	if failed <= statements {
		return fmt.Errorf("statement %d: %w", failed, err)
	}
	return fmt.Errorf("after the statements: %w", err)
}

// discardChanged returns err, or errDiscard if the statements succeeded and may have changed the session.
func discardChanged(list []*statement.Template, err error) error {
	if err == nil && slices.ContainsFunc(list, (*statement.Template).Lasting) {
		return errDiscard
	}
	return err
}

// undo runs the role's rollback statements after the server refused the creation and rolled back its transaction.
func (p *postgres) undo(ctx context.Context, l *login, cause error) error {
	if len(l.rollback()) == 0 || ctx.Err() != nil {
		return cause
	}
	steps, err := l.rollback().render(l.values())
	if err == nil {
		err = p.transact(ctx, l.name, "SELECT 1", func(conn *pgconn.PgConn, _ string) error {
			results, err := run(ctx, conn, append(steps, "COMMIT")...)
			if err != nil {
				err = stepError(err, results, len(steps))
			}
			return discardChanged(l.rollback(), err)
		})
	}
	if err != nil {
		return fmt.Errorf("%w; then rollback_statements: %w", cause, err)
	}
	return cause
}

// renew moves the login's expiry, and never to an earlier time: a late call of a former leader may arrive after the new leader
// has renewed the lease for longer.
func (p *postgres) renew(ctx context.Context, l *login) error {
	steps, err := l.statements().render(l.values())
	if err != nil {
		return err
	}
	return p.transact(ctx, l.name, laterEnd(l.name, l.expiration()), func(conn *pgconn.PgConn, end string) error {
		if end == "" {
			return errAbsent
		}
		results, err := run(ctx, conn, append(slices.Clone(steps), validUntil(l.name, end), "COMMIT")...)
		if err != nil {
			err = stepError(err, results, len(steps))
		}
		return discardChanged(l.statements(), err)
	})
}

func (p *postgres) names(ctx context.Context, mark, after string, limit int) ([]string, error) {
	var names []string
	err := p.session(ctx, func(conn *pgconn.PgConn) error {
		results, err := run(ctx, conn, "SELECT rolname FROM pg_catalog.pg_roles WHERE strpos(rolname, "+postgresSyntax.QuoteText(mark)+
			`) > 0 AND rolname COLLATE "C" > `+postgresSyntax.QuoteText(after)+` ORDER BY rolname COLLATE "C" LIMIT `+strconv.Itoa(limit))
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
