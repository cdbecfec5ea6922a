package database

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/go-sql-driver/mysql"
)

func (m *mysqlServer) inspect(ctx context.Context, username string) (twoPasswords bool, err error) {
	c, err := m.db.Conn(ctx)
	if err != nil {
		return false, err
	}
	defer c.Close()
	if _, err := staticHosts(ctx, c, username); err != nil {
		return false, err
	}
	var version string
	err = c.QueryRowContext(ctx, "SELECT VERSION()").Scan(&version)
	return retainsPasswords(version), err
}

// retainsPasswords reports whether a server has RETAIN CURRENT PASSWORD, as MySQL does from 8.0.14.
func retainsPasswords(version string) bool {
	var major, minor, patch int
	_, err := fmt.Sscanf(version, "%d.%d.%d", &major, &minor, &patch)
	return err == nil && !strings.Contains(version, "MariaDB") && slices.Compare([]int{major, minor, patch}, []int{8, 0, 14}) >= 0
}

// staticHosts returns the hosts of a user. If the connection's account may not read them, it assumes %, as Vault does.
func staticHosts(ctx context.Context, c *sql.Conn, username string) ([]string, error) {
	found, err := hosts(ctx, c, username)
	switch {
	case mysqlDialect{}.classify(err).permanent:
		return []string{"%"}, nil
	case err == nil && len(found) == 0:
		return nil, errAbsent
	}
	return found, err
}

func (m *mysqlServer) setPassword(ctx context.Context, change *passwordChange) error {
	return m.alterUser(ctx, change, func(alter string) []string {
		identified := func(password string) string { return alter + " IDENTIFIED BY " + mysqlSyntax.QuoteText(password) }
		switch {
		case !change.retain:
			return []string{identified(change.secret)}
		case change.current == "":
			return []string{identified(change.secret) + " RETAIN CURRENT PASSWORD"}
		}
		// Retaining twice would push out the password that clients hold.
		return []string{identified(change.current), identified(change.secret) + " RETAIN CURRENT PASSWORD"}
	})
}

func (m *mysqlServer) discardOldPassword(ctx context.Context, change *passwordChange) error {
	return m.alterUser(ctx, change, func(alter string) []string { return []string{alter + " DISCARD OLD PASSWORD"} })
}

// alterUser runs the steps of a change, or else the statements that defaults makes from "ALTER USER <account>".
func (m *mysqlServer) alterUser(ctx context.Context, change *passwordChange, defaults func(alter string) []string) error {
	take := func(c *sql.Conn) (string, error) {
		if _, err := c.ExecContext(ctx, fmt.Sprintf("SET SESSION wait_timeout = %.0f", lockPatience.Seconds())); err != nil {
			return "", err
		}
		return takeLock(ctx, c, accountLock(change.Username), lockWait)
	}
	err := m.sessionAfter(ctx, take, nil, func(c *sql.Conn) error {
		found, err := staticHosts(ctx, c, change.Username)
		steps := change.steps
		switch {
		case err != nil:
			return err
		case len(steps) > 0:
		case slices.Contains(found, "%"):
			steps = defaults("ALTER USER " + account(change.Username, "%"))
		case len(found) == 1:
			steps = defaults("ALTER USER " + account(change.Username, found[0]))
		default:
			return &operatorError{errors.New("the user has several hosts, and none is %: name them in rotation_statements")}
		}
		if err := change.commit(); err != nil {
			return err
		}
		if err := each(ctx, c, steps); err != nil {
			return err
		}
		return errDiscard // the session has other settings now
	})
	if errors.Is(err, errDiscard) {
		return nil
	}
	return err
}

func (m *mysqlServer) endAccountSessions(ctx context.Context, username string) error {
	c, err := m.db.Conn(ctx)
	if err != nil {
		return err
	}
	// A connection that has not logged in yet may be a slow client of the current account, so it gets as long as servers give it.
	if err := endUserSessionsAfter(ctx, c, username, connectTimeout); err != nil {
		discard(c) // the next connection has the privileges that were granted meanwhile
		return err
	}
	c.Close()
	if len(m.replicas) == 0 {
		return nil
	}
	// Without positions, a replica does not show whether it has the change.
	return m.endSessionsAtReplicas(ctx, username, func(context.Context, *sql.Conn, string) (bool, error) { return true, nil })
}

func (m *mysqlServer) accepts(ctx context.Context, c *connection, login credential) error {
	d := mysqlDialect{}
	config, err := d.dialConfig(m.dialer, c)
	if err != nil {
		return &operatorError{fmt.Errorf("connection_url: %w", err)}
	}
	config.User, config.Passwd, config.DBName, config.Params = loginName(d, c, login.Username), login.Password, "", nil
	connector, err := mysql.NewConnector(config)
	if err != nil {
		return &operatorError{errMySQLURL}
	}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	conn, err := connector.Connect(ctx)
	if err == nil {
		conn.Close()
	}
	return err
}
