package mysql

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
)

// closedLogin is how far the closing of a login has come. To close a login is to lock its accounts and end its sessions.
type closedLogin struct {
	hosts    []string       // the hosts of its accounts; none if it does not exist
	locked   bool           // no account of it can log in; false at a server without account locks
	sessions *sessionKiller // nil until the step that locks the accounts has passed
	sweepErr error          // why its sessions at the primary were not ended
}

// withClosed takes the lock of a login's name, closes the login at the primary, and runs fn. It records in login how far it came. If the
// server refuses to change the accounts, as during a backup, it still ends the sessions, also at the replicas.
func (s *server) withClosed(ctx context.Context, l *dialect.Login, login *closedLogin, fn func(*sql.Conn) error) error {
	take := func(c *sql.Conn) (string, error) { return s.takeLockForDrop(ctx, c, l.Name) }
	err := s.withLock(ctx, LoginIdleTimeout, take, sqldb.Statements(l), func(c *sql.Conn) error {
		if err := s.closeLogin(ctx, c, l, login); err != nil {
			return err
		}
		return fn(c)
	})

	refusedBeforeLocked := login.sessions == nil && fromServer(err)
	if refusedBeforeLocked {
		s.sweepReplicas(ctx, l)
		err = &dialect.NotDisabled{Err: err}
	}

	// A read-only server is something to wait for. Failures would open the circuit breaker, and other logins would keep their sessions.
	if refusedAsReadOnly(err) {
		return &dialect.WaitError{Err: err}
	}
	return err
}

// closeLogin locks a login's accounts, and ends its sessions at the primary. Sessions that only an operator can end do not stop the
// drop, so that error is only recorded in login.sweepErr.
func (s *server) closeLogin(ctx context.Context, c *sql.Conn, l *dialect.Login, login *closedLogin) (err error) {
	login.hosts, err = s.hostsUnlessBlocked(ctx, c, l.Name)
	if err != nil || len(login.hosts) > 0 {
		s.forgetDoubts(l.Name)
	}
	if err == nil {
		login.locked, err = s.lockAccounts(ctx, c, l.Name, login.hosts)
	}
	if connectionFailed(err) {
		return err
	}

	// If the server has refused, the login stays open, but it loses the sessions that it has now.
	sessions := s.newSessionKiller(l, loginTimeout)
	if err != nil {
		sweepErr := sessions.sweepOpen(ctx, c)
		return errors.Join(err, sweepErr)
	}

	login.sessions = sessions
	login.sweepErr = sessions.sweep(ctx, c)
	if worthRetrying(login.sweepErr) {
		return login.sweepErr
	}
	return nil
}

// takeLockForDrop waits for the lock of a login's name. The login itself can hold that, so it is closed first if the lock is not
// free soon.
func (s *server) takeLockForDrop(ctx context.Context, c *sql.Conn, name string) (string, error) {
	const firstWaitSeconds = 1
	lock, err := takeLock(ctx, c, name, firstWaitSeconds)
	if !errors.Is(err, errLockTaken) {
		return lock, err
	}

	// Errors are ignored here, because the drop repeats these steps and reports their failures.
	hosts, err := s.hostsUnlessBlocked(ctx, c, name)
	if err == nil {
		_, _ = s.lockAccounts(ctx, c, name, hosts)

		sessions := s.newSessionKiller(&dialect.Login{Name: name}, loginTimeout)
		_ = sessions.sweepOpen(ctx, c)
	}

	return takeLock(ctx, c, name, lockWaitSeconds)
}

// timeLimitPrefix precedes a statement, so that MariaDB gives it up after some seconds. Its statements about accounts ignore
// lock_wait_timeout. MySQL takes it for a comment.
const timeLimitPrefix = "/*M!100102 SET STATEMENT max_statement_time = 3 FOR */ "

// alterLogin begins the dialect's statements that alter a login. The binary log may be replayed at a server that no longer has the login,
// and would stop there without IF EXISTS. MariaDB also sends a statement to its replicas that has failed because of a concurrent drop.
const alterLogin = "ALTER USER IF EXISTS "

// accountLockWait is how long MySQL may wait to lock an account, and how long other logins are not tried after it could not.
const accountLockWait = 3 * time.Second

// blockage is a timeout at the reading or locking of a login's accounts. If each login waited for its own, the sessions of a few
// hundred would stay open for many minutes.
type blockage struct {
	name string // the login that met it; "" for a batch
	at   time.Time
	err  error
}

// isRecent reports whether other calls should fail at once with b.err. b may be nil.
func (b *blockage) isRecent() bool {
	return b != nil && time.Since(b.at) < accountLockWait
}

// noteBlockage records err if it is a timeout at a lock.
func (s *server) noteBlockage(name string, err error) {
	if classify(err).Locked {
		s.blocked.Store(&blockage{name: name, at: time.Now(), err: err})
	}
}

// hostsUnlessBlocked is loginHosts for a call that must not wait for a backup. In MariaDB, a change that waits for one also blocks reading.
func (s *server) hostsUnlessBlocked(ctx context.Context, c *sql.Conn, name string) ([]string, error) {
	last := s.blocked.Load()
	if last.isRecent() && last.name != name {
		return nil, last.err
	}

	hosts, err := loginHosts(ctx, c, timeLimitPrefix, name)
	s.noteBlockage(name, err)
	return hosts, err
}

// lockAccounts prevents new logins with the login's accounts. At a server without account locks, locked is false without an error.
func (s *server) lockAccounts(ctx context.Context, c *sql.Conn, name string, hosts []string) (locked bool, err error) {
	if len(hosts) == 0 {
		return true, nil
	}

	lockEach := func() error {
		for _, host := range hosts {
			step := timeLimitPrefix + alterLogin + account(name, host) + " ACCOUNT LOCK"
			if _, err := c.ExecContext(ctx, step); err != nil {
				return err
			}
		}
		return nil
	}

	// In MariaDB the prefix limits the wait. MySQL needs settings of the session for that.
	if stateOf(c).mariadb {
		err = lockEach()
	} else {
		err = withLockWait(ctx, c, accountLockWait, lockEach)
	}
	s.noteBlockage(name, err)

	// MySQL before 5.7.6 and MariaDB before 10.4.2 do not know ACCOUNT LOCK.
	if hasCode(err, errSyntax) {
		return false, nil
	}
	return err == nil, err
}

// withLockWait runs fn while each statement waits only so long for a lock.
func withLockWait(ctx context.Context, c *sql.Conn, wait time.Duration, fn func() error) error {
	const (
		shorten = "SET @leasehold_wait = @@lock_wait_timeout, @leasehold_row_wait = @@innodb_lock_wait_timeout, " +
			"SESSION lock_wait_timeout = %d, innodb_lock_wait_timeout = %[1]d"
		restore = "SET SESSION lock_wait_timeout = @leasehold_wait, innodb_lock_wait_timeout = @leasehold_row_wait"
	)

	seconds := int64(wait / time.Second)
	if _, err := c.ExecContext(ctx, fmt.Sprintf(shorten, seconds)); err != nil {
		return err
	}

	err := fn()
	_, restoreErr := c.ExecContext(ctx, restore)
	return cmp.Or(err, restoreErr)
}
