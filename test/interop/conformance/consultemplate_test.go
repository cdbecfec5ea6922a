//go:build integration

package conformance

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/leasehold/leasehold/backend/auth/kubernetes/kubetest"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// consulTemplate returns the path of the program.
func consulTemplate(t *testing.T) string {
	t.Helper()
	return must[string](t)(buildConsulTemplate())
}

// buildConsulTemplate puts the program beside the cluster's directory, with which it is deleted.
var buildConsulTemplate = sync.OnceValues(func() (string, error) {
	program := filepath.Join(filepath.Dir(cluster.Dir), "consul-template")
	// "go run" keeps the linked binary in the build cache, which "go build" does not. Instead of running it, cp copies it.
	build := exec.Command("go", "run", "-modfile=scripts/clients.mod", "-exec=cp", "github.com/hashicorp/consul-template", program)
	build.Dir = cluster.Root
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build consul-template: %w\n%s", err, out)
	}
	return program, nil
})

// TestConsulTemplate runs the unmodified program: it logs in as a pod by Vault's Go package for that, and writes what it reads from both
// versions of kv and from an engine whose leases it has to renew.
func TestConsulTemplate(t *testing.T) {
	t.Parallel()
	program := consulTemplate(t)
	api, s := kubetest.New(t), newService(t, healthy)
	api.Reviewers = []string{"reviewer"}
	values, versions, engine, pods := mount(t, "kv", nil), mount(t, "kv-v2", nil), hooks(t, s, nil), authMethod(t, "kubernetes", nil)
	role(t, s, engine, "brief", map[string]any{"default_ttl": watchedTTL.String(), "max_ttl": "1h"})
	call(t, "PUT", values+"/app", map[string]any{"password": "first"}).want(204)
	call(t, "PUT", versions+"/data/app", map[string]any{"data": map[string]any{"password": "second"}}).want(200)

	rules := policy(t, fmt.Sprintf(`path %q { capabilities = ["read"] }
path %q { capabilities = ["read"] }
path %q { capabilities = ["read"] }`, values+"/*", versions+"/*", engine+"/creds/*"))
	call(t, "PUT", "auth/"+pods+"/config",
		map[string]any{"kubernetes_host": api.URL, "kubernetes_ca_cert": api.CA(), "token_reviewer_jwt": "reviewer"}).want(204)
	call(t, "PUT", "auth/"+pods+"/role/shop",
		map[string]any{"bound_service_account_names": "web", "bound_service_account_namespaces": "shop",
			"audience": "leasehold", "token_policies": rules, "token_ttl": "1h"}).want(204)

	dir := t.TempDir()
	written, token := filepath.Join(dir, "written"), filepath.Join(dir, "token")
	for name, text := range map[string]string{
		token: api.Pod("shop", "web", "leasehold"),
		filepath.Join(dir, "config.hcl"): fmt.Sprintf(`vault {
  address                         = %q
  k8s_auth_role_name              = "shop"
  k8s_service_account_token_path  = %q
  k8s_service_mount_path          = %q
}
template {
  destination = %q
  contents    = <<END
{{ with secret %q }}{{ .Data.password }}{{ end }} {{ with secret %q }}{{ .Data.data.password }}{{ end }} {{ with secret %q }}{{ .Data.login }}{{ end }}
END
}
`, cluster.Nodes[1], token, pods, written, values+"/app", versions+"/data/app", engine+"/creds/brief"),
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	var said strings.Builder
	run := exec.Command(program, "-config", filepath.Join(dir, "config.hcl"))
	run.Env, run.Stdout, run.Stderr = append(os.Environ(), "VAULT_TOKEN=", "HOME="+dir), &said, &said
	if err := run.Start(); err != nil {
		t.Fatal(err)
	}
	text := ""
	defer func() {
		_ = run.Process.Signal(os.Interrupt)
		if err := run.Wait(); err != nil && t.Failed() {
			t.Logf("consul-template: %v\n%s", err, said.String())
		}
	}()

	eventually(t, "the template is written", func() bool {
		out, _ := os.ReadFile(written)
		text = string(out)
		return strings.HasPrefix(text, "first second lh-")
	})

	eventually(t, "its lease is renewed", func() bool { return len(s.of("renew", engine+"/creds/brief")) > 1 })
	if out, err := os.ReadFile(written); err != nil {
		t.Errorf("read what was written: %v", err)
	} else if string(out) != text {
		t.Errorf("the login was replaced instead of renewed: %q became %q", text, out)
	}
}

// TestConsulTemplateFollowsAStaticRole shows that the program obeys ttl: otherwise it would read again only after five minutes.
func TestConsulTemplateFollowsAStaticRole(t *testing.T) {
	t.Parallel()
	program, srv, db := consulTemplate(t), dbtest.StartRedis(t), mount(t, "database", nil)
	srv.Do("ACL", "SETUSER", dbtest.RedisUser, "+client|kill")
	for _, name := range []string{"blue", "green"} {
		srv.Do("ACL", "SETUSER", name, "on", "+ping")
	}
	call(t, "PUT", db+"/config/main", map[string]any{"plugin_name": "redis-database-plugin", "nodes": srv.Addr,
		"username": dbtest.RedisUser, "password": dbtest.RedisPassword, "allowed_roles": "*"}).want(204)
	call(t, "PUT", db+"/static-roles/app", map[string]any{"db_name": "main", "usernames": "blue,green", "rotation_period": "6s",
		"overlap": "5s"}).want(204)

	dir := t.TempDir()
	template, written := filepath.Join(dir, "template"), filepath.Join(dir, "written")
	text := fmt.Sprintf("{{ with secret %q }}{{ .Data.username }} {{ .Data.password }}{{ end }}", db+"/static-creds/app")
	if err := os.WriteFile(template, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	var said strings.Builder
	run := exec.Command(program, "-vault-addr", cluster.Nodes[1], "-vault-renew-token=false", "-template", template+":"+written)
	run.Env, run.Stdout, run.Stderr = append(os.Environ(), "VAULT_TOKEN="+cluster.Token, "HOME="+dir), &said, &said
	if err := run.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		_ = run.Process.Signal(os.Interrupt)
		err := run.Wait()
		if t.Failed() {
			t.Logf("consul-template: %v\n%s", err, said.String())
		}
	}()
	worked := map[string]bool{}
	eventually(t, "both accounts are written with passwords that work", func() bool {
		out, _ := os.ReadFile(written)
		if name, password, ok := strings.Cut(string(out), " "); ok && !worked[name] && srv.Accepts(name, password) {
			worked[name] = true
		}
		return worked["blue"] && worked["green"]
	})
}
