//go:build system

package process

import (
	"bufio"
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/leasehold/leasehold/test/harness"
)

// outputs collects what nodes write besides their own files: traces and the audit log.
type outputs struct {
	mu     sync.Mutex // guards traces
	traces []byte
	audit  string // file name
}

// startVerbose starts three nodes with all outputs enabled: logs at debug level (one of them in JSON), traces, and profiles.
// Gossip is encrypted.
func startVerbose(t *testing.T, secrets canaries) (*cluster, *outputs) {
	t.Helper()
	out := &outputs{audit: filepath.Join(t.TempDir(), "audit.log")}
	collector := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			t.Errorf("traces: %v", err)
		}
		out.mu.Lock()
		defer out.mu.Unlock()
		out.traces = append(out.traces, body...)
	}))
	t.Cleanup(collector.Close)

	keys := filepath.Join(t.TempDir(), "gossip.key")
	if err := os.WriteFile(keys, []byte(secrets.plantKey(t, "gossip key")+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c := started(t)(harness.StartPrepared(3, takePorts(t), func(string) ([]string, error) {
		return append(harness.Steady(), "LEASEHOLD_LOG_LEVEL=debug", "LEASEHOLD_GOSSIP__KEY_FILE="+keys,
			"LEASEHOLD_TELEMETRY__OTLP_ENDPOINT="+collector.URL, "LEASEHOLD_ENABLE_PPROF=true"), nil
	}))

	c.configure(2, "log_format = \"json\"\n")
	c.script("stop", "2")
	c.script("start", "2")

	sealed, err := os.ReadFile(filepath.Join(c.Dir, "seal.key"))
	if err != nil {
		t.Fatal(err)
	}
	secrets.keepKey(t, "seal key", strings.TrimSpace(string(sealed)))
	return c, out
}

// plantKey creates a 32-byte key and returns it in base64.
func (s canaries) plantKey(t *testing.T, name string) string {
	t.Helper()
	key := make([]byte, 32)
	rand.Read(key)
	return s.keepKey(t, name, base64.StdEncoding.EncodeToString(key))
}

// keepKey adds a key both as base64 text and as bytes.
func (s canaries) keepKey(t *testing.T, name, text string) string {
	t.Helper()
	key, err := base64.StdEncoding.DecodeString(text)
	if err != nil || len(key) != 32 {
		t.Fatalf("%s: got %d bytes, %v, want 32", name, len(key), err)
	}
	s[name], s[name+", its bytes"] = strings.TrimRight(text, "="), string(key)
	return text
}

// record enables an audit device for all nodes, which are on this machine.
func (o *outputs) record(t *testing.T, c *cluster) {
	t.Helper()
	c.must(204, 2, "PUT", "sys/audit/file", object(t, map[string]any{"type": "file", "options": map[string]string{"file_path": o.audit}}))
}

// scan searches the metrics and profiles of all nodes, the debug archive, the audit log and the traces.
func (o *outputs) scan(t *testing.T, c *cluster, secrets canaries) {
	t.Helper()
	for node := range c.Nodes {
		for form, mark := range map[string]string{"prometheus": `mount="slots/"`, "": `"slots/"`} {
			text := c.must(200, node+1, "GET", "sys/metrics?format="+form, "").body
			if !strings.Contains(text, mark) {
				t.Errorf("node %d: metrics without %s: this scan sees nothing", node+1, mark)
			}
			secrets.find(t, fmt.Sprintf("metrics of node %d", node+1), []byte(text))
		}
		for _, profile := range []string{"heap", "heap?debug=1", "allocs?debug=1", "goroutine?debug=2", "trace?seconds=1"} {
			r := c.must(200, node+1, "GET", "sys/pprof/"+profile, "")
			if len(r.body) < 50 {
				t.Errorf("node %d: profile %s: %q: this scan sees nothing", node+1, profile, r.body)
			}
			secrets.find(t, fmt.Sprintf("profile %s of node %d", profile, node+1), []byte(r.body))
		}
	}

	archive := filepath.Join(t.TempDir(), "debug.tar.gz")
	printed, failure := c.cli(1, "debug", "-output="+archive)
	packed, err := os.ReadFile(archive)
	if err != nil {
		t.Fatalf("debug: %v\n%s", failure, printed)
	}
	report := unpack(t, string(packed))
	if !bytes.Contains(report, []byte(`mount="slots/"`)) {
		t.Error("the debug archive lacks what is not secret: this scan sees nothing")
	}
	secrets.find(t, "debug archive", report)

	secrets.find(t, "diagnosis", []byte(c.must(200, 1, "GET", "sys/diagnose", "").body))

	recorded, err := os.ReadFile(o.audit)
	if err != nil {
		t.Errorf("read the audit log: %v", err)
	} else if !strings.Contains(string(recorded), "hooks/creds/r") {
		t.Error("the audit log lacks what is not secret: this scan sees nothing")
	}
	secrets.find(t, "audit log", recorded)

	sent := func() []byte {
		o.mu.Lock()
		defer o.mu.Unlock()
		return o.traces
	}
	eventually(t, "traces arrive", func() bool { return strings.Contains(string(sent()), "backend create") })
	secrets.find(t, "traces", sent())
}

// plantPaths sends tokens in the path, as old clients do. The logs must not contain the path, whether the request succeeds or
// not. The audit log does contain it, as Vault's does, because it must show what was requested.
func (c *cluster) plantPaths(t *testing.T, secrets canaries) {
	t.Helper()
	for node, path := range []string{"auth/token/lookup/", "auth/token/revoke/", "auth/token/renew/"} {
		token := secrets.plant("token in a path")
		secrets["token in the path "+path] = token
		c.must(200, 1, "POST", "auth/token/create", `{"id":"`+token+`"}`)
		c.send(node+1, "GET", path+token+"?token="+token, "")
		c.send(node+1, "POST", path+token, "")
		c.send(node+1, "POST", path+token, "") // the first call may have revoked it
	}
	delete(secrets, "token in a path")
}

// plantWebhookFaults lets a service fail in ways that expose secrets: those that it received, those that it created, and those in
// unexpected places of a response.
func (c *cluster) plantWebhookFaults(t *testing.T, secrets canaries) {
	t.Helper()
	made, internal := secrets.plant("password in an answer that is cut"), secrets.plant("what a failing service gets back")
	responses := map[string]func(w http.ResponseWriter){
		"/issue": func(w http.ResponseWriter) {
			fmt.Fprintf(w, `{"data":{"password":"x"},"internal":{"id":%q}}`, internal)
		},
		"/cut":      func(w http.ResponseWriter) { fmt.Fprintf(w, `{"data":{"password":%q`, made) },
		"/list":     func(w http.ResponseWriter) { fmt.Fprintf(w, `[%q]`, made) },
		"/text":     func(w http.ResponseWriter) { fmt.Fprintf(w, "password: %s", made) },
		"/ttl":      func(w http.ResponseWriter) { fmt.Fprintf(w, `{"data":{"password":%q},"ttl":%q}`, made, made) },
		"/half":     func(w http.ResponseWriter) { w.WriteHeader(500); fmt.Fprintf(w, "%s was made, and then I fell", made) },
		"/redirect": func(w http.ResponseWriter) { w.Header().Set("Location", "/"+made); w.WriteHeader(307) },
	}

	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if response := responses[r.URL.Path]; response != nil {
			response(w)
			return
		}
		var call struct{ Internal map[string]string }
		if err := json.NewDecoder(r.Body).Decode(&call); err != nil {
			t.Errorf("a call of the engine: %v", err)
		}
		w.WriteHeader(500)
		fmt.Fprintf(w, "I know no %s", call.Internal["id"])
	}))
	t.Cleanup(service.Close)

	c.must(204, 1, "POST", "sys/mounts/faults", `{"type":"webhook","config":{"revoke_attempts":1}}`)
	c.must(204, 1, "POST", "faults/config", object(t, map[string]any{
		"allowed_hosts": []string{strings.TrimPrefix(service.URL, "http://")}}))
	key := secrets.plant("signing key for a service that fails")
	role := func(name, issue string) {
		t.Helper()
		c.must(204, 1, "POST", "faults/roles/"+name, object(t, map[string]any{"issue_url": service.URL + issue,
			"renew_url": service.URL + "/repeat", "revoke_url": service.URL + "/repeat", "secret": key}))
	}

	for node, issue := range []string{"/cut", "/list", "/text", "/ttl", "/half", "/redirect"} {
		role("r", issue)
		c.wantFailure(t, secrets, node%3+1, "POST", "faults/creds/r", `{"ttl":"1h"}`)
	}

	role("r", "/issue")
	id := c.must(200, 2, "POST", "faults/creds/r", `{"ttl":"1h"}`).field("lease_id")
	c.wantFailure(t, secrets, 3, "PUT", "sys/leases/renew", `{"lease_id":"`+id+`","increment":7200}`)
	c.wantFailure(t, secrets, 3, "PUT", "sys/leases/revoke", `{"lease_id":"`+id+`","sync":true}`)
	c.wantLogged(t, "I know no [redacted]")

	c.wantFailure(t, secrets, 1, "POST", "faults/roles/bad",
		`{"secret":"`+secrets.plant("signing key beside a wrong URL")+`","issue_url":"ftp://x"}`)
	c.wantFailure(t, secrets, 2, "POST", "faults/config",
		object(t, map[string]any{"client_cert": "none", "client_key": secrets.plant("client key that is none")}))
}

// plantMistakes sends secrets in requests that are malformed or that have them in the wrong place.
func (c *cluster) plantMistakes(t *testing.T, secrets canaries) {
	t.Helper()
	form := func(r *http.Request) { r.Header.Set("Content-Type", "application/x-www-form-urlencoded") }
	paths := []string{"auth/people/login/ann", "secret/ci/mistake", "auth/token/lookup", "sys/wrapping/unwrap", "db/config/one",
		"cloud/config/root", "faults/roles/r", "auth/machines/login", "sys/storage/raft/gossip-keyring/install"}

	for i, path := range paths {
		for kind, body := range map[string]string{
			"cut": `{"password":"%s`, "twice": `{"password":"a","password":"%s"}`, "behind": `{"password":"a"} {"password":"%s"}`,
			"no object":    `["%s"]`,
			"in a list":    `{"password":["%s"],"token":["%[1]s"],"key":["%[1]s"],"secret":["%[1]s"],"secret_key":["%[1]s"],"ttl":"soon"}`,
			"in an object": `{"password":{"a":"%s"},"token":{"a":"%[1]s"},"key":{"a":"%[1]s"},"secret":{"a":"%[1]s"},"secret_key":{"a":"%[1]s"},"ttl":"soon"}`,
			"deep":         strings.Repeat(`{"a":`, 40) + `"%s"` + strings.Repeat("}", 40), "no JSON": `password=%s;`,
		} {
			text := fmt.Sprintf(body, secrets.plantOdd(t, kind+" at "+path))
			r := c.send(i%3+1, "POST", path, text)
			if r.status == 0 || (r.status >= 500 && r.status != 502) {
				t.Errorf("%s at %s: got %v, want a response below 500, or 502", kind, path, r)
			}
			secrets.find(t, "answer to POST "+path+", "+kind, []byte(r.body))
		}

		secret := secrets.plant("form at " + path)
		r := c.send(i%3+1, "POST", path+"?password="+secret, "password="+secret+"&token=%zz"+secret, form)
		secrets.find(t, "answer to a form at "+path, []byte(r.body))
	}

	for node := range c.Nodes {
		bearer := secrets.plant(fmt.Sprintf("bearer at node %d", node+1))
		for _, edit := range []func(*http.Request){
			func(r *http.Request) { r.Header.Del("X-Vault-Token"); r.Header.Set("Authorization", "Bearer "+bearer) },
			func(r *http.Request) { r.Header.Set("X-Vault-Token", bearer+"\u00e9") },
			func(r *http.Request) { r.Header.Set("X-Vault-Token", strings.Repeat(bearer, 200)) },
		} {
			r := c.send(node+1, "GET", "sys/mounts", "", edit)
			if r.status < 400 {
				t.Errorf("a token that is none: got %v", r)
			}
			secrets.find(t, "answer to a token that is none", []byte(r.body))
		}

		big := secrets.plant(fmt.Sprintf("body that is too large at node %d", node+1))
		if r := c.send(node+1, "POST", "secret/ci/big", `{"v":"`+strings.Repeat(big, 100_000)+`"}`); r.status != 413 {
			t.Errorf("a large body: got %d, want 413", r.status)
		}
		c.must(400, node+1, "PUT", "sys/leases/renew",
			`{"lease_id":"`+secrets.plant(fmt.Sprintf("token for a lease ID at node %d", node+1))+`"}`)
	}
}

// plantNodes rotates the gossip key and adds a fourth node with a join token.
func (c *cluster) plantNodes(t *testing.T, secrets canaries) {
	t.Helper()
	next := secrets.plantKey(t, "next gossip key")
	for node, step := range []string{"install", "use"} {
		c.must(200, node+1, "POST", "sys/storage/raft/gossip-keyring/"+step, `{"key":"`+next+`"}`)
	}
	c.wantFailure(t, secrets, 3, "POST", "sys/storage/raft/gossip-keyring/use",
		`{"key":"`+secrets.plantKey(t, "gossip key that nobody has")+`"}`)

	c.addNode(4)
	file := filepath.Join(t.TempDir(), "join-token")
	if err := os.WriteFile(file, []byte(secrets.plant("join token that is none")), 0o600); err != nil {
		t.Fatal(err)
	}

	for node := range 3 {
		c.configure(node+1, "require_join_token = true\n")
		c.script("stop", fmt.Sprint(node+1))
		c.script("start", fmt.Sprint(node+1))
	}
	c.stabilizeFor("1s")

	c.configure(4, "join_token_file = \""+file+"\"\n")
	c.script("start", "4")
	eventually(t, "node 4 to say why it is not let in", func() bool {
		return strings.Contains(c.log(4), "the cluster refuses to admit this node")
	})

	token := c.must(200, 2, "POST", "sys/storage/raft/join-token", `{"node_id":"n4"}`).field("data.token")
	if err := os.WriteFile(file, []byte(secrets.add(t, "join token", token)), 0o600); err != nil {
		t.Fatal(err)
	}
	eventually(t, "node 4 votes", func() bool { _, voter := c.membership("n4"); return voter })
}

// scanResponses searches the responses to every read that is allowed for a caller who may see the configuration but no secrets.
func (c *cluster) scanResponses(t *testing.T, secrets canaries) {
	t.Helper()
	rules := `path "secret/*" { capabilities = ["deny"] }
		path "*" { capabilities = ["read", "list", "sudo"] }`
	c.must(204, 1, "PUT", "sys/policies/acl/nosy", object(t, map[string]string{"policy": rules}))
	token := c.must(200, 1, "POST", "auth/token/create", `{"policies":["nosy"],"ttl":"1h"}`).field("auth.client_token")
	nosy := func(r *http.Request) { r.Header.Set("X-Vault-Token", token) }

	asked := []string{"hooks/config", "hooks/roles/r", "faults/config", "faults/roles/r", "db/config/one", "db/config/two",
		"db/roles/on-one", "cloud/config/root", "cloud/roles/user", "auth/people/users/ann", "auth/machines/role/ci",
		"sys/leases?type=irrevocable", "sys/policies/acl/default", "sys/mounts/db", "sys/mounts/db/tune", "sys/auth/people/tune"}
	var spec struct{ Paths map[string]map[string]any }
	text, err := os.ReadFile(filepath.Join(c.Root, "docs/openapi.json"))
	if err == nil {
		err = json.Unmarshal(text, &spec)
	}
	if err != nil {
		t.Fatal(err)
	}
	for path, verbs := range spec.Paths {
		if verbs["get"] != nil && !strings.Contains(path, "{") && !strings.Contains(path, "/snapshot") && path != "/sys/leases/events" {
			asked = append(asked, strings.TrimPrefix(path, "/"), strings.TrimPrefix(path, "/")+"?list=true")
		}
	}

	served := 0
	for node := range c.Nodes {
		secrets.find(t, "events", c.streamed(node+1, nosy))
		for _, path := range asked {
			r := c.send(node+1, "GET", path, "", nosy)
			if r.status == 200 {
				served++
			}
			secrets.find(t, "answer to GET "+path, []byte(r.body))
		}
	}

	var leases []string
	for _, prefix := range []string{"", "slots/", "hooks/creds/r/", "db/creds/on-one/", "cloud/creds/user/", "auth/token/create/"} {
		r := c.send(2, "GET", "sys/leases/lookup/"+prefix+"?list=true", "", nosy)
		secrets.find(t, "list of leases below "+prefix, []byte(r.body))
		var page struct{ Data struct{ Keys []string } }
		if r.status == 200 {
			decode(t, r.body, &page)
		}
		for _, key := range page.Data.Keys {
			leases = append(leases, prefix+key)
		}
	}
	for _, id := range leases {
		r := c.send(3, "GET", "sys/leases/lookup?lease_id="+id, "", nosy)
		secrets.find(t, "lookup of "+id, []byte(r.body))
	}

	if served < 100 {
		t.Errorf("got %d answers, want at least 100: this scan sees nothing", served)
	}
	if len(leases) < 10 {
		t.Errorf("got %d leases, want at least 10: this scan sees nothing", len(leases))
	}
}

// streamed returns what a node streams about all leases so far, up to a new one.
func (c *cluster) streamed(node int, edit func(*http.Request)) []byte {
	c.t.Helper()
	last := c.issue(node, "slots/last", `{"ttl":"1h"}`)

	req, err := http.NewRequest("GET", c.Nodes[node-1]+"/v1/sys/leases/events?types=all&since=1h", nil)
	if err != nil {
		c.t.Fatal(err)
	}
	edit(req)
	resp, err := api.Do(req)
	if err != nil {
		c.t.Fatal(err)
	}
	defer resp.Body.Close()

	var text []byte
	for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
		text = append(append(text, lines.Bytes()...), '\n')
		if strings.Contains(lines.Text(), last) && bytes.Count(text, []byte("event: issued")) > 1 {
			return text
		}
	}
	c.t.Errorf("node %d streams %q: this scan sees nothing", node, text)
	return text
}
