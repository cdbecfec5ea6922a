//go:build integration

package database_test

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/backend/engine/database/statement"
	"github.com/leasehold/leasehold/internal/lease"
)

// These tests are about what Leasehold cannot prevent: the check warns of it, and the remedy in the warning works.

func wantNoPart(t *testing.T, got, unwanted string) {
	t.Helper()
	if strings.Contains(got, unwanted) {
		t.Errorf("got %q, want no %q in it", got, unwanted)
	}
}

// newDocumentedMount returns a mount at a server of its own, with the account of the manual's set-up and no role.
func newDocumentedMount(t *testing.T) *mount {
	t.Parallel() // it has its own server
	m := mountBefore(t, "postgres", dbtest.StartPostgres(t))
	m.srv.Exec(t, documented(t, statement.PostgreSQL)...)
	m.connect(m.srv.Addr, fields{"username": "leasehold", "password": "change-me-by-rotate-root",
		"password_authentication": "scram-sha-256"})
	return m
}

// documentedCreation returns the creation statements of the role in the manual's set-up.
func documentedCreation(t *testing.T) string {
	page, err := os.ReadFile("../../../docs/engines/postgresql.md")
	must(t, err)
	match := regexp.MustCompile(`(?s)creation_statements="(.*?[^\\])"`).FindSubmatch(page)
	if match == nil {
		t.Fatal("the page writes no role")
	}
	return strings.ReplaceAll(string(match[1]), `\"`, `"`)
}

func TestTheManualsSetUpKeepsRoomForANewLeader(t *testing.T) {
	m := newDocumentedMount(t)
	m.role("app", fields{"creation_statements": documentedCreation(t)})

	// Where slots can be reserved, they must be enough without a limit for each user.
	if hasGrantOptions(t, m.srv) {
		m.role("app", fields{"creation_statements": createLogin})
		wantPart(t, m.serverAdvice(), "reserved_connections to at least 8, restart the server, and run GRANT pg_use_reserved_connections")
		m.srv.Exec(t, documentedIn(t, "docs/engines/postgresql.md", "### Keep room for Leasehold", statement.PostgreSQL)...)
		must(t, m.srv.Restart(false))
	}
	if advice := m.serverAdvice(); advice != "" {
		t.Errorf("got the warnings %q, want none", advice)
	}

	// The client takes every slot that it can get. A former leader then fills its pool, and is lost with those sessions open.
	l := m.issue("app")
	m.write("reset/main", nil)
	session := fillServer(t, m.srv, l.name, l.password)
	for range 4 {
		lost, err := m.srv.Login(t.Context(), "leasehold", "change-me-by-rotate-root")
		must(t, err)
		defer lost.Close()
	}

	l.engine = newEngine(t)
	must(t, l.destroy(t.Context()))
	wantEnded(t, session, true)
}

func TestAServerWithoutRoomIsWarnedOfAndItsRevocationNamesTheWayOut(t *testing.T) {
	m := newDocumentedMount(t)
	m.role("app", fields{"creation_statements": createLogin})
	wantPart(t, m.serverAdvice(), "clients can use up max_connections")

	l := m.issue("app")
	m.write("reset/main", nil)
	eventually(t, "the end of the pool's sessions", func() bool {
		return len(m.srv.Column(t, "SELECT pid FROM pg_stat_activity WHERE usename = 'leasehold'")) == 0
	})
	fillServer(t, m.srv, l.name, l.password)

	err := l.destroy(t.Context())
	if err == nil || backend.IsPermanent(err) {
		t.Fatalf("got %v, want an error that is retried", err)
	}
	disable := `ALTER ROLE "` + l.name + `" NOLOGIN`
	for _, part := range []string{"as a superuser", disable, "pg_terminate_backend", "leasehold lease retry"} {
		wantPart(t, lease.CutError(err.Error()), part)
	}

	_, err = m.do(backend.Write, "check/main", nil)
	if e, ok := errors.AsType[*lease.Error](err); !ok || !strings.Contains(e.Hint, "end the sessions that fill it") {
		t.Errorf("the check: got %#v, want a hint at the way out", err)
	}

	m.srv.Exec(t, disable, "SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE usename = '"+l.name+"'")
	must(t, l.destroy(t.Context()))
}

func TestTheCheckWarnsIfTheLimitsOfUsersAddUpToAllSlots(t *testing.T) {
	m := newDocumentedMount(t)
	m.role("app", fields{"creation_statements": createLogin + "CONNECTION LIMIT 20"})

	// The server has 57 slots for them. From PostgreSQL 16 on, the check asks for reserved ones instead.
	m.issue("app")
	m.issue("app")
	wantNoPart(t, m.serverAdvice(), "add up")

	m.issue("app")
	want := "add up to 60, and it has 57 slots"
	if hasGrantOptions(t, m.srv) {
		want = "reserved_connections"
	}
	wantPart(t, m.serverAdvice(), want)
}

func TestTheCheckWarnsOfAReplicaThatTheConnectionDoesNotName(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		t.Parallel() // it has its own servers
		r := newReplicated(t, kind)
		const warning = "the connection names 0 of the server's 1 replicas"
		r.connectWith(fields{"tls_ca": r.srv.CA + r.replica.CA})
		eventually(t, "a replica that streams", func() bool { return strings.Contains(r.serverAdvice(), warning) })

		// The primary may be listed, and is no replica.
		if kind == "postgres" {
			r.write("config/main", fields{"replicas": r.srv.Addr})
			r.srv.Exec(t, "GRANT pg_signal_backend TO leasehold")
			wantPart(t, r.serverAdvice(), warning)
		}

		r.write("config/main", fields{"replicas": r.replica.Addr})
		resp, err := r.do(backend.Write, "check/main", nil)
		must(t, err)
		wantNoPart(t, strings.Join(resp.Advice, "\n"), "of the server's")
	})
}

// The warning is given exactly where the server lets a role join the group of another team.
func TestTheCheckWarnsOfCreateRoleAtASharedServer(t *testing.T) {
	m := newDocumentedMount(t)
	wantNoPart(t, m.serverAdvice(), "CREATEROLE")

	m.srv.Exec(t, "CREATE ROLE other_teams_group")
	m.role("app", fields{"creation_statements": createLogin + "IN ROLE other_teams_group"})
	l, err := m.prepare("app")
	must(t, err)
	joins := l.create(t.Context()) == nil

	for sign, undo := range map[string]string{
		"CREATE DATABASE other_team":              "DROP DATABASE other_team",
		"CREATE ROLE other_team LOGIN CREATEROLE": "DROP ROLE other_team",
	} {
		m.srv.Exec(t, sign)
		if advice := m.serverAdvice(); strings.Contains(advice, "CREATEROLE") != joins {
			t.Errorf("%s: got %q, and the login has joined the group: %v", sign, advice, joins)
		}
		m.srv.Exec(t, undo)
	}
}

// checkAs returns the advice of check/main for a caller that may list the roles, or may not.
func (m *mount) checkAs(mayList bool) string {
	m.t.Helper()
	req := m.request(backend.Write, "check/main", nil)
	req.MayList = func(path string) bool { return mayList && path == "roles/" }
	resp, err := m.engine.Handle(m.t.Context(), req)
	must(m.t, err)
	return strings.Join(resp.Advice, "\n")
}

func TestTheCheckRepeatsTheWarningsOfItsRoles(t *testing.T) {
	m := newDocumentedMount(t)
	m.role("harmless", fields{"creation_statements": documentedCreation(t)})
	m.role("elsewhere", fields{"creation_statements": createLogin + directGrants, "db_name": "other"})
	wantNoPart(t, m.checkAs(true), "what a user creates")

	m.role("migrate", fields{"creation_statements": createLogin + directGrants})
	wantPart(t, m.checkAs(true), "role migrate: creation_statements let a user own objects")
	wantPart(t, m.checkAs(false), "1 role: creation_statements let a user own objects")
	wantNoPart(t, m.checkAs(false), "migrate")

	for i := range 12 {
		m.role(fmt.Sprintf("team%02d", i), fields{"creation_statements": createLogin + directGrants})
	}
	advice := m.checkAs(true)
	wantPart(t, advice, "team08 and 3 more: creation_statements let a user own objects")
	if got := strings.Count(advice, "what a user creates"); got != 1 {
		t.Errorf("got the warning %d times, want it once: %s", got, advice)
	}
}

func TestTheCheckWarnsOfRolesThatCreateOnlyAsEverybodyMay(t *testing.T) {
	const warning = ": everybody may create objects in the schema public"
	m := newDocumentedMount(t)
	m.srv.Exec(t, "CREATE ROLE postgres ADMIN leasehold", "CREATE ROLE app_rw ADMIN leasehold",
		"ALTER DATABASE postgres OWNER TO postgres", "ALTER SCHEMA public OWNER TO root")
	m.role("owner", fields{"creation_statements": createLogin + `; GRANT "postgres" TO "{{name}}"`})
	m.role("acting", fields{"creation_statements": createLogin + `IN ROLE app_rw; ALTER ROLE "{{name}}" SET ROLE app_rw`})
	m.role("app", fields{"creation_statements": createLogin + `IN ROLE app_rw; GRANT CONNECT ON DATABASE postgres TO "{{name}}"`})
	wantNoPart(t, m.checkAs(true), warning)

	m.srv.Exec(t, "GRANT CREATE ON SCHEMA public TO PUBLIC")
	wantPart(t, m.checkAs(true), "role app"+warning)
	wantPart(t, m.checkAs(true), "REVOKE CREATE ON SCHEMA public FROM PUBLIC")
	l := m.issue("app")
	l.run("CREATE TABLE orders ()")
	l.wantKept("could not have created that")

	m.srv.Exec(t, "GRANT CREATE ON SCHEMA public TO app_rw", "REVOKE CREATE ON SCHEMA public FROM PUBLIC")
	wantNoPart(t, m.checkAs(true), warning)
	must(t, l.destroy(t.Context()))
}

// Whether the check warns is compared with what becomes of a login that has created a view.
func TestTheCheckWarnsOfUsersWhoseRightsAreNotThoseOfOneGroup(t *testing.T) {
	m := newDocumentedMount(t)
	m.srv.Exec(t, "CREATE ROLE app_owner ADMIN leasehold", "CREATE ROLE rails CREATEDB ADMIN leasehold", "CREATE TABLE prices ()",
		"GRANT CREATE ON SCHEMA public TO app_owner, rails", "GRANT SELECT ON prices TO app_reader, rails",
		"GRANT pg_read_all_data TO leasehold WITH ADMIN OPTION", "GRANT SELECT ON prices TO leasehold WITH GRANT OPTION",
		"GRANT CONNECT ON DATABASE postgres TO leasehold WITH GRANT OPTION",
		"CREATE ROLE complete ADMIN leasehold", "GRANT CREATE ON SCHEMA public TO complete", "GRANT SELECT ON prices TO complete")
	views := 0
	endsAfterAView := func() bool {
		l := m.issue("app")
		views++
		l.run(fmt.Sprintf("CREATE VIEW view%d AS TABLE prices", views))
		return l.destroy(t.Context()) == nil
	}

	for _, c := range []struct {
		grants string
		ends   bool
	}{
		{"IN ROLE complete", true},
		{`; GRANT complete TO "{{name}}"; GRANT CONNECT ON DATABASE postgres TO "{{name}}"`, true},
		{"IN ROLE app_owner, app_reader", false},
		{"IN ROLE app_owner, pg_read_all_data", false},
		{`IN ROLE app_owner; GRANT SELECT ON prices TO "{{name}}"`, false},
		{"IN ROLE rails", false},
	} {
		m.role("app", fields{"creation_statements": createLogin + c.grants})
		advice := m.checkAs(true)
		warned := strings.Contains(advice, "role app: users may create objects") && strings.Contains(advice, actsAsGroup)
		ends := endsAfterAView()
		if ends != c.ends {
			t.Errorf("%s: the login has ended: %v, want %v", c.grants, ends, c.ends)
		}
		if warned == c.ends {
			t.Errorf("%s: got the advice %q, want a warning in it: %v", c.grants, advice, !c.ends)
		}

		// The remedy needs a group that has all the rights.
		remedy := strings.ReplaceAll(actsAsGroup, "app_owner", "complete")
		m.role("app", fields{"creation_statements": createLogin + c.grants + "; " + remedy})
		wantNoPart(t, m.checkAs(true), "what a user creates")
		if !endsAfterAView() {
			t.Errorf("%s: the login stays in spite of the remedy", c.grants)
		}
	}

	// Users that cannot create anything may have any rights.
	m.role("app", fields{"creation_statements": createLogin + `IN ROLE app_reader, pg_read_all_data; GRANT SELECT ON prices TO "{{name}}"`})
	wantNoPart(t, m.checkAs(true), "what a user creates")

	// Users often work in another database than the connection's.
	m.srv.Exec(t, "CREATE DATABASE app OWNER app_reader")
	wantPart(t, m.checkAs(true), "role app: users may create objects")
}

func TestTheCheckNamesTheRolesThatItHasNoRoomFor(t *testing.T) {
	m := newDocumentedMount(t)
	long := createLogin + directGrants + " -- " + strings.Repeat("x", 30<<10)
	for i := range 35 {
		m.role(fmt.Sprintf("team%02d", i), fields{"creation_statements": long})
	}

	advice := m.checkAs(true)
	wantPart(t, advice, "team09 and 23 more: creation_statements let a user own objects")
	wantPart(t, advice, "roles team33, team34: not checked")
}
