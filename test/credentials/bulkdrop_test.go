//go:build integration

package credentials

import (
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/test/harness"
)

// TestAPrefixIsDroppedInBulk revokes the logins of two roles, of which one has revocation statements, beside a role that is not revoked.
func TestAPrefixIsDroppedInBulk(t *testing.T) {
	const n = 150
	srv := dbtest.StartPostgresWith(t, "log_statement=ddl")
	e := startWith(t).engine("database", srv, nil)
	e.role("other", time.Hour)
	bystander := e.issue(t, 1, "other", 0)

	e.roleFields["creation_statements"] = `CREATE ROLE "{{name}}" LOGIN IN ROLE app_reader`
	e.role("app", time.Hour)
	e.fill(t, n, "app", func() time.Duration { return 0 })
	e.roleFields["revocation_statements"] = `ALTER ROLE "{{name}}" NOLOGIN`
	e.role("kept", time.Hour)
	e.issue(t, 1, "kept", 0)

	// In the freeze, all leases become due together.
	e.must(1, "POST", "sys/mounts/database/freeze", `{"reason":"a test"}`)
	for _, role := range []string{"app", "kept"} {
		e.must(1, "POST", "sys/leases/revoke-prefix/database/creds/"+role, `{"sync":false}`)
	}
	e.must(1, "POST", "sys/mounts/database/thaw", "")
	harness.Eventually(t, "the leases are gone", func() bool { return len(e.leases(t, "app"))+len(e.leases(t, "kept")) == 0 })

	if left := e.inventory(t, "app"); len(left) > 0 {
		t.Errorf("%d logins are left", len(left))
	}
	if got := e.inventory(t, "kept"); len(got) != 1 {
		t.Errorf("got %q, want the one login that the revocation statements keep", got)
	}
	if got := strings.Count(srv.Log(), "DROP ROLE"); got > n/2 {
		t.Errorf("%d logins took %d DROP ROLE statements, want most of them in bulk", n, got)
	}
	e.wantLogin(t, bystander, true)
}
