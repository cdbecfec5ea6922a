//go:build integration

package credentials

import (
	"encoding/json"
	"os/exec"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// An operator learns what an account lacks from the write of its connection, which stays a 204, and from "database check".
func TestTheCommandLineSaysWhatAnAccountLacks(t *testing.T) {
	const mend = "ALTER ROLE keeper CREATEROLE"
	srv := dbtest.StartPostgres(t)
	srv.Exec(t, "CREATE ROLE keeper LOGIN PASSWORD 'of-the-keeper'")
	e := start(t).engine("db", srv, nil)

	run := func(code int, stdout, stderr string, args ...string) {
		t.Helper()
		out, errs, got := e.CLI(args...)
		if got != code {
			t.Errorf("%v: exit code = %d, want %d: %q, %q", args, got, code, out, errs)
		}
		if !strings.Contains(out, stdout) {
			t.Errorf("%v: standard output = %q, want %q in it", args, out, stdout)
		}
		if !strings.Contains(errs, stderr) {
			t.Errorf("%v: standard error = %q, want %q in it", args, errs, stderr)
		}
	}

	run(0, "Success! Data written", mend, "write", "db/config/weak", "plugin_name=postgresql-database-plugin",
		"connection_url="+srv.URL(srv.Addr), "username=keeper", "password=of-the-keeper")
	for node := 1; node <= 3; node++ {
		if r := e.send(node, "POST", "db/config/weak", `{"allowed_roles": "*"}`); r.status != 204 {
			t.Errorf("a write at node %d: got %v, want 204", node, r)
		}
	}

	run(0, "Success! db/config/main", "", "database", "check", "db", "main")
	run(2, "db/config/weak is not ready", mend, "database", "check", "db/config/weak")
	run(2, `"ready": false`, "", "database", "check", "-format=json", "db")
	run(2, "", "failed to find entry", "database", "check", "db", "none")

	srv.Exec(t, mend)
	run(0, "Success! db/config/weak", "", "database", "check")

	// A server that stores MD5 gets passwords as text. That is worth a warning, but must not fail the scripts that wait for a connection.
	srv.Exec(t, "ALTER ROLE keeper SET password_encryption = md5")
	run(0, "Success! db/config/weak", "password_encryption", "database", "check", "db", "weak")
	run(0, `"problems": []`, "", "database", "check", "-format=json", "db", "weak")
	run(0, "password_encryption", "", "database", "check", "-format=json", "db", "weak")
}

// Two teams have a mount with the same name. The check names a team's own roles, and only to a caller that may list them (T29).
func TestTheCheckNamesRolesOnlyToWhoMayListThem(t *testing.T) {
	srv := dbtest.StartPostgres(t)
	c := start(t)
	must := func(path string, body map[string]any) reply {
		t.Helper()
		text, err := json.Marshal(body)
		if err != nil {
			t.Fatal(err)
		}
		return c.must(1, "POST", path, string(text))
	}

	for _, team := range []string{"shop", "payments"} {
		must("sys/namespaces/"+team, nil)
		must(team+"/sys/mounts/db", map[string]any{"type": "database"})
		must(team+"/db/config/main", map[string]any{"plugin_name": "postgresql-database-plugin", "allowed_roles": "*",
			"connection_url": srv.URL(srv.Addr), "username": srv.User, "password": srv.Password})
		must(team+"/db/roles/of-"+team, map[string]any{"db_name": "main", "default_ttl": "1h",
			"creation_statements": `CREATE USER "{{name}}" CREATEDB PASSWORD '{{password}}'`})
	}

	must("sys/policies/acl/checker", map[string]any{"policy": `
		path "+/db/check/main" { capabilities = ["update"] }
		path "shop/db/roles"   { capabilities = ["list"] }`})
	var created struct {
		Auth struct {
			Token string `json:"client_token"`
		}
	}
	must("auth/token/create", map[string]any{"policies": []string{"checker"}, "ttl": "1h"}).into(t, &created)

	for team, want := range map[string]string{"shop": "* role of-shop: ", "payments": "* 1 role: "} {
		check := exec.Command(c.Bin, "database", "check", "-namespace="+team, "db", "main")
		check.Env = append(c.Env(), "VAULT_TOKEN="+created.Auth.Token)
		out, err := check.CombinedOutput()

		if err != nil || !strings.Contains(string(out), want) {
			t.Errorf("%s: got %v with %s, want success with %q", team, err, out, want)
		}
		if strings.Contains(string(out), "of-payments") {
			t.Errorf("%s: got %s, which names a role that the caller may not list", team, out)
		}
	}
}
