package mysql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/dial"
)

// accountSession is the dialect.Session of MySQL and MariaDB.
type accountSession struct {
	srv      dialect.Server
	conn     *sql.Conn
	password string // the password with which the session has logged in

	// name and host are those of the account that has logged in. Identify sets them.
	name, host string
}

// LogIn implements dialect.Dialect.
func (d Dialect) LogIn(ctx context.Context, dialer dial.Dialer, c *dialect.Connection, password string) (dialect.Session, error) {
	withPassword := *c
	withPassword.Password = password
	withPassword.Passwords = []string{password}
	srv, err := d.Open(dialer, &withPassword)
	if err != nil {
		return nil, &dialect.OperatorError{Err: err}
	}

	conn, err := srv.(*server).db.Conn(ctx)
	if err != nil {
		srv.Close()
		return nil, err
	}
	return &accountSession{srv: srv, conn: conn, password: password}, nil
}

// serverQuery selects what distinguishes a server. Each version has only some of the variables.
const serverQuery = "SHOW GLOBAL VARIABLES WHERE Variable_name IN " +
	"('hostname', 'port', 'datadir', 'server_id', 'server_uid', 'server_uuid')"

// Identify implements dialect.Session.
func (a *accountSession) Identify(ctx context.Context) (dialect.Identity, error) {
	if err := a.readAccount(ctx); err != nil {
		return dialect.Identity{}, err
	}

	rows, err := a.conn.QueryContext(ctx, serverQuery)
	if err != nil {
		return dialect.Identity{}, err
	}
	defer rows.Close()

	variables := ""
	for len(variables) < dialect.MaxText && rows.Next() {
		var name, value sql.NullString
		if err := rows.Scan(&name, &value); err != nil {
			return dialect.Identity{}, err
		}
		variables += fmt.Sprintf("%s=%s ", name.String, value.String)
	}
	return dialect.Identity{Name: a.name, Host: a.host, Servers: []string{variables}}, rows.Err()
}

// readAccount sets a.name and a.host.
func (a *accountSession) readAccount(ctx context.Context) error {
	var current string
	if err := a.conn.QueryRowContext(ctx, "SELECT CURRENT_USER()").Scan(&current); err != nil {
		return err
	}

	at := strings.LastIndexByte(current, '@')
	if at < 0 {
		return errors.New("the server does not say which account is connected")
	}
	a.name = current[:at]
	a.host = current[at+1:]
	return nil
}

// LacksToManageUsers implements dialect.Session.
func (a *accountSession) LacksToManageUsers(ctx context.Context) (string, error) {
	granted, err := ownGrants(ctx, a.conn)
	if err != nil || granted.managesLogins() {
		return "", err
	}
	return "CREATE USER", nil
}

// Change implements dialect.Session.
func (a *accountSession) Change(ctx context.Context, steps []string, password string) (changed bool, advice []string, err error) {
	if err := a.lock(ctx); err != nil {
		return false, nil, err
	}

	// The user's other accounts matter only for a warning, and this one may not be allowed to read them.
	user := &userAccounts{name: a.name}
	user.hosts, _ = readHosts(ctx, a.conn, user.name)
	user.hashes = user.readHashes(ctx, a.conn)

	if len(steps) == 0 {
		return a.changeByDefault(ctx, user, password)
	}
	return a.changeWithSteps(ctx, user, steps, password)
}

// changeByDefault is Change with the default statement, which changes only the session's own account.
func (a *accountSession) changeByDefault(ctx context.Context, user *userAccounts, password string) (bool, []string, error) {
	step, err := a.setPassword(ctx, password)
	if err != nil {
		return false, nil, err
	}

	// If the server has refused the statement, nothing has changed. Without a response, it may have.
	err = execAll(ctx, a.conn, []string{step})
	if err != nil {
		mayHaveChanged := classify(err).Code == ""
		return mayHaveChanged, nil, err
	}

	ownHost := []string{a.host}
	advice := user.adviceBesides(ownHost, dialect.ForRootRotation)
	discardAdvice, err := discardIfAllowed(ctx, a.conn, user.name, ownHost)
	return true, append(advice, discardAdvice...), err
}

// changeWithSteps is Change with the operator's statements. It always reports a change: there is no transaction, and even a statement
// that fails may change some of its accounts.
func (a *accountSession) changeWithSteps(ctx context.Context, user *userAccounts, steps []string, password string) (bool, []string, error) {
	stepsErr := execAll(ctx, a.conn, steps)

	changedHosts, _ := user.changedHosts(ctx, a.conn, password)
	changedHosts = append(changedHosts, a.host)
	advice := user.adviceBesides(changedHosts, dialect.ForRootRotation)
	if stepsErr != nil {
		return true, advice, stepsErr
	}

	keepsOldOnPurpose := Dialect{}.Retains(steps)
	if keepsOldOnPurpose {
		return true, advice, nil
	}

	ownHost := []string{a.host}
	discardAdvice, err := discardIfAllowed(ctx, a.conn, user.name, ownHost)
	return true, append(advice, discardAdvice...), err
}

// lock takes the lock of rotate-root, and so waits for a change that a lost session is still making. It is held until this session ends.
func (a *accountSession) lock(ctx context.Context) error {
	if err := limitIdleTime(ctx, a.conn, RootIdleTimeout); err != nil {
		return err
	}
	_, err := takeLock(ctx, a.conn, "rotate-root of "+a.name, lockWaitSeconds)
	return err
}

// Restore implements dialect.Session.
func (a *accountSession) Restore(ctx context.Context) error {
	if err := a.lock(ctx); err != nil {
		return err
	}

	step, err := a.setPassword(ctx, a.password)
	if err != nil {
		return err
	}

	// A password that a person has chosen may have backslashes, which NO_BACKSLASH_ESCAPES would double.
	return execAll(ctx, a.conn, []string{"SET SESSION sql_mode = 0", step})
}

// setPassword returns the default statement. It names the account, because MariaDB 10.11 accepts ALTER USER CURRENT_USER() without
// changing anything.
func (a *accountSession) setPassword(ctx context.Context, password string) (string, error) {
	plugin, err := ownKeptPlugin(ctx, a.conn)
	if err != nil {
		return "", err
	}
	return passwordStatement(account(a.name, a.host), plugin, password), nil
}

// Close implements dialect.Session.
func (a *accountSession) Close() {
	a.conn.Close()
	a.srv.Close()
}
