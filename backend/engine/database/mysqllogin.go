package database

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/go-sql-driver/mysql"
)

// numbered reports whether err is a server's error with one of the codes.
func numbered(err error, numbers ...uint16) bool {
	var e *mysql.MySQLError
	return errors.As(err, &e) && slices.Contains(numbers, e.Number)
}

// fromServer reports whether err is a server's error, and not one of the connection.
func fromServer(err error) bool { return errors.As(err, new(*mysql.MySQLError)) }

// unlessNumbered returns err, or nil if it is a server's error with one of the codes.
func unlessNumbered(err error, numbers ...uint16) error {
	if numbered(err, numbers...) {
		return nil
	}
	return err
}

// account returns a user's account for one host.
func account(name, host string) string {
	return mysqlSyntax.QuoteText(name) + "@" + mysqlSyntax.QuoteText(host)
}

// each runs statements in order. It ignores errors with one of the codes in ignored.
func each(ctx context.Context, c *sql.Conn, steps []string, ignored ...uint16) error {
	for i, step := range steps {
		if _, err := c.ExecContext(ctx, step); err != nil && !numbered(err, ignored...) {
			return fmt.Errorf("statement %d: %w", i+1, err)
		}
	}
	return nil
}

// create runs the statements. If an earlier attempt has created the login, it ignores the errors for that and sets the new
// password. If the lease is active, it only sets the password.
func (m *mysqlServer) create(ctx context.Context, l *login) (warnings []string, err error) {
	steps, err := l.statements().render(l.values())
	if err != nil {
		return nil, err
	}
	return nil, m.session(ctx, l.name, l.statements(), func(c *sql.Conn) error {
		before, err := hosts(ctx, c, l.name)
		if err != nil {
			return err
		}
		switch {
		case len(before) == 0:
			if !l.living { // otherwise it has existed before, and may have sessions
				if l.older, err = sessionsSoFar(ctx, c); err != nil {
					return err
				}
			}
			if err = each(ctx, c, steps); err != nil {
				return m.undo(ctx, c, l, err)
			}
		case !l.living: // no rollback: the caller of the earlier attempt may have the password
			if err = each(ctx, c, steps, errCannotUser); err != nil {
				return err
			}
		}
		after := before
		if len(before) == 0 {
			if after, err = hosts(ctx, c, l.name); err != nil {
				return err
			}
			if len(after) == 0 {
				return m.undo(ctx, c, l, &operatorError{errors.New("creation_statements ran, but created no login named {{name}}")})
			}
			return nil
		}
		for _, host := range after {
			step := "ALTER USER " + account(l.name, host) + " IDENTIFIED BY " + mysqlSyntax.QuoteText(l.secret)
			if _, err := c.ExecContext(ctx, step); err != nil {
				return err
			}
		}
		return nil
	})
}

// undo runs the role's rollback statements after the server refused the creation.
func (m *mysqlServer) undo(ctx context.Context, c *sql.Conn, l *login, cause error) error {
	var unfit *operatorError
	if len(l.rollback()) == 0 || ctx.Err() != nil || (mysqlDialect{}).classify(cause).code == "" && !errors.As(cause, &unfit) {
		return cause
	}
	steps, err := l.rollback().render(l.values())
	if err == nil {
		err = each(ctx, c, steps)
	}
	if err != nil {
		return fmt.Errorf("%w; then rollback_statements: %w", cause, err)
	}
	return cause
}

// renew runs the statements, if there are any: logins of these servers do not expire.
func (m *mysqlServer) renew(ctx context.Context, l *login) error {
	steps, err := l.statements().render(l.values())
	if err != nil {
		return err
	}
	return m.session(ctx, l.name, l.statements(), func(c *sql.Conn) error {
		found, err := hosts(ctx, c, l.name)
		if err == nil && len(found) == 0 {
			err = errAbsent
		}
		if err != nil {
			return err
		}
		return each(ctx, c, steps)
	})
}

func (m *mysqlServer) names(ctx context.Context, mark, after string, limit int) ([]string, error) {
	c, err := m.db.Conn(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return column(ctx, c, "SELECT DISTINCT CAST(User AS BINARY) AS name FROM mysql.user WHERE LOCATE("+
		mysqlSyntax.QuoteText(mark)+", User) > 0 HAVING name > "+mysqlSyntax.QuoteText(after)+" ORDER BY name LIMIT "+strconv.Itoa(limit))
}
