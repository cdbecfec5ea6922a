//go:build system

package docs

import "testing"

func TestCurlGuide(t *testing.T) {
	t.Parallel()
	sh, postgres := postgresShell(t)
	sh.follow(guide{page: "use/curl.md"})

	if users := postgres.Column(t, "SELECT rolname FROM pg_roles WHERE rolname LIKE 'v-%'"); len(users) != 0 {
		t.Errorf("the guide leaves the users %q, want none", users)
	}
}
