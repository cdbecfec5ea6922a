package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

// This file is the first step of a drop (see drop.go): it prevents new logins.

// disabledLogin is what disable has found out about a login.
type disabledLogin struct {
	oid       string // "" if the login does not exist, or if disable has failed before it could look
	primary   string // the serverIdentity of the primary; "" if there are no replicas
	inAccount bool   // the login is a member of the account, which therefore has not joined it
}

func (l disabledLogin) exists() bool { return l.oid != "" }

// disableForDrop disables a login, even one that holds locks to prevent that.
//
// It needs the lock of the login's name, to wait for a creation that may still be under way. Without that lock, it could find no login
// and report success just before the creation commits.
func (s *server) disableForDrop(ctx context.Context, name string) (disabledLogin, error) {
	login, err := s.disable(ctx, name, lockBriefly, lockName(name))

	// The login itself may be in the way: it can take the lock of its name, and lock its row by changing its password in a transaction.
	// Ending its sessions releases both.
	if classify(err).Locked {
		// disable looks the login up only once it has the lock of the name. So if it has found none, that is the lock that timed out.
		nameLockTimedOut := !login.exists()

		// In that case nothing has happened yet. Do without that lock once, so that the account may end the sessions and the login
		// cannot come back. A failure here shows again below.
		if nameLockTimedOut {
			_, _ = s.disable(ctx, name)
		}
		s.interrupt(ctx, name)

		// If the name is still locked, it is probably by a creation, so this wait is not kept short.
		login, err = s.disable(ctx, name, lockName(name))
	}

	// A login that the server refuses to disable at least loses its present sessions.
	refusedByServer := classify(err).Code != ""
	if refusedByServer && login.exists() {
		s.interrupt(ctx, name)
	}

	// Replace "permission denied" by what the operator has to do.
	if denied(err) && login.exists() {
		err = &dialect.OperatorError{Err: errors.New("it can still log in: the account needs CREATEROLE, and from PostgreSQL 16 on " +
			grantAdmin(name, syntax.QuoteName(s.conn.Username)))}
	}

	// If the login's own sessions fill the server, no retry gets through until somebody ends them. A superuser has slots of its own.
	if class := classify(err); class.AtLimit {
		err = fmt.Errorf("no connection is free (%s): as a superuser, run ALTER ROLE %s NOLOGIN, "+
			"end sessions with pg_terminate_backend, and run leasehold lease retry: %w", class.Code, syntax.QuoteName(name), err)
	}
	return login, err
}

// disable prevents new logins, in a transaction that begins with lockSteps. It also makes the account a member of the login, which is
// required to end its sessions and to reassign its objects, unless that takes a reversal (see join.go).
func (s *server) disable(ctx context.Context, name string, lockSteps ...string) (login disabledLogin, err error) {
	first := append(lockSteps, idleBriefly, s.loginQuery(name))
	err = s.transactIn(ctx, outOfTurn, first, func(conn *pgconn.PgConn, found string) error {
		// See loginQuery for the format.
		oid, rest, _ := strings.Cut(found, " ")
		primary, relation, _ := strings.Cut(rest, " ")
		login = disabledLogin{oid: oid, primary: primary, inAccount: relation == "in account"}

		if !login.exists() {
			return commitAbsence(ctx, conn, name)
		}

		// This is committed before the account joins, so that it holds even if joining fails.
		_, err := run(ctx, conn, s.commitQuickly(), lockBriefly, "ALTER ROLE "+syntax.QuoteName(name)+" NOLOGIN", "COMMIT")
		if err != nil && !classify(err).Locked {
			return err
		}

		// The account has joined already, or cannot without a reversal.
		if relation != "" {
			return err
		}

		// The account joins even if the login's row was locked, since it must then end the session that holds the lock.
		joinErr := s.joinLogin(ctx, conn, name, err)
		return cmp.Or(joinErr, err)
	})
	return login, err
}

// loginQuery selects three things in one column, separated by spaces: the login's OID, the serverIdentity if there are replicas, and the
// login's relation to the account. That is "joined" if the account has the login's rights, "in account" if the login is a member of the
// account, and otherwise empty. There is no row if the login does not exist.
func (s *server) loginQuery(name string) string {
	identity := "''"
	if len(s.replicas) > 0 {
		identity = serverIdentity
	}

	return "SELECT oid::text || ' ' || " + identity + " || ' ' || CASE WHEN pg_has_role(current_user, oid, 'USAGE') THEN 'joined' " +
		"WHEN " + inAccount + " THEN 'in account' ELSE '' END FROM pg_catalog.pg_roles u WHERE rolname = " + syntax.QuoteText(name)
}

// joinLogin makes the account a member of a login, in a transaction of its own. previousErr is the error of the transaction before it on
// the same connection, which is still open if it has failed.
func (s *server) joinLogin(ctx context.Context, conn *pgconn.PgConn, name string, previousErr error) error {
	steps := []string{beginWrite, pinSettings, s.commitQuickly(), lockBriefly, join(conn, name), "COMMIT"}
	if previousErr != nil {
		steps = slices.Insert(steps, 0, "ROLLBACK")
	}
	_, err := run(ctx, conn, steps...)

	// If the server refuses the membership, the drop goes on. A later step that needs it reports that it is missing.
	refused := errors.As(err, new(*pgconn.PgError)) && !classify(err).Locked
	if refused {
		_, err = run(ctx, conn, "ROLLBACK")
	}
	return err
}

// commitQuickly returns the setting with which a commit waits as little as possible. It is for a transaction that is repeated if a crash
// loses its commit.
func (s *server) commitQuickly() string {
	// The replicas must learn of the change soon, and only what is on the primary's disk is replicated.
	if len(s.replicas) > 0 {
		return "SET LOCAL synchronous_commit = local"
	}
	return "SET LOCAL synchronous_commit = off"
}
