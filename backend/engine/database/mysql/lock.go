package mysql

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	gomysql "github.com/go-sql-driver/mysql"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/backend/engine/database/statement"
	"github.com/leasehold/leasehold/internal/lazy"
)

// lockWaitSeconds is how long the server waits for a named lock; the caller's context may end earlier.
const lockWaitSeconds = 60

// The server closes a connection that holds a lock and sends nothing for this long. Otherwise a node that loses power would keep its
// locks for wait_timeout, which is 8 hours by default.
const (
	// LoginIdleTimeout applies to the lock of a login's name. It equals the default time limit of a revocation.
	LoginIdleTimeout = 30 * time.Second
	// RootIdleTimeout applies to the lock of rotate-root. Its session is idle while the new password is tested and stored, for up to
	// 30 seconds each, and must then still be able to set the old one again.
	RootIdleTimeout = 75 * time.Second
)

// withLoginLock is withLock with the lock of a login's name, so that it waits for an abandoned creation.
func (s *server) withLoginLock(ctx context.Context, name string, statements sqldb.Script, fn func(*sql.Conn) error) error {
	take := func(c *sql.Conn) (string, error) { return takeLock(ctx, c, name, lockWaitSeconds) }
	return s.withLock(ctx, LoginIdleTimeout, take, statements, fn)
}

// withLoginLockAtPrimary is withLoginLock for a fn that may be repeated. After a switchover, the idle connections lead to a server that
// is now read-only. Each of them is closed by its failure, until a new one reaches the primary.
func (s *server) withLoginLockAtPrimary(ctx context.Context, name string, statements sqldb.Script, fn func(*sql.Conn) error) error {
	err := s.withLoginLock(ctx, name, statements, fn)

	for range s.conn.MaxIdle {
		if !refusedAsReadOnly(err) {
			return err
		}

		// An Unsent of the retry would hide that an earlier attempt was sent.
		retryErr := s.withLoginLock(ctx, name, statements, fn)
		if errors.As(retryErr, new(*dialect.Unsent)) {
			return err
		}
		err = retryErr
	}
	return err
}

// withLock runs fn on a connection that holds a named lock. take waits for the lock and returns its name, as takeLock does. The lock is
// lost if the connection sends nothing for the time idle. statements are those of the role that fn may run.
func (s *server) withLock(ctx context.Context, idle time.Duration, take func(*sql.Conn) (string, error), statements sqldb.Script,
	fn func(*sql.Conn) error) error {
	// The driver checks whether an idle connection still works.
	c, err := sqldb.Take(ctx, s.db, Dialect{})
	if err != nil {
		return &dialect.Unsent{Err: err}
	}

	// After any error the connection is closed, which releases the lock.
	if err := limitIdleTime(ctx, c, idle); err != nil {
		discard(c)
		return &dialect.Unsent{Err: err}
	}
	lock, err := take(c)
	if err != nil {
		discard(c)
		return &dialect.Unsent{Err: err}
	}

	if err := fn(c); err != nil {
		discard(c)
		return err
	}
	if err := release(ctx, c, lock); err != nil {
		discard(c)
		return err
	}

	// The next call must not get a session that the role's statements have changed.
	mayHaveChangedSession := slices.ContainsFunc(statements, (*statement.Template).Lasting)
	if mayHaveChangedSession {
		discard(c)
		return nil
	}
	return c.Close()
}

// limitIdleTime must precede takeLock, because a caller can vanish while it waits. It saves the session's wait_timeout for release:
// the URL may have set another one than the server's default.
func limitIdleTime(ctx context.Context, c *sql.Conn, idle time.Duration) error {
	const lower = "SET @leasehold_timeout = @@SESSION.wait_timeout, SESSION wait_timeout = %.0f"
	_, err := c.ExecContext(ctx, fmt.Sprintf(lower, idle.Seconds()))
	return err
}

// release undoes takeLock and limitIdleTime in one round trip, and what an operator's procedure may have done to autocommit.
func release(ctx context.Context, c *sql.Conn, lock string) error {
	assignments := "SESSION wait_timeout = @leasehold_timeout, autocommit = 1"

	// A server that refuses GET_LOCK may refuse RELEASE_LOCK too.
	if lock != "" {
		assignments = "@leasehold_released = RELEASE_LOCK(" + syntax.QuoteText(lock) + "), " + assignments
	}

	_, err := c.ExecContext(ctx, "SET "+assignments)
	return err
}

var errLockTaken = errors.New("another call is in progress for the same login")

// takeLock waits for a lock and returns its name at the server. On clusters without locks it returns "".
func takeLock(ctx context.Context, c *sql.Conn, name string, seconds int) (string, error) {
	sum := sha256.Sum256([]byte(name))
	lock := "leasehold-" + hex.EncodeToString(sum[:16])

	query := "SELECT GET_LOCK(" + syntax.QuoteText(lock) + ", " + strconv.Itoa(seconds) + ")"
	var got sql.NullInt64
	err := c.QueryRowContext(ctx, query).Scan(&got)
	switch {
	case locksUnsupported(err):
		return "", nil
	case err != nil:
		return "", err
	case got.Int64 != 1:
		return "", errLockTaken
	}
	return lock, nil
}

// unsupportedText tells a refusal, such as that of Percona XtraDB Cluster, from the other uses of errUnknown.
var unsupportedText = lazy.Regexp(`(?i)pxc_strict_mode|unsupported|not supported`)

// locksUnsupported reports whether an error of GET_LOCK means that no caller can get a lock, so that none can hold one either.
func locksUnsupported(err error) bool {
	e, ok := errors.AsType[*gomysql.MySQLError](err)
	if ok && e.Number == errUnknown {
		return unsupportedText().MatchString(e.Message)
	}
	return hasCode(err, errNotSupported, errNoFunction) || classify(err).Permanent
}
