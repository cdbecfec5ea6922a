//go:build integration

package database_test

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
)

// issueMany creates n logins of the role app, and drops them at the end of the test.
func (m *mount) issueMany(n int) (logins []*login) {
	for range n {
		l := m.issue("app")
		m.t.Cleanup(func() { _ = l.destroy(context.Background()) })
		logins = append(logins, l)
	}
	return logins
}

// wantLockOut repeats a batch until it disables so many logins: on a busy machine, it may run into its time limits.
func (m *mount) wantLockOut(t *testing.T, want int, logins ...*login) (err error) {
	t.Helper()
	eventually(t, "a complete lock-out", func() bool {
		var n int
		if n, err = m.lockOut(logins...); n != want {
			t.Logf("got %d, %v, want %d", n, err, want)
		}
		return n == want
	})
	return err
}

func TestLockOut(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		m := newMount(t, kind)
		m.connect(m.srv.Addr, map[string]any{"max_open_connections": 1})
		fields := map[string]any{"revocation_statements": `DROP ROLE "{{name}}"`}
		if kind == "mariadb" {
			fields = map[string]any{"revocation_statements": "DROP USER '{{name}}'",
				"creation_statements": creation[kind] + strings.ReplaceAll(creation[kind], "%", "127.0.0.1")}
		}
		m.role("app", fields)
		logins := m.issueMany(sqldb.LockOutSize + 3)
		other, absent, due := logins[0], logins[1], logins[2:]
		must(t, absent.destroy(t.Context()))
		batch := slices.Clone(logins[1:])
		for _, name := range []string{other.name[:len(other.name)-1] + "_", "v-%", strings.ToUpper(other.name)} {
			alike := *other
			alike.name = name
			batch = append(batch, &alike)
		}
		spared, first, last := other.session(), due[0].session(), due[len(due)-1].session()

		must(t, m.wantLockOut(t, len(due), batch...))
		awaitEnded(t, first)
		awaitEnded(t, last)
		wantEnded(t, spared, false)
		other.session()
		for _, l := range due {
			l.wantRefused()
			l.wantLiving(true)
			must(t, l.destroy(t.Context()))
		}

		must(t, m.wantLockOut(t, 0, batch...)) // as by a deposed leader
		due[0].wantLiving(false)
	})
}

func TestLockOutSkipsWhatPostgresDoesNotChange(t *testing.T) {
	m := newMount(t, "postgres")
	m.connect(m.srv.Addr, nil)
	m.role("app", nil)
	logins := m.issueMany(6)
	locked, mighty, locksItself := logins[1], logins[2], logins[4]
	m.holdAsRoot("BEGIN", `ALTER ROLE "`+locked.name+`" CONNECTION LIMIT 9`)
	m.srv.Exec(t, `ALTER ROLE "`+mighty.name+`" SUPERUSER`)
	defer m.srv.Exec(t, `ALTER ROLE "`+mighty.name+`" NOSUPERUSER`)
	locksItself.run("BEGIN", "ALTER ROLE CURRENT_USER PASSWORD 'another'")
	mighty.session()
	ofLocked, ofLast := locked.session(), logins[5].session()

	wantError(t, m.wantLockOut(t, 4, logins...), 0, "42501")
	for _, l := range []*login{logins[0], logins[3], locksItself, logins[5]} {
		l.wantRefused()
	}
	awaitEnded(t, ofLocked)
	awaitEnded(t, ofLast)
}

// Only MySQL has accounts that CREATE USER does not cover.
func TestLockOutSkipsWhatMySQLDoesNotChange(t *testing.T) {
	m := newMount(t, "mariadb")
	m.connect(m.srv.Addr, nil)
	m.role("app", nil)
	logins := m.issueMany(3)
	m.srv.Exec(t, "GRANT "+dbtest.ByFlavour("SUPER", "SYSTEM_USER")+" ON *.* TO '"+logins[1].name+"'")
	defer m.srv.Exec(t, "DROP USER '"+logins[1].name+"'")
	before, _, after := logins[0].session(), logins[1].session(), logins[2].session()
	_ = m.wantLockOut(t, dbtest.ByFlavour(3, 2), logins...)
	logins[0].wantRefused()
	logins[2].wantRefused()
	awaitEnded(t, before)
	awaitEnded(t, after)
}

// The batch is that of a deposed leader, which shares nothing with the drops but the server.
func TestLockOutDoesNotDisturbDrops(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		m, deposed := newMount(t, kind), newMount(t, kind)
		m.connect(m.srv.Addr, nil)
		m.role("app", nil)

		logins := m.issueMany(24)
		must(t, deposed.wantLockOut(t, 1, logins[0])) // connects
		for part := range slices.Chunk(logins, 8) {
			part[1].session()
		}

		var wg sync.WaitGroup
		for part := range slices.Chunk(logins, 8) {
			wg.Go(func() {
				for _, l := range part {
					if err := l.destroy(t.Context()); err != nil && !backend.IsWaiting(err) { // a stall can exceed a lock timeout
						t.Error(err)
					}
				}
			})
		}
		_, _ = deposed.lockOut(logins...)
		wg.Wait()
	})
}

// The worst moment of that race: the drop waits for a batch's row, and gets "tuple concurrently updated".
func TestDropOutlastsTheTransactionOfALockOut(t *testing.T) {
	m := newMount(t, "postgres")
	m.connect(m.srv.Addr, nil)
	m.role("app", nil)
	l := m.issue("app")
	disable := `ALTER ROLE "` + l.name + `" NOLOGIN`
	batch, err := m.srv.DB(t).Begin()
	must(t, err)
	defer batch.Rollback()
	_, err = batch.Exec(disable)
	must(t, err)
	dropped := make(chan error, 1)
	go func() { dropped <- l.destroyPatiently(t) }()
	eventually(t, "a drop that waits", func() bool { return m.running(disable) > 0 })
	must(t, batch.Commit())
	must(t, <-dropped)
	l.wantLiving(false)
}

func TestLockOutEndsSessionsDuringABackup(t *testing.T) {
	t.Parallel() // it has its own server, and waits for a lock
	m := mountBefore(t, "mariadb", dbtest.StartMariaDB(t))
	m.connect(m.srv.Addr, nil)
	m.role("app", nil)
	logins := m.issueMany(2)
	sessions := []*dbtest.Session{logins[0].session(), logins[1].session()}
	release := m.holdAsRoot(backupLocks()[1]...)
	for i, l := range logins {
		if n, err := m.lockOut(l); n != 0 || err == nil {
			t.Errorf("got %d, %v, want an error", n, err)
		}
		awaitEnded(t, sessions[i])
	}
	release()
	must(t, logins[0].destroy(t.Context()))
}

func TestLockOutBehindPgBouncer(t *testing.T) {
	m := newMount(t, "postgres")
	m.connect(dbtest.StartPgBouncer(t, m.srv, map[string]string{usualAccount: usualPassword}).Addr, nil)
	m.role("app", nil)
	logins := m.issueMany(3)
	m.holdAsRoot("BEGIN", `ALTER ROLE "`+logins[1].name+`" CONNECTION LIMIT 9`)
	s := logins[2].session()
	_ = m.wantLockOut(t, 2, logins...)
	logins[0].wantRefused()
	awaitEnded(t, s)
}

func TestLockOutSparesVisitorsOfALoginsProgram(t *testing.T) {
	t.Parallel()
	p := newPrograms(t, dbtest.StartMariaDBWith(t, "--performance-schema=OFF"))
	definer, busy := p.issue("app"), p.issue("app")
	definer.run("CREATE PROCEDURE visited() DO " + atGate)
	visitor, own := p.call(t, "visitor", "p", "CALL visited()"), p.call(t, busy.name, busy.password, "DO "+atGate)
	must(t, p.wantLockOut(t, 2, definer, busy))
	p.openGate(t)
	own.wantEnded(t, true)
	visitor.wantEnded(t, false)
	definer.wantKept("DEFINER")
}

// locksOut needs performance_schema.
func (p *programs) locksOut(t *testing.T) {
	l := p.issue("app")
	l.run("CREATE PROCEDURE visited() DO " + atGate)
	visitor, own := p.call(t, "visitor", "p", "CALL visited()"), p.call(t, l.name, l.password, "CALL plain()")
	must(t, p.wantLockOut(t, 1, l))
	p.openGate(t)
	own.wantEnded(t, true)
	visitor.wantEnded(t, false)
}

func (r *replicated) locksOut(t *testing.T) {
	l, gone := r.issue("app"), r.issue("app")
	gone.sessionAt(t, r.replica)
	s := l.sessionAt(t, r.replica)
	if r.kind == "mariadb" { // a statement that meets an absent account must not stop the replication
		r.replica.Exec(t, "DROP USER '"+gone.name+"'")
		r.srv.Exec(t, "ALTER USER IF EXISTS absent, '"+gone.name+"' ACCOUNT LOCK") // as after a concurrent drop
		gone.wantRefused()
	}
	r.replica.Exec(t, r.pause)
	eventually(t, "the end of a session at a replica that lags", func() bool {
		n, _ := r.lockOut(gone, l)
		return n == 2 && s.PingContext(t.Context()) != nil
	})
	r.replica.Exec(t, r.resume)
	eventually(t, "a refusal at the replica", func() bool { return !logsIn(t, r.replica, l.name, l.password) })
	must(t, l.destroyPatiently(t))
}
