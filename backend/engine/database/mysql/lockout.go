package mysql

import (
	"context"
	"database/sql"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
)

// LockOut implements dialect.SQLServer. Like Drop, it also ends the sessions of logins that it could not lock, as during a backup.
func (s *server) LockOut(ctx context.Context, names []string) (int, error) {
	locked, lockErr := s.lockAll(ctx, names)

	// Without time or a connection, the sessions cannot be ended either.
	outOfTime := lockErr != nil && ctx.Err() != nil
	unreachable := errors.As(lockErr, new(*dialect.ConnectError))
	if outOfTime || unreachable {
		return locked, lockErr
	}

	primaryErr := s.withConn(ctx, func(c *sql.Conn) error { return s.sweepAll(ctx, c, names) })
	replicaErr := s.sweepAllAtReplicas(ctx, names)
	return locked, errors.Join(lockErr, primaryErr, replicaErr)
}

// lockAll locks the accounts of logins, for all their hosts, and returns the number of those logins.
func (s *server) lockAll(ctx context.Context, names []string) (int, error) {
	blockages := []*blockage{s.blocked.Load(), s.lockOutBlocked.Load()}
	for _, last := range blockages {
		if last.isRecent() {
			return 0, last.err
		}
	}

	// The work is done in turns, between which other calls can have the connection.
	b := &bulkLock{names: names}
	for {
		err := s.withConn(ctx, func(c *sql.Conn) error {
			return withLockWait(ctx, c, time.Second, func() error { return b.takeTurn(ctx, c) })
		})
		if classify(err).Locked {
			s.lockOutBlocked.Store(&blockage{at: time.Now(), err: err})
		}
		if err != nil {
			return b.locked, err
		}

		if len(b.todo) == 0 {
			return b.locked, b.refusal
		}
		if err := sqldb.CheckTimeForTurn(ctx); err != nil {
			return b.locked, err
		}
	}
}

// bulkLock locks many logins, at most sqldb.LockOutSize in each statement: nobody can log in while one runs.
type bulkLock struct {
	names    []string
	accounts map[string][]string // the accounts of each name; nil until they are read
	todo     [][]string          // the names for each statement that has yet to run

	locked  int   // how many logins are locked so far
	refusal error // the error for the last login that the server refused to lock
}

// takeTurn runs statements for one turn with a connection.
func (b *bulkLock) takeTurn(ctx context.Context, c *sql.Conn) error {
	if b.accounts == nil {
		if err := b.readAccounts(ctx, c); err != nil {
			return err
		}
	}

	begun := time.Now()
	for len(b.todo) > 0 && time.Since(begun) < sqldb.LockOutTurn {
		if err := b.lockNext(ctx, c); err != nil {
			return err
		}
	}
	return nil
}

// readAccounts looks up the accounts, and divides the logins that exist among the statements.
func (b *bulkLock) readAccounts(ctx context.Context, c *sql.Conn) error {
	// NULL keeps the list valid if there are no names.
	quoted := []string{"NULL"}
	for _, name := range b.names {
		quoted = append(quoted, syntax.QuoteText(name))
	}
	query := timeLimitPrefix + "SELECT RTRIM(User), RTRIM(Host) FROM mysql.user WHERE User IN (" + strings.Join(quoted, ", ") + ")"
	rows, err := queryTable(ctx, c, query, 2)
	if err != nil {
		return err
	}

	b.accounts = map[string][]string{}
	for _, row := range rows {
		name := row[0]
		host := row[1]
		b.accounts[name] = append(b.accounts[name], account(name, host))
	}

	var existing []string
	for _, name := range b.names {
		if b.accounts[name] != nil {
			existing = append(existing, name)
		}
	}
	b.todo = slices.Collect(slices.Chunk(existing, sqldb.LockOutSize))
	return nil
}

// lockNext runs one statement. It returns an error only if there is no point in trying the others.
func (b *bulkLock) lockNext(ctx context.Context, c *sql.Conn) error {
	names := b.todo[0]
	b.todo = b.todo[1:]

	var accounts []string
	for _, name := range names {
		accounts = append(accounts, b.accounts[name]...)
	}
	step := timeLimitPrefix + alterLogin + strings.Join(accounts, ", ") + " ACCOUNT LOCK"
	_, err := c.ExecContext(ctx, step)

	switch {
	case err == nil:
		b.locked += len(names)

	// The server locks whole tables for these statements, so what holds up one holds up all.
	case worthRetrying(err):
		return err

	// The server has no account locks.
	case hasCode(err, errSyntax):
		return err

	// A login was refused, as one with SYSTEM_USER is. The error does not say which, so each is tried alone.
	case len(names) > 1:
		b.todo = slices.AppendSeq(b.todo, slices.Chunk(names, 1))

	default:
		b.refusal = err
	}
	return nil
}
