//go:build integration

package database_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/reconcile"
)

func wantKeptUsers(t *testing.T, report *reconcile.Report, want ...string) {
	t.Helper()
	slices.Sort(want)
	if !slices.Equal(report.Kept, want) {
		t.Errorf("kept users = %q, want %q", report.Kept, want)
	}
	if report.KeptCount != len(want) {
		t.Errorf("count of kept users = %d, want %d", report.KeptCount, len(want))
	}
	if report.Orphaned != report.Destroyed {
		t.Errorf("%d of %d orphans were destroyed, want all: %+v", report.Destroyed, report.Orphaned, report)
	}
}

func TestAFixDeletesNoDataThatAFailoverHasBroughtBack(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		t.Parallel() // it has its own servers
		f := newFailingOver(t, kind)
		owner, plain := f.lease("reader"), f.lease("reader")

		data, nextStep := "SELECT * FROM stock", "REASSIGN OWNED BY"
		if kind == "postgres" {
			f.srv.Exec(t, "CREATE TABLE stock ()", `ALTER TABLE stock OWNER TO "`+owner.username+`"`)
			f.write("roles/reader", fields{"revocation_statements": `DROP OWNED BY "{{name}}"; DROP ROLE "{{name}}"`})
		} else {
			nextStep = "another DEFINER"
			f.srv.Exec(t, "CREATE DEFINER = '"+owner.username+"'@'%' VIEW test.stock AS SELECT 1", "GRANT DROP ON test.* TO leasehold")
			f.write("reset/main", nil)
			f.write("roles/reader", fields{"revocation_statements": "DROP VIEW IF EXISTS test.stock; DROP USER '{{name}}'@'%'"})
		}
		f.stopReplication()
		if kind == "postgres" {
			f.srv.Exec(t, "DROP TABLE stock") // only at the old primary, where it would keep its owner
		}
		f.revokeLease(owner)
		f.revokeLease(plain)
		f.promote()
		f.moveTo(f.replica)
		session := f.open(owner.shown)

		// The statements of MariaDB's role would drop the view at the end of any user.
		if kind == "mariadb" {
			f.write("roles/reader", fields{"revocation_statements": "DROP USER '{{name}}'@'%'"})
		}

		report := f.reconcile(true, "ended_login fixed", "ended_login fixed")
		wantKeptUsers(t, report, owner.username)
		for _, d := range report.Differences {
			if strings.Contains(d.Text, nextStep) != (d.Account == owner.username) {
				t.Errorf("got %+v, want %q only for the owner", d, nextStep)
			}
		}
		f.srv.Exec(t, data)
		f.wantWorks(owner.shown, false)
		if session() {
			t.Error("the owner's session is left")
		}
		if len(living(t, kind, f.srv, plain.username)) > 0 {
			t.Error("the other user is left")
		}

		f.wantProblem()
		f.Clock.Advance(5 * time.Minute)
		wantKeptUsers(t, f.reconcile(true), owner.username)
		f.srv.Exec(t, data)
	})
}

func TestTheStepThatAFixNamesRemovesAKeptUser(t *testing.T) {
	t.Parallel() // it has its own servers
	f := newFailingOver(t, "postgres")
	f.srv.Exec(t, "CREATE ROLE heir", "GRANT ALL ON SCHEMA public TO leasehold WITH GRANT OPTION")
	f.write("roles/reader", fields{"creation_statements": createLogin + `; GRANT ALL ON SCHEMA public TO "{{name}}"`,
		"revocation_statements": `DROP OWNED BY "{{name}}"; DROP ROLE "{{name}}"`})
	l := f.lease("reader")
	f.srv.Exec(t, `SET ROLE "`+l.username+`"; CREATE TABLE stock (); RESET ROLE`)
	f.stopReplication()
	f.srv.Exec(t, "DROP TABLE stock") // only at the old primary, where it would keep its owner
	f.revokeLease(l)
	f.promote()
	f.moveTo(f.replica)

	_, step, _ := strings.Cut(f.reconcile(true, "ended_login fixed").Differences[0].Text, "anything: ")
	f.srv.Exec(t, strings.ReplaceAll(step, "NEW_OWNER", "heir"))
	wantValue(t, f.srv.DB(t), "SELECT tableowner FROM pg_tables WHERE tablename = 'stock'", "heir")
	wantKeptUsers(t, f.reconcile(false))
}

// No user owns a database in MySQL, so only the statements show that it has one.
func TestAFixRunsNoStatementThatDropsADatabase(t *testing.T) {
	t.Parallel() // it has its own servers
	f := newFailingOver(t, "mariadb")
	l := f.lease("reader")
	f.srv.Exec(t, "CREATE DATABASE `"+l.username+"`", "GRANT DROP ON *.* TO leasehold")
	f.write("reset/main", nil)
	f.write("roles/reader", fields{"revocation_statements": "DROP DATABASE IF EXISTS `{{name}}`; DROP USER '{{name}}'@'%'"})
	f.stopReplication()
	f.revokeLease(l)
	f.promote()
	f.moveTo(f.replica)

	wantKeptUsers(t, f.reconcile(true, "ended_login fixed"), l.username)
	f.wantWorks(l.shown, false)
	f.srv.Exec(t, "SHOW CREATE DATABASE `"+l.username+"`")
}

func TestAnOrphanThatOwnsATableIsOnlyDisabled(t *testing.T) {
	t.Parallel() // it has its own servers
	f := newFailingOver(t, "postgres")
	orphan := shown{username: f.lease("reader").username + "-lost", password: firstPassword}
	f.srv.Exec(t, `CREATE ROLE "`+orphan.username+`" LOGIN PASSWORD '`+orphan.password+`' ADMIN leasehold`,
		"CREATE TABLE stock ()", `ALTER TABLE stock OWNER TO "`+orphan.username+`"`)
	f.reconcile(true)
	f.Clock.Advance(5 * time.Minute)

	report, err := f.Reconciler.Reconcile(t.Context(), "", f.mount.Path, true)
	must(t, err)
	wantKeptUsers(t, report, orphan.username)
	wantPart(t, strings.Join(report.Warnings, "\n"), "it owns table public.stock in database postgres")
	f.wantWorks(orphan, false)
	wantKeptUsers(t, f.reconcile(true), orphan.username)
}

// Inside the procedure, the process list shows its definer in place of the caller.
func TestACallOfAProcedureIsNoSessionOfItsLockedDefiner(t *testing.T) {
	for _, host := range []string{"%", "127.0.0.1"} {
		t.Run(host, func(t *testing.T) {
			t.Parallel() // it has its own servers
			f := newFailingOver(t, "mariadb")
			f.write("roles/reader", fields{"creation_statements": strings.ReplaceAll(creation[f.kind], "%", host)})
			l := f.lease("reader")
			account := "'" + l.username + "'@'" + host + "'"
			f.srv.Exec(t, "GRANT EXECUTE ON test.* TO "+account, "CREATE DEFINER = "+account+" PROCEDURE test.report() DO SLEEP(600)")
			_, err := f.RevokeLease(t.Context(), "", l.id, false)
			must(t, err)
			f.Settle()
			f.restart()

			go f.srv.DB(t).ExecContext(t.Context(), "CALL test.report()")
			eventually(t, "the call", func() bool {
				return len(f.srv.Column(t, "SELECT ID FROM information_schema.PROCESSLIST WHERE STATE = 'User sleep'")) > 0
			})
			f.wantProblem()
			f.reconcile(false)
		})
	}
}

func TestADisabledStaticAccountBehindPgBouncerIsNoProblem(t *testing.T) {
	t.Parallel() // it has its own servers
	f := newFailingOver(t, "postgres")
	pooler := dbtest.StartPgBouncer(t, f.srv, nil, "auth_user = "+f.srv.User, "server_login_retry = 1")
	f.write("config/main", fields{"connection_url": f.srv.URL(pooler.Addr), "password": "change-me-by-rotate-root", "force": true})
	f.create(nil)
	f.after(10 * time.Minute)

	f.srv.Exec(t, "ALTER ROLE "+f.a+" NOLOGIN")
	f.restart()
	eventually(t, "a check that succeeds", func() bool {
		f.Clock.Advance(time.Minute)
		return f.runChecks() == nil && len(f.srv.Column(t, "SELECT 1 FROM pg_stat_activity WHERE usename = 'leasehold'")) > 0
	})

	// One more attempt may follow the first check that reaches the server.
	f.wantProblem()
	attempts := strings.Count(pooler.Log(), "/"+f.a+"@")
	for range 3 {
		f.wantProblem()
	}
	if now := strings.Count(pooler.Log(), "/"+f.a+"@"); now != attempts {
		t.Errorf("the pooler has logged the account %d more times, want no further attempt", now-attempts)
	}
	f.reconcile(false)
}

func TestADisabledOrphanWithASessionAtAReplicaIsNotKept(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		t.Parallel() // it has its own servers
		f := newFailingOver(t, kind)
		f.write("config/main", fields{"replicas": f.replica.Addr})

		name := f.lease("reader").username + "-lost"
		create := `CREATE ROLE "` + name + `" LOGIN PASSWORD '` + firstPassword + `' ADMIN leasehold`
		disable := `ALTER ROLE "` + name + `" NOLOGIN`
		if kind == "mariadb" {
			name = "'" + name[6:] + "'"
			create = "GRANT SELECT ON test.* TO " + name
			disable = "ALTER USER " + name + " ACCOUNT LOCK"
			f.srv.Exec(t, "CREATE USER "+name+" IDENTIFIED BY '"+firstPassword+"'")
		}
		f.srv.Exec(t, create)
		session := (&login{name: strings.Trim(name, "'"), password: firstPassword}).sessionAt(t, f.replica)
		f.srv.Exec(t, disable)

		f.reconcile(true)
		f.Clock.Advance(5 * time.Minute)
		wantKeptUsers(t, f.reconcile(true))
		awaitEnded(t, session)
	})
}

func TestAFixReportsAUserThatItsRoleKeepsAsKept(t *testing.T) {
	t.Parallel() // it has its own servers
	f := newFailingOver(t, "postgres")
	f.write("roles/reader", fields{"revocation_statements": `ALTER ROLE "{{name}}" NOLOGIN`})
	l := f.lease("reader")
	f.revokeLease(l)

	f.srv.Exec(t, `ALTER ROLE "`+l.username+`" LOGIN`) // as a restore does
	wantKeptUsers(t, f.reconcile(true, "ended_login fixed"), l.username)
	wantKeptUsers(t, f.reconcile(true), l.username)
}

func TestAKeptDefinerIsNoProblemAlsoIfLocksAreHidden(t *testing.T) {
	t.Parallel() // it has its own servers
	f := newFailingOver(t, "mariadb")
	l := f.lease("reader")
	f.srv.Exec(t, "CREATE DEFINER = '"+l.username+"'@'%' VIEW test.stock AS SELECT 1")
	if dbtest.ByFlavour(true, false) {
		f.srv.Exec(t, "REVOKE SELECT ON mysql.global_priv FROM leasehold")
	}
	f.stopReplication()
	f.srv.Exec(t, "DROP VIEW test.stock")
	f.write("reset/main", nil)
	f.revokeLease(l)
	f.promote()
	f.moveTo(f.replica)

	wantKeptUsers(t, f.reconcile(true, "ended_login fixed"), l.username)
	f.wantWorks(l.shown, false)
	f.wantProblem()
}

func TestAStaticAccountThatIsDisabledRightAfterItsRotationIsNoProblem(t *testing.T) {
	t.Parallel() // it has its own servers
	f := newFailingOver(t, "postgres")
	f.create(nil)
	f.srv.Exec(t, "ALTER ROLE "+f.a+" NOLOGIN")
	f.restart()
	f.checkServer()

	f.Clock.Advance(10 * time.Minute)
	must(t, f.work())
	f.wantProblem()
	f.reconcile(false)
}

// A comparison does not know the role of a forced lease, and so not the owner that it names.
func TestTheTablesOfAForcedLeaseGoToNobody(t *testing.T) {
	t.Parallel() // it has its own servers
	f := newFailingOver(t, "postgres")
	f.srv.Exec(t, "CREATE ROLE writers ADMIN leasehold", "GRANT CREATE ON SCHEMA public TO writers")
	f.write("roles/reader", fields{"creation_statements": createLogin + "IN ROLE writers"})
	l := f.lease("reader")
	f.srv.Exec(t, "CREATE TABLE stock ()", `ALTER TABLE stock OWNER TO "`+l.username+`"`)
	f.stopReplication()

	stop := f.Lead()
	_, err := f.Lessor.RevokePrefix(t.Context(), "", l.id, lessor.PrefixOptions{Force: true, Sync: true})
	stop()
	must(t, err)
	f.promote()
	f.moveTo(f.replica)
	f.reconcile(true)
	f.Clock.Advance(5 * time.Minute)

	report, err := f.Reconciler.Reconcile(t.Context(), "", f.mount.Path, true)
	must(t, err)
	wantKeptUsers(t, report, l.username)
	wantValue(t, f.srv.DB(t), "SELECT tableowner FROM pg_tables WHERE tablename = 'stock'", l.username)
}

func TestAReplicaThatCannotBeAskedGivesNoAllClear(t *testing.T) {
	t.Parallel() // it has its own servers
	f := newFailingOver(t, "postgres")
	proxy := dbtest.StartProxy(t, f.replica.Addr)
	f.write("config/main", fields{"replicas": proxy.Addr})
	name := f.lease("reader").username + "-lost"
	f.srv.Exec(t, `CREATE ROLE "`+name+`" NOLOGIN ADMIN leasehold`)

	proxy.Plant(dbtest.Fault{At: []string{"pg_stat_activity"}})
	report, err := f.Reconciler.Reconcile(t.Context(), "", f.mount.Path, true)
	if err == nil || !strings.Contains(err.Error(), "replica "+proxy.Addr) {
		t.Errorf("got %+v and %v, want an error that names the replica", report, err)
	} else if report.KeptCount > 0 {
		t.Errorf("count of kept users = %d, want 0: %+v", report.KeptCount, report)
	}

	proxy.Heal()
	wantKeptUsers(t, f.reconcile(true), name)
}
