//go:build system

package workloads

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/leasehold/leasehold/backend/auth/jwt/jwttest"
)

// job is a CI job as its platform runs it.
type job struct {
	t   *testing.T
	w   *world
	dir string   // the checkout
	env []string // environment of all steps
}

// step runs a script with the shell options of the platforms. If the script creates the file "cancel", the job is cancelled at
// that point.
func (j *job) step(script string) error {
	j.t.Helper()
	cmd := exec.Command("bash", "--noprofile", "--norc", "-eo", "pipefail", "-c", script)
	cmd.Dir, cmd.Env = j.dir, append(os.Environ(), j.env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.WaitDelay = 5 * time.Second
	var said strings.Builder
	cmd.Stdout, cmd.Stderr = &said, &said
	if err := cmd.Start(); err != nil {
		j.t.Fatal(err)
	}

	ctx, stop := context.WithCancel(context.Background())
	go func() {
		for ctx.Err() == nil {
			if _, err := os.Stat(filepath.Join(j.dir, "cancel")); err == nil {
				_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
				return
			}
			time.Sleep(20 * time.Millisecond)
		}
	}()

	err := cmd.Wait()
	stop()
	_ = os.Remove(filepath.Join(j.dir, "cancel"))
	j.t.Logf("%s", said.String())
	return err
}

// migrations are the scripts that the jobs run with their login. Each writes the name of its database user to a file.
var migrations = map[string]string{
	"to the end": `#!/bin/sh
psql -tAc "SELECT current_user" > user`,
	"cancelled": `#!/bin/sh
psql -tAc "SELECT current_user" > user
touch cancel
sleep 60`,
}

// TestJobsLeaseALogin runs the workflow files of packaging/ci. The login works during the job and is gone afterwards, even if the
// job was cancelled.
func TestJobsLeaseALogin(t *testing.T) {
	w := newWorld(t, "deploy")
	github, gitlab := jwttest.New(t), jwttest.New(t)
	w.shell(t, w.dir, block(t, "use/ci.md", "echo 'path")+`
for at in "github $1" "gitlab $2"; do
  set -- $at
  leasehold auth enable -path=$1 jwt
  leasehold write auth/$1/config oidc_discovery_url=$2 bound_issuer=$2
  leasehold write auth/$1/role/deploy role_type=jwt user_claim=sub bound_audiences=leasehold token_policies=deploy token_ttl=1h \
    bound_claims_type=glob bound_claims='{"sub": "*:acme/app*"}'
done`, github.URL, gitlab.URL)
	for name, migration := range migrations {
		t.Run("GitHub "+name, func(t *testing.T) { runGitHub(t, w, github, migration) })
		t.Run("GitLab "+name, func(t *testing.T) { runGitLab(t, w, gitlab, migration) })
	}
}

func newJob(t *testing.T, w *world, migration string) *job {
	j := &job{
		t: t, w: w, dir: t.TempDir(), env: []string{
			"VAULT_TOKEN=", "VAULT_ADDR=" + w.cluster.Nodes[0], "PGHOST=" + w.host, "PGPORT=" + w.port, "PGDATABASE=" + w.db.Database,
		},
	}
	if err := os.WriteFile(filepath.Join(j.dir, "migrate.sh"), []byte(migration), 0o700); err != nil {
		t.Fatal(err)
	}
	return j
}

// ended checks that the job had a login and that it no longer works.
func (j *job) ended() {
	j.t.Helper()
	user, err := os.ReadFile(filepath.Join(j.dir, "user"))
	if err != nil || !strings.HasPrefix(string(user), "v-") {
		j.t.Fatalf("the job was %q in the database (%v), want a name that begins with v-", user, err)
	}
	j.w.gone(j.t)
}

func runGitHub(t *testing.T, w *world, issuer *jwttest.Issuer, migration string) {
	var workflow struct {
		Jobs map[string]struct {
			Steps []struct{ Name, Uses, If, Run string }
		}
	}
	if err := yaml.Unmarshal(read(t, root+"/packaging/ci/github.yml"), &workflow); err != nil {
		t.Fatal(err)
	}

	proofs := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "bearer of-the-job" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		_ = json.NewEncoder(w).Encode(map[string]string{
			"value": issuer.Token(t, jwttest.Claims{"sub": "repo:acme/app:ref:refs/heads/main", "aud": "leasehold"}),
		})
	}))
	defer proofs.Close()

	j := newJob(t, w, migration)
	variables := filepath.Join(t.TempDir(), "env")
	j.env = append(j.env, "GITHUB_ENV="+variables, "ACTIONS_ID_TOKEN_REQUEST_TOKEN=of-the-job", "ACTIONS_ID_TOKEN_REQUEST_URL="+proofs.URL)

	var failed error
	for _, step := range workflow.Jobs["migrate"].Steps {
		if step.Run == "" || (failed != nil && step.If != "always()") {
			continue
		}
		err := j.step(step.Run)
		if text, readErr := os.ReadFile(variables); readErr == nil {
			j.env = append(j.env, strings.Fields(string(text))...)
		}
		if failed == nil {
			failed = err
		} else if err != nil {
			t.Errorf("%s: %v", step.Name, err)
		}
	}

	if wanted := strings.Contains(migration, "cancel"); wanted != (failed != nil) {
		t.Errorf("the job ended with %v", failed)
	}
	j.ended()
}

func runGitLab(t *testing.T, w *world, issuer *jwttest.Issuer, migration string) {
	var file map[string]struct {
		Before []string `json:"before_script"`
		Script []string `json:"script"`
		After  []string `json:"after_script"`
	}
	if err := yaml.Unmarshal(read(t, root+"/packaging/ci/gitlab.yml"), &file); err != nil {
		t.Fatal(err)
	}
	j, pipeline := newJob(t, w, migration), file["migrate"]
	j.env = append(j.env, "LEASEHOLD_PROOF="+issuer.Token(t, jwttest.Claims{"sub": "project_path:acme/app", "aud": "leasehold"}))
	err := j.step(strings.Join(append(pipeline.Before, pipeline.Script...), "\n"))
	if wanted := strings.Contains(migration, "cancel"); wanted != (err != nil) {
		t.Errorf("the job ended with %v", err)
	}
	if err := j.step(strings.Join(pipeline.After, "\n")); err != nil {
		t.Errorf("after_script: %v", err)
	}
	j.ended()
}
