//go:build integration

package database_test

import (
	"errors"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/periodic"
	"github.com/leasehold/leasehold/lessor/reconcile"
	"github.com/leasehold/leasehold/lessor/replica"
)

// failingOver is a mount whose connection has the manual's account, and leads through a proxy to a primary with a replica.
type failingOver struct {
	*statics
	replica *dbtest.Server
}

func newFailingOver(t *testing.T, kind string) *failingOver {
	pair := newReplicated(t, kind)
	s := &statics{t: t, kind: kind, engine: newEngine(t), srv: pair.srv, proxy: dbtest.StartProxy(t, pair.srv.Addr), a: "a", b: "b"}
	s.World = lessortest.NewWith(t, lessortest.Options{Backends: []backend.Backend{s.engine}})
	s.mount = s.Enable("db", "database", lease.MountConfig{})
	if kind == "postgres" {
		s.srv.Exec(t, "GRANT pg_signal_backend TO leasehold", "CREATE ROLE a LOGIN ADMIN leasehold", "CREATE ROLE b LOGIN ADMIN leasehold")
	} else {
		s.srv.Exec(t, "CREATE USER a, b", "GRANT SELECT ON test.* TO a, b")
		pair.replica.Exec(t, "SET GLOBAL read_only = 1")
	}
	s.write("config/main", s.connection(fields{"username": "leasehold", "password": "change-me-by-rotate-root",
		"username_template": "{{.Random}}x{{.Mark}}"}))
	s.write("roles/reader", fields{"db_name": "main", "creation_statements": creation[kind], "default_ttl": "1h"})
	f := &failingOver{s, pair.replica}
	f.revokeLease(f.lease("reader")) // so that the connection is watched
	f.checkServer()
	return f
}

// runChecks runs the task that checks SQL servers.
func (s *statics) runChecks() error {
	jobs := s.Router.Jobs()
	job := jobs[slices.IndexFunc(jobs, func(j *periodic.Job) bool { return j.Name == "check of SQL servers" })]
	_, err := job.Run(s.t.Context(), s.mount, func() error { return nil })
	return err
}

// differences returns the details of the problem database_differs; "" if there is none.
func (s *statics) differences() string {
	s.t.Helper()
	_, err := s.Reconciler.DifferencesJob().Run(s.t.Context(), s.mount, func() error { return nil })
	must(s.t, err)
	if all := errors.Join(s.Reconciler.Differences()...); all != nil {
		return all.Error()
	}
	return ""
}

// checkServer checks the server a minute later. If it goes through the proxy, it must send nothing that changes the server.
func (f *failingOver) checkServer() {
	f.t.Helper()
	f.Clock.Advance(time.Minute)
	before := f.proxy.Hits()
	f.proxy.Plant(dbtest.Fault{At: []string{"ALTER ", "DROP ", "REVOKE ", "KILL ", "pg_terminate_backend"}})
	defer f.proxy.Heal()
	must(f.t, f.runChecks())
	if f.proxy.Hits() > before {
		f.t.Error("a check has tried to change the server")
	}
}

// wantProblem checks the server, and fails unless the problem has all parts; without any, unless there is none.
func (f *failingOver) wantProblem(parts ...string) {
	f.t.Helper()
	f.checkServer()
	got := f.differences()
	if len(parts) == 0 && got != "" {
		f.t.Errorf("got the problem %q, want none", got)
	}
	for _, part := range parts {
		wantPart(f.t, got, part)
	}
}

// reconcile compares each difference with the kind of a wanted one, followed by " fixed" if it is.
func (f *failingOver) reconcile(fix bool, want ...string) *reconcile.Report {
	f.t.Helper()
	report, err := f.Reconciler.Reconcile(f.t.Context(), "", f.mount.Path, fix)
	must(f.t, err)

	var got []string
	for _, d := range report.Differences {
		got = append(got, string(d.Kind)+map[bool]string{true: " fixed"}[d.Fixed])
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		f.t.Errorf("got the differences %+v, want %q", report.Differences, want)
	}
	if len(report.Warnings) > 0 {
		f.t.Errorf("got the warnings %q, want none", report.Warnings)
	}
	return report
}

func (f *failingOver) restart() {
	must(f.t, f.srv.Stop())
	must(f.t, f.srv.Start())
}

// stopReplication returns when the replica has all changes so far, and gets no more.
func (f *failingOver) stopReplication() {
	last := f.lease("reader")
	(&login{name: last.username, password: last.password}).sessionAt(f.t, f.replica)
	if f.kind != "postgres" {
		f.replica.Exec(f.t, "STOP REPLICA", "RESET REPLICA ALL")
		return
	}
	f.replica.Exec(f.t, "ALTER SYSTEM SET primary_conninfo = ''", "SELECT pg_reload_conf()")
	eventually(f.t, "the end of replication", func() bool { return len(f.replica.Column(f.t, "SELECT pid FROM pg_stat_wal_receiver")) == 0 })
}

func (f *failingOver) promote() {
	f.replica.Exec(f.t, map[string]string{"postgres": "SELECT pg_promote()", "mariadb": "SET GLOBAL read_only = 0"}[f.kind])
}

// moveTo leaves the former server running, with the pool's connections.
func (f *failingOver) moveTo(srv *dbtest.Server) {
	f.srv = srv
	f.proxy.Redirect(srv.Addr)
}

const endedLoginsWork = "logins of ended leases work"

// wantEndedLoginFound checks a server that has a revoked login again. At PostgreSQL that must disable it, and at MySQL only report it.
func (f *failingOver) wantEndedLoginFound(l leased) {
	f.t.Helper()
	if f.kind == "postgres" {
		f.checkAndLockOut()
	} else {
		f.wantProblem(endedLoginsWork)
	}
	f.wantWorks(l.shown, f.kind != "postgres")
}

func TestAFailoverThatLosesChangesIsReportedAndRepairedOnRequest(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		t.Parallel() // it has its own servers
		f := newFailingOver(t, kind)
		first := f.srv
		living, revoked, revokedLater, old := f.lease("reader"), f.lease("reader"), f.lease("reader"), f.create(f.pair())
		f.after(10 * time.Minute)
		f.stopReplication()
		f.revokeLease(revoked)
		f.write("rotate-role/app", nil)
		lost := f.after(10 * time.Minute)

		f.moveTo(f.replica)
		f.wantProblem() // a replica may still catch up
		session := f.open(revoked.shown)
		f.promote()
		f.wantEndedLoginFound(revoked)
		wantPart(t, f.differences(), "write -f db/rotate-role/app")
		wantPart(t, f.creds().warnings, "the server refuses this password")
		f.reconcile(false, "ended_login", "refused_password")

		f.reconcile(true, "ended_login fixed", "refused_password")
		f.wantWorks(living.shown, true)
		f.wantWorks(revoked.shown, false)
		f.wantWorks(lost, false)
		if session() {
			t.Error("a session of the revoked login is left")
		}
		f.write("rotate-role/app", nil)
		f.wantWorks(f.creds(), true)
		f.wantWorks(old, false)
		f.wantProblem()

		// The first server is back, without a restart and without what has happened meanwhile.
		f.revokeLease(revokedLater)
		f.checkServer()
		f.moveTo(first)
		f.wantEndedLoginFound(revokedLater)
		f.reconcile(true, "ended_login fixed", "refused_password")
		f.wantWorks(revokedLater.shown, false)
	})
}

func TestNoIssuanceFailsAfterASwitchoverOfMySQL(t *testing.T) {
	t.Parallel() // it has its own servers
	f := newFailingOver(t, "mariadb")
	f.stopReplication()
	f.srv.Exec(t, "SET GLOBAL "+dbtest.ByFlavour("read_only", "super_read_only")+" = 1")
	f.promote()
	f.moveTo(f.replica)
	f.wantWorks(f.lease("reader").shown, true)
}

func TestAServerThatRefusesToIdentifyItselfIsComparedPeriodically(t *testing.T) {
	t.Parallel() // it has its own servers
	f := newFailingOver(t, "postgres")
	f.srv.Exec(t, "REVOKE EXECUTE ON FUNCTION pg_postmaster_start_time FROM PUBLIC")
	living, revoked := f.lease("reader"), f.lease("reader")
	f.stopReplication()
	f.revokeLease(revoked)
	f.wantProblem()
	f.wantProblem()

	f.promote()
	f.moveTo(f.replica)
	f.Clock.Advance(10 * time.Minute)
	f.wantEndedLoginFound(revoked)
	f.reconcile(true, "ended_login fixed")
	f.wantWorks(revoked.shown, false)
	f.wantWorks(living.shown, true)
}

func TestAFixAfterAFailoverBetweenTheHostsOfAURLGetsExpiriesBack(t *testing.T) {
	t.Parallel() // it has its own servers
	f := newFailingOver(t, "postgres")
	f.write("config/main", fields{"connection_url": "postgresql://{{username}}:{{password}}@" + f.srv.Addr + "," + f.replica.Addr + "/" +
		f.srv.Database + "?sslmode=disable&target_session_attrs=primary"})
	f.write("roles/kept", fields{"db_name": "main", "creation_statements": creation[f.kind],
		"revocation_statements": `ALTER ROLE "{{name}}" NOLOGIN`})
	renewed, kept, keptLater := f.lease("reader"), f.lease("kept"), f.lease("kept")
	f.revokeLease(kept)
	f.stopReplication()
	_, _, err := f.Lessor.Renew(t.Context(), replica.Progress{}, "", renewed.id, 5*time.Hour)
	must(t, err)
	must(t, f.replica.Stop()) // or the revocation would wait for it
	f.write("reset/main", nil)
	f.revokeLease(keptLater)
	const query = "SELECT concat_ws(' ', rolname, rolcanlogin, rolvaliduntil) FROM pg_roles WHERE rolname LIKE '%lh-%' ORDER BY 1"
	want := f.srv.Column(t, query)

	must(t, f.srv.Stop())
	must(t, f.replica.Start())
	f.promote()
	f.wantProblem("will expire before their leases")
	if slices.Equal(f.replica.Column(t, query), want) {
		t.Fatal("the replica has lost nothing, or a check has repaired it")
	}

	f.reconcile(true, "early_expiry fixed", "ended_login fixed")
	if got := f.replica.Column(t, query); !slices.Equal(got, want) {
		t.Errorf("the new primary has %q, want %q", got, want)
	}
	f.wantProblem()
}

func TestAFixUsesTheConnectionOfALoginsRole(t *testing.T) {
	t.Parallel() // it has its own servers
	f := newFailingOver(t, "postgres")
	f.write("config/first", f.connection(fields{"username": "leasehold", "password": "change-me-by-rotate-root"}))
	f.srv.Exec(t, "CREATE TABLE revoked ()", "GRANT SELECT ON revoked TO leasehold WITH GRANT OPTION")
	f.write("roles/reader", fields{"revocation_statements": "GRANT SELECT ON revoked TO PUBLIC"})
	l := f.lease("reader")
	f.stopReplication()
	f.revokeLease(l)
	f.promote()
	f.moveTo(f.replica)

	f.reconcile(true, "ended_login fixed")
	wantValue(t, f.srv.DB(t), "SELECT has_table_privilege('public', 'revoked', 'SELECT')", "true")
}

func TestAFailoverByANewURLReportsAnOverlapThatHasJustEnded(t *testing.T) {
	t.Parallel() // it has its own servers
	f := newFailingOver(t, "postgres")
	old := f.create(f.pair())
	f.after(10 * time.Minute)
	f.write("rotate-role/app", nil)
	f.stopReplication()
	current := f.after(10 * time.Minute)
	f.wantWorks(old, false)
	f.promote()
	f.srv = f.replica
	f.write("config/main", fields{"connection_url": f.srv.URL(f.srv.Addr), "password": "change-me-by-rotate-root", "force": true})
	f.wantProblem("the former password may work", "write -f db/rotate-role/app")
	f.wantWorks(old, true)

	f.write("rotate-role/app", nil)
	f.wantProblem()
	f.wantWorks(current, true)
	f.wantWorks(old, false)
}

func TestAnAccountThatMayNoLongerLogInFromTheNodesIsNoProblem(t *testing.T) {
	t.Parallel() // it has its own servers
	f := newFailingOver(t, "postgres")
	f.create(nil)
	f.after(10 * time.Minute)
	file := f.srv.Column(t, "SHOW hba_file")[0]
	rules, err := os.ReadFile(file)
	must(t, err)
	must(t, os.WriteFile(file, append([]byte("host all a all reject\n"), rules...), 0o600))
	f.restart()
	f.wantProblem()
	f.reconcile(false)
}

func TestALockedLoginOfAnIrrevocableLeaseIsNoProblemAtMySQL(t *testing.T) {
	t.Parallel() // it has its own servers
	f := newFailingOver(t, "mariadb")
	l := f.lease("reader")
	account := "'" + l.username + "'@'%'"
	f.srv.Exec(t, "CREATE DEFINER = "+account+" VIEW test.stock AS SELECT 1")
	_, err := f.RevokeLease(t.Context(), "", l.id, false)
	must(t, err)
	f.Settle()
	if got := f.Lease(l.id).Status; got != lease.Irrevocable {
		t.Fatalf("the lease is %s", got)
	}
	f.restart()
	f.wantProblem()
	f.reconcile(false)

	f.srv.Exec(t, "ALTER USER "+account+" ACCOUNT UNLOCK") // as a restore does
	f.restart()
	f.wantProblem(endedLoginsWork)
	f.reconcile(true, "irrevocable_login fixed")
	f.wantWorks(l.shown, false)
	f.wantProblem()

	// An account that was set up for an earlier release cannot see MariaDB's locks.
	if dbtest.ByFlavour(true, false) {
		f.srv.Exec(t, "REVOKE SELECT ON mysql.global_priv FROM leasehold")
		f.restart()
		f.wantProblem()
		wantPart(t, f.reconcile(false, "irrevocable_login").Differences[0].Text, "mysql.global_priv")
	}
}
