//go:build integration

package database_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/internal/lease"
)

// logsIn reports whether a server accepts a password and responds to a statement.
func logsIn(t testing.TB, srv *dbtest.Server, user, password string) bool {
	s, err := srv.Login(t.Context(), user, password)
	if err != nil {
		return false
	}
	defer s.Close()
	_, err = s.ExecContext(t.Context(), "SELECT 1")
	return err == nil
}

// advice sends a write that must succeed without warnings, and returns its advice.
func (m *mount) advice(path string, params map[string]any) string {
	m.t.Helper()
	resp, err := m.do(backend.Write, path, params)
	must(m.t, err)
	if resp == nil {
		return ""
	}
	if len(resp.Warnings) > 0 {
		m.t.Errorf("%s: got the warnings %q, which change the status", path, resp.Warnings)
	}
	return strings.Join(resp.Advice, "\n")
}

// rotateAmong rotates config/main of m in a namespace that has the other mounts too.
func (m *mount) rotateAmong(others ...*mount) error {
	req := m.request(backend.Write, "rotate-root/main", nil)
	req.Siblings = func(yield func(*lease.Mount, backend.Store) bool) {
		yield(req.Mount, m.store)
		for _, other := range others {
			yield(&lease.Mount{ID: "other", Path: "other/"}, other.store)
		}
	}
	_, err := m.engine.Handle(m.t.Context(), req)
	return err
}

// holds reports whether a password is anywhere in the stored form of config/main.
func (m *mount) holds(password string) bool {
	data, _, err := m.store.Get("config/main")
	must(m.t, err)
	return strings.Contains(string(data), password)
}

// at returns a mount with the role app, whose connection leads to an address of its server.
func at(t testing.TB, kind string, srv *dbtest.Server, addr, user, password string) *mount {
	m := mountBefore(t, kind, srv)
	m.connect(addr, map[string]any{"username": user, "password": password, "verify_connection": false})
	m.role("app", nil)
	return m
}

func TestRotationChangesTheAccountThatLoggedIn(t *testing.T) {
	m := newMount(t, "postgres")
	m.srv.Exec(t, `DROP ROLE IF EXISTS taker, taken_role`,
		`CREATE ROLE taken_role LOGIN CREATEROLE PASSWORD 'of-the-role'`, `CREATE ROLE taker LOGIN IN ROLE taken_role`)

	for _, test := range []struct{ option, setting, statements string }{
		{option: "&role=taken_role", setting: "RESET ALL"},
		{option: "&options=-c%20role%3Dtaken_role", setting: "RESET ALL", statements: `ALTER ROLE CURRENT_USER PASSWORD '{{password}}'`},
		{setting: "SET role = taken_role"},
		{option: "&user=taker", setting: "RESET ALL", statements: `ALTER ROLE "{{username}}" PASSWORD '{{password}}'`},
	} {
		m.srv.Exec(t, `ALTER ROLE taker PASSWORD 'first-password'`, "ALTER ROLE taker "+test.setting)
		name := "taker"
		if strings.Contains(test.option, "user=") {
			name = "taken_role"
		}
		m.connect("", map[string]any{"connection_url": m.srv.URL(m.srv.Addr) + test.option, "username": name,
			"password": "first-password", "root_rotation_statements": test.statements})

		m.write("rotate-root/main", nil)
		if !logsIn(t, m.srv, "taken_role", "of-the-role") {
			t.Errorf("%+v: the password of taken_role was changed", test)
		}
		if !logsIn(t, m.srv, "taker", m.stored().Password) {
			t.Errorf("%+v: the stored password is not that of taker", test)
		}
	}
}

func TestRotationLeavesAccountsOfOtherHostsAlone(t *testing.T) {
	m := newMount(t, "mariadb")
	m.srv.Exec(t, `CREATE USER IF NOT EXISTS twin@'10.%' IDENTIFIED BY 'first-password'`, `CREATE ROLE IF NOT EXISTS twins`)
	m.connect(m.srv.Addr, m.manager("twin", "first-password"))
	m.srv.Exec(t, `GRANT twins TO twin`, setDefaultRole("twins", "twin"))
	m.write("rotate-root/main", nil)
	got := hostsWith(t, m.srv, "twin", "first-password")
	if !slices.Equal(got, []string{"10.%"}) {
		t.Errorf("the old password is that of the hosts %q, want 10.%% alone", got)
	}
}

func TestConnectionsOfOneAccountShareItsRotation(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		t.Parallel()
		srv := server(t, kind)
		second := map[string]func(testing.TB) *dbtest.Server{"postgres": dbtest.StartPostgres, "mariadb": dbtest.StartMariaDB}[kind](t)
		m := at(t, kind, srv, srv.Addr, "shared", "first-password")
		alias := at(t, kind, srv, dbtest.StartProxy(t, srv.Addr).Addr, "shared", "first-password")
		guess := at(t, kind, srv, srv.Addr, "shared", "a-guess")
		namesake := at(t, kind, second, second.Addr, "shared", "first-password")
		colleague := at(t, kind, srv, srv.Addr, "shared_too", "first-password")
		foreign := at(t, kind, srv, srv.Addr, "shared", "first-password") // in another namespace
		m.manager("shared", "first-password")
		m.manager("shared_too", "first-password")
		namesake.manager("shared", "first-password")
		l := alias.issue("app")
		for range 5 { // more often than there are candidates
			must(t, m.rotateAmong(alias, guess, namesake, colleague))
			for name, other := range map[string]*mount{"guess": guess, "namesake": namesake, "colleague": colleague, "foreign": foreign} {
				if other.holds(m.stored().Password) {
					t.Fatalf("%s got the new password", name)
				}
			}
		}
		must(t, alias.rotateAmong(m))
		must(t, l.destroy(t.Context()))
		l.wantRefused()
		for _, each := range []*mount{m, alias, namesake, colleague} {
			each.write("reset/main", nil)
			each.lifeOfALogin()
		}

		// A rotation that stops after the change at the server has left the password with both.
		whole := m.store
		m.store = &failingStore{whole, 1}
		if m.rotateAmong(alias) == nil {
			t.Fatal("the rotation went through")
		}
		alias.lifeOfALogin()

		// If one of them cannot be given the password, the server keeps the old one.
		m.store, alias.store = whole, &failingStore{alias.store, 0}
		if m.rotateAmong(alias) == nil {
			t.Error("the rotation went through without the other connection")
		} else if !logsIn(t, srv, "shared", m.stored().Password) {
			t.Error("the password was changed without the other connection")
		}
	})
}

func TestRotationBehindPgBouncer(t *testing.T) {
	srv := server(t, "postgres")
	verifier := func() string {
		return srv.Column(t, `SELECT rolpassword FROM pg_authid WHERE rolname = 'bounced'`)[0]
	}
	const password = `it's a first password`
	srv.Exec(t, `DROP ROLE IF EXISTS bounced`, `CREATE ROLE bounced LOGIN CREATEROLE`, `GRANT pg_monitor TO bounced WITH ADMIN OPTION`)

	for _, test := range []struct {
		name     string
		verifier bool // the auth_file has a copy of the server's verifier
		settings []string
		direct   bool // the rotation goes through a connection beside PgBouncer
		want     string
	}{
		{name: "password in the file", want: "the old password was set again. A pooler"},
		{name: "verifier in the file", verifier: true, want: "the old password was set again"},
		{name: "no connection is used twice", settings: []string{"server_lifetime = 0"}, want: "the old password was set again"},
		{name: "another connection goes through it", direct: true, verifier: true, want: "connect other/config/main with the new"},
		{name: "it checks no passwords", settings: []string{"auth_type = trust"}, want: "a pooler accepts any password"},
	} {
		t.Run(test.name, func(t *testing.T) {
			srv.Exec(t, `ALTER ROLE bounced PASSWORD 'it''s a first password'`)
			users := map[string]string{"bounced": password}
			if test.verifier {
				users["bounced"] = verifier()
			}
			bouncer := dbtest.StartPgBouncer(t, srv, users, test.settings...)
			m := at(t, "postgres", srv, bouncer.Addr, "bounced", password)

			if test.direct {
				wantError(t, at(t, "postgres", srv, srv.Addr, "bounced", password).rotateAmong(m), lease.Upstream, test.want)
			} else {
				wantError(t, m.rotateAmong(), lease.Upstream, test.want)
			}
			c := m.stored()
			if c.Password != password {
				t.Error("the rotation has changed the stored password")
			}
			if len(c.Candidates) > 0 {
				t.Errorf("the rotation has left %d candidates, want none", len(c.Candidates))
			}
			if !logsIn(t, srv, "bounced", password) {
				t.Error("the old password no longer logs in")
			}

			must(t, bouncer.Restart(false)) // it has to log in at the server again
			m.lifeOfALogin()
		})
	}

	t.Run("it asks the server", func(t *testing.T) {
		srv.Exec(t, `ALTER ROLE bounced PASSWORD 'first-password'`)
		bouncer := dbtest.StartPgBouncer(t, srv, nil, "auth_user = root", "default_pool_size = 1")
		m := at(t, "postgres", srv, bouncer.Addr, "bounced", "first-password")

		m.store = &failingStore{m.store, 3} // a candidate, its confirmation, and a second candidate
		must(t, m.rotateAmong())
		if m.rotateAmong() == nil {
			t.Fatal("the second rotation went through")
		}
		if logsIn(t, srv, "bounced", m.stored().Password) {
			t.Fatal("the second rotation stopped before its change")
		}
		m.lifeOfALogin()
	})
}

func TestRotationToAPasswordThatDoesNotWorkIsTakenBack(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		m := newMount(t, kind)
		fields := m.manager("misled", "first-password")
		fields["root_rotation_statements"] = map[string]string{"postgres": `ALTER ROLE "{{name}}" PASSWORD 'x{{password}}'`,
			"mariadb": `ALTER USER '{{name}}' IDENTIFIED BY 'x{{password}}'`}[kind]
		m.connect(m.srv.Addr, fields)
		wantError(t, m.rotateAmong(), lease.Upstream, "connect with the new root password", "the old password was set again")
		if !logsIn(t, m.srv, "misled", "first-password") {
			t.Error("the account is locked out")
		}
	})
}

func TestRotationWhoseAnswerIsLost(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		srv := server(t, kind)
		proxy := dbtest.StartProxy(t, srv.Addr)
		m := at(t, kind, srv, proxy.Addr, "unanswered", "first-password")
		m.manager("unanswered", "first-password")
		proxy.Plant(dbtest.Fault{At: []string{"ALTER "}, After: true})
		saved := 0
		req := m.request(backend.Write, "rotate-root/main", nil)
		req.Snapshot = func(context.Context) error { saved++; return nil }
		_, err := m.engine.Handle(t.Context(), req)
		wantError(t, err, lease.Upstream, "both are kept")
		if saved != 1 {
			t.Errorf("%d snapshots were saved, want 1", saved)
		}
		proxy.Heal()
		m.lifeOfALogin()
	})
}

func TestRotatedPasswordIsKeptUntilAnotherHasWorked(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		srv := server(t, kind)
		m := at(t, kind, srv, srv.Addr, "provisioned", "first-password")
		m.manager("provisioned", "first-password")
		m.write("rotate-root/main", nil)
		rotated, url := m.stored().Password, srv.URL(srv.Addr)
		for _, params := range []map[string]any{
			{"password": "first-password"}, {"password": "a"}, {"password": "b"}, {"password": "c"}, {"password": ""},
			{"connection_url": strings.Replace(url, "{{password}}", "first-password", 1)},
		} {
			params["verify_connection"] = false
			if got := m.advice("config/main", params); !strings.Contains(got, "rotate-root generated is kept") {
				t.Errorf("%v: got the advice %q", params, got)
			}
			m.lifeOfALogin()
		}
		_, err := m.do(backend.Write, "config/main", map[string]any{"password": "first-password"})
		wantError(t, err, lease.Invalid, "leave the password out")

		// It is not sent to another server, and is back when the address is.
		m.connect("127.0.0.1:1", map[string]any{"username": "provisioned", "password": "first-password", "verify_connection": false})
		c := m.stored()
		if c.Password == rotated {
			t.Error("the rotated password is the password for another server")
		}
		if slices.Contains(c.Candidates, rotated) {
			t.Error("the rotated password is a candidate for another server")
		}
		m.write("config/main", map[string]any{"connection_url": url})
		m.lifeOfALogin()

		m.manager("provisioned", "reset-by-hand")
		m.write("config/main", map[string]any{"password": "reset-by-hand", "verify_connection": false})
		m.lifeOfALogin()
		m.write("config/main", map[string]any{"password": "reset-by-hand"})
		if m.holds(rotated) {
			t.Error("the rotated password is kept although another has worked")
		}
	})
}

// Only a creation that has sent nothing may say that it left nothing.
func TestCreationThatReachesNoServer(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		m, proxy := newProxiedMount(t, kind)
		for _, test := range []struct {
			fault dbtest.Fault
			want  bool
		}{{dbtest.Fault{At: []string{"CREATE "}, After: true}, false}, {dbtest.Fault{}, true}} {
			l, err := m.prepare("app")
			must(t, err)
			proxy.Plant(test.fault)
			if err := l.create(t.Context()); err == nil {
				t.Errorf("%+v: got no error", test.fault)
			} else if backend.IsNothingCreated(err) != test.want {
				t.Errorf("%+v: got %v, want it marked as having created nothing: %v", test.fault, err, test.want)
			}
			proxy.Heal()
			must(t, l.destroy(t.Context()))
		}
	})
}
