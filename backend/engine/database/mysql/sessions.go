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

// managedServer is a kind of server that allows no account to KILL the sessions of others.
type managedServer struct {
	administrator string // the provider's own user, by which the server is recognized
	killProcedure string
}

// managedServers are Amazon's and Azure's.
var managedServers = []managedServer{
	{administrator: "rdsadmin", killProcedure: "mysql.rds_kill"},
	{administrator: "azure_superuser", killProcedure: "mysql.az_kill"},
}

// killGrant returns the grant, without its grantee, that lets an account end sessions at this server.
func killGrant(ctx context.Context, c *sql.Conn) string {
	for _, managed := range managedServers {
		if hosts, _ := readHosts(ctx, c, managed.administrator); len(hosts) > 0 {
			return "EXECUTE ON PROCEDURE " + managed.killProcedure
		}
	}

	if stateOf(c).mariadb {
		return "CONNECTION ADMIN ON *.*"
	}
	return "CONNECTION_ADMIN ON *.*"
}

// kill ends a session. A session that has already ended is success.
func kill(ctx context.Context, c *sql.Conn, session uint64) error {
	id := strconv.FormatUint(session, 10)
	_, err := c.ExecContext(ctx, "KILL "+id)
	if !hasCode(err, errKillDenied, errNoPrivilege) {
		return ignoreCodes(err, errNoSuchThread)
	}

	// The account may not use KILL. If no procedure works either, the refusal of KILL is the error to report.
	for _, managed := range managedServers {
		_, callErr := c.ExecContext(ctx, "CALL "+managed.killProcedure+"("+id+")")
		if callErr == nil || hasCode(callErr, errNoSuchThread) {
			return nil
		}
	}
	return &dialect.OperatorError{Err: fmt.Errorf("its sessions are still open, because the connection's account may not end them: "+
		"grant it %s (and SYSTEM_USER if the login has it): %w", killGrant(ctx, c), err)}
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
	l := &dialect.Login{Name: username}

	// A connection that has not logged in yet may be a slow client of the current account, so at the primary it gets as long as
	// servers give it.
	sessions := s.newSessionKiller(l, dialect.ConnectTimeout)
	if err := sessions.connectAndSweep(ctx); err != nil {
		return err
	}

	var atReplica *unattributed
	var replicaErr error
	atPrimary, watchErr := sessions.watchDuring(ctx, func() {
		atReplica, replicaErr = s.endSessionsAtReplicas(ctx, l, s.hasPrimarysPassword, keepNoDoubts)
	})
	if err := errors.Join(watchErr, replicaErr); err != nil {
		return err
	}
	return combine(atPrimary, atReplica).asWarning()
}

// instance is the primary or a replica, with what the drops there have learned.
type instance struct {
	db       *sql.DB
	definers atomic.Pointer[definerScan] // the last scan that can be used again
	watched  watchlist
	doubts   doubts

	transactions atomic.Pointer[transactionScan] // the last one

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
