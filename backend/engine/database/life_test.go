//go:build integration

package database_test

import (
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/internal/lease"
)

// A login works while it is leased, and not afterwards: open sessions are ended.
func TestLoginsWorkWhileLeased(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		m := newMount(t, kind)
		m.connect(m.srv.Addr, nil)
		m.role("app", nil)
		l, other := m.issue("app"), m.issue("app")
		if l.name == other.name {
			t.Fatalf("two logins have the name %s", l.name)
		}
		if l.password == other.password {
			t.Fatalf("the logins %s and %s have the same password", l.name, other.name)
		}
		sessions := []*dbtest.Session{l.session(), l.session()}
		bystander := other.session()

		old := l.password
		must(t, l.create(t.Context())) // repeated, as after a lost response
		if l.password == old {
			t.Error("a repeated creation returned the same password")
		}
		if s, err := m.srv.Login(t.Context(), l.name, old); err == nil {
			s.Close()
			t.Error("the password before the repeated creation still lets in")
		}
		sessions = append(sessions, l.session())
		must(t, l.renew(t.Context()))

		must(t, l.destroy(t.Context()))
		for i, s := range sessions {
			if _, err := s.ExecContext(t.Context(), "SELECT 1"); err == nil {
				t.Errorf("session %d of the ended login still works", i)
			}
		}
		if _, err := bystander.ExecContext(t.Context(), "SELECT 1"); err != nil {
			t.Errorf("another login's session was ended: %v", err)
		}
		l.wantRefused()
		l.wantLiving(false)
		other.wantLiving(true)
		must(t, other.destroy(t.Context()))
		err := l.renew(t.Context())
		wantError(t, err, lease.Invalid, "no longer exists in the database")
		if !errors.Is(err, backend.ErrRefused) {
			t.Errorf("renewing what is gone: got %v, want the end of renewals", err)
		}
	})
}

// If the whole cluster is down, nothing is revoked, but the server itself refuses expired logins (T19, accounts with too many
// rights).
func TestT19_PostgresEndsLoginsByItself(t *testing.T) {
	m := newMount(t, "postgres")
	m.connect(m.srv.Addr, nil)
	// Neither statement sets an expiry.
	m.role("app", map[string]any{
		"creation_statements": `CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}'`,
		"renew_statements":    `COMMENT ON ROLE "{{name}}" IS 'renewed until {{expiration}}'`,
	})
	m.issue("app").session() // before its end, such a login works
	l, err := m.prepare("app")
	must(t, err)
	l.expire = time.Now().Add(time.Second)
	l.intent.ExpireTime = l.expire
	must(t, l.create(t.Context()))
	if end := until(t, m.srv, l.name); end.Before(l.expire) || end.After(l.expire.Add(time.Second)) {
		t.Errorf("the server ends the login at %v, want %v or up to a second later", end, l.expire)
	}
	time.Sleep(time.Until(l.expire.Add(1100 * time.Millisecond)))
	l.wantRefused()

	must(t, l.renew(t.Context()))
	if end := until(t, m.srv, l.name); end.Before(l.expire) {
		t.Errorf("after the renewal the server ends the login at %v, want %v", end, l.expire)
	}
	l.session()
	got := m.srv.Column(t, "SELECT shobj_description(oid, 'pg_authid') FROM pg_roles WHERE rolname = $1", l.name)
	if !strings.HasPrefix(got[0], "renewed until 20") {
		t.Errorf("renew_statements did not run: %q", got)
	}
	end := l.expire
	l.expire = end.Add(-90 * time.Minute) // a late call of a former leader, with an expiry half an hour earlier
	must(t, l.renew(t.Context()))
	if got := until(t, m.srv, l.name); got.Before(end) {
		t.Errorf("after a call that came late the server ends the login at %v, want %v", got, end)
	}
	must(t, l.destroy(t.Context()))
}

// A leader that is lost in a renewal keeps the lock of the login. Its successor must get that before the renewal times out.
func TestS25_PostgresSoonEndsTheRenewalOfALostLeader(t *testing.T) {
	m := newMount(t, "postgres")
	m.connect(m.srv.Addr, nil)
	m.role("app", map[string]any{
		"renew_statements": `SELECT 1 / (current_setting('idle_in_transaction_session_timeout') = '10s')::int`,
	})
	must(t, m.issue("app").renew(t.Context()))
}

// The suite's fault does what it claims: the work is done and the response lost (S12, no credential is forgotten).
func TestS12_WorkIsDoneWhenTheAnswerIsLost(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		m, proxy := newProxiedMount(t, kind)
		l, err := m.prepare("app")
		must(t, err)
		proxy.Plant(dbtest.Fault{At: faultSteps[kind].last, After: true})
		wantError(t, l.create(t.Context()), lease.Upstream, "no connection to the database")
		proxy.Heal()
		if proxy.Hits() != 1 {
			t.Errorf("the fault was met %d times, want once: the step must not be repeated blindly", proxy.Hits())
		}
		l.wantLiving(true)
		must(t, l.destroy(t.Context()))
		l.wantLiving(false)
	})
}

// The next attempt completes an unfinished creation. MariaDB has no transactions for users, so the login can exist without the
// grant that it needs to use the database.
func TestRepeatedCreationFinishesTheFirst(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		m, proxy := newProxiedMount(t, kind)
		l, err := m.prepare("app")
		must(t, err)
		proxy.Plant(dbtest.Fault{At: []string{"GRANT "}})
		wantError(t, l.create(t.Context()), lease.Upstream, "no connection to the database")
		proxy.Heal()
		l.wantLiving(kind == "mariadb")
		must(t, l.create(t.Context()))
		l.session()
		must(t, l.destroy(t.Context()))
	})
}

// Idle connections that have failed do not make a call fail, however many there are.
func TestDeadConnectionsFailNoCall(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		m, proxy := newProxiedMount(t, kind)
		for range 3 {
			var wg sync.WaitGroup
			logins := make([]*login, 8)
			for i := range logins {
				wg.Go(func() {
					l, err := m.prepare("app")
					if err == nil {
						err = l.create(t.Context())
					}
					logins[i] = l
					if err != nil {
						t.Errorf("create: %v", err)
					}
				})
			}
			wg.Wait()

			proxy.Cut()
			for _, l := range logins {
				must(t, l.destroy(t.Context()))
			}
		}
	})
}

// An abandoned creation must not be carried out after the destruction that follows it. Its transaction is still open at the
// server, so the destruction waits for it (S12, no credential is forgotten).
func TestS12_DestructionWaitsForAnAbandonedCreation(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		m, proxy := newProxiedMount(t, kind)
		l, err := m.prepare("app")
		must(t, err)
		second := faultSteps[kind].half
		proxy.Plant(dbtest.Fault{At: append([]string{"KILL "}, second...), Hang: true}) // as if its node had been lost
		wantError(t, abandon(t, proxy, l.create), lease.Upstream, "did not respond in time")
		if proxy.Hits() == 0 {
			t.Fatal("the creation did not come to the step that hangs")
		}

		direct := mountBefore(t, kind, m.srv)
		direct.connect(m.srv.Addr, nil)
		direct.role("app", nil)
		ending := *l
		ending.mount = direct
		done := make(chan error, 1)
		go func() { done <- ending.destroy(t.Context()) }()
		select {
		case err := <-done:
			t.Errorf("the destruction did not wait for the creation: %v", err)
			done <- err
		case <-time.After(300 * time.Millisecond):
		}
		proxy.Heal()
		select {
		case err := <-done:
			must(t, err)
		case <-time.After(20 * time.Second):
			t.Fatal("the destruction waits for ever")
		}
		l.wantLiving(false)
	})
}

// Many concurrent calls on few connections, with grants on the same table, for which PostgreSQL returns the error "tuple
// concurrently updated".
func TestManyAtOnce(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		m := newMount(t, kind)
		m.srv.Exec(t, "CREATE TABLE IF NOT EXISTS contended (id int)")
		proxy := dbtest.StartProxy(t, m.srv.Addr)
		m.connect(proxy.Addr, map[string]any{"max_open_connections": 3})
		grant := map[string]string{
			"postgres": `GRANT SELECT ON contended TO "{{name}}"`,
			"mariadb":  `GRANT SELECT ON test.contended TO '{{name}}'@'%'`,
		}
		first, _, _ := strings.Cut(creation[kind], ";")
		m.role("app", map[string]any{"creation_statements": []any{first, grant[kind]}})
		proxy.WaitIdle() // the connection that tested the configuration is not one of the three

		var wg sync.WaitGroup
		logins := make([]*login, 24)
		for i := range logins {
			var err error
			logins[i], err = m.prepare("app")
			must(t, err)
			wg.Go(func() {
				if err := logins[i].create(t.Context()); err != nil {
					t.Errorf("create %d: %v", i, err)
				}
			})
		}
		wg.Wait()
		if got := proxy.Peak(); got != 2 {
			t.Errorf("%d connections at once, want all that are allowed but one", got)
		}

		for i, l := range logins {
			l.wantLiving(true)
			wg.Go(func() {
				if err := l.destroy(t.Context()); err != nil {
					t.Errorf("destroy %d: %v", i, err)
				}
			})
		}
		wg.Wait()
		if got := proxy.Peak(); got != 3 {
			t.Errorf("%d connections at once, want the 3 that are allowed", got)
		}

		for _, l := range logins {
			l.wantLiving(false)
		}
	})
}
