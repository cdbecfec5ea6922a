//go:build integration

package database_test

import (
	"os"
	"slices"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/periodic"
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
	f.repair()
	f.repair()
	return f
}

// repair runs a round a minute later.
func (f *failingOver) repair() {
	f.t.Helper()
	f.Clock.Advance(time.Minute)
	jobs := f.Router.Jobs()
	job := jobs[slices.IndexFunc(jobs, func(j *periodic.Job) bool { return j.Name == "repair after a failover" })]
	_, err := job.Run(f.t.Context(), f.mount, func() error { return nil })
	must(f.t, err)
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

func TestAFailoverThatLosesChangesIsRepaired(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		t.Parallel() // it has its own servers
		f := newFailingOver(t, kind)
		first := f.srv
		living, revoked, revokedLater, old := f.lease("reader"), f.lease("reader"), f.lease("reader"), f.create(f.pair())
		f.after(10 * time.Minute)
		f.stopReplication()
		f.revokeLease(revoked)
		f.write("rotate-role/app", nil)
		current := f.after(10 * time.Minute)

		f.moveTo(f.replica)
		f.repair() // not at a replica
		f.wantWorks(old, true)
		f.wantWorks(current, false)
		sessions := []func() bool{f.open(revoked.shown), f.open(old)}
		f.promote()
		f.repair()
		f.wantWorks(living.shown, true)
		f.wantWorks(revoked.shown, false)
		f.wantWorks(current, true)
		f.wantWorks(old, false)
		if sessions[0]() || sessions[1]() {
			t.Error("a session of the revoked login or the former account is left")
		}

		f.revokeLease(revokedLater)
		f.repair()
		f.moveTo(first)
		f.wantWorks(revokedLater.shown, true)
		f.repair()
		f.wantWorks(revokedLater.shown, false)

		f.proxy.Plant(dbtest.Fault{At: []string{"ALTER "}})
		for _, srv := range []*dbtest.Server{f.replica, first, f.replica, first} { // as a load balancer does
			f.moveTo(srv)
			f.repair()
		}
		if f.proxy.Hits() > 0 {
			t.Error("an account was changed at a server that had been repaired")
		}
		f.proxy.Heal()

		f.setByHand(current.username, "as-after-a-crash")
		must(t, first.Stop())
		must(t, first.Start())
		f.repair()
		f.wantWorks(current, true)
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

func TestAServerThatRefusesToIdentifyItselfIsRepairedPeriodically(t *testing.T) {
	t.Parallel() // it has its own servers
	f := newFailingOver(t, "postgres")
	f.srv.Exec(t, "REVOKE EXECUTE ON FUNCTION pg_postmaster_start_time FROM PUBLIC")
	living, revoked := f.lease("reader"), f.lease("reader")
	f.stopReplication()
	f.revokeLease(revoked)
	f.repair()
	f.repair()

	f.promote()
	f.moveTo(f.replica)
	f.wantWorks(revoked.shown, true)
	f.Clock.Advance(10 * time.Minute)
	f.repair()
	f.wantWorks(revoked.shown, false)
	f.wantWorks(living.shown, true)
}

func TestAFailoverBetweenTheHostsOfAURLGetsExpiriesBack(t *testing.T) {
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
	if slices.Equal(f.replica.Column(t, query), want) {
		t.Fatal("the replica has lost nothing")
	}
	f.repair()
	if got := f.replica.Column(t, query); !slices.Equal(got, want) {
		t.Errorf("the new primary has %q, want %q", got, want)
	}

	f.write("roles/kept", fields{"revocation_statements": ""})
	f.repair()
	if got := f.replica.Column(t, query); !slices.Equal(got, want) {
		t.Errorf("without the statements that kept two logins, the server has %q, want %q", got, want)
	}
}

func TestAFailoverByANewURLEndsALostOverlap(t *testing.T) {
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
	for range 3 {
		f.repair()
	}
	f.wantWorks(current, true)
	f.wantWorks(old, false)
}

func TestALostRotationOfAnAccountForOtherHostsIsRepaired(t *testing.T) {
	t.Parallel() // it has its own servers
	f := newFailingOver(t, "postgres")
	old := f.create(nil)
	f.after(10 * time.Minute)
	file := f.srv.Column(t, "SHOW hba_file")[0]
	rules, err := os.ReadFile(file)
	must(t, err)
	restartWith := func(first string) {
		must(t, os.WriteFile(file, append([]byte(first), rules...), 0o600))
		must(t, f.srv.Stop())
		must(t, f.srv.Start())
	}
	const notFromHere = "host all a all reject\n"
	restartWith(notFromHere)
	f.repair()
	f.write("rotate-role/app", nil)
	f.setByHand(old.username, old.password) // as a failover does
	restartWith(notFromHere)
	f.repair()
	f.repair()
	current := f.creds()
	restartWith("") // to log in as the application's hosts can
	f.wantWorks(current, true)
	f.wantWorks(old, false)
}
