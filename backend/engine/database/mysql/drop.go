package mysql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/backend/engine/database/statement"
)

// Drop drops a login. Before the role's statements, it locks the accounts and ends the sessions, because sessions survive their
// user. An absent login is success once it has no session left. Unattributed sessions are watched last, so that they delay nothing
// but the result.
func (s *server) Drop(ctx context.Context, l *dialect.Login) error {
	var sessions *sessionEnd // nil until the login is closed
	take := func(c *sql.Conn) (string, error) { return s.takeLockForDrop(ctx, c, l.Name) }
	err := s.sessionAfter(ctx, LoginIdleTimeout, take, sqldb.Statements(l), func(c *sql.Conn) error {
		found, err := hosts(ctx, c, l.Name)
		if err != nil {
			return err
		}
		locked, err := lockAccounts(ctx, c, l.Name, found)
		if numbered(err, errLockWait, errTimeLimit) { // a dump keeps all accounts from being changed, but not sessions from being ended
			return errors.Join(err, s.newSessionEnd(l, loginTimeout).sweep(ctx, c))
		} else if err != nil {
			return err
		}
		sessions = s.newSessionEnd(l, loginTimeout)
		alive := sessions.sweep(ctx, c)
		if alive != nil && !needsOperator(alive) {
			return alive
		}
		if err := s.end(ctx, c, l, found); err != nil {
			return errors.Join(err, alive)
		}
		if !locked && alive == nil { // somebody may have logged in meanwhile
			sessions = s.newSessionEnd(l, loginTimeout)
			return sessions.sweep(ctx, c)
		}
		return alive
	})
	if sessions == nil {
		return err
	}
	atReplica, replicaErr := s.endReplicaSessions(ctx, l)
	atPrimary, watchErr := sessions.watch(ctx)
	left := gravest(atPrimary, atReplica)
	if err := errors.Join(replicaErr, err, watchErr); err != nil {
		return left.addTo(err)
	}
	if left != nil {
		left.atDrop = sessions.soFar(ctx)
	}
	return left.asError()
}

// takeLockForDrop waits for the lock of a login's name. The login itself can hold that, so it is closed first if the lock is not
// free soon. The drop repeats these steps and reports their failures.
func (s *server) takeLockForDrop(ctx context.Context, c *sql.Conn, name string) (string, error) {
	if lock, err := takeLock(ctx, c, name, 1); !errors.Is(err, errLockTaken) {
		return lock, err
	}
	if found, err := hosts(ctx, c, name); err == nil {
		_, _ = lockAccounts(ctx, c, name, found)
		_ = s.newSessionEnd(&dialect.Login{Name: name}, loginTimeout).sweep(ctx, c)
	}
	return takeLock(ctx, c, name, lockWait)
}

// briefly precedes a statement, so that MariaDB gives it up after some seconds. Statements about accounts ignore lock_wait_timeout.
// MySQL takes it for a comment.
const briefly = "/*M!100102 SET STATEMENT max_statement_time = 3 FOR */ "

// lockAccounts prevents new logins with the login's accounts. Servers without account locks (MySQL before 5.7.6, MariaDB before
// 10.4.2) return a syntax error.
func lockAccounts(ctx context.Context, c *sql.Conn, name string, hosts []string) (locked bool, err error) {
	for _, host := range hosts {
		_, err := c.ExecContext(ctx, briefly+"ALTER USER "+account(name, host)+" ACCOUNT LOCK")
		switch {
		case numbered(err, errSyntax):
			return false, nil
		case err != nil && !numbered(err, errCannotUser):
			return false, err
		}
	}
	return true, nil
}

// end drops the login's accounts unless it has defined something, with the role's own statements if there are any. What the
// statements leave is dropped.
func (s *server) end(ctx context.Context, c *sql.Conn, l *dialect.Login, found []string) error {
	if len(found) == 0 {
		return nil
	}
	// Statements at the beginning may remove or replace what the login has defined. All others may take its rights away.
	first := slices.IndexFunc(sqldb.Statements(l), func(t *statement.Template) bool {
		return t.Ends() || !slices.Contains([]string{"DROP", "ALTER", "CREATE"}, t.Verb())
	})
	if first < 0 {
		first = len(sqldb.Statements(l))
	}
	err := errors.Join(l.Faulty, runRevocation(ctx, c, l, 0, first))
	if err != nil && !needsOperator(err) {
		return err
	}
	if held := s.keepDefiner(ctx, c, l, found); held != nil {
		return sqldb.DropError(l, err, held)
	}
	if !sqldb.Custom(l) {
		return dropAccounts(ctx, c, l.Name, found)
	}
	if err == nil {
		if err = runRevocation(ctx, c, l, first, len(sqldb.Statements(l))); err != nil && !needsOperator(err) {
			return err
		}
	}
	left, rest := hosts(ctx, c, l.Name)
	if rest == nil {
		rest = dropAccounts(ctx, c, l.Name, left)
	}
	return sqldb.DropError(l, err, rest)
}

// runRevocation runs a range of the role's statements. Errors for things that are already gone are ignored, because an earlier attempt
// may have removed them. Statements on tables wait only briefly for locks, since every query of such a table waits behind them.
func runRevocation(ctx context.Context, c *sql.Conn, l *dialect.Login, from, to int) (err error) {
	steps, err := sqldb.Statements(l).Render(l.Values())
	if err != nil {
		return err
	}
	if slices.ContainsFunc(sqldb.Statements(l)[from:to], func(t *statement.Template) bool { return !t.Ends() }) {
		if _, err := c.ExecContext(ctx, "SET SESSION lock_wait_timeout = 1, innodb_lock_wait_timeout = 1"); err != nil {
			return err
		}
		defer func() {
			_, reset := c.ExecContext(ctx, "SET SESSION lock_wait_timeout = DEFAULT, innodb_lock_wait_timeout = DEFAULT")
			if err == nil {
				err = reset
			}
		}()
	}
	for i := from; i < to; i++ {
		_, err := c.ExecContext(ctx, steps[i])
		if err := unlessNumbered(err, errNonexistGrant, errNoSuchUser, errRevokeGrants, errCannotUser); err != nil {
			return fmt.Errorf("statement %d: %w", i+1, err)
		}
	}
	return nil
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
	if !numbered(err, errDefiner) {
		return err
	}
	return &dialect.OperatorError{Err: fmt.Errorf("it can no longer log in, but is the DEFINER of a view, routine, trigger or event: "+
		"drop that, or grant the connection's account ALLOW_NONEXISTENT_DEFINER (before MySQL 8.2: SET_USER_ID): %w", err)}
}
