//go:build system

package docs

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/auth/jwt/jwttest"
)

func TestCurlGuide(t *testing.T) {
	t.Parallel()
	sh, postgres := postgresShell(t)
	sh.follow(guide{page: "use/curl.md"})

	if users := postgres.Column(t, "SELECT rolname FROM pg_roles WHERE rolname LIKE 'v-%'"); len(users) != 0 {
		t.Errorf("the guide leaves the users %q, want none", users)
	}
}

func TestAppRoleGuide(t *testing.T) {
	t.Parallel()
	sh, _ := postgresShell(t)
	sh.follow(guide{page: "use/approle.md", with: atLoopback, before: map[string]func(){
		"SELECT current_user": func() { sh.run("unset VAULT_TOKEN") },
		"lease history":       func() { sh.run("export VAULT_TOKEN=dev") },
		"mv secret-id": func() {
			sh.run("leasehold login -token-only -method=approle role_id=@role-id secret_id=@secret-id >token")
		},
	}})

	if out := sh.runFailing("VAULT_TOKEN=$(cat token) leasehold token lookup\n"); !strings.Contains(out, "permission denied") {
		t.Errorf("a token from the leaked secret ID gets\n%s", out)
	}
	sh.run("leasehold login -token-only -method=approle role_id=@role-id secret_id=@secret-id") // the new one works
}

// appRoleSteps returns the commands of steps 1 to 3 of the AppRole guide, to which other guides send their readers.
func appRoleSteps(t *testing.T) (policy, role, ids string) {
	t.Helper()
	commands := func(block string) string { return step{page: "use/approle.md", block: block}.find(t).text }
	return commands("policy write shop"), commands("auth enable"), commands("role-id > role-id")
}

// A local issuer stands in for STS, with the claims that AWS documents.
func TestAWSMachinesGuide(t *testing.T) {
	t.Parallel()
	issuer := jwttest.New(t)
	sh := developmentShell(t)
	sh.run(`echo 'path "demo/*" { capabilities = ["update"] }' | leasehold policy write shop -`)

	tokenOf := func(role string) func() {
		token := issuer.Token(t, jwttest.Claims{"sub": "arn:aws:iam::123456789012:role/" + role, "aud": "leasehold"})
		return func() { sh.run("echo " + token + " >aws-token") }
	}
	sh.follow(guide{
		page:   "use/aws-machines.md",
		with:   []string{"https://a1d2b0fd.tokens.sts.global.api.aws", issuer.URL},
		before: map[string]func(){"-token-only": tokenOf("shop"), "-explain": tokenOf("intern")},
	})
}
