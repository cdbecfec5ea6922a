// Package process tests clusters of real node processes with what happens to machines and with what attackers send: signals,
// wiped and full disks, joins and removals, hostile requests. Each test starts its own cluster through scripts/cluster.sh.
//
// Most clusters are harness.Steady, so their leader changes only when the test changes it. Tests of what happens when a leader or a
// majority is lost use the default timeouts, and must allow for an election at any moment.
package process

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/test/harness"
)

// ports holds the first two digits of the ports that no test uses now. So three clusters run at a time.
var ports = func() chan string {
	free := make(chan string, 3)
	free <- "86"
	free <- "90"
	free <- "94"
	return free
}()

// takePorts waits for ports, and keeps them until the test has ended.
func takePorts(t testing.TB) string {
	own := <-ports
	t.Cleanup(func() { ports <- own })
	return own
}

// cluster is a running cluster and its test. Its nodes are counted from 1.
type cluster struct {
	*harness.Cluster
	t testing.TB
}

// start starts n nodes for one test, which elect no leader because of a stall.
func start(t testing.TB, n int) *cluster {
	t.Helper()
	return started(t)(harness.StartSteady(n, takePorts(t)))
}

// startWithDefaults starts n nodes that elect leaders as in production.
func startWithDefaults(t testing.TB, n int) *cluster {
	t.Helper()
	return started(t)(harness.Start(n, takePorts(t)))
}

// started returns a function that wraps the result of starting nodes, which must have succeeded, for one test.
func started(t testing.TB) func(*harness.Cluster, error) *cluster {
	return func(h *harness.Cluster, err error) *cluster {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		c := &cluster{h, t}
		t.Cleanup(func() {
			if t.Failed() {
				t.Log(c.Logs(25))
			}
			c.Wipe()
		})
		return c
	}
}

// script runs a verb of cluster.sh, which must succeed, and returns its output.
func (c *cluster) script(args ...string) string {
	c.t.Helper()
	out, err := c.Script(args...)
	if err != nil {
		c.t.Fatal(err)
	}
	return out
}

// refused runs a verb that must fail with the given reason.
func (c *cluster) refused(reason string, args ...string) {
	c.t.Helper()
	out, err := c.Script(args...)
	if err == nil {
		c.t.Errorf("cluster.sh %s: got success, want a refusal", strings.Join(args, " "))
	} else if !strings.Contains(out, reason) {
		c.t.Errorf("cluster.sh %s: got %q, want %q in it", strings.Join(args, " "), out, reason)
	}
}

// reply is a node's response. With a status of 0 there was none, and err is the reason.
type reply struct {
	status int
	header http.Header
	body   string
	err    error

	repeated bool // an election has interrupted an earlier attempt
}

func (r reply) String() string { return fmt.Sprintf("%d %s (%v)", r.status, r.body, r.err) }

// field returns a string field of the body, such as "lease_id" or "data.state".
func (r reply) field(path string) string {
	var at any
	if json.Unmarshal([]byte(r.body), &at) != nil {
		return ""
	}
	for name := range strings.SplitSeq(path, ".") {
		object, _ := at.(map[string]any)
		at = object[name]
	}
	text, _ := at.(string)
	return text
}

// api sends requests without retries.
var api = &http.Client{Timeout: harness.WaitLimit, Transport: &http.Transport{MaxIdleConnsPerHost: 32}}

// send sends a request to a node. Without edit functions it has the root token; they may change the request.
func (c *cluster) send(node int, method, path, body string, edit ...func(*http.Request)) reply {
	req, err := http.NewRequest(method, c.Nodes[node-1]+"/v1/"+path, strings.NewReader(body))
	if err != nil {
		return reply{err: err}
	}
	req.Header.Set("X-Vault-Token", c.Token)
	for _, e := range edit {
		e(req)
	}
	resp, err := api.Do(req)
	if err != nil {
		return reply{err: err}
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return reply{err: err}
	}
	return reply{status: resp.StatusCode, header: resp.Header, body: string(text)}
}

// call is send for a request that may take effect twice: it repeats it if an election interferes.
func (c *cluster) call(node int, method, path, body string, edit ...func(*http.Request)) (r reply) {
	attempts := 0
	harness.AcrossElections(harness.EvenIfDone, func() string {
		attempts++
		r = c.send(node, method, path, body, edit...)
		return r.body
	})
	r.repeated = attempts > 1
	return r
}

// must is call for a request that must return the given status.
func (c *cluster) must(status, node int, method, path, body string) reply {
	c.t.Helper()
	r := c.call(node, method, path, body)
	if r.status != status {
		c.t.Fatalf("node %d: %s %s: got %v, want %d", node, method, path, r, status)
	}
	return r
}

// mount enables a lease engine.
func (c *cluster) mount(path string) {
	c.t.Helper()
	r := c.call(1, "POST", "sys/mounts/"+path, `{"type":"lease"}`)
	if r.repeated && r.header.Get("X-Leasehold-Error-Code") == "path_in_use" {
		return // by the earlier attempt
	}
	if r.status != 204 {
		c.t.Fatalf("mount %s: got %v, want 204", path, r)
	}
}

// issue creates a lease and returns its ID.
func (c *cluster) issue(node int, path, body string) string {
	c.t.Helper()
	return c.must(200, node, "POST", path, body).field("lease_id")
}

func (c *cluster) lookup(node int, id string) reply {
	return c.call(node, "PUT", "sys/leases/lookup", `{"lease_id":"`+id+`"}`)
}

// leader returns the node that leads.
func (c *cluster) leader() int {
	c.t.Helper()
	i, err := c.Leader()
	if err != nil {
		c.t.Fatal(err)
	}
	return i + 1
}

// others returns all nodes except the given ones.
func (c *cluster) others(but ...int) []int {
	var nodes []int
next:
	for i := range c.Nodes {
		for _, b := range but {
			if i+1 == b {
				continue next
			}
		}
		nodes = append(nodes, i+1)
	}
	return nodes
}

var eventually = harness.Eventually

// awaitSameState waits until all given nodes report the same state at the same index.
func (c *cluster) awaitSameState(nodes ...int) {
	c.t.Helper()
	var states []string
	same := func() bool {
		states = states[:0]
		for _, n := range nodes {
			r := c.send(n, "GET", "sys/internal/state-hash", "")
			if r.status != 200 {
				return false
			}
			states = append(states, strings.TrimSpace(r.body))
		}

		for _, s := range states {
			if s != states[0] {
				return false
			}
		}
		return true
	}

	if !harness.Poll(same) {
		c.t.Fatalf("states of nodes %v: got %q, want them alike", nodes, states)
	}
}

func (c *cluster) file(node int, name string) string {
	return filepath.Join(c.Dir, fmt.Sprintf("n%d", node), name)
}

func (c *cluster) log(node int) string {
	c.t.Helper()
	text, err := os.ReadFile(c.file(node, "log"))
	if err != nil {
		c.t.Fatal(err)
	}
	return string(text)
}

// pid returns the process ID of a node, or 0 if it is down.
func (c *cluster) pid(node int) int {
	text, err := os.ReadFile(c.file(node, "pid"))
	if err != nil {
		return 0
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		c.t.Fatal(err)
	}
	line, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	if err != nil || !bytes.Contains(line, []byte(c.file(node, "config.hcl"))) {
		return 0
	}
	return pid
}

func decode(t testing.TB, body string, into any) {
	t.Helper()
	if err := json.Unmarshal([]byte(body), into); err != nil {
		t.Fatalf("%v in %s", err, body)
	}
}

// cli runs the command line against a node.
func (c *cluster) cli(node int, args ...string) (string, error) {
	c.t.Helper()
	cmd := exec.Command(c.Bin, args...)
	cmd.Env = append(os.Environ(), "VAULT_ADDR="+c.Nodes[node-1], "VAULT_TOKEN="+c.Token)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func header(name, value string) func(*http.Request) {
	return func(r *http.Request) { r.Header[name] = []string{value} }
}

func object(t *testing.T, v any) string {
	t.Helper()
	text, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
