//go:build integration

package database_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/internal/lease"
)

func TestPointingAConnectionElsewhereWarnsOfItsStaticRoles(t *testing.T) {
	s := newStatics(t, "postgres")
	pointTo := func(addr string) string { return s.write("config/main", fields{"connection_url": s.srv.URL(addr)}) }
	without := pointTo(dbtest.StartProxy(t, s.srv.Addr).Addr)
	s.create(nil)
	wantPart(t, pointTo(s.proxy.Addr), "write rotate-role")
	if other := without + pointTo(s.proxy.Addr); strings.Contains(other, "rotate-role") {
		t.Errorf("without a static role or a move: got %q", other)
	}
}

func TestAConnectionIsRefusedAPolicyThatOneOfItsRolesCannotUse(t *testing.T) {
	const block = `DO $$ BEGIN ALTER USER "{{name}}" PASSWORD '{{password}}'; END $$`
	m := mountBefore(t, "postgres", server(t, "postgres"))
	m.policy("odd", "a$$")
	for path, role := range map[string]fields{
		"roles/app":        {"creation_statements": block},
		"static-roles/app": {"rotation_statements": block, "username": "app", "rotation_period": "1h", "skip_import_rotation": true},
	} {
		m.connect(m.srv.Addr, fields{"password_policy": "", "password_authentication": "password", "verify_connection": false})
		role["db_name"] = "main"
		m.write(path, role)
		_, named := m.do(backend.Write, "config/main", fields{"password_policy": "odd"})
		m.write("config/main", fields{"password_policy": "odd", "password_authentication": "scram-sha-256", "verify_connection": false})
		_, unhashed := m.do(backend.Write, "config/main", fields{"password_authentication": "password"})
		for _, err := range []error{named, unhashed} {
			wantError(t, err, lease.Invalid, `role "app"`, `password policy "odd" cannot be used here`)
		}
		_, err := m.do(backend.Delete, path, nil)
		must(t, err)
	}
}
