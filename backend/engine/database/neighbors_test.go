//go:build integration

package database_test

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/internal/testonly/testseed"
)

// holdAsRoot runs statements in a session that lasts until release, or the end of the test.
func (m *mount) holdAsRoot(statements ...string) (release func()) {
	m.t.Helper()
	s, err := m.srv.Login(m.t.Context(), m.srv.User, m.srv.Password)
	must(m.t, err)
	release = func() { s.Close() }
	m.t.Cleanup(release)
	for _, statement := range statements {
		_, err := s.ExecContext(m.t.Context(), statement)
		must(m.t, err)
	}
	return release
}

// running counts the sessions whose statement begins with a text.
func (m *mount) running(text string) int {
	if m.kind == "postgres" {
		return len(m.srv.Column(m.t, "SELECT pid FROM pg_stat_activity WHERE state = 'active' AND query LIKE '"+text+"%'"))
	}
	schema := dbtest.ByFlavour("information_schema", "performance_schema")
	return len(m.srv.Column(m.t, "SELECT ID FROM "+schema+".processlist WHERE INFO LIKE '"+text+"%'"))
}

// startIssuances begins n issuances for a role. The function that it returns gives them up.
func (m *mount) startIssuances(role string, n int) (giveUp func()) {
	ctx, cancel := context.WithCancel(m.t.Context())
	var calls sync.WaitGroup
	for range n {
		l, err := m.prepare(role)
		must(m.t, err)
		calls.Go(func() { _ = l.create(ctx) })
	}
	return func() {
		cancel()
		calls.Wait()
	}
}

func awaitEnded(t *testing.T, s *dbtest.Session) {
	t.Helper()
	eventually(t, "the end of a session", func() bool { return s.PingContext(t.Context()) != nil })
}

// A wait for a row does not notice that its client has left, and MySQL's time limits do not cover it.
func TestAbandonedStatementsDoNotStayAtTheServer(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		m := newMount(t, kind)
		waiting := map[string]string{"postgres": "SELECT n FROM counted FOR UPDATE", "mariadb": "UPDATE test.counted SET n = n + 1"}[kind]
		m.connect(m.srv.Addr, m.superuser())
		m.srv.Exec(t, "CREATE TABLE counted (n int)", "INSERT INTO counted VALUES (0)")
		t.Cleanup(func() { m.srv.Exec(t, "DROP TABLE counted") })
		patience := map[string]string{"mariadb": "SET innodb_lock_wait_timeout = 600; "}[kind]
		m.role("app", fields{"creation_statements": patience + waiting + "; " + creation[kind]})
		m.holdAsRoot("BEGIN", "UPDATE counted SET n = 1")
		for range 3 {
			giveUp := m.startIssuances("app", 6)
			eventually(t, "statements that wait", func() bool { return m.running(waiting) == 3 })
			giveUp()
			eventually(t, "no statement that waits", func() bool { return m.running(waiting) == 0 })
		}
	})
}

func TestLeasesAreRenewedAndSessionsEndedDuringABackup(t *testing.T) {
	for _, lock := range backupLocks() {
		t.Run(lock[0], func(t *testing.T) { renewAndEndDuring(t, lock) })
	}
}

func backupLocks() [][]string {
	return [][]string{
		{"FLUSH TABLES WITH READ LOCK"},
		dbtest.ByFlavour([]string{"BACKUP STAGE START", "BACKUP STAGE BLOCK_COMMIT"}, []string{"LOCK INSTANCE FOR BACKUP"}),
	}
}

// Callers give up at random moments, and backups come and go. Others must be able to log in throughout.
func TestImpatientCallersDoNotHarmTheServer(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.Get(t), 0))
	m := mountBefore(t, "mariadb", dbtest.StartMariaDB(t))
	m.connect(m.srv.Addr, nil)
	m.role("app", nil)

	const bound = 3*core.DefaultMaxOpen + 1 // abandoned ones, those that were admitted meanwhile, those that wait, and the killer
	for round := range 80 {
		endBackup := func() {}
		if rng.IntN(4) == 0 {
			endBackup = m.holdAsRoot(backupLocks()[rng.IntN(2)]...)
		}
		giveUp := m.startIssuances("app", 1+rng.IntN(12))
		time.Sleep(time.Duration(rng.IntN(40_000)) * time.Microsecond)
		giveUp()
		time.Sleep(time.Duration(rng.IntN(10_000)) * time.Microsecond)
		endBackup()

		ctx, cancel := context.WithTimeout(t.Context(), 9*time.Second)
		s, err := m.srv.Login(ctx, m.srv.User, m.srv.Password)
		cancel()
		if err != nil {
			t.Fatalf("round %d: root cannot log in: %v", round, err)
		}
		s.Close()

		if n := m.running("CREATE USER") + m.running("GRANT"); n > bound {
			t.Fatalf("round %d: %d statements run, want at most %d", round, n, bound)
		}
	}

	must(t, m.issue("app").destroyPatiently(t))
}

func renewAndEndDuring(t *testing.T, lock []string) {
	m := newMount(t, "mariadb")
	m.connect(m.srv.Addr, nil)
	m.role("app", nil)
	sessions := map[*login]*dbtest.Session{}
	for range 30 {
		l := m.issue("app")
		sessions[l] = l.session()
	}

	endBackup := m.holdAsRoot(lock...)
	giveUp := m.startIssuances("app", 100)
	eventually(t, "issuances that wait", func() bool { return m.running("CREATE USER") > 0 })

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute) // too short for a wait of each login
	var listing sync.WaitGroup
	defer listing.Wait()
	defer cancel()
	inventory := &backend.InventoryRequest{Mount: m.request(backend.Read, "", nil).Mount, Store: m.store, Mark: mark}
	listing.Go(func() { _ = m.engine.Spec().Inventory(ctx, inventory, func(backend.Item) error { return nil }) })

	for l, s := range sessions {
		must(t, l.renew(ctx))
		switch err := l.destroy(ctx); {
		case !backend.IsWaiting(err):
			t.Fatalf("got %v, want a drop that waits", err)
		case !backend.IsUrgent(err):
			t.Fatalf("got %v, want a drop that is retried soon", err)
		}
		awaitEnded(t, s)
	}

	giveUp()
	eventually(t, "no issuance that waits", func() bool { return m.running("CREATE USER") == 0 })
	endBackup()
	for l := range sessions {
		must(t, l.destroyPatiently(t))
		l.wantLiving(false)
	}
}

func TestLoginsEndWhileAMigrationHoldsUpIssuances(t *testing.T) {
	m := newMount(t, "postgres")
	m.connect(m.srv.Addr, nil)
	m.srv.Exec(t, "CREATE TABLE migrated (id int)", "GRANT SELECT ON migrated TO "+usualAccount+" WITH GRANT OPTION")
	t.Cleanup(func() { m.srv.Exec(t, "DROP TABLE migrated") })
	m.role("app", nil)
	m.role("direct", fields{"creation_statements": creation[m.kind] + `GRANT SELECT ON migrated TO "{{name}}"`})
	l := m.issue("app")
	m.holdAsRoot("BEGIN", "ALTER TABLE migrated ADD n int")
	// An abandoned GRANT may still wait at the server, and would conflict with DROP TABLE once the migration has ended.
	defer m.srv.Exec(t, "SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE usename = '"+usualAccount+"'")
	defer m.startIssuances("direct", 20)()
	eventually(t, "issuances that wait", func() bool { return m.running("GRANT") >= 3 })
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	must(t, l.renew(ctx))
	must(t, l.destroy(ctx))
}

func TestOtherUsersStatementsDoNotMatter(t *testing.T) {
	m := newMount(t, "mariadb")
	m.connect(m.srv.Addr, nil)
	m.role("app", nil)
	var reports sync.WaitGroup
	defer reports.Wait()
	defer m.holdAsRoot("DO GET_LOCK('report', 0)")()
	db := m.srv.DB(t)
	for _, text := range []string{"'\U0001F44D'", "_binary'\xff\xfe'"} {
		reports.Go(func() { db.Exec("DO GET_LOCK('report', 600), RELEASE_LOCK('report'), " + text) })
	}
	eventually(t, "the reports", func() bool { return m.running("DO GET_LOCK") == 2 })
	l := m.issue("app")
	s := l.session()
	l.wantCleanDrop(t)
	wantEnded(t, s, true)
	l.wantLiving(false)
}

func TestSettingsOfAMySQLSessionDoNotMatter(t *testing.T) {
	modes := "ANSI,PAD_CHAR_TO_FULL_LENGTH,NO_BACKSLASH_ESCAPES,HIGH_NOT_PRECEDENCE" + dbtest.ByFlavour(",EMPTY_STRING_IS_NULL,ORACLE", "")
	m := newMount(t, "mariadb")
	m.srv.Exec(t, "CREATE TABLE noted (what text)")
	defer m.srv.Exec(t, "DROP TABLE noted")
	m.connect(m.srv.Addr, fields{
		"connection_url": m.srv.URL(m.srv.Addr) +
			"?autocommit=0&lock_wait_timeout=7&sql_select_limit=0&max_join_size=1&sql_mode='" + modes + "'"})

	if got := m.problems(); got != "" {
		t.Errorf("the check says %q", got)
	}

	const note = `INSERT INTO test."noted" VALUES ('waits ' || @@lock_wait_timeout)`
	m.role("app", fields{"creation_statements": creation["mariadb"] + "; " + note})
	l := m.issue("app")
	s := l.session()
	must(t, l.renew(t.Context()))
	if got := m.srv.Column(t, "SELECT what FROM noted"); !slices.Equal(got, []string{"waits 7"}) {
		t.Errorf("the role's statement has left %q, want it committed, and read in the session's mode", got)
	}

	listed := false
	inventory := &backend.InventoryRequest{Mount: l.intent.Request.Mount, Store: m.store, Mark: mark}
	must(t, m.engine.Spec().Inventory(t.Context(), inventory, func(item backend.Item) error {
		listed = listed || item.ExternalName == l.name
		return nil
	}))
	if !listed {
		t.Error("the inventory lacks the login")
	}

	l.wantCleanDrop(t)
	wantEnded(t, s, true)
	l.wantLiving(false)
}

func TestOnlyOperatorsStatementsGetTheSettingsOfAPostgresSession(t *testing.T) {
	m := newMount(t, "postgres")
	m.connect(m.srv.Addr, fields{"connection_url": m.srv.URL(m.srv.Addr) + "&search_path=shared&lock_timeout=7s&synchronous_commit=off"})
	m.srv.Exec(t, "CREATE SCHEMA shared AUTHORIZATION "+usualAccount+" CREATE TABLE noted (what text)",
		"CREATE FUNCTION shared.note(text) RETURNS void LANGUAGE plpgsql AS 'BEGIN INSERT INTO noted VALUES ($1); END'",
		"CREATE FUNCTION shared.strpos(name, text) RETURNS int LANGUAGE sql AS 'SELECT 1 / 0'")
	defer m.srv.Exec(t, "DROP SCHEMA shared CASCADE")
	m.role("app", fields{
		"renew_statements": "SELECT note(current_setting('lock_timeout') || ' ' || current_setting('synchronous_commit'))"})
	l := m.issue("app")
	must(t, l.renew(t.Context()))
	if got := m.srv.Column(t, "TABLE shared.noted"); !slices.Equal(got, []string{"7s local"}) {
		t.Errorf("got %q, want the operator's lock_timeout, and a commit that lasts", got)
	}
	inventory := &backend.InventoryRequest{Mount: l.intent.Request.Mount, Store: m.store, Mark: mark}
	must(t, m.engine.Spec().Inventory(t.Context(), inventory, func(backend.Item) error { return nil }))
	l.wantCleanDrop(t)
}

// As during a switchover, or while a managed server is short of storage.
func TestALeaseWaitsWhileMySQLIsReadOnly(t *testing.T) {
	m := newMount(t, "mariadb")
	m.connect(m.srv.Addr, nil)
	m.role("app", nil)
	l := m.issue("app")
	s := l.session()
	m.srv.Exec(t, "SET GLOBAL "+dbtest.ByFlavour("read_only", "super_read_only")+" = 1")
	defer m.srv.Exec(t, "SET GLOBAL read_only = 0")
	l.wantWaiting("read_only")
	awaitEnded(t, s)
	m.srv.Exec(t, "SET GLOBAL read_only = 0")
	must(t, l.destroyPatiently(t))
	l.wantLiving(false)
}
