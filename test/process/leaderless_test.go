//go:build system

package process

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testonly/porttest"
	"github.com/leasehold/leasehold/test/harness"
)

// TestWithoutMajority stops two of three nodes. The last one still serves the metrics and the members, to tokens that are valid by
// its own state, and refuses everything else. So a Prometheus with the documented configuration notices that there is no leader.
func TestWithoutMajority(t *testing.T) {
	t.Parallel()
	c := startWithDefaults(t, 3)
	for name, path := range map[string]string{"metrics": "sys/metrics", "members": "sys/ha-status"} {
		c.must(204, 1, "PUT", "sys/policies/acl/"+name, fmt.Sprintf(`{"policy":"path \"%s\" { capabilities = [\"read\"] }"}`, path))
	}
	token := func(params string) string {
		r := c.must(200, 1, "POST", "auth/token/create", params)
		return r.field("auth.client_token")
	}
	scraper := token(`{"policies":["metrics"],"period":"24h"}`)
	watcher := token(`{"policies":["members"]}`)
	once := token(`{"policies":["metrics"],"num_uses":5}`)
	short := token(`{"policies":["metrics"],"ttl":"15s"}`)
	revoked := token(`{"policies":["metrics"]}`)
	c.must(204, 1, "POST", "auth/token/revoke", `{"token":"`+revoked+`"}`)
	as := func(token string) func(*http.Request) {
		return func(r *http.Request) { r.Header.Set("X-Vault-Token", token) }
	}

	leader := c.leader()
	last := c.others(leader)[0]
	if r := c.call(last, "GET", "sys/metrics", "", as(revoked)); r.status != 403 { // it knows of the revocation
		t.Fatalf("a revoked token: got %v, want 403", r)
	}
	prom := startPrometheus(t, c, scraper)
	eventually(t, "Prometheus has scraped a leader", func() bool { return prom.value("sum(leasehold_is_leader)") == "1" })
	for _, node := range c.others(last) {
		c.script("kill", fmt.Sprint(node))
	}
	eventually(t, "the last node answers by itself", func() bool {
		return c.send(last, "GET", "sys/metrics", "", as(scraper)).status == 200
	})

	for _, q := range []struct {
		what, path, token string
		status            int
	}{
		{"a valid token", "sys/metrics", scraper, 200},
		{"a token without the policy", "sys/metrics", watcher, 403},
		{"the members", "sys/ha-status", watcher, 200},
		{"raft's configuration", "sys/storage/raft/configuration", c.Token, 200},
		{"a revoked token", "sys/metrics", revoked, 503},
		{"a token with limited uses", "sys/metrics", once, 503},
		{"an unknown token", "sys/metrics", "unknown", 503},
		{"another path", "sys/mounts", c.Token, 503},
		{"a path of the leader", "sys/storage/raft/autopilot/state", c.Token, 503},
	} {
		r := c.send(last, "GET", q.path, "", as(q.token))
		if r.status != q.status {
			t.Errorf("%s: got %v, want %d", q.what, r, q.status)
		}
		if marked := r.header.Get("X-Leasehold-Consistency") == "stale"; marked != (q.status == 200) {
			t.Errorf("%s: the answer's header is %v", q.what, r.header)
		}
	}
	c.checkMembersWithoutLeader(last, leader)
	eventually(t, "the short token has expired", func() bool { return c.send(last, "GET", "sys/metrics", "", as(short)).status == 503 })
	if !harness.Poll(func() bool { return prom.fires("LeaseholdNoLeader") }) {
		t.Fatalf("LeaseholdNoLeader does not fire; the alerts are %s", prom.get("alerts"))
	}

	// After a restart the node lacks the end of its log, and so perhaps a revocation.
	c.script("kill", fmt.Sprint(last))
	c.script("start", fmt.Sprint(last))
	if r := c.send(last, "GET", "sys/metrics", "", as(scraper)); r.status != 503 {
		t.Errorf("after a restart: got %v, want 503", r)
	}
}

// checkMembersWithoutLeader checks the command that shows the members, at a node that has lost the others.
func (c *cluster) checkMembersWithoutLeader(last, leader int) {
	c.t.Helper()
	out, words, code := c.CLI("operator", "members", "-address="+c.Nodes[last-1])
	if code != 0 {
		c.t.Errorf("operator members: exit code = %d, want 0\n%s%s", code, out, words)
	}
	if strings.Count(out, "no answer") != 2 {
		c.t.Errorf("operator members: got\n%s%s\nwant no answer from two members", out, words)
	}
	if strings.Contains(out, "leader") {
		c.t.Errorf("operator members: got\n%s%s\nwant no member shown as the leader", out, words)
	}

	said := regexp.MustCompile(fmt.Sprintf(`n%d does not respond\. .+ ago it was in term [1-9]\d* and had applied entry [1-9]`, leader))
	if !said.MatchString(words) {
		c.t.Errorf("operator members explains: %s\nwant what was last heard from n%d", words, leader)
	}
	if !strings.Contains(words, "no leader") {
		c.t.Errorf("operator members explains: %s\nwant that there is no leader", words)
	}
	if !strings.Contains(words, "1 of 3 voters respond, and 2 are needed") {
		c.t.Errorf("operator members explains: %s\nwant that 1 of 3 voters respond, and 2 are needed", words)
	}
}

// prometheus is a running Prometheus.
type prometheus struct {
	t       testing.TB
	address string
}

// startPrometheus starts a Prometheus that scrapes the nodes every second, with the configuration in docs/operate/monitor.md and the rules in
// docs/alerts.yml.
func startPrometheus(t testing.TB, c *cluster, token string) prometheus {
	t.Helper()
	page, err := os.ReadFile(filepath.Join(c.Root, "docs/operate/monitor.md"))
	if err != nil {
		t.Fatal(err)
	}
	config := regexp.MustCompile("(?s)```yaml\n(scrape_configs:.*?)```").FindStringSubmatch(string(page))
	if config == nil {
		t.Fatal("docs/operate/monitor.md has no scrape_configs")
	}

	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}

	text := config[1]
	for _, local := range [][2]string{
		{"scheme: https", "scheme: http"},
		{"    tls_config: {ca_file: /etc/prometheus/leasehold-ca.pem}\n", ""},
		{"/etc/prometheus/leasehold-token", write("token", token)},
		{"n1.example.com:8200, n2.example.com:8200, n3.example.com:8200",
			strings.ReplaceAll(strings.Join(c.Nodes, ", "), "http://", "")},
		{"leasehold-alerts.yml", filepath.Join(c.Root, "docs/alerts.yml")},
	} {
		if !strings.Contains(text, local[0]) {
			t.Fatalf("the configuration in docs/operate/monitor.md has no %q:\n%s", local[0], text)
		}
		text = strings.ReplaceAll(text, local[0], local[1])
	}
	file := write("prometheus.yml", "global: {scrape_interval: 1s, evaluation_interval: 1s}\n"+text)

	p := prometheus{t, porttest.FreeAddr(t)}
	cmd := exec.Command("prometheus", "--config.file="+file, "--storage.tsdb.path="+filepath.Join(dir, "data"),
		"--web.listen-address="+p.address)
	var log strings.Builder
	cmd.Stdout, cmd.Stderr = &log, &log
	if err := cmd.Start(); err != nil {
		t.Fatalf("prometheus is missing: run scripts/deps.sh: %v", err)
	}
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
		if t.Failed() {
			t.Logf("Prometheus: %s", log.String())
		}
	})
	return p
}

// get returns the data of a response of Prometheus' API, "" if there is none.
func (p prometheus) get(path string) string {
	resp, err := api.Get("http://" + p.address + "/api/v1/" + path)
	if err != nil {
		return ""
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	return string(text)
}

// value returns the value of a query with one result.
func (p prometheus) value(query string) string {
	var found struct {
		Data struct{ Result []struct{ Value []any } }
	}
	if json.Unmarshal([]byte(p.get("query?query="+query)), &found) != nil || len(found.Data.Result) != 1 {
		return ""
	}
	return fmt.Sprint(found.Data.Result[0].Value[1])
}

func (p prometheus) fires(alert string) bool {
	var found struct {
		Data struct {
			Alerts []struct {
				Labels map[string]string
				State  string
			}
		}
	}
	if json.Unmarshal([]byte(p.get("alerts")), &found) != nil {
		return false
	}
	for _, a := range found.Data.Alerts {
		if a.Labels["alertname"] == alert && a.State == "firing" {
			return true
		}
	}
	return false
}
