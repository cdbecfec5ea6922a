package mysql

import (
	"context"
	"database/sql"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
)

// Create runs the statements. If an earlier attempt has created the login, it ignores the errors for that and sets the new
// password. If the lease is active, it only sets the password.
func (s *server) Create(ctx context.Context, l *dialect.Login) (warnings []string, err error) {
	statements := sqldb.Statements(l)
	steps, err := statements.Render(l.Values())
	if err != nil {
		return nil, err
	}

	err = s.withLoginLockAtPrimary(ctx, l.Name, statements, func(c *sql.Conn) error {
		hosts, err := loginHosts(ctx, c, "", l.Name)
		if err != nil {
			return err
		}

		if len(hosts) == 0 {
			return createNew(ctx, c, l, steps)
		}
		return completeExisting(ctx, c, l, steps, hosts)
	})
	return nil, err
}

// createNew is Create for a login that does not exist.
func createNew(ctx context.Context, c *sql.Conn, l *dialect.Login, steps []string) (err error) {
	// The sessions up to now cannot be the login's, unless its lease is active: then it has existed before.
	if !l.Living {
		l.Older, err = sessionsSoFar(ctx, c)
		if err != nil {
			return err
		}
	}

	if err := execAll(ctx, c, steps); err != nil {
		return rollBack(ctx, c, l, err)
	}

	hosts, err := loginHosts(ctx, c, "", l.Name)
	if err != nil {
		return err
	}
	if len(hosts) == 0 {
		cause := &dialect.OperatorError{Err: errors.New("creation_statements ran, but created no login named {{name}}")}
		return rollBack(ctx, c, l, cause)
	}
	return nil
}

// completeExisting is Create for a login that has accounts at hosts already. It never rolls back, because the caller of the earlier
// attempt may have the password.
func completeExisting(ctx context.Context, c *sql.Conn, l *dialect.Login, steps, hosts []string) error {
	// The earlier attempt may have stopped halfway, so the statements run again. CREATE USER then fails, which is ignored.
	if !l.Living {
		if err := execAll(ctx, c, steps, errCannotUser); err != nil {
			return err
		}
	}

	for _, host := range hosts {
		step := alterLogin + account(l.Name, host) + " IDENTIFIED BY " + syntax.QuoteText(l.Secret)
		if _, err := c.ExecContext(ctx, step); err != nil {
			return err
		}
	}
	return nil
}

// rollBack runs the role's rollback statements if cause is an error of the server or a mistake in the role. It returns cause, along with
// the error of those statements.
func rollBack(ctx context.Context, c *sql.Conn, l *dialect.Login, cause error) error {
	rollback := sqldb.Rollback(l)
	if len(rollback) == 0 || ctx.Err() != nil {
		return cause
	}

	serverResponded := classify(cause).Code != ""
	mistakeInRole := errors.As(cause, new(*dialect.OperatorError))
	if !serverResponded && !mistakeInRole {
		return cause
	}

	steps, err := rollback.Render(l.Values())
	if err == nil {
		err = execAll(ctx, c, steps)
	}
	if err != nil {
		return fmt.Errorf("%w; then rollback_statements: %w", cause, err)
	}
	return cause
}

// Renew only checks that the login exists, since logins of these servers do not expire. It runs no statements. Vault and OpenBao do not
// either, so roles from there may have some that have never worked.
func (s *server) Renew(ctx context.Context, l *dialect.Login) error {
	return s.withLoginLockAtPrimary(ctx, l.Name, nil, func(c *sql.Conn) error {
		hosts, err := s.hostsUnlessBlocked(ctx, c, l.Name)
		switch {
		case classify(err).Locked:
			// A backup must not cost a lease, so the login is assumed to exist.
		case err != nil:
			return err
		case len(hosts) == 0:
			return dialect.ErrAbsent
		}
		return nil
	})
}

// Names implements dialect.Logins.
func (s *server) Names(ctx context.Context, mark, after string, limit int) ([]string, error) {
	c, err := sqldb.Take(ctx, s.db, Dialect{})
	if err != nil {
		return nil, err
	}
	defer c.Close()

	afterInHex := hex.EncodeToString([]byte(after))
	query := "SELECT DISTINCT CAST(RTRIM(User) AS BINARY) AS name FROM mysql.user WHERE LOCATE(" + syntax.QuoteText(mark) +
		", User) > 0 HAVING name > x'" + afterInHex + "' ORDER BY name LIMIT " + strconv.Itoa(limit)
	return queryColumn(ctx, c, query)
}
