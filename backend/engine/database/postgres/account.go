package postgres

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/lazy"
)

// accountSession is the dialect.Session of PostgreSQL.
type accountSession struct {
	conn     *pgconn.PgConn
	settings *dialect.Connection
	password string // the password with which the session has logged in
	name     string // the account that has logged in; set by Identify
	// secret is what Restore sets as the password. If possible it is the very verifier that the server had: a pooler that has a copy of it
	// cannot log in with another verifier of the same password.
	secret string
}

// LogIn implements dialect.Dialect.
func (d Dialect) LogIn(ctx context.Context, dialer dial.Dialer, c *dialect.Connection, password string) (dialect.Session, error) {
	config, err := d.dialConfig(dialer, c)
	if err != nil {
		return nil, &dialect.OperatorError{Err: fmt.Errorf("connection_url: %w", err)}
	}

	// Record the server's side of the login, which has the salt of the account's verifier. The driver may make several attempts, and only
	// the last one counts.
	var received handshake
	config.Password = password
	config.BuildFrontend = func(r io.Reader, w io.Writer) *pgproto3.Frontend {
		received = nil
		return pgproto3.NewFrontend(io.TeeReader(r, &received), w)
	}

	ctx, cancel := context.WithTimeout(ctx, dialect.ConnectTimeout)
	defer cancel()
	conn, err := pgconn.ConnectConfig(ctx, &config.Config)
	if err != nil {
		return nil, err
	}
	return &accountSession{conn: conn, settings: c, password: password, secret: received.secret(password)}, nil
}

// handshake records the first bytes that a server sends.
type handshake []byte

// Write keeps the first KiB, and discards the rest.
func (h *handshake) Write(p []byte) (int, error) {
	const size = 1 << 10
	*h = append(*h, p[:min(len(p), size-len(*h))]...)
	return len(p), nil
}

// scramChallenge matches the salt and the number of iterations in the server's first message of SCRAM (RFC 5802).
var scramChallenge = lazy.Regexp(`,s=([A-Za-z0-9+/=]+),i=([0-9]{1,7})`)

// secret returns the verifier against which the password was checked, or the password if that cannot be known.
func (h handshake) secret(password string) string {
	// Without SCRAM there is no salt. If SASLprep may change the password, the verifier might have been derived from another text.
	m := scramChallenge().FindSubmatch(h)
	if m == nil || mayBeNormalized(password) {
		return password
	}

	salt, err1 := base64.StdEncoding.DecodeString(string(m[1]))
	iterations, err2 := strconv.Atoi(string(m[2]))
	made, err3 := saltedVerifier(password, salt, iterations)
	if errors.Join(err1, err2, err3) != nil {
		return password
	}
	return made
}

// asItself makes a transaction act as the account that logged in. The URL, the settings of the account or the database, and the
// former user of a pooler's connection may all have chosen another role.
var asItself = []string{"SET LOCAL SESSION AUTHORIZATION DEFAULT", "SET LOCAL ROLE NONE"}

// Identify implements dialect.Session. The server is identified by the time at which it started.
func (a *accountSession) Identify(ctx context.Context) (dialect.Identity, error) {
	const query = "SELECT session_user, extract(epoch FROM pg_catalog.pg_postmaster_start_time()), pg_catalog.pg_backend_pid()"
	results, err := run(ctx, a.conn, slices.Concat([]string{beginRead, pinSettings}, asItself, []string{query, "COMMIT"})...)
	if err != nil {
		return dialect.Identity{}, err
	}

	// The result of the query follows those of beginRead, pinSettings and asItself.
	at := len(asItself) + 2
	if len(results) <= at || len(results[at].Rows) != 1 || len(results[at].Rows[0]) != 3 {
		return dialect.Identity{}, errors.New("the server does not say which account is connected")
	}

	row := results[at].Rows[0]
	a.name = string(row[0])

	// A pooler tells its clients process IDs of its own, which differ from the one that the server reports.
	return dialect.Identity{
		Name: a.name, Truncated: len(a.name) == maxName, Servers: []string{string(row[1])},
		Pooled: string(row[2]) != fmt.Sprint(a.conn.PID()),
	}, nil
}

// LacksToManageUsers implements dialect.Session. A role that the account can take counts too, since statements may do that.
func (a *accountSession) LacksToManageUsers(ctx context.Context) (string, error) {
	results, err := query(ctx, a.conn, "SELECT EXISTS (SELECT FROM pg_catalog.pg_roles WHERE (rolcreaterole OR rolsuper) AND "+
		"pg_catalog.pg_has_role(session_user, oid, 'MEMBER'))")
	if err != nil || value(results) == "t" {
		return "", err
	}
	return "CREATEROLE", nil
}

// namesCurrentRole matches a statement that would act on the role that the session has taken.
var namesCurrentRole = lazy.Regexp(`(?i)\b(current_user|current_role|session_user)\b`)

// Change implements dialect.Session. It runs the steps in one transaction. It then begins another, so that a pooler keeps the session's
// connection to the server: the pooler may be unable to open a new one.
func (a *accountSession) Change(ctx context.Context, steps []string, secret string) (changed bool, advice []string, err error) {
	err = withVerifiers(a.settings, secret, func(h *concealer) error {
		changed, err = a.change(ctx, h, steps, secret)
		return err
	})
	return changed, nil, err
}

// change is one attempt of Change.
func (a *accountSession) change(ctx context.Context, h *concealer, steps []string, secret string) (changed bool, err error) {
	if err := a.leaveFailedTransaction(ctx); err != nil {
		return false, err
	}
	if err := a.lock(ctx); err != nil {
		return false, err
	}

	if len(steps) == 0 {
		steps = []string{a.setPassword(secret)}
	}

	// The default statement, and those that name the current role, must run as the account itself. If there is no such step, the
	// operator's statements keep the role that the session has taken, since they may need its rights.
	if steps[0] == a.setPassword(secret) || slices.ContainsFunc(steps, namesCurrentRole().MatchString) {
		if _, err := run(ctx, a.conn, asItself...); err != nil {
			return false, err
		}
	}

	if steps, err = h.conceal(ctx, a.conn, steps); err != nil {
		return false, err
	}
	results, err := run(ctx, a.conn, append(slices.Clone(steps), "COMMIT", beginWrite, pinSettings)...)
	if err == nil {
		return true, nil
	}

	// If the server has refused one of the steps, nothing was committed. After any other failure, the password may have changed.
	refused := errors.As(err, new(*pgconn.PgError)) && !a.conn.IsClosed() && len(results) <= len(steps)
	return !refused, stepError(err, results, len(steps))
}

// leaveFailedTransaction ends the transaction of an attempt that the server has refused, if there is one.
func (a *accountSession) leaveFailedTransaction(ctx context.Context) (err error) {
	if a.conn.TxStatus() == 'E' {
		_, err = run(ctx, a.conn, "ROLLBACK")
	}
	return err
}

// lock begins the transaction of a change, and takes the account's lock. If the account may read its stored verifier, it
// remembers that for Restore.
func (a *accountSession) lock(ctx context.Context) error {
	readable, err := begin(ctx, a.conn, lockName("rotate-root of "+a.name),
		"SELECT pg_catalog.has_table_privilege('pg_catalog.pg_authid', 'SELECT')")
	if err != nil || readable != "t" {
		return err
	}

	results, err := run(ctx, a.conn, "SELECT rolpassword FROM pg_catalog.pg_authid WHERE rolname = "+syntax.QuoteText(a.name))
	if value(results) != "" {
		a.secret = value(results)
	}
	return err
}

// Restore implements dialect.Session.
func (a *accountSession) Restore(ctx context.Context) error {
	// If the verifier that the server had is not known, secret is the password.
	return withVerifiers(a.settings, a.password, func(h *concealer) error {
		if err := a.leaveFailedTransaction(ctx); err != nil {
			return err
		}

		// After a Change, the session is in a transaction. A new session is idle, and takes the lock first, so that it waits for a change
		// that a lost session may still be making.
		if a.conn.TxStatus() == 'I' {
			if _, err := begin(ctx, a.conn, lockName("rotate-root of "+a.name)); err != nil {
				return err
			}
		}

		steps, err := h.conceal(ctx, a.conn, []string{a.setPassword(a.secret)})
		if err == nil {
			_, err = run(ctx, a.conn, slices.Concat(asItself, steps, []string{"COMMIT"})...)
		}
		return err
	})
}

// setPassword returns the statement that gives the account a password or a verifier.
func (a *accountSession) setPassword(secret string) string {
	return "ALTER ROLE " + syntax.QuoteName(a.name) + " PASSWORD " + syntax.QuoteText(secret)
}

// Close implements dialect.Session.
func (a *accountSession) Close() {
	ctx, cancel := context.WithTimeout(context.Background(), sqldb.ProbeTimeout)
	defer cancel()

	// A pooler closes its connection to the server if the client leaves in the middle of a transaction.
	if !a.conn.IsClosed() && a.conn.TxStatus() != 'I' {
		run(ctx, a.conn, "ROLLBACK")
	}
	a.conn.Close(ctx)
}
