//go:build integration || system

package database_test

import (
	"context"
	"database/sql"
	"slices"
	"strconv"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/backend/engine/database/statement"
	"github.com/leasehold/leasehold/internal/lease"
)

const (
	// atGate waits until the test opens the gate.
	atGate       = "(GET_LOCK('gate', 600) + RELEASE_LOCK('gate'))"
	createCaller = `CREATE USER '{{name}}'@'%' IDENTIFIED BY '{{password}}'; GRANT ALL ON test.* TO '{{name}}'@'%'`
)

// programs is a mount with the account of docs/engines/mysql.md. Its server has stored programs that wait at a gate.
type programs struct {
	*mount
	gate *sql.Conn
}

func newPrograms(t *testing.T, srv *dbtest.Server) *programs {
	srv.Exec(t, documented(t, statement.MySQL)...)
	srv.Exec(t, "CREATE USER dba IDENTIFIED BY 'p', near@'127.0.0.1' IDENTIFIED BY 'p', visitor IDENTIFIED BY 'p'", "CREATE ROLE owners",
		"GRANT ALL ON test.* TO dba, near@'127.0.0.1', visitor, owners", "GRANT ALL ON test.* TO leasehold WITH GRANT OPTION",
		"CREATE TABLE test.items (n int)",
		"CREATE DEFINER = dba PROCEDURE test.plain() DO "+atGate,
		"CREATE DEFINER = owners PROCEDURE test.of_role() DO "+atGate,
		"CREATE DEFINER = near@'127.0.0.1' PROCEDURE test.of_host() DO "+atGate,
		"CREATE DEFINER = dba@'elsewhere.test' PROCEDURE test.of_no_account() DO "+atGate,
		"CREATE DEFINER = dba PROCEDURE test.nested() CALL test.of_role()",
		"CREATE DEFINER = dba PROCEDURE test.invoker() SQL SECURITY INVOKER DO "+atGate,
		"CREATE DEFINER = dba FUNCTION test.f() RETURNS int NO SQL RETURN "+atGate,
		"CREATE DEFINER = dba TRIGGER test.t BEFORE INSERT ON test.items FOR EACH ROW SET NEW.n = "+atGate)
	if dbtest.IsMySQL() { // it runs no program whose definer is not exactly an account
		srv.Exec(t, "CREATE USER dba@'elsewhere.test'", "GRANT ALL ON test.* TO dba@'elsewhere.test'")
	}
	return onPrograms(t, srv)
}

// onPrograms returns another mount for the server of newPrograms.
func onPrograms(t *testing.T, srv *dbtest.Server) *programs {
	p := &programs{mount: mountBefore(t, "mariadb", srv)}
	p.connect(srv.Addr, map[string]any{"username": "leasehold", "password": "change-me-by-rotate-root"})
	p.role("app", map[string]any{"creation_statements": createCaller})
	return p
}

// hiddenCalls are statements during which the process list shows a definer.
var hiddenCalls = []string{"CALL plain()", "CALL of_role()", "CALL of_host()", "CALL of_no_account()", "CALL nested()", "SELECT f()",
	"INSERT INTO items VALUES (1)", dbtest.ByFlavour("EXECUTE IMMEDIATE 'CALL plain()'", "DO f()")}

// call is a session that waits at the gate.
type call struct {
	session   *dbtest.Session
	id        string
	statement string
	done      chan error
}

// call logs in and runs a statement up to the gate, which it closes.
func (p *programs) call(t *testing.T, user, password, statement string) *call {
	t.Helper()
	if p.gate == nil {
		gate, err := p.srv.DB(t).Conn(t.Context())
		must(t, err)
		_, err = gate.ExecContext(t.Context(), "DO GET_LOCK('gate', 600)")
		must(t, err)
		p.gate = gate
		t.Cleanup(func() { gate.ExecContext(context.Background(), "DO RELEASE_LOCK('gate')") }) // after a failure
	}

	s, err := p.srv.Login(t.Context(), user, password)
	must(t, err)
	t.Cleanup(func() { s.Close() })
	var id int
	must(t, s.QueryRowContext(t.Context(), "SELECT CONNECTION_ID()").Scan(&id))

	c := &call{s, strconv.Itoa(id), statement, make(chan error, 1)}
	go func() {
		_, err := s.ExecContext(t.Context(), statement)
		c.done <- err
	}()
	eventually(t, statement+" at the gate", func() bool { return slices.Contains(p.waiting(t), c.id) })
	return c
}

func (p *programs) waiting(t *testing.T) []string {
	return p.srv.Column(t, "SELECT ID FROM information_schema.PROCESSLIST WHERE STATE = 'User lock'")
}

func (p *programs) openGate(t *testing.T) {
	t.Helper()
	_, err := p.gate.ExecContext(t.Context(), "DO RELEASE_LOCK('gate')")
	must(t, err)
	p.gate.Close()
	p.gate = nil
}

// wantEnded waits for the statement, so the gate must be open unless the session has been killed.
func (c *call) wantEnded(t *testing.T, want bool) {
	t.Helper()
	<-c.done
	if _, err := c.session.ExecContext(t.Context(), "SELECT 1"); (err != nil) != want {
		t.Errorf("the session of %s: got %v, want it ended: %v", c.statement, err, want)
	}
}

func (l *login) wantCleanDrop(t *testing.T) {
	t.Helper()
	must(t, l.destroy(t.Context()))
	if l.dropWarning.Text != "" {
		t.Errorf("got the warning %q, want none", l.dropWarning.Text)
	}
}

// wantDropToWait checks that a drop waits for a session, in short pauses, with the texts in what its lease keeps of the error.
func (l *login) wantDropToWait(t *testing.T, texts ...string) {
	t.Helper()
	err := l.destroy(t.Context())
	if !backend.IsWaiting(err) || !backend.IsUrgent(err) {
		t.Fatalf("got %v, want an error that waits, and is retried soon", err)
	}
	if ending := (lease.Ending{Error: lease.CauseText(err)}); !ending.WaitsForSessions() {
		t.Errorf("got %q, want an error with which \"leasehold run\" only warns", ending.Error)
	}
	for _, text := range append(texts, "performance_schema.threads would tell") {
		wantPart(t, lease.CauseText(err), text)
	}
	l.wantRefused()
}

// wait waits for the end of the statement, and leaves its result for wantEnded.
func (c *call) wait() { c.done <- <-c.done }
