//go:build system

package services

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/test/harness"
)

// javaLibraries are Debian's HikariCP and JDBC driver, with what they need.
const javaLibraries = "/usr/share/java/HikariCP.jar:/usr/share/java/postgresql.jar:" +
	"/usr/share/java/slf4j-api.jar:/usr/share/java/slf4j-nop.jar"

// site is three nodes and a PostgreSQL server with the table of the services.
type site struct {
	*harness.Cluster
	t        *testing.T
	postgres *dbtest.Server
	classes  string // the directory of the compiled Java service
	survivor int    // the index of a node that is never killed, for an agent, which takes only one address
}

// limits are the TTLs of a service's database role and of its login.
type limits struct{ ttl, leaseMax, tokenMax time.Duration }

// newSite starts a site whose nodes have ports that begin with the given two digits.
func newSite(t *testing.T, ports string) *site {
	t.Helper()
	cluster, err := harness.Start(3, ports)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Wipe)

	s := &site{Cluster: cluster, t: t, postgres: dbtest.StartPostgres(t), classes: t.TempDir()}
	s.postgres.Exec(t, "CREATE TABLE orders (id serial)", "CREATE ROLE app_writer NOLOGIN",
		"GRANT INSERT ON orders TO app_writer", "GRANT USAGE ON orders_id_seq TO app_writer",
		"CREATE ROLE leasehold LOGIN CREATEROLE PASSWORD 'first'", "GRANT app_writer TO leasehold WITH ADMIN OPTION")

	s.must("secrets", "enable", "-path=postgresql", "database")
	s.must("write", "postgresql/config/main", "plugin_name=postgresql-database-plugin", "allowed_roles=*",
		"connection_url="+s.postgres.URL(s.postgres.Addr), "username=leasehold", "password=first")
	s.must("auth", "enable", "approle")

	// The compiler is this file's linter too.
	compile := exec.Command("javac", "-Xlint:all,-path", "-Werror", "-cp", javaLibraries, "-d", s.classes, "testdata/Shop.java")
	if out, err := compile.CombinedOutput(); err != nil {
		t.Fatalf("javac: %v\n%s", err, out)
	}
	return s
}

// must runs a command as the administrator, and returns its output.
func (s *site) must(args ...string) (out string) {
	s.t.Helper()
	failure := ""
	harness.AcrossElections(harness.EvenIfDone, func() string {
		var code int
		if out, failure, code = s.CLI(args...); code == 0 {
			failure = ""
		}
		return failure
	})

	if failure != "" {
		s.t.Fatalf("%q: %s", args, failure)
	}
	return strings.TrimSpace(out)
}

// script runs a verb of cluster.sh for the node with the given index.
func (s *site) script(verb string, node int) {
	s.t.Helper()
	if _, err := s.Script(verb, fmt.Sprint(node+1)); err != nil {
		s.t.Fatal(err)
	}
}

// addRole writes a database role and a login that may lease its users. It leaves the login's two IDs in dir.
func (s *site) addRole(name, dir string, l limits) {
	s.t.Helper()
	s.must("write", "postgresql/roles/"+name, "db_name=main", "default_ttl="+l.ttl.String(), "max_ttl="+l.leaseMax.String(),
		`creation_statements=CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}' IN ROLE app_writer`)
	s.must("write", "sys/policies/acl/"+name, `policy=path "postgresql/creds/`+name+`" { capabilities = ["read"] }`)

	login := "auth/approle/role/" + name
	s.must("write", login, "token_policies="+name, "token_ttl="+l.ttl.String(), "token_max_ttl="+l.tokenMax.String())
	s.write(dir, "role-id", s.must("read", "-field=role_id", login+"/role-id"))
	s.write(dir, "secret-id", s.must("write", "-f", "-field=secret_id", login+"/secret-id"))
}

// serviceFile returns the text of a service file with the given user and password.
func (s *site) serviceFile(user, password string) string {
	host, port, _ := strings.Cut(s.postgres.Addr, ":")
	return fmt.Sprintf("[app]\nhost=%s\nport=%s\ndbname=%s\nuser=%s\npassword=%s\n", host, port, s.postgres.Database, user, password)
}

func (s *site) write(dir, name, text string) {
	s.t.Helper()
	if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
}
