package sql

import (
	"context"
	"errors"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
)

const (
	// postgresTimeout is the default limit both for the wait for a lock and for how long a transaction may be idle.
	postgresTimeout = 2 * time.Minute
	// briefWait is how long a drop waits for its lock before it ends the sessions of the login, which may hold the lock itself. It is also
	// how long a lock-out waits for a backup.
	briefWait = time.Second
)

// postgresServer follows package postgres. A transaction is a lock, reads, and then one request with all changes.
type postgresServer struct {
	*pool
	tries int // how often a transaction may try to begin: each idle connection may have failed
}

// IsReadOnlyInRecovery implements dialect.SQLServer.
func (*postgresServer) IsReadOnlyInRecovery() bool { return true }

// postgresLock returns the request for a lock, with the default limits.
func postgresLock(name string) request {
	return request{Op: opLock, Name: name, Wait: postgresTimeout, Idle: postgresTimeout}
}

// transact runs a transaction: it takes a lock, looks an account up, and commits the steps that plan returns. An error from before plan is
// returned as dialect.Unsent.
func (s *postgresServer) transact(ctx context.Context, lock request, name string, plan func(found response) ([]step, error)) error {
	for try := 1; ; try++ {
		begun, broken := false, false
		err := s.use(ctx, func(c *conn) error {
			found, err := begin(ctx, c, lock, name)
			begun, broken = err == nil, c.closed
			var steps []step
			if err == nil {
				steps, err = plan(found)
			}
			return finish(ctx, c, request{Op: opCommit, Steps: steps, Wait: lock.Wait}, err)
		})

		// Only a transaction whose connection broke before it began is tried again, on another connection.
		switch {
		case begun:
			return err
		case !broken || try >= s.tries || ctx.Err() != nil:
			return &dialect.Unsent{Err: err}
		}
	}
}

// begin takes the lock of a transaction, and returns the state of an account.
func begin(ctx context.Context, c *conn, lock request, name string) (response, error) {
	if err := c.do(ctx, lock); err != nil {
		return response{}, err
	}
	return c.look(ctx, name)
}

// finish ends a transaction whose error so far is err, and returns its result. It commits, or rolls back if there is an error or no step.
func finish(ctx context.Context, c *conn, commit request, err error) error {
	rollback := request{Op: opUnlock}
	switch {
	case err != nil:
	case len(commit.Steps) == 0:
		err = c.do(ctx, rollback)
	default:
		err = c.do(ctx, commit)
	}

	// A connection that cannot roll back may still hold the lock, so it must not return to the pool.
	if err != nil && c.do(ctx, rollback) != nil {
		c.Close()
	}
	return err
}

// expire returns the step that sets a login's expiry: l.Until rounded up to a whole second, or notBefore if that is later.
func expire(l *dialect.Login, notBefore time.Time) step {
	until := l.Until.Add(time.Second - 1).Truncate(time.Second)
	if until.Before(notBefore) {
		until = notBefore
	}
	return step{Verb: verbExpire, Name: l.Name, Until: until}
}

func (s *postgresServer) Create(ctx context.Context, l *dialect.Login) (warnings []string, err error) {
	steps, err := creationSteps(l)
	if err != nil {
		return nil, err
	}
	return nil, s.transact(ctx, postgresLock(l.Name), l.Name, func(found response) ([]step, error) {
		// An earlier attempt has committed all statements, so the login only needs the new password.
		if found.Exists {
			steps = []step{setPassword(l.Name, l.Secret)}
		}
		return append(steps, expire(l, time.Time{})), nil
	})
}

func (s *postgresServer) Renew(ctx context.Context, l *dialect.Login) error {
	lock := postgresLock(l.Name)
	lock.Idle = sqldb.IdleLockTimeout
	return s.transact(ctx, lock, l.Name, func(found response) ([]step, error) {
		if !found.Exists {
			return nil, dialect.ErrAbsent
		}
		return []step{expire(l, found.Until)}, nil
	})
}

// Drop disables a login, ends its sessions, and drops it.
func (s *postgresServer) Drop(ctx context.Context, l *dialect.Login) error {
	// ifExists runs a transaction that applies a verb to the login, and notes in exists whether it has found the login.
	exists := false
	ifExists := func(lock request, v verb) error {
		if v == verbDisable {
			lock.Idle = sqldb.IdleLockTimeout
		}
		return s.transact(ctx, lock, l.Name, func(found response) ([]step, error) {
			if exists = found.Exists; !exists {
				return nil, nil
			}
			return []step{{Verb: v, Name: l.Name}}, nil
		})
	}

	// The first attempt to disable the login waits only briefly.
	lock, brief := postgresLock(l.Name), postgresLock(l.Name)
	brief.Wait = briefWait
	err := ifExists(brief, verbDisable)

	// The login itself may hold the lock, so end its sessions and try again.
	if errors.Is(err, errLockTimeout) {
		// If no login was found, it is the lock of the name that timed out. Disable the login without it; a failure shows again below.
		if !exists {
			_ = s.use(ctx, func(c *conn) error { return c.disable(ctx, l.Name, postgresTimeout) })
		}
		_ = s.EndSessions(ctx, l.Name)
		err = ifExists(lock, verbDisable)
	}

	// A login that the server refuses to disable at least loses its present sessions.
	if exists && fromServer(err) {
		_ = s.EndSessions(ctx, l.Name)
	}
	if !exists || err != nil {
		return err
	}

	// Nobody can log in any more, so the sessions that are ended now are the last.
	if err := s.use(ctx, func(c *conn) error { return c.kill(ctx, l.Name) }); err != nil {
		return err
	}
	return ifExists(lock, verbDrop)
}

func (s *postgresServer) SetPassword(ctx context.Context, change *dialect.PasswordChange) error {
	lock := postgresLock(sqldb.AccountLock(change.Username))
	lock.Idle = sqldb.IdleLockTimeout
	return s.transact(ctx, lock, change.Username, func(found response) ([]step, error) {
		if !found.Exists {
			return nil, dialect.ErrAbsent
		}
		return stepsOrDefault(change.Steps, change.Username, change.Secret), change.Commit()
	})
}

// DiscardOldPassword does nothing, because an account has only one password.
func (*postgresServer) DiscardOldPassword(context.Context, *dialect.PasswordChange) error { return nil }

// EndSessions ends the sessions of an account. It finds none of an account that is gone, because PostgreSQL knows them by its OID.
func (s *postgresServer) EndSessions(ctx context.Context, username string) error {
	return s.use(ctx, func(c *conn) error {
		if found, err := c.look(ctx, username); err != nil || !found.Exists {
			return err
		}
		return c.kill(ctx, username)
	})
}

// postgresSession is the dialect.Session of the flavour Postgres.
type postgresSession struct {
	session
	changed bool // its own change has been committed, so Restore has nothing to wait for
}

func (s *postgresSession) Change(ctx context.Context, steps []string, secret string) (changed bool, advice []string, err error) {
	if err := s.conn.do(ctx, postgresLock(s.lockName())); err != nil {
		return false, nil, err
	}

	// If the server has refused the transaction, nothing has changed. Without a response, it may have.
	err = s.conn.commit(ctx, stepsOrDefault(steps, s.login.Username, secret)...)
	s.changed = err == nil
	return !fromServer(err), nil, err
}

func (s *postgresSession) Restore(ctx context.Context) error {
	// The lock waits for a change that an earlier session has left in progress.
	if !s.changed {
		if err := s.conn.do(ctx, postgresLock(s.lockName())); err != nil {
			return err
		}
	}
	return s.conn.commit(ctx, s.restoringStep())
}
