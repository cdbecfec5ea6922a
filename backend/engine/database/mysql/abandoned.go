package mysql

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/backoff"
	"github.com/leasehold/leasehold/internal/lazy"
)

// When a call gives up on a statement, the driver closes the connection. The server does not notice that, and MySQL has no time limit
// for statements other than SELECT. So the session stays at the server, with its locks, while the pool opens another in its place.
// Such a session is called abandoned. Two things keep these sessions from piling up:
//
//   - conn.Close records the session, and a goroutine tries to kill it once that is safe.
//   - While too many remain, as on a full disk, connector.Connect gives the pool no new connection.
//
// Both use killUntilFewerThan, the first with a connection of its own, the second with the one that it has just opened.

const (
	// abandonedTimeout is how long a new connection waits for the number of abandoned sessions to fall below the limit.
	abandonedTimeout = 4 * time.Second
	// stuckAfter is the age at which a statement counts as stuck. One that is younger may end by itself.
	stuckAfter = 2 * time.Second
	// killTimeout is how long a KILL may take before its connection is closed, which ends the deadlock that safeToKill describes.
	killTimeout = time.Second
)

var errStuck = errors.New("statements that were given up still run at the database, so no more are sent: " +
	"SHOW PROCESSLIST tells what they wait for")

// abandonedSessions has the abandoned sessions of one pool. It is safe for concurrent use.
type abandonedSessions struct {
	limit int // with this many sessions, the pool gets no new connection

	mu       sync.Mutex  // guards the fields below
	sessions []sessionID // those that may still be at the server
	killing  bool        // killInBackground is running
	added    bool        // a session was added since killInBackground began its last round
}

// add records an abandoned session, and sees to it that killInBackground makes another round.
func (a *abandonedSessions) add(session sessionID, via connector) {
	a.mu.Lock()
	defer a.mu.Unlock()

	a.sessions = append(a.sessions, session)
	a.added = true

	// Nobody waits for the goroutine. It may outlive the pool, as the session would.
	if !a.killing {
		a.killing = true
		go a.killInBackground(via)
	}
}

// killInBackground makes rounds for as long as sessions are added.
func (a *abandonedSessions) killInBackground(via connector) {
	for a.beginRound() {
		a.killRound(via)
	}
}

// beginRound reports whether a session was added since the last round began. If not, killInBackground must return, because from then on
// add starts another goroutine.
func (a *abandonedSessions) beginRound() bool {
	a.mu.Lock()
	defer a.mu.Unlock()

	if !a.added {
		a.killing = false
		return false
	}
	a.added = false
	return true
}

// killRound tries to end all abandoned sessions, on a connection outside the pool. It reports no error: the sessions that it cannot end
// stay on the list, and the pool's next connection tries again.
func (a *abandonedSessions) killRound(via connector) {
	ctx, cancel := context.WithTimeout(context.Background(), dialect.ConnectTimeout)
	defer cancel()

	c, err := via.open(ctx)
	if err != nil {
		return
	}
	defer c.Close()

	_ = a.killUntilFewerThan(ctx, c, 1, dialect.ConnectTimeout)
}

// killUntilFewerThan kills stuck sessions, and waits until fewer than limit abandoned ones remain. After timeout, it returns errStuck.
func (a *abandonedSessions) killUntilFewerThan(ctx context.Context, c *conn, limit int, timeout time.Duration) error {
	pauses := backoff.New(5*time.Millisecond, 250*time.Millisecond)
	deadline := time.Now().Add(timeout)

	for time.Now().Before(deadline) {
		remaining, err := a.refresh(ctx, c)
		if err != nil {
			return err
		}

		// Whether a session is safe to kill can change at any moment, so each KILL gets a fresh process list.
		if err := killOneStuck(ctx, c, remaining); err != nil {
			return err
		}

		// The session that was just killed counts until the list no longer shows it.
		if len(remaining) < limit {
			return nil
		}
		if err := pauseForSessions(ctx, pauses.Next()); err != nil {
			return ctx.Err()
		}
	}
	return errStuck
}

// refresh returns the abandoned sessions that the server of c still has, and forgets those that are gone.
func (a *abandonedSessions) refresh(ctx context.Context, c *conn) (remaining []process, err error) {
	// The lock is not held during the query. A session that is added meanwhile is not in this copy, and so is not forgotten.
	unseen := a.snapshot()
	if len(unseen) == 0 {
		return nil, nil
	}

	// After a restart or a failover, the same ID is somebody else's. So a process matches only together with the server's run.
	err = eachProcess(ctx, c.driverConn, func(p process) {
		listed := sessionID{run: c.session.run, id: p.id}
		i := slices.Index(unseen, listed)
		if i < 0 || listed == c.session {
			return
		}
		remaining = append(remaining, p)
		unseen = slices.Delete(unseen, i, i+1)
	})
	if connectionFailed(err) {
		return nil, err
	}

	// If the server has refused the list, the sessions may still be there, and the pool's next connection looks again. This one is not
	// held back, since a server that always refuses would then get no more calls.
	if err == nil {
		a.forget(unseen)
	}
	return remaining, nil
}

func (a *abandonedSessions) snapshot() []sessionID {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.sessions)
}

func (a *abandonedSessions) forget(gone []sessionID) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.sessions = slices.DeleteFunc(a.sessions, func(s sessionID) bool { return slices.Contains(gone, s) })
}

// killOneStuck kills the first of the sessions that is safe to kill, if there is one. That needs no privilege, since every account may
// kill its own sessions. An error of the server is ignored: the next process list shows whether the session is still there.
func killOneStuck(ctx context.Context, c *conn, sessions []process) error {
	i := slices.IndexFunc(sessions, safeToKill)
	if i < 0 {
		return nil
	}
	id := strconv.FormatUint(sessions[i].id, 10)

	ctx, cancel := context.WithTimeout(ctx, killTimeout)
	defer cancel()

	_, err := c.driverConn.ExecContext(ctx, "KILL "+id, nil)
	if connectionFailed(err) {
		return err
	}
	return nil
}

var (
	// changesAccounts matches a statement that changes accounts or privileges.
	changesAccounts = lazy.Regexp(`(?i)\b((CREATE|ALTER|DROP|RENAME|DEFAULT)\s+(USER|ROLE)|GRANT|REVOKE|SET\s+PASSWORD|FLUSH)\b`)
	// waitsToBegin matches the state of a session whose statement waits for a lock that it needs before it can begin.
	waitsToBegin = lazy.Regexp(`(?i)^(user|waiting for (backup|global read|table metadata|table level)) lock$`)
)

// safeToKill reports whether a session is stuck or waits to begin, and is not in the middle of changing an account. In MySQL, a KILL
// during such a change deadlocks with it, and nobody can log in until the KILL's connection is closed.
func safeToKill(p process) bool {
	switch {
	// The session is ending already.
	case p.command == "Killed":
		return false

	// Whatever the statement is, it is not in the middle of a change.
	case waitsToBegin().MatchString(p.state):
		return true

	case p.age < stuckAfter:
		return false

	case p.idle():
		return true
	}
	return p.running && !changesAccounts().MatchString(p.statement)
}
