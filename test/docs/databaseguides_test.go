//go:build system

package docs

import (
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

const leasedUsers = "SELECT rolname FROM pg_roles WHERE rolname LIKE 'v-%'"

// inApp returns a function that runs SQL as the administrator of the manual's database, "app".
func inApp(t *testing.T, sh *shell, postgres *dbtest.Server) func(statements string) string {
	t.Helper()
	url := "postgresql://" + postgres.User + ":" + postgres.Password + "@" + postgres.Addr + "/app"
	return func(statements string) string {
		t.Helper()
		return sh.run("psql -qAt -v ON_ERROR_STOP=1 '" + url + "' <<'SQL'\n" + statements + "\nSQL\n")
	}
}

// asUserOf returns a command that runs a query with a user of a role in the mount "postgresql".
func asUserOf(role, query string) string {
	return "leasehold run -path=postgresql/creds/" + role + " -env=PGUSER=username -env=PGPASSWORD=password -- " +
		`psql -h 127.0.0.1 -d app -Atc "` + query + `"` + "\n"
}

// wantExplained runs a script that may fail. It must print the message, which the page must quote.
func (sh *shell) wantExplained(page, script, message string) {
	sh.t.Helper()
	if printed := sh.runFailing(script + "\n"); !strings.Contains(printed, message) {
		sh.t.Errorf("%s\nprints no %q:\n%s", script, message, printed)
	}
	if !strings.Contains(read(sh.t, "docs/"+page), "`"+message+"`") {
		sh.t.Errorf("docs/%s does not quote %q", page, message)
	}
}

// mySQLGuide says how to follow a page with a MariaDB on loopback.
func mySQLGuide(t *testing.T, page string, server *dbtest.Server) guide {
	t.Helper()
	_, port, _ := net.SplitHostPort(server.Addr)
	client := dbtest.ByFlavour("mariadb --no-defaults --skip-ssl", "mysql --no-defaults")
	return guide{
		page: page,
		with: []string{"mysql -h db.example.com", client + " -h 127.0.0.1 -P " + port},
		sql: func(statements string) {
			server.Exec(t, strings.Split(strings.TrimSuffix(statements, ";\n"), ";\n")...)
		},
	}
}

// setUpMySQL follows docs/engines/mysql.md on an empty MariaDB.
func (sh *shell) setUpMySQL() *dbtest.Server {
	sh.t.Helper()
	server := dbtest.StartMariaDB(sh.t)
	server.Exec(sh.t, "CREATE DATABASE app")

	g := mySQLGuide(sh.t, "engines/mysql.md", server)
	g.with = append(g.with, "db.example.com:3306)/?tls=true", server.Addr+")/")
	sh.follow(g)
	return server
}

func TestMigrationsGuide(t *testing.T) {
	t.Parallel()
	const page = "use/migrations.md"
	sh, postgres := postgresShell(t)
	admin := inApp(t, sh, postgres)
	admin("CREATE TABLE items (id serial)")
	admin(step{page: servicesPage, block: "CREATE ROLE app_writer"}.find(t).text)

	mariaDB := sh.setUpMySQL()
	g := mySQLGuide(t, page, mariaDB)
	inMariaDB := g.sql
	g.with = append(g.with, atLoopback...)
	g.sql = func(statements string) {
		if strings.Contains(statements, "'leasehold'@") {
			inMariaDB(statements)
			return
		}
		admin(statements)
	}
	sh.follow(g)

	if users := postgres.Column(t, leasedUsers); len(users) != 0 {
		t.Errorf("the guide leaves the users %q, want none", users)
	}
	mariaDB.Exec(t, "SELECT total FROM app.orders")

	// A later migration has another user, and can change both the old table and the new one.
	sh.run(asUserOf("migrate", "ALTER TABLE items ADD name text; ALTER TABLE orders ADD note text"))

	// With the statements that the page adds for them, the application can read the tables of a new schema too.
	sh.run(asUserOf("migrate", "CREATE SCHEMA sales; CREATE TABLE sales.totals ()") + asUserOf("readonly", "TABLE sales.totals"))

	// The group of the services guide can write to a new table, with its sequence.
	sh.run(asUserOf("migrate", "CREATE TABLE sales.refunds (id serial)"))
	admin("SET ROLE app_writer; INSERT INTO sales.refunds DEFAULT VALUES")

	admin("ALTER TABLE items OWNER TO CURRENT_USER")
	sh.wantExplained(page, asUserOf("migrate", "ALTER TABLE items ADD price int"), "must be owner of table items")

	sh.run(asUserOf("migrate", "DROP TABLE orders; SET ROLE NONE; CREATE TABLE orders ()"))
	sh.wantExplained(page, asUserOf("readonly", "TABLE orders"), "permission denied for table orders")

	admin("REVOKE CREATE ON SCHEMA public FROM app_owner, PUBLIC")
	sh.wantExplained(page, asUserOf("migrate", "CREATE TABLE more ()"), "permission denied for schema public")
}

func TestRoleDoesNotWorkGuide(t *testing.T) {
	t.Parallel()
	const (
		page   = "operate/role-does-not-work.md"
		create = `CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}' CONNECTION LIMIT 20`
		issue  = "leasehold read postgresql/creds/reports"
		check  = "leasehold database check postgresql main"
	)
	sh, postgres := postgresShell(t)
	admin := inApp(t, sh, postgres)
	admin("CREATE TABLE orders (id int); CREATE SCHEMA sales; CREATE TABLE sales.totals ()")
	writeRole := func(statements string) {
		sh.run("leasehold write postgresql/roles/reports db_name=main creation_statements=\"" +
			strings.ReplaceAll(statements, `"`, `\"`) + `"`)
	}

	sh.wantExplained(page, "VAULT_TOKEN=$(leasehold token create -field=token -policy=default) "+issue, "permission denied")
	sh.wantExplained(page, "leasehold read postgres/creds/reports", "no handler for route")
	sh.wantExplained(page, issue, "unknown role")
	writeRole(create + `; GRANT report_reader TO "{{name}}"`)
	sh.wantExplained(page, issue, "is not an allowed role")
	sh.run("leasehold write postgresql/config/main allowed_roles=readonly,reports")

	sh.follow(guide{page: page, with: atLoopback, sql: func(statements string) { admin(statements) }})

	sh.wantExplained(page, asUserOf("reports", "TABLE sales.totals"), "permission denied for schema")
	admin("REVOKE CONNECT ON DATABASE app FROM PUBLIC; GRANT CONNECT ON DATABASE app TO leasehold")
	sh.wantExplained(page, asUserOf("reports", "SELECT"), "permission denied for database")
	admin("GRANT CONNECT ON DATABASE app TO PUBLIC")

	writeRole(`CREATE ROLE "{{name}}" PASSWORD '{{password}}'`)
	sh.wantExplained(page, issue, "add LOGIN to CREATE ROLE")
	writeRole(`CREATE ROLE "{{name}}" LOGIN`)
	sh.wantExplained(page, asUserOf("reports", "SELECT"), "password authentication failed")
	writeRole(create + `; GRANT SELECT ON sales.totals TO "{{name}}"`)
	sh.wantExplained(page, issue, "needs a privilege that the connection's account lacks")

	ended := "id=$(leasehold read -field=lease_id postgresql/creds/readonly); leasehold lease revoke -sync $id; leasehold lease lookup $id"
	sh.wantExplained(page, ended, "invalid lease")

	sh.run("leasehold write postgresql/roles/reports db_name=app")
	sh.wantExplained(page, issue, "failed to find entry for connection")
	admin("ALTER ROLE leasehold NOCREATEROLE")
	sh.wantExplained(page, check, "run ALTER ROLE leasehold CREATEROLE")
	admin("ALTER ROLE leasehold PASSWORD 'another'")
	sh.wantExplained(page, check, "password authentication failed")
}

// outageAtLoopback is atLoopback for the page on outages. For an address on loopback, the hint of a refused connection is longer.
var outageAtLoopback = append([]string{"not only from this machine.", "not only from this machine; …"}, atLoopback...)

func TestDatabaseOutageGuide(t *testing.T) {
	t.Parallel()
	const (
		page  = "operate/targets.md"
		check = "leasehold database check postgresql main"
	)
	sh, postgres := postgresShell(t)
	admin := inApp(t, sh, postgres)

	// One lease outlasts the outage, and the other is revoked during it.
	kept := strings.TrimSpace(sh.run("leasehold read -field=username postgresql/creds/readonly"))
	sh.run("ended=$(leasehold read -field=lease_id postgresql/creds/readonly)")
	if err := postgres.Stop(); err != nil {
		t.Fatal(err)
	}
	sh.run("leasehold lease revoke $ended")

	var listed []string
	sh.follow(guide{
		page: page,
		with: outageAtLoopback,
		sql:  func(query string) { listed = strings.Fields(admin(query)) },
		before: map[string]func(){
			"# after the outage": func() {
				if err := postgres.Start(); err != nil {
					t.Fatal(err)
				}
			},
			"# until it finds nothing": func() { sh.run("eventually eval '! leasehold lease lookup $ended'") },
		},
	})
	if !slices.Equal(listed, []string{kept}) {
		t.Errorf("the page's query lists %q, want only %s", listed, kept)
	}

	// The database comes back without a revocation.
	lost := strings.TrimSpace(sh.run(`leasehold read -format=json postgresql/creds/readonly >lost.json
leasehold lease revoke -sync "$(jq -r .lease_id lost.json)" >/dev/null; jq -r .data.username lost.json`))
	admin(`CREATE ROLE "` + lost + `" LOGIN`)
	sh.wantExplained(page, "leasehold lease reconcile postgresql", "the login works, although its lease has ended")
	sh.run("leasehold lease reconcile -fix postgresql")
	if users := postgres.Column(t, leasedUsers); !slices.Equal(users, []string{kept}) {
		t.Errorf("-fix leaves the users %q, want only %s", users, kept)
	}

	sh.run("leasehold secrets tune -revoke-rate=20 postgresql; leasehold secrets tune -revoke-rate=0 postgresql")

	// It comes back at another address.
	url := "postgresql://{{username}}:{{password}}@" + dbtest.StartProxy(t, postgres.Addr).Addr + "/app?sslmode=disable"
	sh.run("leasehold write postgresql/config/main connection_url='" + url + "' force=true; " + check)

	admin("ALTER ROLE leasehold PASSWORD 'a-new-password'")
	sh.wantExplained(page, check, "password authentication failed")
	sh.run(step{page: "engines/database.md", block: "password=a-new-password"}.find(t).text + check)

	if err := postgres.Restart(true); err != nil {
		t.Fatal(err)
	}
	sh.wantExplained(page, check, "read-only")
}

func TestMySQLPage(t *testing.T) {
	t.Parallel()
	developmentShell(t).setUpMySQL()
}
