//go:build integration

package database_test

import (
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// MariaDB has performance_schema off by default, and its process list then shows a procedure's definer in place of the user.
func TestALeaseWaitsOnlyForSessionsThatMayBeItsOwn(t *testing.T) {
	t.Parallel() // it has its own server
	srv := dbtest.StartMariaDBWith(t, "--performance-schema=OFF")
	newPrograms(t, srv)
	srv.Exec(t, "CREATE TABLE test.orders (n int) ENGINE = InnoDB", "INSERT INTO test.orders VALUES (1)",
		"CREATE DEFINER = dba PROCEDURE test.report() SELECT n + "+atGate+" INTO @n FROM test.orders")

	tests := map[string]func(*testing.T, *programs){
		"later calls do not prolong the wait":  laterCallsDoNotProlongTheWait,
		"a user that is back is searched anew": userThatIsBackIsSearchedAnew,
	}
	if !dbtest.IsMySQL() { // its status lacks transactions that only read
		tests["a call that uses a table tells its user"] = callThatUsesATableTellsItsUser
	}

	for name, test := range tests {
		t.Run(name, func(t *testing.T) { test(t, onPrograms(t, srv)) })
	}
}

func callThatUsesATableTellsItsUser(t *testing.T, p *programs) {
	l := p.issue("app")
	own, other := p.call(t, l.name, l.password, "CALL report()"), p.call(t, "visitor", "p", "CALL report()")
	l.wantCleanDrop(t)
	p.openGate(t)
	own.wantEnded(t, true)
	other.wantEnded(t, false)
}

func laterCallsDoNotProlongTheWait(t *testing.T, p *programs) {
	l := p.issue("app")
	own := p.call(t, l.name, l.password, "CALL plain()")
	l.wantDropToWait(t, "session "+own.id)
	p.openGate(t)
	own.wait()

	later := p.call(t, "visitor", "p", "CALL plain()")
	l.wantCleanDrop(t)
	own.wantEnded(t, true)
	p.openGate(t)
	later.wantEnded(t, false)
}

// So it is after a dump of the accounts was loaded.
func userThatIsBackIsSearchedAnew(t *testing.T, p *programs) {
	l := p.issue("app")
	first := p.call(t, "visitor", "p", "CALL plain()")
	l.wantDropToWait(t, "session "+first.id)
	p.openGate(t)
	first.wait()

	p.srv.Exec(t, "CREATE USER '"+l.name+"' IDENTIFIED BY '"+l.password+"'", "GRANT ALL ON test.* TO '"+l.name+"'")
	own := p.call(t, l.name, l.password, "CALL plain()")
	l.wantDropToWait(t, "session "+own.id)
	p.openGate(t)
	own.wait()
	l.wantCleanDrop(t)
	own.wantEnded(t, true)
}

func TestAReplicaThatIsDownSparesNoSessionInAProgramAtThePrimary(t *testing.T) {
	t.Parallel() // it has its own server
	p := newPrograms(t, dbtest.StartMariaDBWith(t, "--performance-schema=OFF"))
	l := p.issue("app")
	p.write("config/main", fields{"replicas": "127.0.0.1:1"})
	own := p.call(t, l.name, l.password, "CALL plain()")

	l.wantOnlyReplica(true)
	p.openGate(t)
	own.wait()
	l.wantOnlyReplica(true)
	own.wantEnded(t, true)
}
