package mysql

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"

	gomysql "github.com/go-sql-driver/mysql"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lazy"
)

// Inspect implements dialect.Accounts.
func (s *server) Inspect(ctx context.Context, username string) (twoPasswords bool, err error) {
	c, err := sqldb.Take(ctx, s.db, Dialect{})
	if err != nil {
		return false, err
	}
	defer c.Close()

	if _, err := readUser(ctx, c, username); err != nil {
		return false, err
	}
	return hasSecondPasswords(ctx, c)
}

// hasSecondPasswords reports whether an account at the server of c can have a second password.
func hasSecondPasswords(ctx context.Context, c *sql.Conn) (bool, error) {
	var version string
	err := c.QueryRowContext(ctx, "SELECT VERSION()").Scan(&version)
	return retainsPasswords(version), err
}

// retainsPasswords reports whether a server has RETAIN CURRENT PASSWORD, as MySQL does from 8.0.14.
func retainsPasswords(version string) bool {
	if strings.Contains(version, "MariaDB") {
		return false
	}

	var major, minor, patch int
	if _, err := fmt.Sscanf(version, "%d.%d.%d", &major, &minor, &patch); err != nil {
		return false
	}
	return slices.Compare([]int{major, minor, patch}, []int{8, 0, 14}) >= 0
}

// retainClause matches rotation_statements that keep the old password on purpose.
var retainClause = lazy.Regexp(`(?i)\bRETAIN\s+CURRENT\s+PASSWORD\b`)

// Retains implements dialect.Statements.
func (Dialect) Retains(statements []string) bool {
	return slices.ContainsFunc(statements, retainClause().MatchString)
}

// Error codes for a password that the server's rules do not allow.
const (
	errWeakPassword   = 1819
	errReusedPassword = 3638
)

// SetPassword implements dialect.Accounts.
func (s *server) SetPassword(ctx context.Context, change *dialect.PasswordChange) error {
	return s.alterUser(ctx, change, func(c *sql.Conn, user *userAccounts) error { return changePassword(ctx, c, user, change) })
}

// changePassword makes a change, finds out what it has done, and sets its Effect and Advice.
func changePassword(ctx context.Context, c *sql.Conn, user *userAccounts, change *dialect.PasswordChange) error {
	usesDefault := len(change.Steps) == 0

	// There is no transaction, so even after an error only the hashes tell which accounts have the new password.
	changeErr := runChange(ctx, c, user, change)
	changed, known := user.changedHosts(ctx, c, change.Password)

	switch {
	case len(changed) > 0 && user.keepsPasswordBesides(changed):
		change.Effect = dialect.PartlyChanged
	case len(changed) > 0:
		change.Effect = dialect.PasswordChanged

	// The default statement changes one account or none, so its failure needs no proof from the hashes.
	case changeErr != nil && (known || usesDefault):
		change.Effect = dialect.NoEffect
	default:
		change.Effect = dialect.UnknownEffect
	}
	if changeErr != nil && !change.Effect.Changed() {
		return changeErr
	}

	// A default statement that succeeds has changed the default host. That host is also assumed if the hashes show no change.
	defaultSucceeded := usesDefault && changeErr == nil
	if defaultSucceeded || len(changed) == 0 {
		changed = user.defaultHosts()
	}
	if change.AfterLeak {
		others, err := changeOtherHosts(ctx, c, user, changed, change)
		changed = slices.Concat(changed, others)
		changeErr = cmp.Or(err, changeErr)
	}
	change.Advice = user.adviceBesides(changed, dialect.ForStatic)
	if usesDefault {
		change.Advice = append(change.Advice, user.pluginAdvice()...)
	}

	if change.Retain {
		return changeErr
	}
	discardAdvice, discardErr := discardIfAllowed(ctx, c, user.name, changed)
	change.Advice = append(change.Advice, discardAdvice...)
	return cmp.Or(changeErr, discardErr)
}

// changeOtherHosts gives the new password to the accounts that have the leaked one besides those in changed, and returns their hosts. One
// that the server refuses to change is left out, so that the advice names it.
func changeOtherHosts(
	ctx context.Context, c *sql.Conn, user *userAccounts, changed []string, change *dialect.PasswordChange,
) (hosts []string, err error) {
	for _, host := range user.hostsWithSamePassword(changed, change.Leaked) {
		_, err := c.ExecContext(ctx, user.setPasswordAt(host, change.Secret))
		if worthRetrying(err) {
			return hosts, err
		}
		if err == nil {
			hosts = append(hosts, host)
		}
	}
	return hosts, nil
}

// runChange runs the role's statements, or else the default ones.
func runChange(ctx context.Context, c *sql.Conn, user *userAccounts, change *dialect.PasswordChange) error {
	if len(change.Steps) > 0 {
		return execAll(ctx, c, change.Steps)
	}

	step := user.setPassword(change.Secret)
	if change.Retain {
		step += " RETAIN CURRENT PASSWORD"
	}

	if err := makePrimary(ctx, c, user, change.Current); err != nil {
		return err
	}
	return execAll(ctx, c, []string{step})
}

// makePrimary sets a password again that may be the second one, as after a restore or a lost response: RETAIN and DISCARD both drop
// the second. Rules against reuse must not stop every rotation, so their refusal is ignored.
func makePrimary(ctx context.Context, c *sql.Conn, user *userAccounts, password string) error {
	if password == "" {
		return nil
	}
	return execAll(ctx, c, []string{user.setPassword(password)}, errReusedPassword, errWeakPassword)
}

// insistOnPrimary is makePrimary for a password that must not be lost: a refusal is an error.
func insistOnPrimary(ctx context.Context, c *sql.Conn, user *userAccounts, password string) error {
	err := execAll(ctx, c, []string{user.setPassword(password)})
	if hasCode(err, errReusedPassword, errWeakPassword) {
		return &dialect.OperatorError{Err: errors.New("the server refuses to set the restored password again, " +
			"and the discard may remove it: resume the role")}
	}
	return err
}

// discardSecondPasswords is needed after each change without RETAIN, which leaves a second password valid.
func discardSecondPasswords(ctx context.Context, c *sql.Conn, username string, hosts []string) error {
	supported, err := hasSecondPasswords(ctx, c)
	if !supported {
		return err
	}

	for _, host := range hosts {
		// Two errors are ignored: a proxy may report another version than the server's, and the host may only be assumed.
		_, err := c.ExecContext(ctx, "ALTER USER "+account(username, host)+" DISCARD OLD PASSWORD")
		if err != nil && !hasCode(err, errSyntax, errCannotUser) {
			return fmt.Errorf("discard the second password: %w", err)
		}
	}
	return nil
}

// discardIfAllowed discards second passwords after a change. An account that changes passwords through a procedure, or only its own, may
// not be allowed to: it gets a warning, unless the server shows that there is none.
func discardIfAllowed(ctx context.Context, c *sql.Conn, username string, hosts []string) (advice []string, err error) {
	err = discardSecondPasswords(ctx, c, username, hosts)
	if !hasCode(err, errNoPrivilege) {
		return nil, err
	}

	query := "SELECT Host FROM mysql.user WHERE User_attributes LIKE '%additional_password%' AND User = " + syntax.QuoteText(username)
	withSecondPassword, err := queryColumn(ctx, c, query)
	if err == nil && len(withSecondPassword) == 0 {
		return nil, nil
	}
	return []string{"if " + field.CleanText(username) + " has a second password, it still works, because the connection's account may " +
		"not discard it: grant it CREATE USER, or run ALTER USER with DISCARD OLD PASSWORD yourself"}, nil
}

// DiscardOldPassword implements dialect.Accounts.
func (s *server) DiscardOldPassword(ctx context.Context, change *dialect.PasswordChange) error {
	return s.alterUser(ctx, change, func(c *sql.Conn, user *userAccounts) error {
		var err error
		if change.KeepCurrent {
			err = insistOnPrimary(ctx, c, user, change.Current)
		} else {
			err = makePrimary(ctx, c, user, change.Current)
		}
		if err != nil {
			return err
		}

		return discardSecondPasswords(ctx, c, user.name, user.defaultHosts())
	})
}

// alterUser commits a change and calls alter, in a session that holds the account's lock.
func (s *server) alterUser(ctx context.Context, change *dialect.PasswordChange, alter func(*sql.Conn, *userAccounts) error) error {
	take := func(c *sql.Conn) (string, error) {
		return takeLock(ctx, c, sqldb.AccountLock(change.Username), lockWaitSeconds)
	}
	err := s.withLock(ctx, sqldb.IdleLockTimeout, take, nil, func(c *sql.Conn) error {
		user, err := readUser(ctx, c, change.Username)
		if err != nil {
			return err
		}
		if err := user.readPlugins(ctx, c); err != nil {
			return err
		}

		usesDefault := len(change.Steps) == 0
		if usesDefault && len(user.defaultHosts()) == 0 {
			return &dialect.OperatorError{Err: errors.New("the user has several hosts, and none is %: name them in rotation_statements")}
		}

		if err := change.Commit(); err != nil {
			return err
		}
		if err := alter(c, user); err != nil {
			return err
		}

		// The role's statements may have changed the session, so the connection is closed even after a success.
		return sqldb.ErrDiscard
	})
	if errors.Is(err, sqldb.ErrDiscard) {
		return nil
	}
	return err
}

// Accepts implements dialect.Accounts.
func (s *server) Accepts(ctx context.Context, login dialect.Credential) error {
	d := Dialect{}
	config, err := d.dialConfig(s.dialer, s.conn)
	if err != nil {
		return &dialect.OperatorError{Err: fmt.Errorf("connection_url: %w", err)}
	}

	// Only the login itself is tested, without the URL's database and session variables.
	config.User = sqldb.LoginName(d, s.conn, login.Username)
	config.Passwd = login.Password
	config.DBName = ""
	config.Params = nil
	connector, err := gomysql.NewConnector(config)
	if err != nil {
		return &dialect.OperatorError{Err: errURL}
	}

	ctx, cancel := context.WithTimeout(ctx, dialect.ConnectTimeout)
	defer cancel()
	conn, err := connector.Connect(ctx)
	if err != nil {
		return err
	}
	conn.Close()
	return nil
}
