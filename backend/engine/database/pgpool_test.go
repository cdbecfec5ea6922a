//go:build integration

package database_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// connectThroughPgpool starts a Pgpool-II, and points the connection of a documented mount at it.
func (m *mount) connectThroughPgpool(t *testing.T, settings ...string) *dbtest.Server {
	// Pgpool-II may run queries of its own ahead of a BEGIN, which then cannot choose another mode than the account's default.
	m.srv.Exec(t, "ALTER ROLE leasehold SET default_transaction_isolation = 'read committed'",
		"ALTER ROLE leasehold SET default_transaction_read_only = off")

	pgpool := dbtest.StartPgpool(t, m.srv, settings...)
	m.write("config/main", fields{"connection_url": m.srv.URL(pgpool.Addr), "password": "change-me-by-rotate-root"})
	return pgpool
}

func TestPgpoolDetachesNothingWhenSessionsEnd(t *testing.T) {
	drop := func(t *testing.T, l *login, _ *dbtest.Session) { must(t, l.destroy(t.Context())) }
	lockOut := func(t *testing.T, l *login, _ *dbtest.Session) { must(t, l.wantLockOut(t, 1, l)) }
	interrupt := func(t *testing.T, l *login, s *dbtest.Session) {
		// The session locks the user's row, so it has to be ended before the user can be disabled.
		for _, statement := range []string{"BEGIN READ WRITE", "ALTER ROLE CURRENT_USER PASSWORD 'another'"} {
			_, err := s.ExecContext(t.Context(), statement)
			must(t, err)
		}
		must(t, l.destroy(t.Context()))
	}

	for name, c := range map[string]struct {
		end       func(*testing.T, *login, *dbtest.Session)
		inAccount bool
	}{
		"a drop":                          {end: drop},
		"a batch":                         {end: lockOut},
		"a user that holds a lock":        {end: interrupt},
		"a drop of the account's member":  {end: drop, inAccount: true},
		"a batch of the account's member": {end: lockOut, inAccount: true},
	} {
		t.Run(name, func(t *testing.T) {
			m := newDocumentedMount(t)
			pgpool := m.connectThroughPgpool(t, "failover_on_backend_shutdown = on", "failover_on_backend_error = on")

			// From PostgreSQL 16 on, a user cannot be a member of the account that has created it.
			creation := createLogin
			if c.inAccount && !hasGrantOptions(t, m.srv) {
				creation += "IN ROLE leasehold"
			}
			m.role("app", fields{"creation_statements": creation})
			l := m.issue("app")
			sessions := []*dbtest.Session{l.sessionAt(t, pgpool), l.sessionAt(t, pgpool), l.session()}

			c.end(t, l, sessions[0])

			// Pgpool-II notices the end of a session at the latest when its client uses it.
			for _, s := range sessions {
				awaitEnded(t, s)
			}
			m.issue("app").sessionAt(t, pgpool)
			wantNoPart(t, pgpool.Log(), "degenerat")
		})
	}
}

// PostgreSQL logs the question as an error.
func TestAConnectionAsksForPgpoolOnceAndOnlyToEndSessions(t *testing.T) {
	m := newDocumentedMount(t)
	m.write("config/main", fields{"max_open_connections": 1})
	m.role("app", fields{"creation_statements": createLogin})
	const question = `unrecognized configuration parameter "pool_version"`

	must(t, m.issue("app").destroy(t.Context()))
	wantNoPart(t, m.srv.Log(), question)

	for range 3 {
		l := m.issue("app")
		l.session()
		must(t, l.destroy(t.Context()))
	}
	if got := strings.Count(m.srv.Log(), question); got != 1 {
		t.Errorf("the server was asked %d times, want once", got)
	}
}

func TestTheCheckWarnsOfPgpoolOnlyIfSessionsEndPastIt(t *testing.T) {
	m := newDocumentedMount(t)
	m.srv.Exec(t, "GRANT pg_signal_backend TO leasehold")
	m.connectThroughPgpool(t, "failover_on_backend_shutdown = on")
	wantNoPart(t, m.serverAdvice(), "Pgpool-II")

	m.write("config/main", fields{"replicas": m.srv.Addr, "password": "change-me-by-rotate-root"})
	wantPart(t, m.serverAdvice(), "Pgpool-II")

	m.connectThroughPgpool(t, "failover_on_backend_shutdown = off", "failover_on_backend_error = off")
	wantNoPart(t, m.serverAdvice(), "Pgpool-II")
}
