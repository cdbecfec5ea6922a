//go:build integration

package database_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

// abandon cancels a call as soon as it hangs at the proxy, and returns its error.
func abandon(t *testing.T, proxy *dbtest.Proxy, call func(context.Context) error) (err error) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	before, done := proxy.Hangs(), make(chan error, 1)
	go func() { done <- call(ctx) }()
	eventually(t, "the call hangs", func() bool { return proxy.Hangs() > before || len(done) > 0 })
	cancel()
	eventually(t, "the canceled call returns", func() bool { return len(done) > 0 })
	return <-done
}

// A server that hangs delays only its own callers, and an abandoned call leaves nothing behind.
func TestHangingServerLeaksNothing(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		srv := server(t, kind)
		before := goleak.IgnoreCurrent()
		t.Run("calls", func(t *testing.T) { // a subtest, so that its clean-up runs before the count
			m := mountBefore(t, kind, srv)
			proxy := dbtest.StartProxy(t, srv.Addr)
			m.connect(proxy.Addr, nil)
			m.role("app", nil)
			l := m.issue("app")

			for _, at := range [][]string{nil, faultSteps[kind].half} { // at the first step, and in the middle of the work
				proxy.Plant(dbtest.Fault{At: at, Hang: true})
				if abandon(t, proxy, l.destroy) == nil {
					t.Error("a destruction at a hanging server has succeeded")
				}

				// This call may not get as far as the proxy's fault: it waits for the lock that the abandoned one holds.
				ctx, cancel := context.WithTimeout(t.Context(), 150*time.Millisecond)
				if l.create(ctx) == nil {
					t.Error("a creation at a hanging server has succeeded")
				}
				cancel()
				proxy.Heal()
			}

			must(t, l.destroy(t.Context()))

			m.engine.Close()
			if err := l.create(t.Context()); err == nil {
				t.Error("a closed engine still makes logins")
			}
		})
		goleak.VerifyNone(t, before)
	})
}

// What could not be destroyed while the server was down is destroyed when it is back.
func TestServerStopsAndComesBack(t *testing.T) {
	for kind, start := range map[string]func(testing.TB) *dbtest.Server{
		"postgres": dbtest.StartPostgres, "mariadb": dbtest.StartMariaDB,
	} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			m := mountBefore(t, kind, start(t))
			m.connect(m.srv.Addr, nil)
			m.role("app", nil)
			l, other := m.issue("app"), m.issue("app")

			must(t, m.srv.Stop())
			err := l.destroy(t.Context())
			if err == nil || backend.IsPermanent(err) {
				t.Errorf("destroy while the server is away: got %v, want an error that is tried again", err)
			}
			wantError(t, other.renew(t.Context()), lease.Upstream, "no connection to the database")

			must(t, m.srv.Start())
			for range 2 { // no call may fail because of connections from before the restart
				must(t, l.destroy(t.Context()))
				must(t, other.renew(t.Context()))
			}
			l.wantLiving(false)
			other.session()
			must(t, other.destroy(t.Context()))
		})
	}
}

// A pool belongs to one version of the connection: it is closed by a change, a reset and an idle time-out, while calls in
// progress continue.
func TestPoolsAreClosed(t *testing.T) {
	m := newMount(t, "postgres")
	m.role("app", nil)

	ours := 0
	open := func() int {
		got := m.srv.Column(t, "SELECT pid FROM pg_stat_activity WHERE application_name = 'pool-of-"+fmt.Sprint(ours)+"'")
		return len(got)
	}
	connect := func() {
		ours++
		url := m.srv.URL(m.srv.Addr) + "&application_name=pool-of-" + fmt.Sprint(ours)
		m.connect("", map[string]any{"connection_url": url})
	}
	wait := func(want int, what string) {
		t.Helper()
		eventually(t, fmt.Sprintf("%d connections after %s", want, what), func() bool { return open() == want })
	}

	for _, test := range []struct {
		what  string
		idle  time.Duration
		close func()
	}{
		{"a change of the connection", time.Hour, func() { m.write("config/main", map[string]any{"max_open_connections": 2}) }},
		{"a reset", time.Hour, func() { m.write("reset/main", nil) }},
		{"idleness", time.Second, func() {}},
		{"a deletion", time.Hour, func() { m.do(backend.Delete, "config/main", nil) }},
		{"the end of the engine", time.Hour, func() { m.engine.Close() }},
	} {
		m.engine = database.New(database.Options{Dialer: dialtest.New(t), IdleAfter: test.idle})
		connect()
		must(t, m.issue("app").destroy(t.Context()))
		if test.idle == time.Hour { // the server may still list the connection that tested the settings
			wait(1, "a call before "+test.what)
		}

		test.close()
		wait(0, test.what)
		m.engine.Close()
	}
}

// A call in progress continues when its connection is changed, and its pool is closed after it.
func TestCallsOutliveAChange(t *testing.T) {
	m := newMount(t, "postgres")
	url := m.srv.URL(m.srv.Addr) + "&application_name=outlived"
	m.connect("", map[string]any{"connection_url": url})
	m.role("app", map[string]any{"creation_statements": creation["postgres"] + "; SELECT pg_advisory_xact_lock(7)"})

	blocker, err := m.srv.DB(t).Begin()
	must(t, err)
	defer blocker.Rollback()
	_, err = blocker.Exec("SELECT pg_advisory_xact_lock(7)")
	must(t, err)

	l, err := m.prepare("app")
	must(t, err)
	done := make(chan error, 1)
	go func() { done <- l.create(t.Context()) }()
	const ours = "SELECT pid FROM pg_stat_activity WHERE application_name = 'outlived'"
	eventually(t, "the call waits", func() bool { return len(m.srv.Column(t, ours+" AND wait_event = 'advisory'")) > 0 })

	m.write("reset/main", nil)
	must(t, blocker.Rollback())
	must(t, <-done)
	eventually(t, "the connection of the call is closed", func() bool { return len(m.srv.Column(t, ours)) == 0 })
	must(t, l.destroy(t.Context()))
}

// If a connection is deleted while its logins are leased, the error asks to write it again; it must lead to the same kind of
// server.
func TestConnectionIsGone(t *testing.T) {
	m := newMount(t, "postgres")
	m.connect(m.srv.Addr, nil)
	m.role("app", nil)
	l := m.issue("app")
	if _, err := m.do(backend.Delete, "config/main", nil); err != nil {
		t.Fatal(err)
	}
	err := l.destroy(t.Context())
	switch {
	case err == nil:
		t.Error("destroy without the connection: got no error")
	case backend.IsPermanent(err):
		t.Errorf("got %v, want an error that is tried again", err)
	case !strings.Contains(err.Error(), "write config/main again"):
		t.Errorf("got %v, want an error that says what to do", err)
	}
	m.write("config/main",
		map[string]any{"plugin_name": "mysql-database-plugin", "connection_url": "u:p@tcp(h)/", "verify_connection": "false"})
	if err = l.destroy(t.Context()); err == nil || !backend.IsPermanent(err) {
		t.Errorf("another kind of server: got %v, want a permanent error", err)
	}
	if _, err := m.do(backend.Delete, "config/main", nil); err != nil {
		t.Fatal(err)
	}
	m.connect(m.srv.Addr, nil)
	must(t, l.destroy(t.Context()))

	l = m.issue("app")
	if _, err := m.do(backend.Delete, "roles/app", nil); err != nil {
		t.Fatal(err)
	}
	wantError(t, l.renew(t.Context()), 0, `could not find role with name "app"`)
	must(t, l.destroy(t.Context()))
}

// Errors are short and contain no password, whatever the server responds (T12, no secrets in errors).
func TestT12_ErrorsShowNoSecrets(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		m := newMount(t, kind)
		m.connect(m.srv.Addr, nil)
		first, _, _ := strings.Cut(creation[kind], ";")
		// The password is in the part of the statement that the server quotes.
		m.role("app", map[string]any{"creation_statements": first + `; {{password}} "` + strings.Repeat("long ", 100) + `"`})

		var messages []string
		for range 3 {
			l, err := m.prepare("app")
			must(t, err)
			err = l.create(t.Context())
			var e *lease.Error
			if !errors.As(err, &e) || e.Err == nil {
				t.Fatalf("got %v, want a lease.Error with a cause", err)
			}
			if len(e.Err.Error()) > backend.MaxErrorText {
				t.Fatalf("got %v, want a cause of %d bytes at most", err, backend.MaxErrorText)
			}
			if strings.Contains(e.Message, "long") {
				t.Errorf("the caller is shown the server's words: %s", e.Message)
			}
			messages = append(messages, e.Err.Error())
			must(t, l.destroy(t.Context()))
		}

		// MariaDB quotes 80 characters of a statement from the error on, and so only a part of the password.
		if kind == "mariadb" {
			m.role("app", map[string]any{"creation_statements": first + "; wrong_" + strings.Repeat("x", 52) + ` '{{password}}'`})
			l, err := m.prepare("app")
			must(t, err)
			if err = l.create(t.Context()); err == nil || !strings.Contains(err.Error(), "xxx '[reda") {
				t.Errorf("the part of a password: got %v, want it redacted", err)
			}
			must(t, l.destroy(t.Context()))
		}

		if messages[0] != messages[1] || messages[0] != messages[2] {
			t.Errorf("got %q, which differ by what must be a password", messages)
		}
		if !strings.Contains(messages[0], "[redacted]") {
			t.Errorf("got %q, want a redacted password in them", messages)
		}
	})
}

// With SCRAM the server gets the verifier instead of the password, so its log does not contain the password.
func TestScramKeepsPasswordsOutOfTheLog(t *testing.T) {
	m := newMount(t, "postgres")
	m.connect(m.srv.Addr, map[string]any{"password_authentication": "scram-sha-256"})
	m.role("app", nil)

	l := m.issue("app")
	l.session()
	must(t, l.create(t.Context()))
	l.session()

	log := m.srv.Log()
	if !strings.Contains(log, l.name) {
		t.Errorf("the log does not show the login %s", l.name)
	}
	if strings.Contains(log, l.password) {
		t.Error("the log shows the login's password")
	}
	must(t, l.destroy(t.Context()))

	m.connect(m.srv.Addr, m.manager("scrammed", "first-password"))
	m.write("rotate-root/main", nil)
	if strings.Contains(m.srv.Log(), m.stored().Password) {
		t.Error("the log shows the rotated password of the account")
	}

	m.write("config/main", map[string]any{"password_authentication": "plain"})
	l = m.issue("app")
	if !strings.Contains(m.srv.Log(), l.password) {
		t.Error("the log does not even show a plain password: this test proves nothing")
	}
	must(t, l.destroy(t.Context()))
}

// Statements that change the session do not affect later calls.
func TestSessionsAreNotPassedOn(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		m := newMount(t, kind)
		m.connect(m.srv.Addr, map[string]any{"max_open_connections": 1})
		// The next call on the same connection could not create a login.
		m.role("app", map[string]any{"revocation_statements": map[string]string{
			"postgres": `DROP ROLE "{{name}}"; SET ROLE pg_monitor`,
			"mariadb":  `DROP USER '{{name}}'@'%'; SET SESSION sql_select_limit = 0`,
		}[kind]})
		for range 3 {
			must(t, m.issue("app").destroy(t.Context()))
		}
	})
}

// Only a limited part of an endless response is read (T24, malicious targets).
func TestT24_EndlessAnswers(t *testing.T) {
	m := newMount(t, "postgres")
	m.connect(m.srv.Addr, nil)
	m.role("app", map[string]any{"creation_statements": []any{creation["postgres"],
		"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT repeat('x', 1000) FROM n"}})
	l, err := m.prepare("app")
	must(t, err)
	if err := l.create(t.Context()); err == nil || !strings.Contains(err.Error(), "more than 1048576 bytes") {
		t.Errorf("got %v, want an error about the size", err)
	}
	must(t, l.destroy(t.Context()))
	l.wantLiving(false)
}

// One large message is refused before it is read, and the caller is told the cause (T24, malicious targets).
func TestT24_LargeMessages(t *testing.T) {
	const size = 64 << 20
	m := newMount(t, "postgres")
	m.connect(m.srv.Addr, nil)

	for name, statement := range map[string]string{
		"a value":   "SELECT repeat('x', 64 << 20)",
		"a warning": "DO $$ BEGIN RAISE WARNING '%', repeat('x', 5 << 20); END $$",
		"many rows": "SELECT repeat('x', 1000) FROM generate_series(1, 2000)",
	} {
		m.role("app", map[string]any{"creation_statements": []any{creation["postgres"], statement}})
		l, err := m.prepare("app")
		must(t, err)

		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		err = l.create(t.Context())
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; allocated >= size {
			t.Errorf("%s: %d bytes were allocated", name, allocated)
		}

		e, ok := errors.AsType[*lease.Error](err)
		if !ok || e.Code != lease.Upstream {
			t.Fatalf("%s: got %v, want an upstream error", name, err)
		}
		if e.Message != "make the login: no connection to the database" {
			t.Fatalf("%s: got the message %q, want that there is no connection to the database", name, e.Message)
		}

		// The driver keeps the cause only within a result, so a warning gets no hint.
		if name != "a warning" && !strings.Contains(e.Hint, "more than 1 MiB") {
			t.Errorf("%s: got the hint %q, want one about the size", name, e.Hint)
		}
		must(t, l.destroy(t.Context()))
		l.wantLiving(false)
	}
}

// The inventory lists the logins with the mark, page by page, and its items can be destroyed like leases.
func TestInventory(t *testing.T) {
	ours := "lh-" + strings.ToLower(rand.Text()[:8])
	many := map[string]string{
		"postgres": `DO $$ BEGIN FOR i IN 1..1100 LOOP EXECUTE 'CREATE ROLE "inv-` + ours + `-' || i || '" LOGIN'; END LOOP; END $$`,
		"mariadb":  "CREATE USER " + users("inv-"+ours, 1100),
	}

	bothKinds(t, func(t *testing.T, kind string) {
		m := newMount(t, kind)
		m.connect(m.srv.Addr, nil)
		m.role("app", nil)
		other := m.issue("app") // with another mark
		m.srv.Exec(t, many[kind])
		m.write("config/again", map[string]any{"plugin_name": plugins[kind], "connection_url": m.srv.URL(m.srv.Addr),
			"username": m.srv.User, "password": m.srv.Password})

		req := m.request(backend.Read, "creds/app", nil)
		ask := &backend.InventoryRequest{Mount: req.Mount, Store: m.store, Mark: ours}
		var items []backend.Item
		must(t, m.engine.Spec().Inventory(t.Context(), ask, func(i backend.Item) error {
			items = append(items, i)
			return nil
		}))

		names := map[string]bool{}
		for _, item := range items {
			names[item.ExternalName] = true
		}
		if len(items) != 1100 {
			t.Errorf("got %d items, want 1100", len(items))
		}
		if len(names) != 1100 {
			t.Errorf("got %d different names, want 1100", len(names))
		}
		if names[other.name] {
			t.Errorf("the inventory lists %s, which has another mark", other.name)
		}
		if !names["inv-"+ours+"-1"] {
			t.Errorf("the inventory lacks inv-%s-1", ours)
		}

		stop := errors.New("enough")
		if err := m.engine.Spec().Inventory(t.Context(), ask, func(backend.Item) error { return stop }); err != stop {
			t.Errorf("got %v, want the error that ended it", err)
		}

		orphan := *other
		orphan.name, orphan.internal, orphan.role = items[0].ExternalName, items[0].Internal, items[0].Role
		must(t, orphan.destroy(t.Context()))
		if slices.Contains(living(t, kind, m.srv, ours), orphan.name) {
			t.Error("an item could not be destroyed with what the inventory says of it")
		}

		must(t, other.destroy(t.Context()))
	})
}

func users(prefix string, n int) string {
	var names []string
	for i := range n {
		names = append(names, fmt.Sprintf("'%s-%d'", prefix, i+1))
	}
	return strings.Join(names, ", ")
}

// With a CA, the server's certificate and name are checked, and all traffic is encrypted.
func TestTLS(t *testing.T) {
	encrypted := map[string]string{
		"postgres": "SELECT count(*) FROM pg_stat_ssl s JOIN pg_stat_activity a USING (pid) WHERE s.ssl " +
			"AND a.application_name = 'leasehold'",
		"mariadb": "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE USER = 'tls_user'",
	}
	other := dbtest.OtherCA(t)

	bothKinds(t, func(t *testing.T, kind string) {
		m := newMount(t, kind)
		url := strings.Replace(m.srv.URL(m.srv.Addr), "sslmode=disable", "sslmode=require", 1)
		account := map[string]any{}
		if kind == "mariadb" {
			account = m.manager("tls_user", "p")
			m.srv.Exec(t, "ALTER USER tls_user REQUIRE SSL")
		}

		try := func(fields map[string]any) error {
			params := map[string]any{"plugin_name": plugins[kind], "connection_url": url, "allowed_roles": "*",
				"username": m.srv.User, "password": m.srv.Password}
			for _, more := range []map[string]any{account, fields} {
				for name, value := range more {
					params[name] = value
				}
			}
			_, err := m.do(backend.Write, "config/main", params)
			return err
		}

		must(t, try(map[string]any{"tls_ca": m.srv.CA}))
		m.role("app", nil)
		l := m.issue("app")
		if got := m.srv.Column(t, encrypted[kind]); got[0] == "0" {
			t.Error("the connection is not encrypted")
		}
		must(t, l.destroy(t.Context()))

		must(t, try(map[string]any{"tls_ca": m.srv.CA, "tls_server_name": "database.test"}))
		wantError(t, try(map[string]any{"tls_ca": m.srv.CA, "tls_server_name": "else.test"}), lease.Invalid, "error verifying connection")
		wantError(t, try(map[string]any{"tls_ca": other, "tls_server_name": ""}), lease.Invalid, "error verifying connection")
		wantError(t, try(map[string]any{"tls_ca": "no certificate"}), lease.Invalid, "tls_ca: contains no certificate")
		wantError(t, try(map[string]any{"tls_ca": "", "tls_certificate": other}), lease.Invalid, "not a matching certificate and key")
	})
}
