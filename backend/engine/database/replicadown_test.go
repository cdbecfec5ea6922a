//go:build integration

package database_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/internal/lease"
)

// wantOnlyReplica tries to drop the login, which must have to wait, and checks whether its lease would show that only a replica is left.
func (l *login) wantOnlyReplica(want bool) {
	l.t.Helper()
	err := l.destroy(l.t.Context())
	if !backend.IsWaiting(err) {
		l.t.Fatalf("got %v, want an error that waits", err)
	}
	if ending := (lease.Ending{Error: lease.CauseText(err)}); ending.WaitsForSessions() != want {
		l.t.Errorf("got %q, want it to wait only for a replica: %t", ending.Error, want)
	}
}

// "leasehold run" succeeds if only a replica is left, so a replica that is down must hide no other failure.
func TestAReplicaThatIsDownHidesNoOtherFailure(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		t.Parallel() // it has its own servers
		r := newReplicated(t, kind)
		connect := func(replicas ...string) {
			r.connectWith(map[string]any{"replicas": strings.Join(replicas, ","), "tls_ca": r.srv.CA + r.replica.CA})
		}
		const down = "127.0.0.1:1"
		connect(down, r.replica.Addr)
		r.role("app", nil)

		// The second replica works, although it needs a moment to learn of each change.
		for range 3 {
			l := r.issue("app")
			s := l.sessionAt(t, r.replica)
			l.wantOnlyReplica(true)
			l.wantRefused()
			wantEnded(t, s, true)
		}

		// MySQL drops the login before it turns to the replicas, and that can fail too. Without GTIDs, it waits for them first.
		withoutGTIDs := dbtest.IsMySQL() && dbtest.Unfriendly()
		if kind == "mariadb" && !withoutGTIDs {
			l := r.issue("app")
			r.srv.Exec(t, "CREATE DEFINER = '"+l.name+"'@'%' VIEW test.v AS SELECT 1")
			l.wantOnlyReplica(false)
		}

		// The second replica refuses the account, which takes an operator.
		l := r.issue("app")
		if kind == "mariadb" {
			r.replica.Exec(t, "ALTER USER leasehold IDENTIFIED BY 'another'")
		} else {
			r.replica = dbtest.StartPostgres(t)
		}
		connect(r.replica.Addr) // this closes the connections that are open
		connect(down, r.replica.Addr)
		l.wantOnlyReplica(false)
	})
}

// Without a binary log, the drop stops at the replicas before it would report the sessions that are left at the primary.
func TestAReplicaThatIsDownHidesNoSessionsAtThePrimary(t *testing.T) {
	m := newMount(t, "mariadb")
	m.srv.Exec(t, "CREATE USER blind IDENTIFIED BY 'has-no-PROCESS'", "GRANT CREATE USER ON *.* TO blind",
		"GRANT SELECT ON mysql.* TO blind", "GRANT SELECT ON test.* TO blind WITH GRANT OPTION")
	defer m.srv.Exec(t, "DROP USER blind")
	m.connect(m.srv.Addr, map[string]any{"username": "blind", "password": "has-no-PROCESS", "replicas": "127.0.0.1:1"})
	m.role("app", nil)

	l := m.issue("app")
	l.wantOnlyReplica(false)

	m.connect(m.srv.Addr, map[string]any{"replicas": ""})
	must(t, l.destroy(t.Context()))
}
