//go:build manual

package terraform

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/test/harness"
)

// workspace is a directory with the example, whose provider reaches one node through a proxy that can record.
type workspace struct {
	t         *testing.T
	cluster   *harness.Cluster
	dir       string
	node      int // an index of cluster.Nodes
	address   string
	servers   *teamServers
	variables map[string]any

	mu       sync.Mutex // guards the fields below
	step     string     // "": nothing is recorded
	requests []providerRequest
}

func newWorkspace(t *testing.T, cluster *harness.Cluster, node int) *workspace {
	s := startTeamServers(t)
	w := &workspace{t: t, cluster: cluster, dir: t.TempDir(), node: node, servers: s, variables: map[string]any{
		"database": s.postgres.Addr + "/" + s.postgres.Database, "database_ca": s.bundle, "database_password": accountPassword,
		"issuer": s.issuer.URL, "client_id": s.issuer.ClientID, "client_secret": s.issuer.ClientSecret,
		"leasehold_url": "https://leasehold.example.com:8200",
		"redis": map[string]any{
			"host": s.redis.Host, "port": strings.TrimPrefix(s.redis.Addr, s.redis.Host+":"),
			"username": dbtest.RedisUser, "password": dbtest.RedisPassword,
		},
	}}

	files, _ := filepath.Glob(filepath.Join(cluster.Root, "examples/terraform/*.tf"))
	for _, file := range append(files, "testdata/more.tf") {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		w.write(filepath.Base(file), string(text))
	}

	// With this override, nothing is downloaded.
	const override = "provider_installation {\n  dev_overrides {\n    \"hashicorp/vault\" = %q\n  }\n}\n"
	w.write("cli.rc", fmt.Sprintf(override, filepath.Dir(*providerPath)))

	proxy := httptest.NewServer(w)
	t.Cleanup(proxy.Close)
	w.address = proxy.URL
	return w
}

func (w *workspace) write(name, text string) {
	if err := os.WriteFile(filepath.Join(w.dir, name), []byte(text), 0o600); err != nil {
		w.t.Fatal(err)
	}
}

// call sends a request to the team's namespace.
func (w *workspace) call(method, path, body string) *reply {
	w.t.Helper()
	return send(w.t, w.cluster, w.node, method, "shop/"+path, body)
}

func (w *workspace) run(command string, args ...string) (output string, code int) {
	w.write("terraform.tfvars.json", string(mustJSON(w.variables)))
	cmd := exec.Command(*terraformPath, slices.Concat([]string{command, "-no-color", "-input=false", "-parallelism=1"}, args)...)
	cmd.Dir = w.dir
	cmd.Env = append(os.Environ(), "VAULT_ADDR="+w.address, "VAULT_TOKEN="+w.cluster.Token, "HOME="+w.dir,
		"TF_CLI_CONFIG_FILE="+filepath.Join(w.dir, "cli.rc"), "CHECKPOINT_DISABLE=1")

	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		w.t.Fatal(err)
	}
	return string(out), cmd.ProcessState.ExitCode()
}

func (w *workspace) must(command string, args ...string) string {
	w.t.Helper()
	out, code := w.run(command, args...)
	if code != 0 {
		w.t.Fatalf("%s %s has ended with %d:\n%s", command, args, code, out[max(0, len(out)-6000):])
	}
	return out
}

func (w *workspace) apply() string {
	w.t.Helper()
	return w.must("apply", "-auto-approve")
}

func (w *workspace) wantEmptyPlan() {
	w.t.Helper()
	w.must("plan", "-detailed-exitcode")
}

// recording records the requests of do under the name of a step.
func (w *workspace) recording(step string, do func()) {
	set := func(step string) {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.step = step
	}
	set(step)
	defer set("")
	do()
}

// ServeHTTP passes a request of the provider on to the node.
func (w *workspace) ServeHTTP(out http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // the node refuses a body that is cut off
	r.Body = io.NopCloser(bytes.NewReader(body))
	q := providerRequest{Method: r.Method, Namespace: r.Header.Get("X-Vault-Namespace"), Path: r.URL.RequestURI()}
	_ = json.Unmarshal(body, &q.Body) // most have none

	node, _ := url.Parse(w.cluster.Nodes[w.node])
	proxy := httputil.NewSingleHostReverseProxy(node)
	proxy.ModifyResponse = func(resp *http.Response) error {
		w.mu.Lock()
		defer w.mu.Unlock()
		if q.Step, q.Status = w.step, resp.StatusCode; q.Step != "" {
			w.requests = append(w.requests, q)
		}
		return nil
	}
	proxy.ServeHTTP(out, r)
}

func (w *workspace) saveRecording() {
	pairs := w.servers.placeholders()
	slices.Reverse(pairs)
	hide := strings.NewReplacer(pairs...)

	var text strings.Builder
	for _, q := range w.requests {
		text.WriteString(hide.Replace(string(mustJSON(q))) + "\n")
	}
	if err := os.WriteFile(providerRecording, []byte(text.String()), 0o644); err != nil {
		w.t.Fatal(err)
	}
}

func (r *reply) want(status int) *reply {
	r.t.Helper()
	if r.status != status {
		r.t.Fatalf("%s: got %d %s, want %d", r.asked, r.status, r.body, status)
	}
	return r
}

// text returns the value at a path such as data.key in the body.
func (r *reply) text(path string) string {
	var value any
	_ = json.Unmarshal([]byte(r.body), &value) // a body that is no JSON has no values
	for name := range strings.SplitSeq(path, ".") {
		object, _ := value.(map[string]any)
		value = object[name]
	}
	return fmt.Sprint(value)
}

func (r *reply) wantGet(path, want string) {
	r.t.Helper()
	if got := r.text(path); got != want {
		r.t.Fatalf("%s: %s is %s, want %s", r.asked, path, got, want)
	}
}
