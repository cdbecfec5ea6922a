//go:build system

package services

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/test/harness"
)

func TestASidecarFollowsThePasswordOfAStaticRole(t *testing.T) {
	t.Parallel()
	s := newSite(t, "73")
	s.postgres.Exec(t, "CREATE ROLE shop LOGIN", "GRANT shop TO leasehold WITH ADMIN OPTION")
	s.must("write", "postgresql/static-roles/shop", "db_name=main", "username=shop", "rotation_period=24h")

	v := &service{dir: t.TempDir()}
	s.write(v.dir, "template", s.serviceFile("{{username}}", "{{password}}"))
	stop := s.start(v, s.Env(), []string{s.Bin, "run", "-path=postgresql/static-creds/shop", "-check=1s", "-file=" + v.file() + "=@template"})

	for range 2 {
		password := s.must("read", "-field=password", "postgresql/static-creds/shop")
		harness.Eventually(t, "the current password in the file", func() bool { return strings.Contains(v.credential(), password) })

		psql := exec.Command("psql", "service=app", "-XAtc", "SELECT current_user")
		psql.Env = []string{"PGSERVICEFILE=" + v.file()}
		if out, err := psql.CombinedOutput(); string(out) != "shop\n" {
			t.Errorf("psql: got %q (%v), want shop", out, err)
		}
		s.must("write", "-f", "postgresql/rotate-role/shop")
	}

	stop()
	if v.credential() != "" {
		t.Errorf("the file is still there\n%s", v.log())
	}
}
