//go:build system

package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/leasehold/leasehold/internal/testonly/porttest"
	"github.com/leasehold/leasehold/test/harness"
)

// collector receives traces in JSON, like OpenTelemetry's own collector.
type collector struct {
	*httptest.Server
	mu    sync.Mutex // guards the fields below
	raw   strings.Builder
	spans []span
}

// span is a received span, with the node that sent it.
type span struct {
	TraceID, SpanID, ParentSpanID, Name, node string
	Status                                    struct{ Code any }
	Attributes                                []attribute
}

type attribute struct {
	Key   string
	Value struct{ StringValue string }
}

func (s span) attribute(key string) string {
	for _, a := range s.Attributes {
		if a.Key == key {
			return a.Value.StringValue
		}
	}
	return ""
}

func newCollector(t *testing.T) *collector {
	t.Helper()
	c := &collector{}
	c.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		var got struct {
			ResourceSpans []struct {
				Resource   struct{ Attributes []attribute }
				ScopeSpans []struct{ Spans []span }
			}
		}
		if err == nil {
			err = json.Unmarshal(body, &got)
		}
		if err != nil {
			t.Errorf("%s %s: read the spans: %v", r.Method, r.URL.Path, err)
		}
		if r.URL.Path != "/v1/traces" {
			t.Errorf("path = %s, want /v1/traces", r.URL.Path)
		}
		if r.Method != http.MethodPost {
			t.Errorf("method = %s, want POST", r.Method)
		}

		c.mu.Lock()
		defer c.mu.Unlock()
		c.raw.Write(body)
		for _, rs := range got.ResourceSpans {
			node := span{Attributes: rs.Resource.Attributes}.attribute("service.instance.id")
			for _, ss := range rs.ScopeSpans {
				for _, s := range ss.Spans {
					s.node = node
					s.TraceID = strings.ToLower(s.TraceID)
					s.SpanID = strings.ToLower(s.SpanID)
					s.ParentSpanID = strings.ToLower(s.ParentSpanID)
					c.spans = append(c.spans, s)
				}
			}
		}

		w.Header().Set("Content-Type", "application/json")
		io.WriteString(w, "{}")
	}))
	t.Cleanup(c.Close)
	return c
}

func (c *collector) of(trace string) (parts []span) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.spans {
		if s.TraceID == trace {
			parts = append(parts, s)
		}
	}
	return parts
}

func (c *collector) text() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.raw.String()
}

// TestOneTraceSpansTwoNodes: for a client's call to a follower, with a trace of its own, the collector receives one
// trace: the follower's request and forwarding, the leader's request, the proposal with its parts, and the call to
// the backend. The trace has the route and the method, but no lease, path or token.
func TestOneTraceSpansTwoNodes(t *testing.T) {
	c := newCollector(t)
	gossip := []string{porttest.FreeAddr(t), porttest.FreeAddr(t)}
	var addrs []string
	for i := range 2 {
		args, _ := single(t, key(1))
		env := []string{"OTEL_EXPORTER_OTLP_PROTOCOL=http/json", "OTEL_BSP_SCHEDULE_DELAY=50"}
		args = append(args, fmt.Sprintf("-node-id=n%d", i+1), "-bootstrap-expect=2", "-gossip-address="+gossip[i],
			"-gossip-retry-join="+strings.Join(gossip, ","))
		if i == 0 { // tests both ways to set the endpoint
			args = append(args, "-telemetry-otlp-endpoint="+c.URL)
		} else {
			env = append(env, "OTEL_EXPORTER_OTLP_ENDPOINT="+c.URL)
		}
		s := startSteady(t, env, args...)
		addrs = append(addrs, "http://"+s.awaitMatch(`listening on (127\.0\.0\.1:\d+)`)[1])
	}

	follower, leader := awaitFollower(t, addrs)
	call(t, "POST", follower+"/v1/sys/mounts/kvcanary", `{"type":"kv"}`, "")
	const trace, parent = "4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7"
	call(t, "POST", follower+"/v1/kvcanary/pathcanary", `{"value":"secretcanary"}`, "00-"+trace+"-"+parent+"-01")

	var parts []span
	whole := func() bool {
		// A follower that has not applied the mount yet reads once more, which must not count for a part that is still missing.
		parts = slices.DeleteFunc(c.of(trace), func(s span) bool { return s.Name == "read index" })
		return len(parts) >= 8
	}
	if !harness.Poll(whole) {
		t.Fatalf("the trace has %d parts: %+v\nall that arrived: %s", len(parts), parts, c.text())
	}

	node := map[string]string{follower: "n1", leader: "n2"}
	if follower == addrs[1] {
		node = map[string]string{follower: "n2", leader: "n1"}
	}

	// Each span, with its node and its parent.
	at, above := "", parent
	for _, want := range []struct{ name, at string }{
		{"POST kv/*", follower}, {"forward", follower}, {"POST kv/*", leader}, {"backend handle", leader}, {"propose", leader},
	} {
		at = want.at
		i := slices.IndexFunc(parts, func(s span) bool {
			return s.Name == want.name && s.node == node[want.at] && s.ParentSpanID == above
		})
		if i < 0 {
			t.Fatalf("no part %q of %s at %s in %+v", want.name, above, node[want.at], parts)
		}
		above = parts[i].SpanID
		if want.name == "POST kv/*" {
			if parts[i].attribute("http.route") != "kv/*" {
				t.Errorf("the request's part says %+v, want the route kv/*", parts[i].Attributes)
			}
			if parts[i].attribute("leasehold.node") != node[want.at] {
				t.Errorf("the request's part says %+v, want the node %s", parts[i].Attributes, node[want.at])
			}
		}
	}

	for _, name := range []string{"queue", "commit", "apply"} {
		if !slices.ContainsFunc(parts, func(s span) bool { return s.Name == name && s.ParentSpanID == above && s.node == node[at] }) {
			t.Errorf("the proposal has no part %q: %+v", name, parts)
		}
	}

	if strings.Contains(c.text(), "sys/health") {
		t.Error("questions after the node's health are traced")
	}
	text := c.text()
	if strings.Contains(text, "canary") {
		t.Errorf("the traces hold a canary:\n%s", text)
	}
	if strings.Contains(text, "root-of-s1") {
		t.Errorf("the traces hold the root token:\n%s", text)
	}
}

// awaitFollower waits until both nodes are ready and returns which of them is the follower.
func awaitFollower(t *testing.T, addrs []string) (follower, leader string) {
	t.Helper()
	harness.Eventually(t, "the two nodes serve", func() bool {
		follower, leader = "", ""
		for _, a := range addrs {
			status, _ := get(a+"/v1/sys/health", "")
			known, _ := get(a+"/v1/auth/token/lookup-self", "root-of-s1")
			switch {
			case status == 200 && known == 200:
				leader = a
			case status == 429 && known == 200:
				follower = a
			}
		}
		return follower != "" && leader != ""
	})
	return follower, leader
}

// call makes a request as root, in a trace if one is given, and fails the test unless it succeeds.
func call(t *testing.T, method, url, body, traceparent string) {
	t.Helper()
	req, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("X-Vault-Token", "root-of-s1")
	if traceparent != "" {
		req.Header.Set("traceparent", traceparent)
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	if resp.StatusCode >= 300 {
		t.Fatalf("%s %s: %s %s", method, url, resp.Status, text)
	}
}
