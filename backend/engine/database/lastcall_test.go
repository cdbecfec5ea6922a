//go:build integration

package database_test

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/periodic"
)

func TestAWrongStatementIsNoFailureOfTheTarget(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		m := newMount(t, kind)
		m.connect(server(t, kind).Addr, nil)
		m.role("app", map[string]any{"creation_statements": "CREATE NONSENSE '{{name}}' '{{password}}'"})
		l, err := m.prepare("app")
		must(t, err)

		calls := backend.NewCallLog(func() lease.Time { return 1 }, func(_, _ string) bool { return true })
		err = calls.Observe(t.Context(), "m", backend.CallIssue, l.create)
		last, _ := calls.Last("m")
		if last.Result != backend.CallRefused {
			t.Errorf("the last call's result after the error %v = %q, want refused", err, last.Result)
		}
		if last.Connection != "config/main" {
			t.Errorf("the last call's connection after the error %v = %q, want config/main", err, last.Connection)
		}
	})
}

func TestOnlyChecksOfStoredSettingsAreRecorded(t *testing.T) {
	m := newMount(t, "postgres")
	broken := map[string]any{"connection_url": "postgresql://{{username}}:{{password}}@" + m.srv.Addr + "/missing?sslmode=disable"}

	want := func(what, path string, params map[string]any, want ...bool) {
		t.Helper()
		var passed []bool
		req := m.request(backend.Write, path, params)
		req.Checked = func(_ context.Context, connection string, err error) {
			passed = append(passed, err == nil && connection == "config/main")
		}
		_, err := m.engine.Handle(t.Context(), req)
		if !slices.Equal(passed, want) {
			t.Errorf("%s: got the checks %v and the error %v, want %v", what, passed, err, want)
		}
	}

	m.connect(m.srv.Addr, nil)
	want("a check", "check/main", nil, true)
	want("a verified write", "config/main", map[string]any{"max_open_connections": "3"}, true)
	want("a write of wrong settings", "config/main", broken)

	broken["verify_connection"] = false
	want("a write without verification", "config/main", broken)
	want("a check of wrong settings", "check/main", nil, false)
}

func TestAWrongStatementDoesNotMarkAHealthyTargetDown(t *testing.T) {
	const role, user = `CREATE ROLE "{{name}}" PASSWORD '{{password}}'; `, `CREATE USER '{{name}}' IDENTIFIED BY '{{password}}'; `
	for name, c := range map[string]struct{ kind, statements string }{
		"no such schema":   {"postgres", role + `GRANT USAGE ON SCHEMA typo TO "{{name}}"`},
		"no such database": {"postgres", role + `GRANT CONNECT ON DATABASE typo TO "{{name}}"`},
		"no such role":     {"mariadb", user + `GRANT typo TO '{{name}}'`},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMount(t, c.kind)
			m.connect(m.srv.Addr, nil)
			m.role("app", map[string]any{"creation_statements": c.statements})

			calls := backend.NewCallLog(func() lease.Time { return 1 }, func(_, _ string) bool { return true })
			for range 5 {
				l, err := m.prepare("app")
				must(t, err)
				_ = calls.Observe(t.Context(), "m", backend.CallIssue, l.create)
				must(t, l.destroy(t.Context()))
			}

			last, _ := calls.Last("m")
			down, _ := calls.Down(&lease.Mount{ID: "m"})
			if down != nil {
				t.Errorf("target_down = %+v, want none", down)
			}
			if last.Result != backend.CallRefused {
				t.Errorf("the last call's result = %q, want refused", last.Result)
			}
		})
	}
}

// These servers respond with an error code, but to the connection and not to a statement.
func TestAServerThatAdmitsNoConnectionIsDown(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		m, own := newMount(t, kind), "own_"+strings.ToLower(rand.Text()[:8])
		if kind == "mariadb" {
			m.srv.Exec(t, "CREATE USER "+own+" IDENTIFIED BY 'own-secret'", "GRANT ALL ON *.* TO "+own)
			m.connect(m.srv.Addr, map[string]any{"username": own, "password": "own-secret"})
			m.role("app", map[string]any{"creation_statements": `CREATE USER '{{name}}' IDENTIFIED BY '{{password}}'`})
			m.srv.Exec(t, "ALTER USER "+own+" ACCOUNT LOCK")
		} else {
			m.srv.Exec(t, "CREATE DATABASE "+own)
			url := "postgresql://{{username}}:{{password}}@" + m.srv.Addr + "/" + own + "?sslmode=disable"
			m.connect(m.srv.Addr, map[string]any{"connection_url": url})
			m.role("app", map[string]any{"creation_statements": `CREATE ROLE "{{name}}" PASSWORD '{{password}}'`})
			m.srv.Exec(t, "DROP DATABASE "+own+" WITH (FORCE)")
		}

		calls := backend.NewCallLog(func() lease.Time { return 1 }, func(_, _ string) bool { return true })
		for range 6 {
			l, err := m.prepare("app")
			must(t, err)
			_ = calls.Observe(t.Context(), "m", backend.CallIssue, l.create)
		}

		if down, _ := calls.Down(&lease.Mount{ID: "m"}); down == nil {
			last, _ := calls.Last("m")
			t.Errorf("no login is possible, but the target is not down: %+v", last)
		}
	})
}

func TestTheEndOfAnOverlapIsACallToTheTarget(t *testing.T) {
	s := newStatics(t, "postgres")
	s.create(s.pair())
	s.after(10 * time.Minute)
	s.write("rotate-role/app", nil)
	s.Clock.Advance(11 * time.Minute)

	s.proxy.Plant(dbtest.Fault{At: []string{"ALTER"}})
	for range 5 {
		if err := s.runStatic(); err == nil {
			t.Fatal("the overlap ended without a server")
		}
	}
	if down, _ := s.Calls.Down(s.mount); down == nil {
		last, _ := s.Calls.Last(s.mount.ID)
		t.Errorf("after five failures the target is not down: %+v", last)
	}

	s.proxy.Heal()
	must(t, s.runStatic())
	if down, _ := s.Calls.Down(s.mount); down != nil {
		t.Errorf("after the end of the overlap the target is down: %+v", down)
	}
}

// runStatic makes one attempt at what is due for the role, as the leader's timer does.
func (s *statics) runStatic() error {
	const path = "static-roles/app"
	for _, r := range s.Router.Rotators() {
		if paths, _ := r.Paths(s.mount); r.Applies(s.mount) && slices.Contains(paths, path) {
			return r.Run(s.t.Context(), periodic.Attempt{Mount: s.mount, Path: path, Number: 1, Allowed: func() error { return nil }})
		}
	}
	s.t.Fatal("no rotator has the role")
	return nil
}

func TestARevocationThatCannotConnectKeepsTheTargetDown(t *testing.T) {
	m, own := newMount(t, "postgres"), "own_"+strings.ToLower(rand.Text()[:8])
	m.srv.Exec(t, "CREATE DATABASE "+own, "CREATE ROLE "+own+" LOGIN CREATEROLE PASSWORD 'own-secret'")
	url := "postgresql://{{username}}:{{password}}@" + m.srv.Addr + "/" + own + "?sslmode=disable"
	m.connect(m.srv.Addr, map[string]any{"connection_url": url, "username": own, "password": "own-secret"})
	m.role("app", map[string]any{"creation_statements": `CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}'`})
	held := m.issue("app")

	m.srv.Exec(t, "REVOKE CONNECT ON DATABASE "+own+" FROM PUBLIC",
		"SELECT pg_terminate_backend(pid, 2000) FROM pg_stat_activity WHERE usename = '"+own+"'")

	calls, mount := backend.NewCallLog(func() lease.Time { return 1 }, func(_, _ string) bool { return true }), &lease.Mount{ID: "m"}
	for range 5 {
		l, err := m.prepare("app")
		must(t, err)
		_ = calls.Observe(t.Context(), "m", backend.CallIssue, l.create)
	}
	if down, _ := calls.Down(mount); down == nil {
		t.Fatal("the target is not down after five issuances")
	}

	_ = calls.Observe(t.Context(), "m", backend.CallRevoke, held.destroy)
	if down, _ := calls.Down(mount); down == nil {
		last, _ := calls.Last("m")
		t.Errorf("no connection can be opened, but the target is up again: %+v", last)
	}
}

func TestAStaticAccountAtItsConnectionLimitIsNoOutage(t *testing.T) {
	for name, after := range map[string]time.Duration{"the test of its password": 10 * time.Minute, "its rotation": 2 * time.Hour} {
		t.Run(name, func(t *testing.T) {
			s := newStatics(t, "postgres")
			s.create(nil)
			s.srv.Exec(t, "ALTER ROLE "+s.a+" CONNECTION LIMIT 0")
			s.Clock.Advance(after)
			for range 6 {
				_ = s.runStatic()
				s.Clock.Advance(time.Minute)
			}
			if down, _ := s.Calls.Down(s.mount); down != nil {
				t.Errorf("a working server is down: %+v", down)
			}
		})
	}
}

// startingUp returns the address of a PostgreSQL in crash recovery, which admits nobody.
func startingUp(t *testing.T) string {
	const response = "SFATAL\x00VFATAL\x00C57P03\x00Mthe database system is starting up\x00\x00"
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { listener.Close() })

	go func() {
		for {
			c, err := listener.Accept()
			if err != nil {
				return
			}
			request := make([]byte, 4096)
			if n, _ := c.Read(request); n == 8 { // it asks for TLS
				c.Write([]byte("N"))
				c.Read(request)
			}
			c.Write(append(binary.BigEndian.AppendUint32([]byte("E"), uint32(len(response)+4)), response...))
			c.Close()
		}
	}()

	return listener.Addr().String()
}

func TestPasswordTestsAtAServerThatAdmitsNobodyMarkItDown(t *testing.T) {
	s := newStatics(t, "postgres")
	s.create(nil)
	s.write("config/main", s.connection(fields{"connection_url": s.srv.URL(startingUp(t)), "verify_connection": false, "force": true}))
	for range 5 {
		s.Clock.Advance(2 * time.Minute)
		wantPart(t, fmt.Sprint(s.runStatic()), "try the password: the database returned an error (SQLSTATE 57P03)")
	}
	if down, _ := s.Calls.Down(s.mount); down == nil {
		t.Error("after five failed tests the target is not down")
	}
}
