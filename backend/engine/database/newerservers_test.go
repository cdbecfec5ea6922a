//go:build integration

package database_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/internal/lease"
)

// serverIsAtLeast reports whether the mount's server is a product in a version, or a later one.
func (m *mount) serverIsAtLeast(product string, version ...int) bool {
	m.t.Helper()
	is, query := dbtest.ByFlavour("MariaDB", "MySQL"), "SELECT VERSION()"
	if m.kind == "postgres" {
		is, query = "PostgreSQL", "SHOW server_version"
	}
	var major, minor int
	_, err := fmt.Sscanf(m.srv.Column(m.t, query)[0], "%d.%d", &major, &minor)
	must(m.t, err)
	return is == product && slices.Compare([]int{major, minor}, version) >= 0
}

// wantWholeLife issues a login of the role app, uses it, and ends it.
func (m *mount) wantWholeLife(t *testing.T) {
	t.Helper()
	l := m.issue("app")
	s := l.session()
	must(t, l.renew(t.Context()))
	must(t, l.destroy(t.Context()))
	l.wantLiving(false)
	wantEnded(t, s, true)
}

func TestNewerOptionsOfAPostgresURLWorkWithACA(t *testing.T) {
	for option, since := range map[string]int{
		"load_balance_hosts=random": 15, "require_auth=scram-sha-256": 15, "max_protocol_version=latest": 18, "sslnegotiation=direct": 17,
	} {
		t.Run(option, func(t *testing.T) {
			m := newMount(t, "postgres")
			url := strings.Replace(m.srv.URL(m.srv.Addr), "sslmode=disable", "sslmode=require", 1)
			if m.serverIsAtLeast("PostgreSQL", since) {
				url += "&" + option
			}
			m.connect(m.srv.Addr, fields{"connection_url": url, "tls_ca": m.srv.CA})
			m.role("app", nil)
			m.wantWholeLife(t)
		})
	}
}

// PostgreSQL 18 warns of each MD5 password.
func TestAWarningAboutMD5FailsNoIssuance(t *testing.T) {
	m := newMount(t, "postgres")
	m.connect(m.srv.Addr, fields{"connection_url": m.srv.URL(m.srv.Addr) + "&password_encryption=md5",
		"password_authentication": "password"})
	m.role("app", nil)
	l := m.issue("app")
	wantValue(t, m.srv.DB(t), "SELECT left(rolpassword, 3) FROM pg_authid WHERE rolname = '"+l.name+"'", "md5")
	l.wantCleanDrop(t)
}

// Before PostgreSQL 17, the session waits just after its login.
func TestASessionInALoginTriggerIsEnded(t *testing.T) {
	var client sync.WaitGroup
	t.Cleanup(client.Wait)
	m := mountBefore(t, "postgres", dbtest.StartPostgres(t))
	m.connect(m.srv.Addr, nil)
	m.role("app", nil)
	l := m.issue("app")

	if m.serverIsAtLeast("PostgreSQL", 17) {
		m.srv.Exec(t, "CREATE FUNCTION greet() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN IF session_user = '"+l.name+
			"' THEN PERFORM pg_sleep(600); END IF; END $$", "CREATE EVENT TRIGGER greet ON login EXECUTE FUNCTION greet()")
	}

	client.Go(func() {
		if s, err := m.srv.Login(t.Context(), l.name, l.password); err == nil {
			_, _ = s.ExecContext(t.Context(), "SELECT pg_sleep(600)")
			s.Close()
		}
	})
	waits := func() bool {
		return len(m.srv.Column(t, "SELECT pid FROM pg_stat_activity WHERE wait_event = 'PgSleep'")) > 0
	}
	eventually(t, "a session that waits", waits)

	l.wantCleanDrop(t)
	if waits() {
		t.Error("the session is left")
	}
}

func TestNewerKindsOfRightsCountForTheOwner(t *testing.T) {
	m := newOwnersMount(t)
	option, privilege, objects := "", "TRUNCATE", "TABLES"
	if m.serverIsAtLeast("PostgreSQL", 17) {
		option, privilege = " WITH SET FALSE", "MAINTAIN"
	}
	if m.serverIsAtLeast("PostgreSQL", 18) {
		objects = "LARGE OBJECTS"
	}
	m.srv.Exec(t, "GRANT "+privilege+" ON own.salaries TO own_other")
	m.role("app", fields{"creation_statements": createLogin + `; GRANT own_writer TO "{{name}}"` + option,
		"reassign_owned_to": "own_other"})
	l := m.issue("app")
	l.run("CREATE VIEW own.thing AS SELECT 1", "ALTER DEFAULT PRIVILEGES GRANT SELECT ON "+objects+" TO own_payroll")
	l.wantKept("(table own.salaries)")
	m.write("roles/app", fields{"reassign_owned_to": "own_writer"})
	must(t, l.destroy(t.Context()))
	l.wantLiving(false)
	wantValue(t, m.srv.DB(t), "SELECT viewowner FROM pg_views WHERE viewname = 'thing'", "own_writer")
}

// idleSubscription returns the statement for a subscription to the server itself, which never runs.
func (m *mount) idleSubscription(connect bool) string {
	return fmt.Sprintf("CREATE SUBSCRIPTION idle CONNECTION 'postgresql://%s:%s@%s/%s?sslmode=disable' PUBLICATION idle WITH "+
		"(connect = %t, enabled = false, create_slot = false, copy_data = false, slot_name = NONE)",
		m.srv.User, m.srv.Password, m.srv.Addr, m.srv.Database, connect)
}

// Before PostgreSQL 16, only superusers have subscriptions.
func TestASubscriptionGainsNoRights(t *testing.T) {
	m := newOwnersMount(t)
	m.role("app", fields{"creation_statements": createLogin + "IN ROLE own_writer", "reassign_owned_to": "own_admin"})
	l := m.issue("app")
	if hasGrantOptions(t, m.srv) {
		m.srv.Exec(t, "GRANT pg_create_subscription TO own_writer", "GRANT CREATE ON DATABASE "+m.srv.Database+" TO own_writer")
		defer m.srv.Exec(t, "REVOKE CREATE ON DATABASE "+m.srv.Database+" FROM own_writer", "DROP SUBSCRIPTION idle")
		l.run(m.idleSubscription(false))
		l.wantKept("subscription idle", "(CREATEROLE)")
	}
	m.write("roles/app", fields{"reassign_owned_to": "own_writer"})
	must(t, l.destroy(t.Context()))
	l.wantLiving(false)
}

// From PostgreSQL 16 on, a subscription writes to each table as its owner, who then runs the table's checks.
func TestASubscribedTableGainsNoRights(t *testing.T) {
	m := newOwnersMount(t)
	m.role("app", fields{"creation_statements": createLogin + "IN ROLE own_writer", "reassign_owned_to": "own_admin"})
	l := m.issue("app")
	l.run("CREATE FUNCTION own.f(int) RETURNS bool LANGUAGE sql AS 'SELECT true'", "CREATE TABLE own.thing (id int CHECK (own.f(id)))")
	defer m.srv.Exec(t, "DROP SUBSCRIPTION IF EXISTS idle", "DROP PUBLICATION IF EXISTS idle")
	m.srv.Exec(t, "CREATE PUBLICATION idle FOR TABLE own.thing", m.idleSubscription(true))
	if hasGrantOptions(t, m.srv) {
		l.wantKept("(CREATEROLE)")
	}
	m.write("roles/app", fields{"reassign_owned_to": "own_writer"})
	must(t, l.destroy(t.Context()))
	l.wantLiving(false)
}

func TestRotateRootWhereTheCurrentPasswordIsRequired(t *testing.T) {
	m := newDefinersMount(t)
	if dbtest.IsMySQL() {
		m.srv.Exec(t, "ALTER USER leasehold PASSWORD REQUIRE CURRENT")
	}
	m.write("rotate-root/main", nil)
	m.wantWholeLife(t)
}

func TestAnOverlapSpansAChangeOfTheHashFormat(t *testing.T) {
	s := newStatics(t, "mysql8")
	if newMount(t, "mariadb").serverIsAtLeast("MySQL", 9, 7) {
		s.srv.Exec(t, "SET GLOBAL caching_sha2_password_storage_format = 'PBKDF2_SHA512'")
		defer s.srv.Exec(t, "SET GLOBAL caching_sha2_password_storage_format = 'CRYPT5'")
	}
	original := shown{username: s.a, password: firstPassword}
	s.create(fields{"overlap": "10m"})
	s.after(9 * time.Minute)
	s.wantWorks(original, true)
	s.after(time.Minute)
	s.wantWorks(original, false)
}

// MySQL 9.7 can treat all passwords in another format as expired.
func TestRotateRootPreparesForAnEnforcedHashFormat(t *testing.T) {
	m := mountBefore(t, "mariadb", dbtest.StartMariaDB(t))
	m.connect(m.srv.Addr, nil)
	m.role("app", nil)
	if m.serverIsAtLeast("MySQL", 9, 7) {
		const enforce = "SET GLOBAL caching_sha2_password_enforce_storage_format = "
		m.srv.Exec(t, "SET GLOBAL caching_sha2_password_storage_format = 'PBKDF2_SHA512'",
			"ALTER USER root@'127.0.0.1' IDENTIFIED BY '"+m.srv.Password+"'", enforce+"1", "FLUSH PRIVILEGES")
		_, err := m.do(backend.Write, "check/main", nil)
		wantPart(t, fmt.Sprint(err), "the password has expired")
		m.srv.Exec(t, enforce+"0")
		m.write("rotate-root/main", nil)
		m.srv.Exec(t, enforce+"1", "FLUSH PRIVILEGES")
	}
	m.wantWholeLife(t)
}

// MySQL shows its mandatory roles even if they are not active. MariaDB has PUBLIC.
func TestTheCheckKnowsThePrivilegesThatEverybodyHas(t *testing.T) {
	m := mountBefore(t, "mariadb", dbtest.StartMariaDB(t))
	m.connect(m.srv.Addr, nil)
	m.srv.Exec(t, "REVOKE EVENT ON *.* FROM "+usualAccount, "CREATE DATABASE elsewhere",
		"CREATE EVENT elsewhere.x ON SCHEDULE EVERY 1 DAY DISABLE DO SET @n = 1")
	m.srv.Exec(t, dbtest.ByFlavour([]string{"GRANT EVENT ON *.* TO PUBLIC"},
		[]string{"CREATE ROLE everybody", "GRANT EVENT ON *.* TO everybody", "SET GLOBAL mandatory_roles = 'everybody'"})...)
	for _, active := range []string{"ON", "OFF"} {
		if m.serverIsAtLeast("MySQL", 9, 7) {
			m.srv.Exec(t, "SET GLOBAL activate_mandatory_roles = "+active)
		}
		s := (&login{mount: m, name: usualAccount, password: usualPassword}).session()
		var seen int
		must(t, s.QueryRowContext(t.Context(), "SELECT COUNT(*) FROM information_schema.EVENTS").Scan(&seen))
		if got := m.problems(); strings.Contains(got, "GRANT EVENT") != (seen == 0) {
			t.Errorf("%s: the account sees %d events, and the check says %q", active, seen, got)
		}
	}
}

func TestReplicasAreAwaitedWithTaggedGTIDs(t *testing.T) {
	t.Parallel() // it has its own servers
	r := newReplicated(t, "mariadb")
	r.connectWith(fields{"replicas": r.replica.Addr})
	r.role("app", nil)
	if r.serverIsAtLeast("MySQL", 8, 4) && r.srv.Column(t, "SELECT @@gtid_mode")[0] == "ON" {
		root := &login{mount: r.mount, name: r.srv.User, password: r.srv.Password}
		root.run("SET gtid_next = 'AUTOMATIC:job_2'", "CREATE TABLE test.tagged (n int)", "DROP TABLE test.tagged")
	}
	l := r.issue("app")
	s := l.sessionAt(t, r.replica)
	must(t, l.destroyPatiently(t))
	wantEnded(t, s, true)
	r.waitsForAReplicaThatHasNotSeenTheLogin(t)
}

func TestOnlyMySQLKeepsADefinerThatTheAccountCannotSee(t *testing.T) {
	m := newDefinersMount(t)
	l := m.issue("app")
	s := l.session()
	l.run("CREATE TRIGGER defs.x BEFORE INSERT ON defs.items FOR EACH ROW SET NEW.n = 1")
	m.srv.Exec(t, "CREATE USER narrow IDENTIFIED BY 'p'", "GRANT CREATE USER, PROCESS, CONNECTION ADMIN ON *.* TO narrow",
		"GRANT SELECT ON mysql.user TO narrow")
	defer m.srv.Exec(t, "DROP USER narrow")
	m.connect(m.srv.Addr, fields{"username": "narrow", "password": "p"})
	if m.serverIsAtLeast("MySQL", 8, 2) {
		l.wantKept("ALLOW_NONEXISTENT_DEFINER")
		m.srv.Exec(t, "GRANT ALLOW_NONEXISTENT_DEFINER ON *.* TO narrow")
	}
	must(t, l.destroy(t.Context()))
	l.wantLiving(false)
	wantEnded(t, s, true)
}

func TestADefinerOfANewerKindOfObjectStays(t *testing.T) {
	m := newDefinersMount(t)
	what, create := "package defs.x", []string{"SET sql_mode = ORACLE", "CREATE PACKAGE defs.x AS PROCEDURE p; END"}
	if m.serverIsAtLeast("MariaDB", 11, 4) {
		create = []string{"CREATE PACKAGE defs.x PROCEDURE p(); END"}
	} else if dbtest.IsMySQL() {
		what, create = "view defs.x", []string{"CREATE TABLE defs.keyed (id int PRIMARY KEY)",
			"CREATE JSON DUALITY VIEW defs.x AS SELECT JSON_DUALITY_OBJECT('_id' : id) FROM defs.keyed"}
	}
	l := m.issue("app")
	must(t, m.issue("app").destroy(t.Context())) // what this drop has seen is out of date at the next
	l.run(create...)
	l.wantKept("DEFINER of " + what)
	m.srv.Exec(t, "DROP DATABASE defs", "CREATE DATABASE defs")
	must(t, l.destroy(t.Context()))
}

// MariaDB 11.5 has another default collation, and mysql.user is a view with the collation of its creation.
func TestTheCollationOfAMySQLSessionDoesNotMatter(t *testing.T) {
	for _, option := range []string{"charset=utf8mb4", "charset=latin1", "collation=utf8mb4_unicode_ci"} {
		t.Run(option, func(t *testing.T) {
			m := newMount(t, "mariadb")
			m.connect(m.srv.Addr, fields{"connection_url": m.srv.URL(m.srv.Addr) + "?" + option})
			m.role("app", nil)
			m.wantWholeLife(t)
			inventory := &backend.InventoryRequest{Mount: m.request(backend.Read, "", nil).Mount, Store: m.store, Mark: mark}
			must(t, m.engine.Spec().Inventory(t.Context(), inventory, func(backend.Item) error { return nil }))
			if !dbtest.IsMySQL() {
				s := newStatics(t, "mariadb")
				s.write("config/main", s.connection(fields{"connection_url": s.srv.URL(s.proxy.Addr) + "?" + option}))
				s.alterUser(s.a, "IDENTIFIED VIA unix_socket")
				wantPart(t, s.write("static-roles/app", s.role(nil)), "replaces the plugin")
			}
		})
	}
}

func TestStatementsForOlderServersAreExplained(t *testing.T) {
	m := newDefinersMount(t)
	remedies := map[string]string{"FLUSH PRIVILEGES": dbtest.ByFlavour("GRANT RELOAD", "GRANT FLUSH_PRIVILEGES")}
	if m.serverIsAtLeast("MySQL", 8, 4) {
		remedies["ALTER USER '{{name}}' IDENTIFIED WITH mysql_native_password BY '{{password}}'"] = "leave IDENTIFIED WITH out"
		remedies["GRANT SELECT ON test.* TO '{{name}}'@'localhost'"] = "the host of CREATE USER"
	}
	if m.serverIsAtLeast("MariaDB", 11, 3) { // ALL has grown
		m.srv.Exec(t, "REVOKE SHOW CREATE ROUTINE ON defs.* FROM leasehold")
		remedies["GRANT ALL ON defs.* TO '{{name}}'"] = "WITH GRANT OPTION"
	}
	for text, want := range remedies {
		m.role("app", fields{"creation_statements": creation[m.kind] + text})
		l, err := m.prepare("app")
		must(t, err)
		wantError(t, l.create(t.Context()), lease.Upstream, want)
		must(t, l.destroy(t.Context()))
	}
}
