//go:build integration

package database_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

// checkAndLockOut checks the server a minute later, and lets the check change it.
func (f *failingOver) checkAndLockOut() {
	f.t.Helper()
	f.Clock.Advance(time.Minute)
	must(f.t, f.runChecks())
}

// recoverTo turns the replica into a server that replays the primary's WAL up to a restore point, and waits until it pauses there.
func (f *failingOver) recoverTo(point string) {
	f.srv.Exec(f.t, "SELECT pg_switch_wal()")
	f.replica.Exec(f.t,
		"ALTER SYSTEM SET restore_command = 'cp "+filepath.Join(f.srv.Dir(), "data", "pg_wal")+"/%f %p'",
		"ALTER SYSTEM SET recovery_target_name = '"+point+"'",
		"ALTER SYSTEM SET recovery_target_action = pause")

	data := filepath.Join(f.replica.Dir(), "data")
	must(f.t, f.replica.Stop())
	must(f.t, os.Rename(filepath.Join(data, "standby.signal"), filepath.Join(data, "recovery.signal")))
	must(f.t, f.replica.Start())
	eventually(f.t, "the recovery target", func() bool {
		return f.replica.Column(f.t, "SELECT pg_get_wal_replay_pause_state()")[0] == "paused"
	})
}

func TestARevokedLoginIsDisabledOnceARecoveryToAPointInTimeHasEnded(t *testing.T) {
	t.Parallel() // it has its own servers
	f := newFailingOver(t, "postgres")
	f.stopReplication()
	living, revoked := f.lease("reader"), f.lease("reader")
	f.srv.Exec(t, "SELECT pg_create_restore_point('before')")
	f.revokeLease(revoked)

	// The server admits the login during the recovery, but takes no change.
	f.recoverTo("before")
	f.moveTo(f.replica)
	session := f.open(revoked.shown)
	f.wantProblem()
	f.wantWorks(revoked.shown, true)

	f.replica.Exec(t, "SELECT pg_wal_replay_resume()")
	eventually(t, "the end of the recovery", func() bool { return f.replica.Column(t, "SELECT pg_is_in_recovery()::text")[0] == "false" })
	f.checkAndLockOut()
	f.wantWorks(living.shown, true)
	f.wantWorks(revoked.shown, false)
	if session() {
		t.Error("a session of the revoked login is left")
	}
	if got := f.differences(); got != "" {
		t.Errorf("got the problem %q, want none", got)
	}

	// Only an operator has it dropped.
	f.reconcile(false, "ended_login")
	f.reconcile(true, "ended_login fixed")
	f.reconcile(false)
}

func TestALoginThatIsBackLosesItsSessionsAtAReplicaToo(t *testing.T) {
	t.Parallel() // it has its own servers
	f := newFailingOver(t, "postgres")
	f.write("config/main", fields{"replicas": f.replica.Addr})
	l := f.lease("reader")
	f.revokeLease(l)

	// This is what loading a dump of the roles does.
	f.restart()
	f.srv.Exec(t, `CREATE ROLE "`+l.username+`" LOGIN PASSWORD '`+l.password+`' ADMIN leasehold`)
	session := (&login{name: l.username, password: l.password}).sessionAt(t, f.replica)

	// A check fails while the replica lags, as it may after the restart, and the next one goes on.
	eventually(t, "a check that succeeds", func() bool {
		f.Clock.Advance(time.Minute)
		return f.runChecks() == nil
	})
	f.wantWorks(l.shown, false)
	wantEnded(t, session, true)
}
