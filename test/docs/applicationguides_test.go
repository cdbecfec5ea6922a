//go:build system

package docs

import (
	"path/filepath"
	"testing"

	"github.com/leasehold/leasehold/backend/auth/jwt/jwttest"
	"github.com/leasehold/leasehold/backend/auth/kubernetes/kubetest"
)

// Local issuers stand in for the platforms, and the command line for the job. TestJobsLeaseALogin runs the workflows themselves.
func TestCIGuide(t *testing.T) {
	t.Parallel()
	sh, _ := postgresShell(t)
	github, gitlab := jwttest.New(t), jwttest.New(t)

	runJob := func(path, proof string) {
		sh.run("job=$(leasehold login -token-only -method=jwt -path=" + path + " role=deploy jwt=" + proof + `)
VAULT_TOKEN=$job leasehold read postgresql/creds/readonly
VAULT_TOKEN=$job leasehold token revoke -self
gone() { leasehold lease history -auth=` + path + `/deploy -prefix=postgresql | grep revoked; }
eventually gone`)
	}
	runJobs := func() {
		runJob("github", github.Token(t, jwttest.Claims{
			"sub": "job", "aud": "https://github.com/acme", "repository": "acme/app", "ref": "refs/heads/main",
		}))
		runJob("gitlab", gitlab.Token(t, jwttest.Claims{
			"sub": "job", "aud": "https://leasehold.example.com:8200", "project_path": "acme/app", "project_id": "22", "ref_protected": "true",
		}))
	}

	sh.follow(guide{
		page: "use/ci.md",
		with: []string{
			"https://token.actions.githubusercontent.com", github.URL,
			"https://gitlab.example.com", gitlab.URL,
			"database/creds/deploy", "postgresql/creds/readonly",
		},
		before: map[string]func(){"lease history": runJobs},
	})
}

// A local server stands in for Kubernetes, and the command line for the pod. TestPodWithADatabaseLogin runs the manifest's command.
func TestPodsGuide(t *testing.T) {
	t.Parallel()
	sh, _ := postgresShell(t)
	api := kubetest.New(t)
	api.Reviewers = []string{"reviewer"}
	sh.run("echo '" + api.CA() + "' >kube.pem")

	startPod := func() {
		sh.run("pod=$(leasehold login -token-only -method=kubernetes role=shop jwt=" + api.Pod("shop", "shop", "leasehold") + `)
VAULT_TOKEN=$pod leasehold read postgresql/creds/readonly`)
	}
	sh.follow(guide{
		page: "use/pods.md",
		with: []string{
			"https://kubernetes.default.svc", api.URL + " kubernetes_ca_cert=@kube.pem token_reviewer_jwt=reviewer",
			"database/creds/shop", "postgresql/creds/readonly",
			"10.42.0.17", "127.0.0.1",
		},
		before: map[string]func(){"lease search": startPod},
	})
}

func TestGoGuide(t *testing.T) {
	t.Parallel()
	binary := goExample(t, "service-go").Path
	followServiceGuide(t, "use/go.md", "127.0.0.1:8591", "go build -o /tmp/service ./examples/service-go", "cp "+binary+" service")
}

func TestPythonGuide(t *testing.T) {
	t.Parallel()
	followServiceGuide(t, "use/python.md", "127.0.0.1:8592", "python3 examples", "/usr/bin/python3 "+filepath.Join(cluster.Root, "examples"))
}

// followServiceGuide follows a page that starts an example service at an address, revokes its database user, and stops it.
func followServiceGuide(t *testing.T, page, address string, with ...string) {
	t.Helper()
	sh, postgres := postgresShell(t)
	policy, role, ids := appRoleSteps(t)
	sh.run(policy + role + ids)

	sh.run(`user=none; has_new_user() { local name; name=$(curl ` + address + `) && test "$name" != "$user"; }`)
	awaitNewUser := func() { sh.run("eventually has_new_user; user=$(curl " + address + ")") }

	sh.follow(guide{
		page:   page,
		with:   append(with, "/tmp/service", "./service", "127.0.0.1:8080", address, "db.example.com", "127.0.0.1"),
		before: map[string]func(){"curl -sS 127.0.0.1:8080\n": awaitNewUser, "prints another name": awaitNewUser},
	})

	if users := postgres.Column(t, "SELECT rolname FROM pg_roles WHERE rolname LIKE 'v-%'"); len(users) != 0 {
		t.Errorf("the guide leaves the users %q, want none", users)
	}
}
