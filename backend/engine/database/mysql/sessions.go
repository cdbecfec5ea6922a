package mysql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/sleep"
)

// killProcedures are the procedures of managed servers that allow no account to KILL: Amazon's and Azure's.
var killProcedures = []string{"mysql.rds_kill", "mysql.az_kill"}

// kill ends a session. A session that has already ended is success.
func kill(ctx context.Context, c *sql.Conn, session uint64) error {
	id := strconv.FormatUint(session, 10)
	_, err := c.ExecContext(ctx, "KILL "+id)
	if !hasCode(err, errKillDenied, errNoPrivilege) {
		return ignoreCodes(err, errNoSuchThread)
	}

	// The account may not use KILL. If no procedure works either, the refusal of KILL is the error to report.
	for _, procedure := range killProcedures {
		_, callErr := c.ExecContext(ctx, "CALL "+procedure+"("+id+")")
		if callErr == nil || hasCode(callErr, errNoSuchThread) {
			return nil
		}
	}
	return &dialect.OperatorError{Err: fmt.Errorf("its sessions are still open, because the connection's account may not end them: "+
		"grant it CONNECTION ADMIN (MySQL: CONNECTION_ADMIN, and SYSTEM_USER if the login has it): %w", err)}
}

// loginTimeout is how long a drop waits for connections that were open before it and have not logged in yet.
const loginTimeout = time.Second

// seesSessions reports whether the session has the privilege PROCESS. Without it the list of processes has only the account's own, and
// gives no error. SHOW GRANTS would not tell: a session keeps the global privileges with which it began.
func seesSessions(ctx context.Context, c *sql.Conn) (bool, error) {
	// This statement needs PROCESS, and returns no rows.
	_, err := c.ExecContext(ctx, "SHOW ENGINE MyISAM MUTEX")
	if err == nil {
		return true, nil
	}
	if hasCode(err, errNoPrivilege) {
		return false, nil
	}

	// A managed server may lack that engine. Then the privilege is not what it misses.
	class := classify(err)
	refusedForOtherReason := class.Code != "" && !class.Temporary
	if refusedForOtherReason {
		return true, nil
	}
	return false, err
}

var errCannotSeeSessions = &dialect.OperatorError{
	Err: errors.New("its sessions may still be open, because the connection's account cannot see them: " +
		"grant it PROCESS ON *.*, then run leasehold database check"),
}

// EndSessions implements dialect.Accounts.
func (s *server) EndSessions(ctx context.Context, username string) error {
	return s.EndSessionsOf(ctx, &dialect.Login{Name: username})
}

// EndSessionsOf ends the sessions of a user that was dropped, or whose password was changed.
func (s *server) EndSessionsOf(ctx context.Context, l *dialect.Login) error {
	// A connection that has not logged in yet may be a slow client of the current account, so at the primary it gets as long as
	// servers give it.
	sessions := s.newSessionKiller(l, dialect.ConnectTimeout)
	if err := sessions.connectAndSweep(ctx); err != nil {
		return err
	}

	atReplica, replicaErr := s.endSessionsAtReplicas(ctx, l, s.hasPrimarysPassword)
	atPrimary, watchErr := sessions.watch(ctx)
	if err := errors.Join(replicaErr, watchErr); err != nil {
		return err
	}
	return combine(atPrimary, atReplica).asError()
}

// instance is the primary or a replica, with what the drops there have learned.
type instance struct {
	db       *sql.DB
	definers atomic.Pointer[definerScan] // the last scan that can be used again
	watched  watchlist

	// pooled has the IDs of the pool's own sessions, each in the slot of its remainder. Concurrent drops see each other as busy, and
	// need not attribute these sessions.
	pooled [256]atomic.Uint64
}

func (in *instance) pooledSlot(id uint64) *atomic.Uint64 {
	slot := id % uint64(len(in.pooled))
	return &in.pooled[slot]
}

// notePooled records the caller's own session as one of the pool.
func (in *instance) notePooled(own process) {
	in.pooledSlot(own.id).Store(own.id)
}

// isPooled reports whether a process is another connection of the pool to which own belongs.
func (in *instance) isPooled(p, own process) bool {
	noted := in.pooledSlot(p.id).Load() == p.id
	return noted && p.showsSameAccount(own)
}

// pauseForSessions waits between two looks at the process list.
func pauseForSessions(ctx context.Context, pause time.Duration) error {
	if err := sleep.For(ctx, pause); err != nil {
		return fmt.Errorf("the login's sessions could not be ended: %w", err)
	}
	return nil
}
