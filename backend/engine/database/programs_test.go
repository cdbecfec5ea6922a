//go:build integration

package database_test

import (
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

func TestSessionsInStoredProgramsAreEnded(t *testing.T) {
	p := newPrograms(t, dbtest.StartMariaDBWith(t, "--performance-schema=ON", "--event-scheduler=ON"))
	p.srv.Exec(t, "UPDATE performance_schema.setup_actors SET ENABLED = 'NO'",
		"UPDATE performance_schema.setup_consumers SET ENABLED = 'NO'")

	p.locksOut(t)

	l := p.issue("app")
	other := p.call(t, "visitor", "p", "CALL plain()")
	var calls []*call
	for _, statement := range append(hiddenCalls, "CALL invoker()") {
		calls = append(calls, p.call(t, l.name, l.password, statement))
	}
	l.wantCleanDrop(t)
	p.openGate(t)
	for _, c := range calls {
		c.wantEnded(t, true)
	}
	other.wantEnded(t, false)

	// What a login has defined goes on for others, and so does its event.
	l = p.issue("app")
	l.run("CREATE PROCEDURE own() DO " + atGate)
	own, other := p.call(t, l.name, l.password, "CALL own()"), p.call(t, "visitor", "p", "CALL own()")
	l.run("CREATE EVENT e ON SCHEDULE AT NOW() DO DO " + atGate)
	eventually(t, "the event at the gate", func() bool { return len(p.waiting(t)) == 3 })
	l.wantKept("DEFINER")
	if waiting := p.waiting(t); len(waiting) != 2 {
		t.Errorf("the sessions %v are left, want %s and the event", waiting, other.id)
	}
	p.openGate(t)
	own.wantEnded(t, true)
	other.wantEnded(t, false)
}

// pg_stat_activity keeps the user who logged in, whatever rights the session takes.
func TestPostgresSessionsUnderAnotherRoleAreEnded(t *testing.T) {
	m := newMount(t, "postgres")
	m.connect(m.srv.Addr, m.superuser())
	m.role("app", map[string]any{"creation_statements": `CREATE ROLE "{{name}}" LOGIN SUPERUSER PASSWORD '{{password}}'`})
	m.srv.Exec(t, "CREATE ROLE disguise",
		"CREATE FUNCTION disguised() RETURNS void SECURITY DEFINER LANGUAGE sql AS 'SELECT pg_sleep(600)'",
		"ALTER FUNCTION disguised OWNER TO disguise")
	defer m.srv.Exec(t, "DROP FUNCTION disguised", "DROP ROLE disguise")

	l, other := m.issue("app"), m.issue("app")
	statements := []string{"SELECT disguised()", "SET ROLE disguise; SELECT pg_sleep(600)",
		"SET SESSION AUTHORIZATION disguise; SELECT pg_sleep(600)"}
	for _, statement := range statements {
		go l.session().ExecContext(t.Context(), statement)
	}
	sleeping := func() int {
		return len(m.srv.Column(t, "SELECT pid FROM pg_stat_activity WHERE wait_event = 'PgSleep'"))
	}
	eventually(t, "sessions that sleep", func() bool { return sleeping() == len(statements) })

	s := other.session()
	_, err := s.ExecContext(t.Context(), `SET SESSION AUTHORIZATION "`+l.name+`"`)
	must(t, err)

	l.wantCleanDrop(t)
	if n := sleeping(); n != 0 {
		t.Errorf("%d sessions go on", n)
	}
	wantEnded(t, s, false)

	other.wantCleanDrop(t)
}
