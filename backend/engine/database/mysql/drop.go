package mysql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/backend/engine/database/statement"
)

// Drop drops a login. Before the role's statements, it locks the accounts and ends the sessions, because sessions survive their
// user. An absent login is success once no session is left that may be its own. Unattributed sessions are watched last, so that they
// delay nothing but the result.
func (s *server) Drop(ctx context.Context, l *dialect.Login) error {
	if err := s.awaitReplicas(ctx, l); err != nil {
		return err
	}

	var login closedLogin
	dropErr := s.withClosed(ctx, l, &login, func(c *sql.Conn) error { return s.dropClosed(ctx, c, l, &login) })
	if login.sessions == nil {
		return dropErr
	}

	// A login that stays could be unlocked, so its next attempt must look at all sessions again.
	afterWatch := keepNoDoubts
	if dropErr == nil && l.Kept == "" {
		afterWatch = (*sessionKiller).recordDoubts
	}

	// Once the login has been closed, its remaining sessions are ended even if the accounts could not be dropped.
	var atReplica *unattributed
	var replicaErr error
	atPrimary, watchErr := login.sessions.watchDuring(ctx, func() {
		atReplica, replicaErr = s.endSessionsAtReplicas(ctx, l, isGoneOrKept, afterWatch)
	})
	if watchErr == nil {
		afterWatch(login.sessions)
	}
	left := combine(atPrimary, atReplica)

	// The waits come last, or the lease would seem to have no other problem.
	if err := errors.Join(dropErr, watchErr); err != nil {
		return left.addTo(errors.Join(err, replicaErr))
	}
	return errors.Join(replicaErr, left.asWait())
}

// dropClosed is the part of Drop that runs under the lock of the login's name, after the login was closed.
func (s *server) dropClosed(ctx context.Context, c *sql.Conn, l *dialect.Login, login *closedLogin) error {
	if err := s.dropUnlessKept(ctx, c, l, login.hosts); err != nil {
		return errors.Join(err, login.sweepErr)
	}
	if login.sweepErr != nil {
		return login.sweepErr
	}

	// At a server without account locks, somebody may have logged in since the first sweep.
	if !login.locked {
		login.sessions = s.newSessionKiller(l, loginTimeout)
		return login.sessions.sweep(ctx, c)
	}
	return nil
}

// dropUnlessKept drops the login's accounts unless it has to stay (see keep.go), with the role's own statements if there are any. What
// the statements leave is dropped.
func (s *server) dropUnlessKept(ctx context.Context, c *sql.Conn, l *dialect.Login, hosts []string) error {
	if len(hosts) == 0 {
		return nil
	}

	if l.KeepOwner {
		if err := s.keepOwner(ctx, c, l, hosts); err != nil {
			return err
		}
		if l.Kept != "" {
			return nil
		}
	}

	// Statements at the beginning may remove or replace what the login has defined, so they run before the search for definers. All
	// others may take its rights away, so they run only if it need not stay.
	statements := sqldb.Statements(l)
	leading := countLeadingDefinitions(statements)
	leadingErr := runRevocation(ctx, c, l, 0, leading)
	statementsErr := errors.Join(l.Faulty, leadingErr)
	if worthRetrying(statementsErr) {
		return statementsErr
	}

	if err := s.keepDefiner(ctx, c, l, hosts); err != nil {
		return sqldb.DropError(l, statementsErr, err)
	}
	if !sqldb.Custom(l) {
		return dropAccounts(ctx, c, l.Name, hosts)
	}

	if statementsErr == nil {
		statementsErr = runRevocation(ctx, c, l, leading, len(statements))
		if worthRetrying(statementsErr) {
			return statementsErr
		}
	}

	// Statements that only an operator can fix do not keep the login alive.
	restErr := dropRemainingAccounts(ctx, c, l.Name)
	return sqldb.DropError(l, statementsErr, restErr)
}

// countLeadingDefinitions returns how many statements at the beginning create, alter or drop something other than the login.
func countLeadingDefinitions(statements sqldb.Script) int {
	for i, t := range statements {
		verb := t.Verb()
		isDefinition := verb == "DROP" || verb == "ALTER" || verb == "CREATE"
		if !isDefinition || t.Ends() {
			return i
		}
	}
	return len(statements)
}

// runRevocation runs the role's statements from the index from up to, but not including, the index to.
func runRevocation(ctx context.Context, c *sql.Conn, l *dialect.Login, from, to int) error {
	statements := sqldb.Statements(l)
	steps, err := statements.Render(l.Values())
	if err != nil {
		return err
	}

	// Errors for things that are already gone are ignored, because an earlier attempt may have removed them.
	run := func() error {
		for i := from; i < to; i++ {
			_, err := c.ExecContext(ctx, steps[i])
			alreadyGone := hasCode(err, errNoSuchGrant, errNoSuchUser, errRevokeGrants, errCannotUser)
			if err != nil && !alreadyGone {
				return &dialect.StatementError{Number: i + 1, Err: err}
			}
		}
		return nil
	}

	// Statements on tables wait only briefly for locks, since every query of such a table waits behind them.
	mayUseTables := slices.ContainsFunc(statements[from:to], func(t *statement.Template) bool { return !t.Ends() })
	if mayUseTables {
		return withLockWait(ctx, c, time.Second, run)
	}
	return run()
}

// dropRemainingAccounts drops the accounts that a login has now.
func dropRemainingAccounts(ctx context.Context, c *sql.Conn, name string) error {
	hosts, err := loginHosts(ctx, c, "", name)
	if err != nil {
		return err
	}
	return dropAccounts(ctx, c, name, hosts)
}

func dropAccounts(ctx context.Context, c *sql.Conn, name string, hosts []string) error {
	for _, host := range hosts {
		if _, err := c.ExecContext(ctx, "DROP USER IF EXISTS "+account(name, host)); err != nil {
			return definerError(err)
		}
	}
	return nil
}

// definerError explains why the server does not drop an account: MySQL keeps the definer of a view or routine.
func definerError(err error) error {
	if !hasCode(err, errDefiner) {
		return err
	}
	return &dialect.OperatorError{Err: fmt.Errorf("it can no longer log in, but is the DEFINER of a view, routine, trigger or event: "+
		"drop that, or grant the connection's account ALLOW_NONEXISTENT_DEFINER (before MySQL 8.2: SET_USER_ID): %w", err)}
}
