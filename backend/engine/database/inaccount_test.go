//go:build integration

package database_test

import (
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// These tests are about logins that are members of the connection's account, which has no pg_signal_backend. From PostgreSQL 16 on, they
// only find that the server refuses such a role.

// memberships lists the groups and the members of a login.
func (l *login) memberships(t *testing.T) string {
	t.Helper()
	return l.srv.Column(t, `SELECT coalesce(string_agg(format('%s in %s %s', member::regrole, roleid::regrole, admin_option), ', '
		ORDER BY roleid, member), '') FROM pg_auth_members WHERE '"`+l.name+`"'::regrole IN (member, roleid)`)[0]
}

func (l *login) wantMemberships(t *testing.T, want string) {
	t.Helper()
	if got := l.memberships(t); got != want {
		t.Errorf("got the memberships %q, want %q", got, want)
	}
}

func TestALockOutLeavesALoginInTheAccount(t *testing.T) {
	s := newShop(t, dbtest.StartPostgres(t))
	direct := s.issueFor(t, "IN ROLE master", nil)
	if direct == nil {
		return
	}
	indirect, outside := s.issueFor(t, "IN ROLE shop_admin", nil), s.issueFor(t, "IN ROLE shop_owner", nil)
	direct.run(tablesOnly.creates...)
	indirect.run(viewOnly.and(functionOnly).creates...)
	sessions := []*dbtest.Session{direct.session(), indirect.session(), outside.session()}

	must(t, s.wantLockOut(t, 3, direct, indirect, outside))
	for _, session := range sessions {
		awaitEnded(t, session)
	}
	direct.wantRefused()
	indirect.wantRefused()
	s.wantWorking(t, "after the lock-out", everything)
}

func TestALoginInTheAccountCannotHoldUpItsEnd(t *testing.T) {
	s := newShop(t, dbtest.StartPostgres(t))
	l := s.issueFor(t, "IN ROLE master", nil)
	if l == nil {
		return
	}
	l.run(everything.creates...)
	l.run("BEGIN", "ALTER ROLE CURRENT_USER PASSWORD 'another'")

	l.wantKept("has the rights of the connection's account")
	s.wantWorking(t, "after the lease", everything)
}

// A transaction reaches only one database, so each of the others commits while the login still owns something.
func TestALoginStaysInTheAccountWhileItOwnsObjectsInAnyDatabase(t *testing.T) {
	s := newShop(t, dbtest.StartPostgres(t))
	l := s.issueFor(t, `; GRANT master TO "{{name}}" WITH ADMIN OPTION`, fields{"reassign_owned_to": "shop_writer"})
	if l == nil {
		return
	}
	l.run(everything.creates...)
	s.srv.Exec(t, "CREATE DATABASE archive OWNER master")
	archive := s.database("archive")
	exec(t, archive, `BEGIN; SET LOCAL ROLE "`+l.name+`"; CREATE TABLE old (id int); COMMIT`)
	before := l.memberships(t)

	l.wantKept("would lose DELETE, INSERT, SELECT, UPDATE on shop.items")
	wantValue(t, archive, "SELECT tableowner FROM pg_tables WHERE tablename = 'old'", "shop_writer")
	l.wantMemberships(t, before)
	s.wantWorking(t, "while the login is kept", everything)

	s.srv.Exec(t, "GRANT ALL ON shop.items TO shop_writer")
	must(t, l.destroy(t.Context()))
	l.wantLiving(false)
	s.wantWorking(t, "after the drop", everything)
}

func TestOnlyAnOwnerInTheAccountNeedsPgSignalBackendAtAReplica(t *testing.T) {
	s := newShop(t, dbtest.StartPostgres(t))
	role := fields{"reassign_owned_to": "shop_owner"}
	ownsNothing := s.issueFor(t, "IN ROLE master", role)
	if ownsNothing == nil {
		return
	}
	replica := dbtest.StartPostgresStandby(t, s.srv)
	s.write("config/main", fields{"replicas": replica.Addr})

	session := ownsNothing.sessionAt(t, replica)
	must(t, ownsNothing.destroyPatiently(t))
	wantEnded(t, session, true)

	withoutSession := s.issueFor(t, "IN ROLE master", role)
	withoutSession.run(tablesOnly.creates...)
	must(t, withoutSession.destroyPatiently(t))
	withoutSession.wantLiving(false)

	owner := s.issueFor(t, "IN ROLE master", role)
	owner.run(viewOnly.creates...)
	atPrimary, atReplica := owner.session(), owner.sessionAt(t, replica)
	_ = owner.destroyPatiently(t)
	owner.wantKept("replica "+replica.Addr, `run GRANT pg_signal_backend TO "master"`)
	wantEnded(t, atPrimary, true)
	s.wantWorking(t, "while the login is kept", viewOnly)

	s.srv.Exec(t, "GRANT pg_signal_backend TO master")
	eventually(t, "a drop with the privilege", func() bool { return owner.destroy(t.Context()) == nil })
	wantEnded(t, atReplica, true)
	s.wantWorking(t, "after the drop", tablesOnly.and(viewOnly))
}

func TestALoginThatStaysInTheAccountKeepsItsLeaseForObjectsInOtherDatabases(t *testing.T) {
	s := newShop(t, dbtest.StartPostgres(t))
	l := s.issueFor(t, "IN ROLE master", fields{"revocation_statements": `REVOKE master FROM "{{name}}"; ALTER ROLE "{{name}}" NOLOGIN`})
	if l == nil {
		return
	}
	s.srv.Exec(t, "CREATE DATABASE archive OWNER master")
	archive := s.database("archive")
	exec(t, archive, `BEGIN; SET LOCAL ROLE "`+l.name+`"; CREATE VIEW old AS SELECT 1; COMMIT`)

	l.wantKept("in database archive, which would keep the rights of the connection's account")

	exec(t, archive, `REASSIGN OWNED BY "`+l.name+`" TO shop_owner`)
	must(t, l.destroy(t.Context()))
	wantValue(t, archive, "SELECT pg_has_role('"+l.name+"', 'master', 'MEMBER')", "false")
}
