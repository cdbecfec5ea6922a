package database

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"
)

func (p *postgres) inspect(ctx context.Context, username string) (twoPasswords bool, err error) {
	return false, p.session(ctx, func(conn *pgconn.PgConn) error {
		results, err := run(ctx, conn, oidOf(username))
		if err == nil && value(results) == "" {
			return errAbsent
		}
		return err
	})
}

func (p *postgres) setPassword(ctx context.Context, change *passwordChange) error {
	steps := change.steps
	if len(steps) == 0 {
		steps = []string{"ALTER ROLE " + postgresSyntax.QuoteName(change.Username) + " PASSWORD " + postgresSyntax.QuoteText(change.secret)}
	}
	patience := fmt.Sprintf("SET LOCAL idle_in_transaction_session_timeout = %d", lockPatience.Milliseconds())
	first := []string{patience, lockName(accountLock(change.Username)), oidOf(change.Username)}
	return p.transactAfter(ctx, first, func(conn *pgconn.PgConn, oid string) error {
		if oid == "" {
			return errAbsent
		}
		if err := change.commit(); err != nil {
			return err
		}
		results, err := run(ctx, conn, append(slices.Clone(steps), "COMMIT")...)
		switch e, _ := errors.AsType[*pgconn.PgError](err); {
		case e != nil && e.Code == "42501" && len(change.steps) == 0:
			return &operatorError{errors.New("the connection's account may not change it (SQLSTATE 42501): it needs CREATEROLE, and " +
				"from PostgreSQL 16 on the ADMIN OPTION for " + postgresSyntax.QuoteName(change.Username))}
		case err != nil:
			return stepError(err, results, len(steps))
		case len(change.steps) > 0: // they may have changed the session
			return errDiscard
		}
		return nil
	})
}

// discardOldPassword has nothing to do: a role has one password.
func (*postgres) discardOldPassword(context.Context, *passwordChange) error { return nil }

func (p *postgres) endAccountSessions(ctx context.Context, username string) error {
	var oid, position string
	err := p.session(ctx, func(conn *pgconn.PgConn) error {
		results, err := run(ctx, conn, oidOf(username))
		if oid = value(results); err != nil || oid == "" {
			return err
		}
		if len(p.replicas) > 0 {
			if results, err = run(ctx, conn, "SELECT pg_catalog.pg_current_wal_lsn()"); err != nil {
				return err
			}
			position = value(results)
		}
		return endSessions(ctx, conn, oid)
	})
	if (postgresDialect{}).classify(err).permanent {
		return &operatorError{errors.New("the connection's account may not end them: grant it pg_signal_backend")}
	}
	if err != nil || oid == "" {
		return err
	}
	replayed := "SELECT NOT pg_catalog.pg_is_in_recovery() OR pg_catalog.pg_last_wal_replay_lsn() >= " + postgresSyntax.QuoteText(position)
	return p.replicas.endSessions(ctx, postgresDialect{}, func(ctx context.Context, r *replica) (closed bool, err error) {
		err = (&postgres{db: r.db}).session(ctx, func(conn *pgconn.PgConn) error {
			results, err := run(ctx, conn, oidOf(username), replayed)
			if closed = value(results) == "t"; err != nil || !closed || value(results[:1]) == "" {
				return err
			}
			return endSessions(ctx, conn, value(results[:1]))
		})
		return closed, err
	})
}

func (p *postgres) accepts(ctx context.Context, c *connection, login credential) error {
	d := postgresDialect{}
	config, err := d.dialConfig(p.dialer, c)
	if err != nil {
		return &operatorError{fmt.Errorf("connection_url: %w", err)}
	}
	config.User, config.Password = loginName(d, c, login.Username), login.Password
	if config.ValidateConnect != nil { // with target_session_attrs=read-write, the primary would be skipped for a read-only account
		config.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsPrimary
	}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	conn, err := pgconn.ConnectConfig(ctx, &config.Config)
	if e, ok := errors.AsType[*pgconn.PgError](err); ok && e.Code == "42501" {
		return nil // the password has been accepted, but the account may not use the connection's database or role
	} else if err != nil {
		return err
	}
	conn.Close(ctx)
	return nil
}
