//go:build integration

package sql_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/mysql"
	"github.com/leasehold/leasehold/backend/engine/database/postgres"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/test/sim/target/sql"
)

func TestContractOfPostgres(t *testing.T) {
	t.Parallel()
	srv := dbtest.StartPostgres(t)
	runReal(t, srv, "p", func(s *subject) {
		s.dialect, s.url, s.postgres = postgres.Dialect{}, srv.URL(srv.Addr), true
		s.creation = `CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}'; GRANT pg_monitor TO "{{name}}"`
		s.rotation = `ALTER ROLE "{{name}}" PASSWORD '{{password}}'; GRANT pg_monitor TO "{{name}}"`
		s.disable = func(user string) { srv.Exec(s.t, `ALTER ROLE "`+user+`" NOLOGIN`) }
		s.giveObject = func(user string) {
			srv.Exec(s.t, "CREATE TABLE "+s.own+" ()", fmt.Sprintf(`ALTER TABLE %s OWNER TO "%s"`, s.own, user))
		}
		s.lockForBackup = func() func() { return hold(s.t, srv, "BEGIN; LOCK TABLE pg_authid IN SHARE MODE", "COMMIT") }
		s.waiting = func() int {
			return count(s.t, srv, "pg_stat_activity WHERE wait_event_type = 'Lock' AND usename = '"+s.own+"'")
		}
		srv.Exec(s.t,
			fmt.Sprintf("CREATE ROLE %s LOGIN CREATEROLE PASSWORD '%s' IN ROLE pg_signal_backend", s.own, sql.InitialPassword),
			fmt.Sprintf("CREATE ROLE %s LOGIN PASSWORD '%s'", s.static, static.Password),
			fmt.Sprintf("GRANT pg_monitor, %s TO %s WITH ADMIN OPTION", s.static, s.own))
	})
}

func TestContractOfMariaDBAndMySQL8(t *testing.T) {
	t.Parallel()
	srv := dbtest.StartMariaDB(t)
	for _, name := range dbtest.ByFlavour([]string{"mariadb", "mysql8"}, []string{"mysql8"}) {
		t.Run(name, func(t *testing.T) {
			addr := srv.Addr
			if name == "mysql8" {
				addr = dbtest.StartMySQL8(t, addr)
			}
			runReal(t, srv, name, func(s *subject) {
				s.dialect, s.url, s.twoPasswords = mysql.Dialect{}, srv.URL(addr), name == "mysql8"
				setUpMySQL(s, srv)
			})
		})
	}
}

func setUpMySQL(s *subject, srv *dbtest.Server) {
	grant := "GRANT SELECT ON " + srv.Database + ".* TO "
	s.creation = "CREATE USER '{{name}}'@'%' IDENTIFIED BY '{{password}}'; " + grant + "'{{name}}'@'%'"
	s.rotation = "ALTER USER '{{name}}'@'%' IDENTIFIED BY '{{password}}'; " + grant + "'{{name}}'@'%'"
	s.disable = func(user string) { srv.Exec(s.t, "ALTER USER '"+user+"'@'%' ACCOUNT LOCK") }
	s.giveObject = func(user string) {
		srv.Exec(s.t, fmt.Sprintf("CREATE DEFINER = '%s'@'%%' VIEW %s.%s AS SELECT 1", user, srv.Database, s.own))
	}
	s.lockForBackup = func() func() { return hold(s.t, srv, "FLUSH TABLES WITH READ LOCK", "UNLOCK TABLES") }
	s.waiting = func() int {
		return count(s.t, srv, "information_schema.PROCESSLIST WHERE STATE LIKE 'Waiting for % lock' AND USER = '"+s.own+"'")
	}
	s.retaining = "ALTER USER '{{name}}'@'%' IDENTIFIED BY '{{password}}' RETAIN CURRENT PASSWORD"
	srv.Exec(s.t,
		fmt.Sprintf("CREATE USER %s IDENTIFIED BY '%s', %s IDENTIFIED BY '%s'", s.own, sql.InitialPassword, s.static, static.Password),
		"GRANT CREATE USER, PROCESS, CONNECTION ADMIN, SHOW VIEW, TRIGGER, EVENT ON *.* TO "+s.own,
		"GRANT SELECT ON mysql.user TO "+s.own, "GRANT SELECT ON mysql.proc TO "+s.own, grant+s.own+" WITH GRANT OPTION", grant+s.static)
}

// runReal runs all cases at one server, each with accounts of its own, which setUp creates.
func runReal(t *testing.T, srv *dbtest.Server, prefix string, setUp func(*subject)) {
	for i, c := range slices.Concat(contract, beyondTheModel) {
		t.Run(c.name, func(t *testing.T) {
			s := realSubject(t, srv, fmt.Sprint(prefix, "_", i))
			setUp(s)
			c.run(t, s)
		})
	}
}

// beyondTheModel has the cases for which the model has nothing: objects, and an administrator who disables a login.
var beyondTheModel = []contractCase{
	{"with KeepOwner, a login that owns something is only disabled", keptOwner},
	{"a login that is disabled by hand keeps its session, and its state says so", disabledWithSession},
}

func disabledWithSession(t *testing.T, s *subject) {
	srv, l := s.open(), s.login("a")
	s.create(srv, l)
	s.wantLogin(l.Name, l.Secret, true)
	s.disable(l.Name)

	states, err := srv.LoginStates(t.Context(), s.mark, "", 10)
	must(t, err)

	if len(states) != 1 || !states[0].Connected {
		t.Errorf("got the states %+v, want one that is connected", states)
	}
}

func keptOwner(t *testing.T, s *subject) {
	srv, owner, other := s.open(), s.login("a"), s.login("b")
	s.create(srv, owner)
	s.create(srv, other)
	s.wantLogin(owner.Name, owner.Secret, true)
	s.giveObject(owner.Name)

	for _, name := range []string{owner.Name, other.Name} {
		drop := &dialect.Login{Name: name, KeepOwner: true}
		must(t, srv.Drop(t.Context(), drop))
		if isKept := drop.Kept != ""; isKept != (name == owner.Name) {
			t.Errorf("the reason to keep %s is %q, want one only for the owner", name, drop.Kept)
		}
	}

	s.wantLogin(owner.Name, owner.Secret, false)
	s.wantSessions(owner.Name, 0)
	left, err := srv.Names(t.Context(), s.mark, "", 10)
	must(t, err)
	if want := []string{owner.Name}; !slices.Equal(left, want) {
		t.Errorf("the server has %q, want %q", left, want)
	}
}

func realSubject(t *testing.T, srv *dbtest.Server, id string) *subject {
	opened := map[string][]*dbtest.Session{}

	return &subject{
		t: t, dialer: dialtest.New(t), own: "own_" + id, static: "static_" + id, mark: "lh-" + id + "-",
		logIn: func(user, password string) bool {
			session, err := srv.Login(t.Context(), user, password)
			if err == nil {
				opened[user] = append(opened[user], session)
				t.Cleanup(func() { session.Close() })
			}
			return err == nil
		},
		sessions: func(user string) (open int) {
			for _, session := range opened[user] {
				if session.PingContext(t.Context()) == nil {
					open++
				}
			}
			return open
		},
		restart: func() {
			must(t, srv.Stop())
			must(t, srv.Start())
		},
	}
}

// hold takes a lock as root, until the result is called or the test ends.
func hold(t *testing.T, srv *dbtest.Server, lock, unlock string) func() {
	conn, err := srv.DB(t).Conn(t.Context())
	must(t, err)
	_, err = conn.ExecContext(t.Context(), lock)
	must(t, err)
	release := sync.OnceFunc(func() {
		defer conn.Close()
		_, err := conn.ExecContext(context.Background(), unlock)
		must(t, err)
	})
	t.Cleanup(release)
	return release
}

func count(t *testing.T, srv *dbtest.Server, from string) (n int) {
	must(t, srv.DB(t).QueryRow("SELECT count(*) FROM "+from).Scan(&n))
	return n
}
