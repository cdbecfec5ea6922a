package database

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/go-sql-driver/mysql"

	"github.com/leasehold/leasehold/backend/field"
)

func (m *mysqlServer) inspect(ctx context.Context, username string) (twoPasswords bool, err error) {
	c, err := m.db.Conn(ctx)
	if err != nil {
		return false, err
	}
	defer c.Close()
	if _, err := readMySQLUser(ctx, c, username); err != nil {
		return false, err
	}
	return hasSecondPasswords(ctx, c)
}

func hasSecondPasswords(ctx context.Context, c *sql.Conn) (bool, error) {
	var version string
	err := c.QueryRowContext(ctx, "SELECT VERSION()").Scan(&version)
	return retainsPasswords(version), err
}

// retainsPasswords reports whether a server has RETAIN CURRENT PASSWORD, as MySQL does from 8.0.14.
func retainsPasswords(version string) bool {
	var major, minor, patch int
	_, err := fmt.Sscanf(version, "%d.%d.%d", &major, &minor, &patch)
	return err == nil && !strings.Contains(version, "MariaDB") && slices.Compare([]int{major, minor, patch}, []int{8, 0, 14}) >= 0
}

// retainClause matches rotation_statements that keep the old password on purpose.
var retainClause = regexp.MustCompile(`(?i)\bRETAIN\s+CURRENT\s+PASSWORD\b`)

// Error codes for a password that the server's rules do not allow.
const (
	errWeakPassword   = 1819
	errReusedPassword = 3638
)

func (m *mysqlServer) setPassword(ctx context.Context, change *passwordChange) error {
	return m.alterUser(ctx, change, func(c *sql.Conn, user *mysqlUser) error {
		change.effect = unknownEffect
		err := runChange(ctx, c, user, change)
		changed, known := user.changedHosts(ctx, c, change.Password)
		switch {
		case len(changed) > 0 && user.keepsPasswordBesides(changed):
			change.effect = partlyChanged
		case len(changed) > 0:
			change.effect = passwordChanged
		case err != nil && (known || len(change.steps) == 0): // the default statement changes one account, or none
			change.effect = noEffect
		}
		if len(change.steps) == 0 && err == nil || len(changed) == 0 {
			changed = user.defaultHosts()
		}
		if err != nil && !change.effect.changed() {
			return err
		}
		change.advice = user.adviceBesides(changed, forStatic)
		if change.retain {
			return err
		}
		advice, undiscarded := discardIfAllowed(ctx, c, user.name, changed)
		change.advice = append(change.advice, advice...)
		return cmp.Or(err, undiscarded)
	})
}

// runChange runs the role's statements, or else the default ones.
func runChange(ctx context.Context, c *sql.Conn, user *mysqlUser, change *passwordChange) error {
	if len(change.steps) > 0 {
		return each(ctx, c, change.steps)
	}
	step := user.setPassword(change.secret)
	if change.retain {
		step += " RETAIN CURRENT PASSWORD"
	}
	if err := makePrimary(ctx, c, user, change.current); err != nil {
		return err
	}
	return each(ctx, c, []string{step})
}

// makePrimary sets a password again that may be the second one, as after a restore or a lost response: RETAIN and DISCARD both drop
// the second. Rules against reuse must not stop every rotation, so their refusal is ignored.
func makePrimary(ctx context.Context, c *sql.Conn, user *mysqlUser, password string) error {
	if password == "" {
		return nil
	}
	return each(ctx, c, []string{user.setPassword(password)}, errReusedPassword, errWeakPassword)
}

// insistOnPrimary is makePrimary for a password that must not be lost: a refusal is an error.
func insistOnPrimary(ctx context.Context, c *sql.Conn, user *mysqlUser, password string) error {
	err := each(ctx, c, []string{user.setPassword(password)})
	if numbered(err, errReusedPassword, errWeakPassword) {
		return &operatorError{errors.New("the server refuses to set the restored password again, and the discard may remove it: resume the role")}
	}
	return err
}

// discardSecondPasswords is needed after each change without RETAIN, which leaves a second password valid.
func discardSecondPasswords(ctx context.Context, c *sql.Conn, username string, hosts []string) error {
	if has, err := hasSecondPasswords(ctx, c); !has {
		return err
	}
	for _, host := range hosts {
		_, err := c.ExecContext(ctx, "ALTER USER "+account(username, host)+" DISCARD OLD PASSWORD")
		// A proxy may report another version than the server's, and the host may only be assumed.
		if err = unlessNumbered(err, errSyntax, errCannotUser); err != nil {
			return fmt.Errorf("discard the second password: %w", err)
		}
	}
	return nil
}

// discardIfAllowed discards second passwords that Leasehold has not made. An account that changes passwords through a procedure, or only
// its own, may not do that: it gets a warning, unless the server shows that there is none.
func discardIfAllowed(ctx context.Context, c *sql.Conn, username string, hosts []string) (advice []string, err error) {
	if err := discardSecondPasswords(ctx, c, username, hosts); !numbered(err, errNoPrivilege) {
		return nil, err
	}
	found, err := column(ctx, c, "SELECT Host FROM mysql.user WHERE User_attributes LIKE '%additional_password%' AND User = "+
		mysqlSyntax.QuoteText(username))
	if err == nil && len(found) == 0 {
		return nil, nil
	}
	return []string{"if " + field.CleanText(username) + " has a second password, it still works, because the connection's account may " +
		"not discard it: grant it CREATE USER, or run ALTER USER with DISCARD OLD PASSWORD yourself"}, nil
}

func (m *mysqlServer) discardOldPassword(ctx context.Context, change *passwordChange) error {
	return m.alterUser(ctx, change, func(c *sql.Conn, user *mysqlUser) error {
		prepare := makePrimary
		if change.keepCurrent {
			prepare = insistOnPrimary
		}
		if err := prepare(ctx, c, user, change.current); err != nil {
			return err
		}
		return discardSecondPasswords(ctx, c, user.name, user.defaultHosts())
	})
}

// alterUser commits a change and calls alter, in a session that holds the account's lock.
func (m *mysqlServer) alterUser(ctx context.Context, change *passwordChange, alter func(*sql.Conn, *mysqlUser) error) error {
	take := func(c *sql.Conn) (string, error) {
		if _, err := c.ExecContext(ctx, fmt.Sprintf("SET SESSION wait_timeout = %.0f", lockPatience.Seconds())); err != nil {
			return "", err
		}
		return takeLock(ctx, c, accountLock(change.Username), lockWait)
	}
	err := m.sessionAfter(ctx, take, nil, func(c *sql.Conn) error {
		user, err := readMySQLUser(ctx, c, change.Username)
		if err != nil {
			return err
		}
		if len(change.steps) == 0 && len(user.defaultHosts()) == 0 {
			return &operatorError{errors.New("the user has several hosts, and none is %: name them in rotation_statements")}
		}
		if err := change.commit(); err != nil {
			return err
		}
		return cmp.Or(alter(c, user), errDiscard) // the session has other settings now
	})
	if errors.Is(err, errDiscard) {
		return nil
	}
	return err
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
