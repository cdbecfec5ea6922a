package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
)

// Inspect implements dialect.Accounts. A role of PostgreSQL never has two passwords.
func (s *server) Inspect(ctx context.Context, username string) (twoPasswords bool, err error) {
	return false, s.session(ctx, func(conn *pgconn.PgConn) error {
		results, err := query(ctx, conn, oidOf(username))
		if err == nil && value(results) == "" {
			return dialect.ErrAbsent
		}
		return err
	})
}

// SetPassword implements dialect.Accounts. It makes the change in one transaction, which holds the account's lock.
func (s *server) SetPassword(ctx context.Context, change *dialect.PasswordChange) error {
	return withVerifiers(s.conn, change.Secret, func(h *concealer) error { return s.setPassword(ctx, h, change) })
}

// setPassword is one attempt of SetPassword.
func (s *server) setPassword(ctx context.Context, h *concealer, change *dialect.PasswordChange) error {
	steps := change.Steps
	if len(steps) == 0 {
		steps = []string{"ALTER ROLE " + syntax.QuoteName(change.Username) + " PASSWORD " + syntax.QuoteText(change.Secret)}
	}

	first := []string{idleBriefly, lockName(sqldb.AccountLock(change.Username)), oidOf(change.Username)}
	return s.transactAfter(ctx, first, func(conn *pgconn.PgConn, oid string) error {
		if oid == "" {
			return dialect.ErrAbsent
		}

		steps, err := h.conceal(ctx, conn, steps)
		if err != nil {
			return err
		}

		// On a deposed leader this fails, and nothing is sent.
		if err := change.Commit(); err != nil {
			return err
		}

		results, err := run(ctx, conn, append(slices.Clone(steps), "COMMIT")...)
		switch {
		case denied(err) && len(change.Steps) == 0:
			return &dialect.OperatorError{Err: errors.New("the connection's account may not change it (SQLSTATE 42501): " +
				"it needs CREATEROLE, and from PostgreSQL 16 on " + grantAdmin(change.Username, syntax.QuoteName(s.conn.Username)))}

		case err != nil:
			return stepError(err, results, len(steps))

		// The role's statements may have changed the session, so the connection is not used again.
		case len(change.Steps) > 0:
			return sqldb.ErrDiscard
		}
		return nil
	})
}

// DiscardOldPassword implements dialect.Accounts. It has nothing to do, since a role has one password.
func (*server) DiscardOldPassword(context.Context, *dialect.PasswordChange) error { return nil }

// EndSessions implements dialect.Accounts. It ends the sessions at the primary and then at the replicas. An absent account is success.
func (s *server) EndSessions(ctx context.Context, username string) error {
	var oid, later string
	err := s.session(ctx, func(conn *pgconn.PgConn) error {
		results, err := query(ctx, conn, oidOf(username))
		oid = value(results)
		if err != nil || oid == "" {
			return err
		}
		if err := endSessions(ctx, conn, oid); err != nil || len(s.replicas) == 0 {
			return err
		}

		// The change of the password is committed, so a replica that has a later transaction has the change too. A position in the WAL
		// would tell the same, but Aurora refuses the functions for that.
		results, err = query(ctx, conn, "SELECT pg_catalog.txid_current()")
		later = value(results)
		return err
	})
	if classify(err).Permanent {
		return &dialect.OperatorError{Err: errors.New("the connection's account may not end them: grant it pg_signal_backend")}
	}
	if err != nil || oid == "" {
		return err
	}

	// Until a replica has replayed that transaction, it may still accept the former password.
	replayed := "SELECT NOT pg_catalog.pg_is_in_recovery() OR " +
		"pg_catalog.txid_visible_in_snapshot(" + syntax.QuoteText(later) + ", pg_catalog.txid_current_snapshot())"
	return s.replicas.EndSessions(ctx, Dialect{}, func(ctx context.Context, r *sqldb.Replica) (closed bool, err error) {
		err = (&server{db: r.DB}).session(ctx, func(conn *pgconn.PgConn) error {
			// The first result has the account's OID, if the replica has the account.
			results, err := query(ctx, conn, oidOf(username), replayed)
			closed = value(results) == "t"
			if err != nil || value(results[:1]) == "" {
				return err
			}

			// The sessions are ended at a replica that lags too, since one of them may be what holds up the replay.
			return endSessions(ctx, conn, value(results[:1]))
		})
		return closed, err
	})
}

// Accepts implements dialect.Accounts.
func (s *server) Accepts(ctx context.Context, login dialect.Credential) error {
	d := Dialect{}
	config, err := d.dialConfig(s.dialer, s.conn)
	if err != nil {
		return &dialect.OperatorError{Err: fmt.Errorf("connection_url: %w", err)}
	}

	config.User = sqldb.LoginName(d, s.conn, login.Username)
	config.Password = login.Password

	// With target_session_attrs=read-write, the primary would be skipped for a read-only account.
	if config.ValidateConnect != nil {
		config.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsPrimary
	}

	ctx, cancel := context.WithTimeout(ctx, dialect.ConnectTimeout)
	defer cancel()

	// After "permission denied", the password has been accepted, but the account may not use the connection's database or role.
	conn, err := pgconn.ConnectConfig(ctx, &config.Config)
	if e, ok := errors.AsType[*pgconn.PgError](err); ok && e.Code == "42501" {
		return nil
	} else if err != nil {
		return err
	}

	conn.Close(ctx)
	return nil
}
