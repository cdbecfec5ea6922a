//go:build integration || system || faults

// Package credentials tests the promise of a lease with three real node processes and real servers: a login works while its
// lease is active and is gone soon after, and none is left behind, whatever is killed, stopped or hangs meanwhile.
//
// For long runs:
//
//	LEASEHOLD_KILLS=500 go test -tags=system -timeout=2h -run=TestNoOrphanAfterLeaderKills -v ./test/credentials
//	LEASEHOLD_FAULTS=20 go test -tags=system -timeout=1h -run=TestUnnoticedFailover -v ./test/credentials
//	LEASEHOLD_OUTAGE=10m LEASEHOLD_LEASES=10000 go test -tags=system -timeout=1h -run=TestTargetDown -v ./test/credentials
//
// LEASEHOLD_SEED sets the seed, which repeats the random choices of an earlier run. scripts/bench.sh runs the benchmarks.
package credentials

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/leasehold/leasehold/test/harness"
)

// ports is the first two digits of every port here.
const ports = "87"

// cluster is a running cluster and its test. Its nodes are counted from 1.
type cluster struct {
	*harness.Cluster
	t testing.TB
}

// start starts three nodes whose leader survives a stall of the machine.
func start(t testing.TB) *cluster {
	t.Helper()
	return startWith(t, harness.Steady()...)
}

// startWith starts three nodes with the given settings. All their responses, also those of nodes that are being killed, must match
// the OpenAPI document. Benchmarks run without this check, because it takes time.
func startWith(t testing.TB, settings ...string) *cluster {
	t.Helper()
	h, err := harness.StartPrepared(3, ports, func(string) ([]string, error) { return settings, nil })
	if err != nil {
		t.Fatal(err)
	}

	c := &cluster{h, t}
	contract := new(harness.Contract)
	if _, measuring := t.(*testing.B); !measuring {
		if err := h.Tap(contract); err != nil {
			h.Wipe()
			t.Fatal(err)
		}
	}

	t.Cleanup(func() {
		h.Untap()
		for _, fault := range contract.Faults() {
			t.Error("OpenAPI:", fault)
		}
		if t.Failed() {
			t.Log(c.Logs(40))
		}
		c.Wipe()
	})
	return c
}

// script runs a verb of cluster.sh, which must succeed.
func (c *cluster) script(args ...string) {
	c.t.Helper()
	if _, err := c.Script(args...); err != nil {
		c.t.Fatal(err)
	}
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

// strike sends SIGKILL to a node at once.
func (c *cluster) strike(node int) {
	c.t.Helper()
	c.signal(node, syscall.SIGKILL)
	c.script("kill", strconv.Itoa(node)) // waits until the process is gone
}

// signal sends a signal to a node, without the delay of the script.
func (c *cluster) signal(node int, sig syscall.Signal) {
	c.t.Helper()
	text, err := os.ReadFile(filepath.Join(c.Dir, fmt.Sprintf("n%d", node), "pid"))
	if err != nil {
		c.t.Fatal(err)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		c.t.Fatal(err)
	}
	if err := syscall.Kill(pid, sig); err != nil {
		c.t.Fatalf("signal node %d: %v", node, err)
	}
}

// logged counts the lines in the logs of all nodes that contain all the texts.
func (c *cluster) logged(texts ...string) int {
	n := 0
	for i := range c.Nodes {
		data, err := os.ReadFile(filepath.Join(c.Dir, fmt.Sprintf("n%d", i+1), "log"))
		if err != nil {
			c.t.Fatal(err)
		}
	lines:
		for line := range strings.Lines(string(data)) {
			for _, text := range texts {
				if !strings.Contains(line, text) {
					continue lines
				}
			}
			n++
		}
	}
	return n
}

// reply is a node's response. With a status of 0 there was none, and err is the reason.
type reply struct {
	status int
	body   string
	err    error
}

func (r reply) String() string { return fmt.Sprintf("%d %s (%v)", r.status, r.body, r.err) }

// known reports whether the outcome is known. A call without a response, or with a 5xx, may have had its effect or not.
func (r reply) known() bool { return r.err == nil && r.status < 500 }

// into decodes the response into v.
func (r reply) into(t testing.TB, v any) {
	t.Helper()
	if err := json.Unmarshal([]byte(r.body), v); err != nil {
		t.Fatalf("%v: %v", r, err)
	}
}

// api sends requests without retries.
var api = &http.Client{Timeout: harness.WaitLimit, Transport: &http.Transport{MaxIdleConnsPerHost: 64}}

// send sends a request to a node with the root token.
func (c *cluster) send(node int, method, path, body string) reply {
	return c.sendWithin(context.Background(), node, method, path, body)
}

func (c *cluster) sendWithin(ctx context.Context, node int, method, path, body string) reply {
	req, err := http.NewRequestWithContext(ctx, method, c.Nodes[node-1]+"/v1/"+path, strings.NewReader(body))
	if err != nil {
		return reply{err: err}
	}
	req.Header.Set("X-Vault-Token", c.Token)
	resp, err := api.Do(req)
	if err != nil {
		return reply{err: err}
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return reply{err: err}
	}
	return reply{status: resp.StatusCode, body: string(text)}
}

// repeat sends a request that may take effect twice, and sends it again if an election interrupts it.
func (c *cluster) repeat(node int, method, path, body string) (r reply) {
	harness.AcrossElections(harness.EvenIfDone, func() string {
		r = c.send(node, method, path, body)
		return r.body
	})
	return r
}

// must is repeat for a request that must succeed.
func (c *cluster) must(node int, method, path, body string) reply {
	c.t.Helper()
	r := c.repeat(node, method, path, body)
	if r.err != nil || r.status > 204 {
		c.t.Fatalf("node %d: %s %s: got %v, want success", node, method, path, r)
	}
	return r
}

// mount enables an engine. An attempt that an election has interrupted may have enabled it already.
func (c *cluster) mount(path string, body map[string]any) {
	c.t.Helper()
	text, err := json.Marshal(body)
	if err != nil {
		c.t.Fatal(err)
	}
	r := c.repeat(1, "POST", "sys/mounts/"+path, string(text))
	if r.status != http.StatusNoContent && !strings.Contains(r.body, "path is already in use") {
		c.t.Fatalf("enable %s: got %v", path, r)
	}
}

// sleep waits for d, and reports false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// envInt returns an integer from the environment, or otherwise if it is not set.
func envInt(t testing.TB, name string, otherwise int) int {
	t.Helper()
	text := os.Getenv(name)
	if text == "" {
		return otherwise
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 0 {
		t.Fatalf("%s=%s is no number", name, text)
	}
	return n
}

// envDuration returns a duration from the environment, or otherwise if it is not set.
func envDuration(t testing.TB, name string, otherwise time.Duration) time.Duration {
	t.Helper()
	text := os.Getenv(name)
	if text == "" {
		return otherwise
	}
	d, err := time.ParseDuration(text)
	if err != nil || d <= 0 {
		t.Fatalf("%s=%s is no duration", name, text)
	}
	return d
}
