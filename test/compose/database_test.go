//go:build system && release

package compose

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestDatabaseProfile: docker-compose accepts the file with the database profile. The database can only be reached in the
// cluster's network, stores its data in its own volume, and gets only its own secrets. The test does not start it, because the
// image is not available everywhere; backend/engine/database tests the commands that a new database runs.
func TestDatabaseProfile(t *testing.T) {
	t.Parallel()
	c := newClone(t)
	c.addBinary()
	c.run("bash", "-euc", imageScript)
	got := serviceBlock(t, c.compose("--profile", "database", "config"), "postgres")
	for _, want := range []string{`image: postgres:15`, `container_name: ` + c.name + `-postgres`, `profiles:\n +- database`,
		`networks:\n +cluster: *(null)?\n`, `read_only: true`, `cap_drop:\n +- ALL`, `no-new-privileges:true`, `- pg_isready\n`,
		`user: "?65532:65532"?\n`, `keys:\n +condition: service_completed_successfully`} {
		if !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("the service has no %s:\n%s", want, got)
		}
	}
	if regexp.MustCompile(`(?m)^ +(ports|network_mode|privileged|cap_add):`).MatchString(got) {
		t.Errorf("the service has more than it needs:\n%s", got)
	}
	mounts := []string{"postgres", "./.compose/postgres:ro", "./scripts/compose/postgres.sql:ro"}
	if got := c.mounts("postgres"); !slices.Equal(got, mounts) {
		t.Errorf("mounts: got %q, want %q", got, mounts)
	}
	for _, source := range mounts[1:] {
		if _, err := os.Stat(c.path(strings.TrimSuffix(source, ":ro"))); err != nil {
			t.Errorf("what is mounted is missing after 'make image': %v", err)
		}
	}

	seen := make(map[string]bool)
	for _, m := range regexp.MustCompile(`_PASSWORD_FILE: /run/leasehold/(\S+)`).FindAllStringSubmatch(got, -1) {
		name := ".compose/postgres/" + m[1]
		password := c.read(name)
		if !regexp.MustCompile(`^[0-9a-f]{36}$`).MatchString(password) {
			t.Errorf("%s is not 36 hexadecimal digits without a line break", name)
		}
		if seen[password] {
			t.Errorf("%s has the same password as another file, want its own", name)
		}
		seen[password] = true
		if _, err := c.as(65532, "cat "+name); err != nil {
			t.Errorf("the database's user cannot read its password: %v", err)
		}
	}
	if len(seen) != 2 {
		t.Errorf("got %d passwords, want the superuser's and Leasehold's", len(seen))
	}
	c.wantSecretsOnlyForOwner()
}
