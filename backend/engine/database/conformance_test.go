//go:build integration

package database_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/backendtest"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// steps are the points at which faults occur, as texts of the statements that a call sends.
type steps struct {
	last []string // the texts in the step that completes a call
	half []string // the texts in the second step
}

var faultSteps = map[string]steps{
	"postgres": {
		last: []string{"CREATE ROLE", "DROP ROLE", "VALID UNTIL"},
		half: []string{"CREATE ROLE", "DROP ROLE", "VALID UNTIL"}, // after the lock; after NOLOGIN was committed
	},
	"mariadb": {
		last: []string{"GRANT ", "DROP USER", "RELEASE_LOCK"}, // a renewal changes nothing
		half: []string{"GRANT ", "SHOW ENGINE", "RELEASE_LOCK"},
	},
}

// plant translates a fault of the suite into one of the proxy.
func (s steps) plant(p *dbtest.Proxy, f backendtest.Fault) {
	switch f {
	case backendtest.FailBefore:
		p.Plant(dbtest.Fault{})
	case backendtest.FailHalf:
		p.Plant(dbtest.Fault{At: s.half})
	case backendtest.LoseResponse:
		p.Plant(dbtest.Fault{At: s.last, After: true})
	case backendtest.HangBefore:
		p.Plant(dbtest.Fault{Hang: true})
	case backendtest.HangAfter:
		p.Plant(dbtest.Fault{At: s.last, After: true, Hang: true})
	}
}

// The suite for all targets, with faults between the engine and a real server (S12, no credential is forgotten; S13, revocation
// may be repeated).
func TestConformance(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		srv := server(t, kind)
		backendtest.Run(t, func(t *testing.T) *backendtest.Harness {
			m := newMount(t, kind)
			proxy := dbtest.StartProxy(t, srv.Addr)
			m.connect(proxy.Addr, nil)

			m.role("app", nil)

			h := &backendtest.Harness{
				Backend: m.engine,
				Request: func() *backend.Request { return m.request(backend.Read, "creds/app", nil) },
				Living:  func() []string { return living(t, kind, srv, "lh-suite-") },
				Plant:   func(f backendtest.Fault) { faultSteps[kind].plant(proxy, f) },
				Heal:    proxy.Heal,
				Hangs:   proxy.Hangs,
				Forget: func() {
					if _, err := m.do(backend.Delete, "roles/app", nil); err != nil {
						t.Fatal(err)
					}
				},
				Secrets: []string{usualPassword, proxy.Addr + "/"},
			}
			if kind == "postgres" {
				h.Until = func(name string) time.Time { return until(t, srv, name) }
			}
			return h
		})
	})
}

// until returns the VALID UNTIL of a login in PostgreSQL.
func until(t testing.TB, srv *dbtest.Server, name string) time.Time {
	t.Helper()
	got := srv.Column(t, "SELECT to_char(rolvaliduntil AT TIME ZONE 'UTC', 'YYYY-MM-DD\"T\"HH24:MI:SS\"Z\"') "+
		"FROM pg_roles WHERE rolname = $1", name)
	if len(got) != 1 {
		t.Fatalf("%s is %d times at the server", name, len(got))
	}
	end, err := time.Parse(time.RFC3339, got[0])
	if err != nil {
		t.Fatal(err)
	}
	return end
}
