package database

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/dial"
)

// mysqlAccount is the accountSession of MySQL and MariaDB.
type mysqlAccount struct {
	srv      server
	conn     *sql.Conn
	password string // of the login
	id       identity
	advice   []string // about what has kept an old password after change
}

func (d mysqlDialect) logIn(ctx context.Context, dialer dial.Dialer, c *connection, password string) (accountSession, error) {
	one := *c
	one.Password, one.Candidates = password, nil
	srv, err := d.open(dialer, &one)
	if err != nil {
		return nil, &operatorError{err}
	}
	conn, err := srv.(*mysqlServer).db.Conn(ctx)
	if err != nil {
		srv.close()
		return nil, err
	}
	return &mysqlAccount{srv: srv, conn: conn, password: password}, nil
}

// serverQuery selects what distinguishes a server. Each version has only some of the variables.
const serverQuery = "SHOW GLOBAL VARIABLES WHERE Variable_name IN ('hostname', 'port', 'datadir', 'server_id', 'server_uid', 'server_uuid')"

func (a *mysqlAccount) identify(ctx context.Context) (identity, error) {
	var self string
	if err := a.conn.QueryRowContext(ctx, "SELECT CURRENT_USER()").Scan(&self); err != nil {
		return identity{}, err
	}
	at := strings.LastIndexByte(self, '@')
	if at < 0 {
		return identity{}, errors.New("the server does not say which account is connected")
	}
	a.id = identity{name: self[:at], host: self[at+1:]}
	rows, err := a.conn.QueryContext(ctx, serverQuery)
	if err != nil {
		return identity{}, err
	}
	defer rows.Close()
	for len(a.id.server) < MaxURL && rows.Next() {
		var name, value sql.NullString
		if err := rows.Scan(&name, &value); err != nil {
			return identity{}, err
		}
		a.id.server += fmt.Sprintf("%s=%s ", name.String, value.String)
	}
	return a.id, rows.Err()
}

func (a *mysqlAccount) change(ctx context.Context, steps []string, password string) (changed bool, err error) {
	if err := a.lock(ctx); err != nil {
		return false, err
	}
	user, own := &mysqlUser{name: a.id.name}, []string{a.id.host}
	user.hosts, _ = hosts(ctx, a.conn, user.name) // only for a warning, and the account may not be allowed to read them
	user.hashes = user.readHashes(ctx, a.conn)
	if len(steps) > 0 { // there is no transaction, and even a statement that fails may change some of its accounts
		err := each(ctx, a.conn, steps)
		changed, _ := user.changedHosts(ctx, a.conn, password)
		a.advice = user.adviceBesides(append(changed, own...), forRotation)
		if err != nil || slices.ContainsFunc(steps, retainClause.MatchString) {
			return true, err
		}
		advice, err := discardIfAllowed(ctx, a.conn, user.name, own)
		a.advice = append(a.advice, advice...)
		return true, err
	}
	if err := each(ctx, a.conn, []string{a.setPassword(password)}); err != nil {
		return mysqlDialect{}.classify(err).code == "", err
	}
	advice, err := discardIfAllowed(ctx, a.conn, user.name, own)
	a.advice = append(user.adviceBesides(own, forRotation), advice...)
	return true, err
}

// lock waits for the change of a lost session. The lock ends with the session.
func (a *mysqlAccount) lock(ctx context.Context) error {
	if _, err := a.conn.ExecContext(ctx, "SET SESSION TRANSACTION READ WRITE"); err != nil { // the server's default may be read-only
		return err
	}
	_, err := takeLock(ctx, a.conn, "rotate-root of "+a.id.name, lockWait)
	return err
}

func (a *mysqlAccount) restore(ctx context.Context) error {
	if err := a.lock(ctx); err != nil {
		return err
	}
	// People's passwords have backslashes, and NO_BACKSLASH_ESCAPES would double them.
	return each(ctx, a.conn, []string{"SET SESSION sql_mode = ''", a.setPassword(a.password)})
}

// setPassword names the account, because MariaDB 10.11 accepts ALTER USER CURRENT_USER() without changing anything.
func (a *mysqlAccount) setPassword(password string) string {
	return "ALTER USER " + account(a.id.name, a.id.host) + " IDENTIFIED BY " + mysqlSyntax.QuoteText(password)
}

func (a *mysqlAccount) close() {
	a.conn.Close()
	a.srv.close()
}
