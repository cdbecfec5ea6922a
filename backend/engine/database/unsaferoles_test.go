package database_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
)

// wantUnsafe checks that a write of the role app is refused as unsafe, with a text, and stores nothing. With the text "", it must succeed.
func wantUnsafe(t *testing.T, kind string, role map[string]any, text string) {
	t.Helper()
	m := unopenedMount(t, kind)
	role["db_name"] = "main"

	_, err := m.do(backend.Write, "roles/app", role)
	if text == "" {
		must(t, err)
		return
	}

	wantError(t, err, lease.Invalid, text)
	if e, ok := errors.AsType[*lease.Error](err); ok && !e.Unsafe {
		t.Errorf("%v is not marked as unsafe", err)
	}
	if resp, _ := m.do(backend.Read, "roles/app", nil); resp != nil {
		t.Errorf("the role was stored: %v", resp.Data)
	}
}

func TestARoleWithAFixedPasswordIsRefused(t *testing.T) {
	const (
		role = `CREATE ROLE "{{name}}" LOGIN `
		user = `CREATE USER '{{name}}'@'%' `
	)
	execute := func(text string) string { return "DO $$ BEGIN EXECUTE " + text + "; END $$" }

	for _, c := range []struct {
		kind, creation string
		refused        bool
	}{
		{"postgres", role + `PASSWORD 'shared'`, true},
		{"postgres", `create user {{name}} with encrypted password E'shared'`, true},
		{"postgres", role + `PASSWORD /* old */ $p$shared$p$`, true},
		{"postgres", role + `PASSWORD 'SCRAM-SHA-256$4096:c2FsdA==$a2V5:a2V5'`, true},
		{"postgres", role + `PASSWORD '{{name}}'`, true},
		{"postgres", role + `PASSWORD 'shared' -- '{{password}}'`, true},
		{"postgres", plainLogin + `; ALTER ROLE "{{name}}" PASSWORD 'shared'`, true},
		{"postgres", execute(`format('CREATE ROLE %I LOGIN PASSWORD ''shared''', '{{name}}')`), true},

		{"postgres", role, false},
		{"postgres", role + `PASSWORD NULL VALID UNTIL '{{expiration}}'`, false},
		{"postgres", role + `PASSWORD '' VALID UNTIL '{{expiration}}'`, false},
		{"postgres", role + `PASSWORD {{password}}`, false},
		{"postgres", role + `PASSWORD 'it''s{{password}}'`, false},
		{"postgres", plainLogin + `-- PASSWORD 'shared'`, false},
		{"postgres", plainLogin + `; CREATE USER MAPPING FOR "{{name}}" SERVER s OPTIONS (user 'u', password 'remote')`, false},
		{"postgres", execute(`format('CREATE ROLE %I LOGIN PASSWORD %L', '{{name}}', '{{password}}')`), false},
		{"postgres", execute(`format('CREATE ROLE %I LOGIN PASSWORD ''%s''', '{{name}}', '{{password}}')`), false},
		{"postgres", execute(`'CREATE ROLE "{{name}}" LOGIN PASSWORD ' || quote_literal('{{password}}')`), false},
		{"postgres", execute(`'CREATE ROLE "{{name}}" LOGIN PASSWORD '''||secret||''''`), false},

		{"mariadb", user + `IDENTIFIED BY 'shared'`, true},
		{"mariadb", user + `identified by "shared"`, true},
		{"mariadb", user + `IDENTIFIED BY PASSWORD '*0123'`, true},
		{"mariadb", user + `IDENTIFIED WITH 'caching_sha2_password' BY 'shared'`, true},
		{"mariadb", user + `IDENTIFIED WITH caching_sha2_password AS 0x2441`, true},
		{"mariadb", user + `IDENTIFIED VIA unix_socket OR ed25519 USING PASSWORD('shared')`, true},
		{"mariadb", user + `; SET PASSWORD FOR '{{name}}'@'%' = PASSWORD('shared')`, true},
		{"mariadb", user + `IDENTIFIED BY '{{password}}', '{{name}}'@'localhost' IDENTIFIED BY 'shared'`, true},

		{"mariadb", user + `REQUIRE X509`, false},
		{"mariadb", user + `IDENTIFIED BY 'it\'s{{password}}' PASSWORD EXPIRE NEVER`, false},
		{"mariadb", user + `IDENTIFIED VIA ed25519 USING PASSWORD('{{password}}')`, false},
		{"mariadb", user + `IDENTIFIED WITH AWSAuthenticationPlugin AS 'RDS'`, false},
		{"mariadb", user + `IDENTIFIED VIA pam USING 'mariadb'`, false},
		{"mariadb", user + `IDENTIFIED WITH authentication_ldap_simple BY 'uid=app'`, false},
	} {
		t.Run(c.creation, func(t *testing.T) {
			text := ""
			if c.refused {
				text = "creation_statements have a fixed password"
			}

			// The outcome is the same if the role is written before its connection.
			for _, kind := range []string{c.kind, ""} {
				wantUnsafe(t, kind, map[string]any{"creation_statements": c.creation}, text)
			}
		})
	}

	renewal := map[string]any{"creation_statements": plainLogin, "renew_statements": `ALTER ROLE "{{name}}" PASSWORD 'shared'`}
	wantUnsafe(t, "postgres", renewal, "renew_statements have a fixed password")
}

func TestAPostgresRoleThatWritesToATableIsRefused(t *testing.T) {
	for statement, refused := range map[string]bool{
		"INSERT INTO issued VALUES ('{{name}}')":                         true,
		"update only audit.issued as i set ended = now()":                true,
		"DELETE FROM issued WHERE name = '{{name}}'":                     true,
		"MERGE INTO issued USING other ON true WHEN MATCHED THEN DELETE": true,
		"TRUNCATE issued": true,
		"DO $$ BEGIN INSERT INTO issued VALUES ('{{name}}'); END $$":        true,
		"SELECT audit.note('{{name}}')":                                     false,
		`COMMENT ON ROLE "{{name}}" IS 'may insert into orders'`:            false,
		`GRANT INSERT, UPDATE, DELETE, TRUNCATE ON issued TO "{{name}}"`:    false,
		`REVOKE TRUNCATE, DELETE ON issued FROM "{{name}}"`:                 false,
		`GRANT UPDATE ON t TO {{name}}; ALTER ROLE {{name}} SET jit = off`:  false,
		`ALTER ROLE "{{name}}" SET jit = off -- no INSERT INTO issued here`: false,
	} {
		for _, field := range []string{"creation_statements", "renew_statements", "revocation_statements", "rollback_statements"} {
			t.Run(fmt.Sprint(field, " ", statement), func(t *testing.T) {
				role := map[string]any{"creation_statements": plainLogin, field: statement}
				if field == "creation_statements" {
					role[field] = plainLogin + "; " + statement
				}

				text := ""
				if refused {
					text = field + " write to a table"
				}
				wantUnsafe(t, "postgres", role, text)
				wantUnsafe(t, "", role, text)
			})
		}
	}
}

// The triggers of MySQL run as their definer.
func TestAMySQLRoleMayWriteToATable(t *testing.T) {
	for _, kind := range []string{"mariadb", ""} {
		wantUnsafe(t, kind, map[string]any{"creation_statements": creation["mariadb"] + "INSERT INTO issued VALUES ('{{name}}')"}, "")
	}
}

// replaceStored changes a text in a stored object, to get one that a write would refuse.
func (m *mount) replaceStored(path, old, replacement string) {
	m.t.Helper()
	value, _, err := m.store.Get(path)
	must(m.t, err)
	if !bytes.Contains(value, []byte(old)) {
		m.t.Fatalf("%s has no %q: %s", path, old, value)
	}
	must(m.t, m.store.Put(m.t.Context(), path, bytes.ReplaceAll(value, []byte(old), []byte(replacement))))
}

// wantDefects checks the paths that "operator diagnose" would report.
func (m *mount) wantDefects(want string) {
	m.t.Helper()
	var paths []string
	for _, defect := range m.engine.Spec().FindDefects(m.store) {
		if !strings.HasPrefix(defect.Path, "config/") {
			paths = append(paths, defect.Path)
		}
	}
	if got := strings.Join(paths, " "); got != want {
		m.t.Errorf("got defects in %q, want in %q", got, want)
	}
}

func TestAStoredUnsafeRoleIsADefectUntilItComplies(t *testing.T) {
	m := unopenedMount(t, "postgres")
	for _, name := range []string{"fixed", "sound", "writing"} {
		m.role(name, map[string]any{"renew_statements": "SELECT 1"})
	}
	m.wantDefects("")

	m.replaceStored("roles/fixed", "{{password}}", "shared")
	m.replaceStored("roles/writing", "SELECT 1", "TRUNCATE issued")
	m.wantDefects("roles/fixed roles/writing")

	_, err := m.prepare("fixed")
	must(t, err)
	_, err = m.do(backend.Write, "roles/fixed", map[string]any{"default_ttl": "1h"})
	wantError(t, err, lease.Invalid, "fixed password")

	m.role("fixed", nil)
	_, err = m.do(backend.Delete, "roles/writing", nil)
	must(t, err)
	m.wantDefects("")
}
