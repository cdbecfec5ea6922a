//go:build system

package docs

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/auth/jwt/jwttest"
)

// TestJWTPage logs in with the roles of docs/use/ci.md and with tokens like those of the platforms, and runs the block of docs/auth/jwt.md.
// The only change is the platforms' host names, which are replaced by issuers on this machine.
func TestJWTPage(t *testing.T) {
	github, gitlab := jwttest.New(t), jwttest.New(t)
	here := strings.NewReplacer("https://token.actions.githubusercontent.com", github.URL, "https://gitlab.example.com", gitlab.URL)
	dir := t.TempDir()
	jobs := map[string]string{
		"github": github.Token(t,
			jwttest.Claims{"sub": "repo:acme@65/app@74:ref:refs/heads/main", "aud": "https://github.com/acme", "repository": "acme/app",
				"repository_id": "74", "ref": "refs/heads/main", "run_id": "29", "actor": "ann",
				"job_workflow_ref": "acme/app/.github/workflows/deploy.yml@refs/heads/main"}),
		"gitlab": gitlab.Token(t,
			jwttest.Claims{"sub": "project_path:acme/app:ref_type:branch:ref:main", "aud": "https://leasehold.example.com:8200",
				"project_path": "acme/app", "project_id": "22", "ref": "main", "ref_protected": "true"}),
	}
	for path, token := range jobs {
		if err := os.WriteFile(filepath.Join(dir, path), []byte(token+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	blocks := document{"docs/auth/jwt.md", read(t, "docs/auth/jwt.md")}.blocks(t)
	if len(blocks) != 1 {
		t.Fatalf("%d blocks, want only the one that ends the tokens", len(blocks))
	}
	for path := range jobs {
		run(t, dir, prelude+here.Replace(step{page: "use/ci.md", block: "auth/" + path + "/config"}.find(t).text))
	}

	tokens := map[string]string{}
	for path := range jobs {
		tokens[path] = strings.TrimSpace(run(t, dir, "leasehold login -token-only -method=jwt -path="+path+" role=deploy jwt=@"+path))
		out := run(t, dir, "leasehold token lookup", "VAULT_TOKEN="+tokens[path])
		if !strings.Contains(out, path+"-acme/app") {
			t.Errorf("%s: the token is\n%s\nwant the name %[1]s-acme/app", path, out)
		}
		if !strings.Contains(out, "deploy") {
			t.Errorf("%s: the token is\n%s\nwant deploy in it", path, out)
		}
	}

	if out := run(t, dir, "leasehold login -explain -method=jwt -path=github role=deploy jwt=@gitlab"); !strings.Contains(out,
		"it is not signed by any key of the issuer") {
		t.Errorf("a token of another issuer is explained by\n%s", out)
	}

	run(t, dir, prelude+blocks[0].text)
	run(t, dir, "! leasehold token lookup", "VAULT_TOKEN="+tokens["github"])
	run(t, dir, prelude+"leasehold auth disable github && leasehold auth disable gitlab")
}
