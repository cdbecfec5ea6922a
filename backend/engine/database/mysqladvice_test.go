//go:build integration

package database_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// Vault and OpenBao never run them at MySQL, so a role from there may have those of PostgreSQL.
func TestRenewStatementsDoNotRunAtMySQL(t *testing.T) {
	m := newMount(t, "mariadb")
	role := fields{"db_name": "main", "creation_statements": creation["mariadb"],
		"renew_statements": "ALTER ROLE '{{name}}' VALID UNTIL '{{expiration}}'"}
	warned := func() bool {
		resp, err := m.do(backend.Write, "roles/app", role)
		must(t, err)
		return resp != nil && strings.Contains(strings.Join(resp.Advice, "\n"), "renew_statements do not run")
	}

	if warned() {
		t.Error("got a warning before the kind of server is known")
	}
	m.connect(m.srv.Addr, nil)
	if !warned() {
		t.Error("got no warning")
	}

	l := m.issue("app")
	must(t, l.renew(t.Context()))
	l.wantCleanDrop(t)
}

// Nobody can grant CONNECTION_ADMIN at Amazon RDS, which is recognized by its user rdsadmin.
func TestAManagedServerIsAdvisedItsKillProcedure(t *testing.T) {
	t.Parallel() // it has its own server
	m := mountBefore(t, "mariadb", dbtest.StartMariaDBWith(t))
	m.srv.Exec(t, "CREATE USER rdsadmin@localhost, managed IDENTIFIED BY 'p'",
		"GRANT CREATE USER, PROCESS, SELECT, TRIGGER, EVENT ON *.* TO managed WITH GRANT OPTION",
		"CREATE PROCEDURE mysql.rds_kill(IN thread BIGINT) SQL SECURITY DEFINER KILL thread")
	m.connect(m.srv.Addr, fields{"username": "managed", "password": "p"})
	m.role("app", nil)
	l := m.issue("app")
	s := l.session()

	const grant = "EXECUTE ON PROCEDURE mysql.rds_kill"
	wantPart(t, m.problems(), "GRANT "+grant+" TO ")
	wantPart(t, fmt.Sprint(l.destroy(t.Context())), grant)

	m.srv.Exec(t, "GRANT "+grant+" TO managed")
	if got := m.problems(); got != "" {
		t.Errorf("after the grant, the check says %q", got)
	}
	l.wantCleanDrop(t)
	wantEnded(t, s, true)
}
