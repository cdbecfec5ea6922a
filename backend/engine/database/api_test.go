//go:build integration

package database_test

import (
	"database/sql"
	"encoding/base64"
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/test/harness"
)

func exec(t testing.TB, db *sql.DB, statement string) {
	t.Helper()
	if _, err := db.ExecContext(t.Context(), statement); err != nil {
		t.Fatalf("%s: %v", statement, err)
	}
}

// The statuses and texts of Vault and servers compatible with it.
func TestTexts(t *testing.T) {
	m := newMount(t, "postgres")
	write := func(path string, params map[string]any, code lease.Code, texts ...string) {
		t.Helper()
		_, err := m.do(backend.Write, path, params)
		wantError(t, err, code, texts...)
	}
	write("config/x", nil, lease.Invalid, "empty plugin name")
	write("config/x", map[string]any{"plugin_name": "oracle"}, lease.Invalid, "postgresql-database-plugin")
	write("config/x", map[string]any{"plugin_name": "postgresql-database-plugin", "connection_url": m.srv.URL(harness.Refused(t)),
		"username": "u", "password": "p-canary"}, lease.Invalid, "error creating database object: error verifying connection: ")
	write("roles/r", nil, lease.Invalid, "database name is required")
	write("roles/r", map[string]any{"db_name": "main"}, lease.Invalid, "empty creation statements")
	write("rotate-root/x", nil, lease.Invalid, `failed to find entry for connection with name: "x"`)
	write("reset/x", nil, lease.Invalid, `failed to find entry for connection with name: "x"`)

	_, err := m.prepare("nope")
	wantError(t, err, lease.Invalid, "unknown role: nope")
	m.role("r2", nil)
	_, err = m.prepare("r2")
	wantError(t, err, lease.Internal, `failed to find entry for connection with name: "main"`)
	m.connect(m.srv.Addr, map[string]any{"allowed_roles": "readonly,app-*,*-x"})
	_, err = m.prepare("r2")
	wantError(t, err, lease.Internal, `"r2" is not an allowed role`)
	for role, want := range map[string]bool{
		"readonly": true, "readonly2": false, "app-1": true, "xapp-1": false, "a-x": true, "a-xy": false,
	} {
		m.role(role, nil)
		if _, err := m.prepare(role); (err == nil) != want {
			t.Errorf("role %s: got %v, want allowed: %v", role, err, want)
		}
	}
	for path, want := range map[string]bool{"config/main": true, "config/x": false, "roles/r2": true, "roles/x": false} {
		if got, err := m.engine.Exists(t.Context(), m.request(backend.Write, path, nil)); got != want || err != nil {
			t.Errorf("%s exists: %v, %v; want %v", path, got, err, want)
		}
	}
	for _, path := range []string{"config/x", "roles/x"} {
		if resp, err := m.do(backend.Read, path, nil); resp != nil || err != nil {
			t.Errorf("%s: got %v, %v; want nothing", path, resp, err)
		}
	}
}

func TestConnectionIsShownWithoutSecrets(t *testing.T) {
	m := newMount(t, "postgres")
	m.connect(m.srv.Addr, map[string]any{
		"allowed_roles": []any{"a", "b"}, "max_open_connections": json.Number("7"), "max_connection_lifetime": "5s",
		"root_rotation_statements": []any{`ALTER ROLE "{{username}}" PASSWORD '{{password}}'`},
	})

	resp, err := m.do(backend.Read, "config/main", nil)
	must(t, err)
	want := map[string]any{
		"plugin_name": "postgresql-database-plugin", "plugin_version": "", "allowed_roles": []string{"a", "b"},
		"password_policy": "", "verify_connection": true, "client_url": "",
		"root_credentials_rotate_statements": []string{`ALTER ROLE "{{username}}" PASSWORD '{{password}}'`},
		"disable_automated_rotation":         false,
		"skip_static_role_import_rotation":   false,
		"connection_details": map[string]any{
			"connection_url": m.srv.URL(m.srv.Addr), "username": usualAccount, "max_open_connections": 7,
			"max_idle_connections": 0, "max_connection_lifetime": "5s", "max_connection_idle_time": "0s",
			"client_url": "", "replicas": []string{}, "plain_usernames": false, "tls_by_default": true,
		},
	}
	if !reflect.DeepEqual(resp.Data, want) {
		t.Errorf("got  %v\nwant %v", resp.Data, want)
	}

	resp, err = m.do(backend.List, "config", nil)
	if err != nil || !reflect.DeepEqual(resp.Data, map[string]any{"keys": []string{"main"}}) {
		t.Errorf("list: got %v, %v; want the key main", resp, err)
	}

	// Fields that are not sent stay unchanged.
	m.write("config/main", map[string]any{"allowed_roles": "c"})
	resp, err = m.do(backend.Read, "config/main", nil)
	must(t, err)
	got := resp.Data["allowed_roles"]
	if !reflect.DeepEqual(got, []string{"c"}) {
		t.Errorf("after a change of one field: allowed_roles = %v, want c", got)
	}
	if resp.Data["plugin_name"] != want["plugin_name"] {
		t.Errorf("after a change of one field: plugin_name = %v, want %v", resp.Data["plugin_name"], want["plugin_name"])
	}

	if _, err = m.do(backend.Delete, "config/main", nil); err != nil {
		t.Fatal(err)
	}
	if resp, err = m.do(backend.List, "config", nil); resp != nil || err != nil {
		t.Errorf("list after the deletion: got %v, %v; want nothing", resp, err)
	}
}

// If the URL contains the account, as in many examples, a read shows its name there, and never its password.
func TestAccountInTheURL(t *testing.T) {
	tests := []struct{ kind, url, username, password, shown, err string }{
		{"postgres", "postgresql://bob:p%40ss-canary@h:5432/db?sslmode=disable", "", "",
			"postgresql://bob:{{password}}@h:5432/db?sslmode=disable", ""},
		{"postgres", "postgres://bob:{{ password }}@h/db", "", "x-canary", "postgres://bob:{{ password }}@h/db", ""},
		{"postgres", "postgres://bob@h/db", "", "", "postgres://bob@h/db", ""},
		{"postgres", "host=h user={{username}} password={{password}} dbname=d", "bob", "x-canary",
			"host=h user={{username}} password={{password}} dbname=d", ""},
		{"postgres", "host=h user=bob password=x-canary dbname=d", "", "", "", "write {{password}} in its place"},
		{"postgres", "postgres://bob:x-canary@h/db", "alice", "", "", "username is not that of the field"},
		{"postgres", "postgres://{{user}}@h/db", "bob", "", "", "other than {{username}} and {{password}}"},
		{"postgres", "mysql://x-canary", "", "", "", "write it as postgresql://"},
		{"postgres", "", "", "", "", "write it as postgresql://"},
		{"mariadb", "bob:p@ss/canary@tcp(h:3306)/", "", "", "bob:{{password}}@tcp(h:3306)/", ""},
		{"mariadb", "{{username}}:{{password}}@tcp(h:3306)/db?tls=true", "bob", "x-canary",
			"{{username}}:{{password}}@tcp(h:3306)/db?tls=true", ""},
		{"mariadb", "x-canary", "bob", "", "", "write it as {{username}}"},
	}

	for _, test := range tests {
		m := newMount(t, test.kind)
		_, err := m.do(backend.Write, "config/main", map[string]any{
			"plugin_name": plugins[test.kind], "connection_url": test.url, "username": test.username, "password": test.password,
			"verify_connection": "false",
		})

		if test.err != "" {
			wantError(t, err, lease.Invalid, "connection_url: ", test.err)
			if err != nil && strings.Contains(err.Error(), "canary") {
				t.Errorf("%s: the error shows what may be a password: %v", test.url, err)
			}
			continue
		}
		must(t, err)

		resp, err := m.do(backend.Read, "config/main", nil)
		must(t, err)
		details := resp.Data["connection_details"].(map[string]any)
		if details["connection_url"] != test.shown {
			t.Errorf("%s: connection_url = %v, want %s", test.url, details["connection_url"], test.shown)
		}
		if details["username"] != test.username {
			t.Errorf("%s: username = %q, want %q", test.url, details["username"], test.username)
		}
		if text, _ := json.Marshal(resp.Data); strings.Contains(string(text), "canary") {
			t.Errorf("%s: the password is shown: %s", test.url, text)
		}
	}
}

func TestRolesAreChecked(t *testing.T) {
	m := newMount(t, "postgres")
	base := func() map[string]any {
		return map[string]any{"db_name": "main", "creation_statements": creation["postgres"]}
	}

	for _, test := range []struct {
		field string
		value any
		err   string
	}{
		{"creation_statements", "", "empty creation statements"},
		{"creation_statements", "CREATE ROLE x", "{{name}} is missing"},
		{"creation_statements", `CREATE ROLE "{{name}}" -- {{rolename}}`, "{{rolename}} is not a known placeholder here"},
		{"creation_statements", `BEGIN; CREATE ROLE "{{name}}"; COMMIT`, "BEGIN: leave it out"},
		{"creation_statements", `CREATE ROLE "{{name}}`, "close it"},
		{"creation_statements", "CREATE ROLE \"{{name}}\"\x00", "NUL"},
		{"creation_statements", `CREATE ROLE "{{name}}";` + strings.Repeat("SELECT 1;", 64), "at most 64"},
		{"creation_statements", json.Number("7"), "list of strings"},
		{"revocation_statements", `DROP ROLE "{{name}}" -- {{password}}`, "{{password}} is not a known placeholder here"},
		{"renew_statements", `{{password}}`, "{{password}} is not a known placeholder here"},
		{"rollback_statements", `{{x}}`, "{{x}} is not a known placeholder here"},
		{"credential_type", "rsa_private_key", "credential_type"},
		{"credential_config", map[string]any{"key_bits": "2048"}, "credential_config"},
		{"default_ttl", "48h", "default_ttl"},
		{"db_name", "a/../b", "db_name"},
	} {
		params := base()
		params["max_ttl"] = "24h"
		params[test.field] = test.value
		_, err := m.do(backend.Write, "roles/r", params)
		wantError(t, err, lease.Invalid, test.err)
	}

	// A role may be written before its connection. Its statements are then accepted if they are valid in one of the dialects.
	params := base()
	params["creation_statements"] = `["CREATE USER '{{name}}'@'%' IDENTIFIED BY 'it\\'s{{password}}'", ` +
		`"GRANT SELECT, INSERT ON a.* TO '{{name}}'@'%'"]`
	params["default_ttl"], params["max_ttl"] = "1h", json.Number("86400")
	m.write("roles/r", params)

	resp, err := m.do(backend.Read, "roles/r", nil)
	must(t, err)
	want := map[string]any{
		"db_name": "main", "credential_type": "password", "default_ttl": int64(3600), "max_ttl": int64(86400),
		"max_holders": 0, "reassign_owned_to": "",
		"creation_statements": []string{`CREATE USER '{{name}}'@'%' IDENTIFIED BY 'it\'s{{password}}'`,
			"GRANT SELECT, INSERT ON a.* TO '{{name}}'@'%'"},
		"revocation_statements": []string{}, "renew_statements": []string{}, "rollback_statements": []string{},
	}
	if !reflect.DeepEqual(resp.Data, want) {
		t.Errorf("got  %v\nwant %v", resp.Data, want)
	}

	m.connect(m.srv.Addr, nil)
	_, err = m.prepare("r")
	wantError(t, err, lease.Invalid, "creation_statements")
}

// TestIdleConnectionsAsWritten checks that a value below 0 keeps no idle connections, as in Vault, and that reads return the
// value that was written, because Terraform compares them.
func TestIdleConnectionsAsWritten(t *testing.T) {
	m := newMount(t, "postgres")
	m.connect(m.srv.Addr, map[string]any{"max_connection_idle_time": "30s"})
	for sent, want := range map[any]any{json.Number("-1"): -1, json.Number("0"): 0, json.Number("9"): 9, nil: 0} {
		m.write("config/main", map[string]any{"max_idle_connections": sent})
		resp, err := m.do(backend.Read, "config/main", nil)
		must(t, err)
		details, _ := resp.Data["connection_details"].(map[string]any)
		if details["max_idle_connections"] != want {
			t.Errorf("%v: max_idle_connections = %v, want %v", sent, details["max_idle_connections"], want)
		}
		if details["max_connection_idle_time"] != "30s" {
			t.Errorf("%v: max_connection_idle_time = %v, want 30s", sent, details["max_connection_idle_time"])
		}
	}
}

// TestStatementsInBase64 checks the forms in which Vault's API accepts statements: as text, as a JSON list in a text, and both in
// base64.
func TestStatementsInBase64(t *testing.T) {
	m := newMount(t, "postgres")
	m.connect(m.srv.Addr, nil)
	const create = `CREATE ROLE "{{name}}" LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}';`
	const grant = "GRANT SELECT\n\tON ALL TABLES IN SCHEMA public TO \"{{name}}\";"
	list, err := json.Marshal([]string{create, grant})
	must(t, err)
	for sent, want := range map[string][]string{
		create: {create}, string(list): {create, grant},
		base64.StdEncoding.EncodeToString([]byte(create)): {create}, base64.StdEncoding.EncodeToString(list): {create, grant},
	} {
		m.write("roles/app", map[string]any{"db_name": "main", "creation_statements": sent})
		resp, err := m.do(backend.Read, "roles/app", nil)
		must(t, err)
		if got := resp.Data["creation_statements"]; !reflect.DeepEqual(got, want) {
			t.Errorf("%.20s…: got %q, want %q", sent, got, want)
		}
	}
}
