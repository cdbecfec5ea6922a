//go:build integration

package database_test

import (
	"slices"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
)

func TestAStatementInALineCommentIsRefused(t *testing.T) {
	s := newStatics(t, "postgres")
	const folded = `ALTER ROLE "{{name}}" PASSWORD '{{password}}'; -- limit it ALTER ROLE "{{name}}" CONNECTION LIMIT 3`

	for path, params := range map[string]fields{
		"roles/leased":     {"db_name": "main", "creation_statements": folded},
		"static-roles/app": s.role(fields{"rotation_statements": folded}),
		"config/main":      {"root_rotation_statements": folded},
	} {
		wantError(t, s.try(path, params), lease.Invalid, "has a statement that would not run")
	}
}

func TestAStoredRoleWithRefusedStatementsWorksAndIsADefect(t *testing.T) {
	for kind, stored := range map[string]string{
		"redis":    `{"connection":"main"}`,
		"postgres": `{"connection":"main","creation":["CREATE ROLE {{name}} LOGIN PASSWORD {{password}}; -- a; GRANT b TO {{name}}"]}`,
	} {
		s := newStatics(t, kind)
		store := s.round().Store
		must(t, store.Put(t.Context(), "roles/old", []byte(stored)))

		s.revokeLease(s.lease("old"))
		found := s.engine.Spec().FindDefects(store)
		if !slices.ContainsFunc(found, func(d backend.Defect) bool { return d.Path == "roles/old" }) {
			t.Errorf("%s: got the defects %v, want one of roles/old", kind, found)
		}
		wantError(t, s.try("roles/old", fields{"default_ttl": "1h"}), lease.Invalid, "creation_statements")
	}
}
