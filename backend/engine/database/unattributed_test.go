//go:build system

package database_test

import (
	"bytes"
	"database/sql"
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/internal/lease"
)

func TestSessionsWithoutPerformanceSchema(t *testing.T) {
	srv := dbtest.StartMariaDBWith(t, "--performance-schema=OFF")
	newPrograms(t, srv)

	tests := map[string]func(*testing.T, *programs){
		"plain queries are attributed at once":        plainQueriesAreAttributed,
		"a session that comes out is ended":           sessionThatComesOutIsEnded,
		"every candidate is awaited":                  everyCandidateIsAwaited,
		"a long call is watched once":                 longCallIsWatchedOnce,
		"other users in a login's program go on":      othersInALoginsProgramGoOn,
		"a dropped event is ended":                    droppedEventIsEnded,
		"a definer's long host hides nothing":         longHostHidesNothing,
		"a login with a plain host":                   loginWithAPlainHost,
		"without seeing definers, busy is unknown":    busyIsUnknownWithoutDefiners,
		"a session older than the login is not its":   olderSessionIsNotTheLogins,
		"a view shows its definer only in a function": viewShowsItsDefinerOnlyInAFunction,
		"a kept definer's session is named":           keptDefinersSessionIsNamed,
		"failed statements are still reported":        failedStatementsAreReportedBesideASession,
		"a rotation after a leak is no success":       leakIsNoSuccess,
	}
	if !dbtest.IsMySQL() { // it does not replace a program that runs
		tests["callers of a replaced program are watched"] = callersOfAReplacedProgramAreWatched
		tests["a later revocation ends what has come out"] = laterRevocationEndsLeftovers
	}

	for name, test := range tests {
		t.Run(name, func(t *testing.T) { test(t, onPrograms(t, srv)) })
	}
}

func plainQueriesAreAttributed(t *testing.T, p *programs) {
	l := p.issue("app")
	other := p.call(t, "dba", "p", "DO "+atGate)
	// The new table is locked, which must not hold up the search for definers before the kill.
	calls := []*call{p.call(t, l.name, l.password, "CALL invoker()"),
		p.call(t, l.name, l.password, "CREATE TABLE made AS SELECT "+atGate+" AS n")}
	l.wantCleanDrop(t)
	p.openGate(t)
	other.wantEnded(t, false)
	for _, c := range calls {
		c.wantEnded(t, true)
	}
}

func sessionThatComesOutIsEnded(t *testing.T, p *programs) {
	l := p.issue("app")
	other := p.call(t, "visitor", "p", "CALL plain()")
	var calls []*call
	for _, statement := range hiddenCalls {
		calls = append(calls, p.call(t, l.name, l.password, statement))
	}
	dropped := make(chan error)
	go func() { dropped <- l.destroy(t.Context()) }()
	eventually(t, "the drop of the user", func() bool { return len(living(t, p.kind, p.srv, l.name)) == 0 })
	p.openGate(t)
	must(t, <-dropped)
	if l.dropWarning.Text != "" {
		t.Errorf("got the warning %q, want none", l.dropWarning.Text)
	}
	for _, c := range calls {
		c.wantEnded(t, true)
	}
	other.wantEnded(t, false)
}

func everyCandidateIsAwaited(t *testing.T, p *programs) {
	l := p.issue("app")
	other := p.call(t, "visitor", "p", "CALL plain()")
	first := p.call(t, l.name, l.password, "CALL plain()")
	second := p.call(t, l.name, l.password, "CALL plain()")
	l.wantDropToWait(t, "(and 2 more)")

	p.openGate(t)
	first.wait()
	second.wait()
	l.wantCleanDrop(t)
	first.wantEnded(t, true)
	second.wantEnded(t, true)
	other.wantEnded(t, false)
}

func longCallIsWatchedOnce(t *testing.T, p *programs) {
	const drops = 10
	var logins []*login
	for range 1 + drops {
		logins = append(logins, p.issue("app"))
	}
	other := p.call(t, "visitor", "p", "CALL plain()")
	logins[0].wantDropToWait(t, "session "+other.id)

	sweeps := func() (n int) { // each begins with this statement
		must(t, p.srv.DB(t).QueryRow("SHOW GLOBAL STATUS LIKE 'Com_show_engine_mutex'").Scan(new(string), &n))
		return n
	}
	before := sweeps()
	for _, l := range logins[1:] {
		l.wantDropToWait(t, "session "+other.id)
	}
	if n := sweeps() - before; n < drops || n > 4*drops {
		t.Errorf("%d drops made %d sweeps, want at most 4 each", drops, n)
	}

	p.openGate(t)
	other.wantEnded(t, false)
}

func othersInALoginsProgramGoOn(t *testing.T, p *programs) {
	l := p.issue("app")
	l.run("CREATE PROCEDURE own() DO " + atGate)
	other, busy, idle := p.call(t, "visitor", "p", "CALL own()"), p.call(t, l.name, l.password, "DO "+atGate), l.session()
	l.wantKeptWithADoubt(t, "DEFINER of procedure test.own")
	p.openGate(t)
	wantEnded(t, idle, true)
	busy.wantEnded(t, true)
	other.wantEnded(t, false)
}

// Both sessions show the first login with its host pattern, although it no longer defines anything.
func callersOfAReplacedProgramAreWatched(t *testing.T, p *programs) {
	l, live := p.issue("app"), p.issue("app")
	l.run("CREATE PROCEDURE job() DO " + atGate)
	own, other := p.call(t, l.name, l.password, "CALL job()"), p.call(t, live.name, live.password, "CALL job()")
	p.srv.Exec(t, "DROP PROCEDURE test.job", "CREATE DEFINER = dba PROCEDURE test.job() DO 1")
	l.wantDropToWait(t)
	p.openGate(t)
	own.wait()
	other.wantEnded(t, false)
	live.wantCleanDrop(t)
	p.wantGone(t, own)
}

func droppedEventIsEnded(t *testing.T, p *programs) {
	p.srv.Exec(t, "SET GLOBAL event_scheduler = ON")
	defer p.srv.Exec(t, "SET GLOBAL event_scheduler = OFF")
	l := p.issue("app")
	other := p.call(t, "visitor", "p", "DO "+atGate)
	l.run("CREATE EVENT gone ON SCHEDULE EVERY 1 DAY DO DO " + atGate)
	eventually(t, "the event at the gate", func() bool { return len(p.waiting(t)) == 2 })
	l.run("DROP EVENT gone")
	l.wantCleanDrop(t)
	if waiting := p.waiting(t); len(waiting) != 1 {
		t.Errorf("the sessions %v are left, want only %s", waiting, other.id)
	}
	p.openGate(t)
	other.wantEnded(t, false)
}

func longHostHidesNothing(t *testing.T, p *programs) {
	const definer = "migrator@'migrations-0.migrations.payments-production.svc.eu-central-1.cluster.local'"
	p.srv.Exec(t, "CREATE USER "+definer, "GRANT ALL ON test.* TO "+definer,
		"CREATE DEFINER = "+definer+" PROCEDURE test.of_long() DO "+atGate)
	l := p.issue("app")
	c := p.call(t, l.name, l.password, "CALL of_long()")
	l.wantDropToWait(t, "session "+c.id)
	p.openGate(t)
	c.wait()
}

// Over TCP, a visitor of such a login's procedure looks like the login's plain query. Only the definers tell that it may be one.
func loginWithAPlainHost(t *testing.T, p *programs) {
	p.role("near", map[string]any{"creation_statements": strings.ReplaceAll(createCaller, "'%'", "'127.0.0.1'")})
	seen, unseen := p.issue("near"), p.issue("near")
	seen.run("CREATE PROCEDURE of_seen() DO " + atGate)
	unseen.run("CREATE PROCEDURE of_unseen() DO " + atGate)
	other := p.call(t, "visitor", "p", "CALL of_seen()")
	seen.wantKeptWithADoubt(t, "DEFINER of procedure test.of_seen")
	p.openGate(t)
	other.wantEnded(t, false)

	// Without them the plain query is ended all the same. A visitor at the socket has no port, and goes on.
	p.connectWithoutDefiners(t)
	own := p.call(t, unseen.name, unseen.password, "DO "+atGate)
	socket, err := sql.Open("mysql", "visitor:p@unix("+p.srv.Column(t, "SELECT @@socket")[0]+")/test"+
		dbtest.ByFlavour("?max_statement_time=0", ""))
	must(t, err)
	t.Cleanup(func() { socket.Close() })
	done := make(chan error, 1)
	go func() {
		_, err := socket.ExecContext(t.Context(), "CALL of_unseen()")
		done <- err
	}()
	eventually(t, "the visitor at the gate", func() bool { return len(p.waiting(t)) == 2 })
	if dbtest.IsMySQL() { // it keeps a definer by itself
		wantPart(t, fmt.Sprint(unseen.destroy(t.Context())), "is the DEFINER")
	} else {
		unseen.wantDropToWait(t)
	}
	p.openGate(t)
	own.wantEnded(t, true)
	must(t, <-done)
}

// wantGone waits for the end of a session whose KILL nobody has waited for.
func (p *programs) wantGone(t *testing.T, c *call) {
	t.Helper()
	eventually(t, "the end of the session of "+c.statement, func() bool {
		return len(p.srv.Column(t, "SELECT ID FROM information_schema.PROCESSLIST WHERE ID = "+c.id)) == 0
	})
}

func olderSessionIsNotTheLogins(t *testing.T, p *programs) {
	other := p.call(t, "visitor", "p", "CALL plain()")
	l, moved := p.issue("app"), p.issue("app")
	p.engine = newEngine(t) // another leader
	l.wantCleanDrop(t)

	// The IDs of another server, or of this one before a restart, say nothing.
	moved.internal = bytes.Replace(moved.internal, []byte(`"server":"`), []byte(`"server":"another `), 1)
	moved.wantDropToWait(t, "session "+other.id)
	p.openGate(t)
	other.wantEnded(t, false)
}

// Nothing tells that the first session is inside a program, because the procedure has another definer by now.
func laterRevocationEndsLeftovers(t *testing.T, p *programs) {
	p.srv.Exec(t, "CREATE USER once@'127.0.0.1', `v-lh-ffffffff-x` IDENTIFIED BY 'p'",
		"GRANT ALL ON test.* TO once@'127.0.0.1', `v-lh-ffffffff-x`",
		"CREATE DEFINER = once@'127.0.0.1' PROCEDURE test.replaced() DO "+atGate)
	l, live := p.issue("app"), p.issue("app")
	left := p.call(t, l.name, l.password, "CALL replaced()")
	ofLive, ofOtherCluster := p.call(t, live.name, live.password, "DO "+atGate), p.call(t, "v-lh-ffffffff-x", "p", "DO "+atGate)
	p.srv.Exec(t, "DROP PROCEDURE test.replaced", "CREATE DEFINER = dba PROCEDURE test.replaced() DO 1", "DROP USER `v-lh-ffffffff-x`")
	must(t, l.destroy(t.Context()))
	p.openGate(t)
	left.wait()

	p.engine = newEngine(t) // another leader
	p.issue("app").wantCleanDrop(t)
	p.wantGone(t, left)
	ofLive.wantEnded(t, false)
	ofOtherCluster.wantEnded(t, false)
}

func viewShowsItsDefinerOnlyInAFunction(t *testing.T, p *programs) {
	p.role("near", map[string]any{"creation_statements": strings.ReplaceAll(createCaller, "'%'", "'127.0.0.1'")})
	l := p.issue("near")
	l.run("CREATE VIEW gated AS SELECT " + atGate + " AS n")
	own, other := p.call(t, l.name, l.password, "DO "+atGate), p.call(t, "visitor", "p", "SELECT * FROM gated")
	l.wantKept("DEFINER of view test.gated")
	p.openGate(t)
	own.wantEnded(t, true)
	other.wantEnded(t, false)

	p.srv.Exec(t, "CREATE FUNCTION test.of_invoker() RETURNS int NO SQL SQL SECURITY INVOKER RETURN "+atGate)
	defer p.srv.Exec(t, "DROP FUNCTION test.of_invoker")
	l = p.issue("near")
	l.run("CREATE VIEW calling AS SELECT of_invoker() AS n")
	other = p.call(t, "visitor", "p", "SELECT * FROM calling")
	l.wantKeptWithADoubt(t, "DEFINER of view test.calling")
	p.openGate(t)
	other.wantEnded(t, false)
}

// connectWithoutDefiners changes to an account that has only the grants that are required.
func (p *programs) connectWithoutDefiners(t *testing.T) {
	p.srv.Exec(t, "CREATE USER IF NOT EXISTS earlier IDENTIFIED BY 'Earlier-9'",
		"GRANT CREATE USER, PROCESS, CONNECTION ADMIN ON *.* TO earlier",
		"GRANT SELECT ON mysql.user TO earlier")
	p.connect(p.srv.Addr, map[string]any{"username": "earlier", "password": "Earlier-9"})
}

func busyIsUnknownWithoutDefiners(t *testing.T, p *programs) {
	l := p.issue("app")
	p.connectWithoutDefiners(t)
	hidden, busy := p.call(t, l.name, l.password, "CALL of_no_account()"), p.call(t, l.name, l.password, "DO "+atGate)
	l.wantDropToWait(t, "session "+hidden.id)
	p.openGate(t)
	busy.wantEnded(t, true)
	<-hidden.done
}

func leakIsNoSuccess(t *testing.T, p *programs) {
	p.srv.Exec(t, "CREATE USER shop_a, shop_b", "GRANT ALL ON test.* TO shop_a, shop_b",
		"CREATE DEFINER = shop_a PROCEDURE test.of_shop_a() DO "+atGate, "CREATE DEFINER = shop_b PROCEDURE test.of_shop_b() DO "+atGate)
	p.write("static-roles/shop", map[string]any{"db_name": "main", "usernames": "shop_a,shop_b", "rotation_period": "1h", "overlap": "10m"})
	creds, err := p.do(backend.Read, "static-creds/shop", nil)
	must(t, err)
	user, password := creds.Data["username"].(string), creds.Data["password"].(string)
	other, own := p.call(t, "visitor", "p", "CALL of_"+user+"()"), p.call(t, user, password, "DO "+atGate)
	_, err = p.do(backend.Write, "rotate-role/shop", map[string]any{"skip_overlap": true})
	wantError(t, err, lease.Upstream, "the new password is active", "a session may still be open")
	p.openGate(t)
	own.wantEnded(t, true)
	other.wantEnded(t, false)
}

func TestPerformanceSchemaWithoutRoomForThreads(t *testing.T) {
	srv := dbtest.StartMariaDBWith(t, "--performance-schema=ON", "--performance-schema-max-thread-instances=0")
	hiddenSessionIsAwaited(t, newPrograms(t, srv))
}

// The account may not read performance_schema, and information_schema.EVENTS fails.
func TestSessionsAtAServerThatRefusesQueries(t *testing.T) {
	srv := dbtest.StartMariaDBWith(t, "--performance-schema=ON", "--event-scheduler=DISABLED")
	newPrograms(t, srv)
	srv.Exec(t, "REVOKE SELECT ON performance_schema.threads FROM leasehold")
	for name, test := range map[string]func(*testing.T, *programs){
		"a hidden session is awaited":            hiddenSessionIsAwaited,
		"plain queries are attributed at once":   plainQueriesAreAttributed,
		"other users in a login's program go on": othersInALoginsProgramGoOn,
	} {
		t.Run(name, func(t *testing.T) { test(t, onPrograms(t, srv)) })
	}
	if !dbtest.IsMySQL() { // its dictionary cannot be broken
		t.Run("a failed scan prevents no kill", func(t *testing.T) { failedScanPreventsNoKill(t, onPrograms(t, srv)) })
	}
}

func hiddenSessionIsAwaited(t *testing.T, p *programs) {
	l := p.issue("app")
	hidden, busy := p.call(t, l.name, l.password, "CALL plain()"), p.call(t, l.name, l.password, "DO "+atGate)
	l.wantDropToWait(t, "session "+hidden.id)
	p.openGate(t)
	busy.wantEnded(t, true)
	hidden.wait()
	l.wantCleanDrop(t)
	hidden.wantEnded(t, true)
}

func failedScanPreventsNoKill(t *testing.T, p *programs) {
	p.srv.Exec(t, "CREATE USER shop_a, shop_b", "GRANT ALL ON test.* TO shop_a, shop_b")
	p.write("static-roles/shop", map[string]any{"db_name": "main", "usernames": "shop_a,shop_b", "rotation_period": "1h", "overlap": "10m"})
	creds, err := p.do(backend.Read, "static-creds/shop", nil)
	must(t, err)
	l := p.issue("app")
	leased := p.call(t, l.name, l.password, "DO "+atGate)

	p.srv.Exec(t, "RENAME TABLE mysql.proc TO mysql.lost")
	defer p.srv.Exec(t, "RENAME TABLE mysql.lost TO mysql.proc")
	if err := l.destroy(t.Context()); err == nil {
		t.Error("the login was dropped, although it may be a definer")
	}
	p.wantGone(t, leased)

	leaked := p.call(t, creds.Data["username"].(string), creds.Data["password"].(string), "DO "+atGate)
	_, err = p.do(backend.Write, "rotate-role/shop", map[string]any{"skip_overlap": true})
	wantError(t, err, lease.Upstream, "the new password is active")
	p.openGate(t)
	leaked.wantEnded(t, true)
}

func TestAnUnattributedSessionAtAReplica(t *testing.T) {
	primary, replica := dbtest.StartMariaDBPair(t)
	p := newPrograms(t, primary)
	primary.Exec(t, "REVOKE SELECT ON performance_schema.threads FROM leasehold")
	p.write("config/main", map[string]any{"replicas": replica.Addr})
	l := p.issue("app")
	eventually(t, "the login's grant at the replica", func() bool {
		return len(replica.Column(t, "SELECT Db FROM mysql.db WHERE User = ?", l.name)) > 0
	})
	there := &programs{mount: mountBefore(t, "mariadb", replica)}
	c := there.call(t, l.name, l.password, "CALL plain()")
	eventually(t, "the wait for the session", func() bool {
		return strings.Contains(fmt.Sprint(l.destroy(t.Context())), "session "+c.id+" at replica "+replica.Addr)
	})
	there.openGate(t)
	<-c.done
	must(t, l.destroyPatiently(t))
	wantEnded(t, c.session, true)
}

// A migration creates a view, and is inside somebody else's procedure when its lease ends.
func keptDefinersSessionIsNamed(t *testing.T, p *programs) {
	l := p.issue("app")
	l.run("CREATE VIEW migrated AS SELECT 1 AS n")
	own := p.call(t, l.name, l.password, "CALL plain()")
	l.wantKeptWithADoubt(t, "DEFINER of view test.migrated")
	p.openGate(t)
	own.wait()
	l.wantKept("DEFINER of view test.migrated")
	own.wantEnded(t, true)
	p.srv.Exec(t, "DROP VIEW migrated")
	l.wantCleanDrop(t)
}

// wantKeptWithADoubt is wantKept while a session is inside a program: the error names it, and is retried soon.
func (l *login) wantKeptWithADoubt(t *testing.T, text string) {
	t.Helper()
	err := l.destroy(t.Context())
	if !backend.IsWaiting(err) {
		t.Errorf("got %v, want an error that is retried soon and does not count against the target", err)
		return
	}
	if backend.IsPermanent(err) {
		t.Errorf("got the permanent error %v, want one that is retried", err)
		return
	}
	for _, part := range []string{"may be its own (performance_schema would tell)", text, "or drop it"} {
		wantPart(t, lease.CutError(err.Error()), part)
	}
	l.wantRefused()
	l.wantLiving(true)
}

func failedStatementsAreReportedBesideASession(t *testing.T, p *programs) {
	p.role("faulty", map[string]any{"creation_statements": createCaller, "revocation_statements": "DELETE FROM test.missing"})
	l := p.issue("faulty")
	other := p.call(t, "visitor", "p", "CALL plain()")
	err := l.destroy(t.Context())
	p.openGate(t)
	other.wantEnded(t, false)
	if !backend.IsPermanent(err) {
		t.Fatalf("got %v, want a permanent error", err)
	}
	wantPart(t, err.Error(), "would tell), and the login is gone, but revocation_statements failed")
}
