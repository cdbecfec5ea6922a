//go:build integration

package process

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/test/harness"
)

// TestHostileRequests sends requests of attackers and broken clients to one cluster, which must keep serving.
func TestHostileRequests(t *testing.T) {
	t.Parallel()
	c := start(t, 3)
	c.mount("slots")
	id := c.issue(1, "slots/a", `{"ttl":"1h"}`)

	for _, test := range []struct {
		name string
		run  func(*testing.T, *cluster, string)
	}{
		{"T2 tokens", wrongTokens}, {"T6 headers of nodes", forgedHeaders}, {"T14 T15 bytes", hostileBytes},
		{"T21 bodies", hostileBodies}, {"T22 connections", hostileConnections}, {"dead webhook", deadWebhook},
	} {
		t.Run(test.name, func(t *testing.T) {
			test.run(t, c, id)

			for node := range c.Nodes {
				if r := c.lookup(node+1, id); r.status != 200 {
					t.Errorf("afterwards node %d answers a lookup with %v", node+1, r)
				}
				if strings.Contains(c.log(node+1), "panic") {
					t.Errorf("a panic in the log of node %d", node+1)
				}
			}
		})
	}
}

var requestID = regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f-]{27}`)

// wrongTokens checks that a missing, an invalid and a revoked token all get the same response.
func wrongTokens(t *testing.T, c *cluster, id string) {
	revoked := c.must(200, 1, "POST", "auth/token/create", `{"ttl":"1h"}`).field("auth.client_token")
	c.must(204, 1, "POST", "auth/token/revoke", `{"token":"`+revoked+`"}`)

	var first string
	for i, token := range []string{"lhs.none", revoked, strings.Repeat("x", 4000), "\u00e9"} {
		for node := range c.Nodes {
			r := c.send(node+1, "PUT", "sys/leases/lookup", `{"lease_id":"`+id+`"}`, header("X-Vault-Token", token))
			response := requestID.ReplaceAllString(r.body, "")
			if r.status != 403 {
				t.Errorf("token %d at node %d: got %v, want 403", i, node+1, r)
			}
			if !strings.Contains(response, "permission denied") {
				t.Errorf("token %d at node %d: got %v, want permission denied", i, node+1, r)
			}

			if first == "" {
				first = response
			}
			if response != first {
				t.Errorf("token %d at node %d: got %q, want %q as for the others", i, node+1, response, first)
			}
		}
	}
}

// forgedHeaders checks that a node ignores headers from clients that only nodes may send.
func forgedHeaders(t *testing.T, c *cluster, id string) {
	forged := []func(*http.Request){
		header("X-Leasehold-Request-Id", "forged-request-id"), header("X-Leasehold-Client-Addr", "10.9.8.7:1"),
		header("X-Leasehold-Not-Leader", "1"), header("x-leasehold-peer", "1"), header("X-Forwarded-For", "10.9.8.7"),
	}
	body := `{"lease_id":"` + id + `"}`
	for node := range c.Nodes {
		r := c.send(node+1, "PUT", "sys/leases/lookup", body, forged...)
		if r.status != 200 {
			t.Errorf("node %d: got %v, want 200", node+1, r)
		}
		if strings.Contains(r.body, "forged") {
			t.Errorf("node %d: got %v, want a request ID of its own", node+1, r)
		}

		r = c.send(node+1, "PUT", "sys/leases/revoke", body, append(forged, header("X-Vault-Token", "none"))...)
		if r.status != 403 {
			t.Errorf("node %d, without a token: got %v, want 403", node+1, r)
		}

		if strings.Contains(c.log(node+1), "10.9.8.7") {
			t.Errorf("the log of node %d has the address from a client's headers", node+1)
		}
		if strings.Contains(c.log(node+1), "forged") {
			t.Errorf("the log of node %d has the request ID from a client's headers", node+1)
		}
	}
}

// hostileBytes sends control characters and path tricks in IDs, paths and labels. In names and paths they get a 4xx and do not
// reach a log. In free texts they are accepted.
func hostileBytes(t *testing.T, c *cluster, _ string) {
	for _, bad := range []string{"a\x00b", "a\r\nX-Injected: 1", "a\nlevel=ERROR msg=injected", "a\x1b[31mred", "a\u2028b", "a\u202eb",
		"../a", "a/../b", "%2e%2e/a", "é", "a\xffb"} {
		quoted := strings.Trim(object(t, bad), `"`)
		for what, r := range map[string]reply{
			"lookup":        c.send(1, "PUT", "sys/leases/lookup", `{"lease_id":"slots/`+quoted+`"}`),
			"renew":         c.send(2, "PUT", "sys/leases/renew", `{"lease_id":"slots/`+quoted+`"}`),
			"revoke-prefix": c.send(3, "PUT", "sys/leases/revoke-prefix/slots/"+escape(bad), ""),
			"issue":         c.send(1, "POST", "slots/"+escape(bad), `{"ttl":"1h"}`),
			"escaped twice": c.send(2, "POST", "slots/"+escape(escape(bad)), `{"ttl":"1h"}`),
			"mount":         c.send(3, "POST", "sys/mounts/"+escape(bad), `{"type":"lease"}`),
			"policy's name": c.send(1, "PUT", "sys/policies/acl/"+escape("p/"+bad),
				`{"policy":"path \"x\" { capabilities = [\"read\"] }"}`),
			"namespace": c.send(1, "GET", "sys/mounts", "", header("X-Vault-Namespace", "n"+strings.Map(headerSafe, bad))),
		} {
			if r.err != nil {
				t.Errorf("%s with %q: no answer: %v", what, bad, r.err)
			} else if what == "policy's name" && (bad == "é" || bad == "%2e%2e/a") { // as in Vault, names may have any printable character
				if r.status != 204 {
					t.Errorf("%s with %q: got %v, want 204", what, bad, r)
				}
			} else if r.status < 400 || r.status >= 500 {
				t.Errorf("%s with %q: got %v, want 4xx", what, bad, r)
			}
		}
	}

	// Texts that a caller stores may contain anything, and are escaped wherever they are shown.
	for _, bad := range []string{"\x00", "\r\n", "\x1b[31m", "\u2028"} {
		quoted := strings.Trim(object(t, bad), `"`)
		if r := c.send(1, "POST", "slots/x", `{"ttl":"1h","labels":{"note":"a`+quoted+`b"}}`); r.status != 200 {
			t.Errorf("label with %q: got %v, want 200", bad, r)
		}
		if r := c.send(2, "POST", "auth/token/create", `{"ttl":"1h","meta":{"note":"a`+quoted+`b"}}`); r.status != 200 {
			t.Errorf("token's meta with %q: got %v, want 200", bad, r)
		}
		r := c.send(3, "POST", "auth/token/create", `{"ttl":"1h","display_name":"a`+quoted+`b"}`)
		if r.status != 400 && strings.Contains(r.body, quoted) {
			t.Errorf("display name with %q: got %v, want it refused or cleaned", bad, r)
		}
	}

	for node := range c.Nodes {
		log := c.log(node + 1)
		if strings.ContainsAny(log, "\x00\x1b\r\u2028\u202e") {
			t.Errorf("the log of node %d holds a control character that a client sent:\n%q", node+1, log)
		}
		if regexp.MustCompile(`(?m)^level=ERROR`).MatchString(log) {
			t.Errorf("the log of node %d holds a line that a client sent:\n%q", node+1, log)
		}
	}
}

// escape percent-encodes every special character except slashes. Dots stay as they are.
func escape(s string) string { return strings.ReplaceAll(url.PathEscape(s), "%2F", "/") }

// headerSafe replaces characters that Go's client would not send in a header.
func headerSafe(r rune) rune {
	if r < ' ' || r == 0x7f {
		return '!'
	}
	return r
}

// hostileBodies sends bodies that are too large, too deep or too long, or that have a field twice.
func hostileBodies(t *testing.T, c *cluster, _ string) {
	for name, q := range map[string]struct {
		body string
		want []int
	}{
		"2 MiB":                  {`{"x":"` + strings.Repeat("x", 2<<20) + `"}`, []int{413}},
		"33 deep":                {`{"data":` + strings.Repeat(`{"a":`, 33) + "1" + strings.Repeat("}", 33) + "}", []int{400, 413}},
		"100,000 deep":           {`{"data":` + strings.Repeat("[", 100000), []int{400, 413}},
		"100,000 strings":        {`{"data":{"a":["` + strings.Repeat(`","`, 100000) + `"]}}`, []int{400, 413}},
		"a key twice":            {`{"ttl":"1h","ttl":"2h"}`, []int{400}},
		"a key twice, inside":    {`{"data":{"a":1,"a":2}}`, []int{400}},
		"two values":             {`{"ttl":"1h"}{"ttl":"2h"}`, []int{400}},
		"no object":              {`["ttl"]`, []int{400}},
		"cut off":                {`{"ttl":`, []int{400}},
		"a number that is large": {`{"ttl":1e400}`, []int{400}},
		"a negative ttl":         {`{"ttl":"-1h"}`, []int{400}},
	} {
		for node := range c.Nodes {
			r := c.send(node+1, "POST", "slots/x", q.body)
			ok := false
			for _, status := range q.want {
				ok = ok || r.status == status
			}
			if !ok {
				t.Errorf("%s at node %d: got %.200v, want %v", name, node+1, r, q.want)
			}
		}
	}

	// The header announces four gibibytes. The node reads none of it and reserves no memory.
	response := sendRaw(t, c, 1, "POST /v1/slots/x HTTP/1.1\r\nHost: x\r\nX-Vault-Token: "+c.Token+"\r\nContent-Length: 4294967296\r\n\r\n")
	if !strings.HasPrefix(response, "HTTP/1.1 413 ") {
		t.Errorf("4 GiB announced: got %q, want 413", response)
	}

	response = sendRaw(t, c, 2, "GET /v1/sys/health HTTP/1.1\r\nHost: x\r\nX-Large: "+strings.Repeat("x", 64<<10)+"\r\n\r\n")
	if !strings.HasPrefix(response, "HTTP/1.1 431 ") {
		t.Errorf("64 KiB of headers: got %.80q, want 431", response)
	}
}

// sendRaw sends raw bytes to a node's API and returns the first line of the response, or "" if the node closes the connection
// without one.
func sendRaw(t *testing.T, c *cluster, node int, text string) string {
	t.Helper()
	conn := dial(t, c, node)
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(harness.WaitLimit)); err != nil {
		t.Fatal(err)
	}
	_, _ = conn.Write([]byte(text)) // the node may close the connection meanwhile
	line, err := bufio.NewReader(conn).ReadString('\n')
	if wait, ok := err.(net.Error); ok && wait.Timeout() {
		t.Errorf("node %d keeps a connection for more than %v that began with %.60q", node, harness.WaitLimit, text)
	}
	return line
}

func dial(t testing.TB, c *cluster, node int) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", strings.TrimPrefix(c.Nodes[node-1], "http://"))
	if err != nil {
		t.Fatal(err)
	}
	return conn
}

// occupy opens three thousand idle connections to the API of node 1, and some to its peer port that are not from nodes.
func occupy(t testing.TB, c *cluster) {
	t.Helper()
	for range 3000 {
		conn := dial(t, c, 1)
		t.Cleanup(func() { conn.Close() })
	}
	for range 200 {
		conn, err := net.Dial("tcp", "127.0.0.1:"+c.Ports+"11")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		_, _ = conn.Write([]byte("GET / HTTP/1.1\r\n\r\n"))
	}
}

// BenchmarkRenewalsBesideIdleConnections measures a few renewals, before the node closes the connections.
func BenchmarkRenewalsBesideIdleConnections(b *testing.B) {
	c := startWithDefaults(b, 3)
	c.mount("slots")
	id := c.issue(1, "slots/a", `{"ttl":"1h"}`)
	occupy(b, c)
	for b.Loop() {
		c.must(200, 1, "PUT", "sys/leases/renew", `{"lease_id":"`+id+`","increment":3600}`)
	}
}

// hostileConnections checks that a client whose header never ends is cut off, and that idle connections keep nobody out.
func hostileConnections(t *testing.T, c *cluster, id string) {
	occupy(t, c)
	for range 20 {
		if r := c.send(1, "PUT", "sys/leases/renew", `{"lease_id":"`+id+`","increment":3600}`); r.status != 200 {
			t.Errorf("beside idle connections: got %v, want 200", r)
		}
	}
	begin := time.Now()
	if response := sendRaw(t, c, 1, "GET /v1/sys/health HTTP/1.1\r\nHost: x\r\nX-Slow: "); strings.HasPrefix(response, "HTTP/1.1 2") {
		t.Errorf("a header that does not end: got %q", response)
	}
	if took := time.Since(begin); took < 2*time.Second {
		t.Errorf("a header that does not end was cut off after %v, want about 5 s", took)
	}
}

// deadWebhook checks that a webhook service that does not respond delays no other engine.
func deadWebhook(t *testing.T, c *cluster, _ string) {
	addr := harness.Refused(t)
	hanging, err := net.Listen("tcp", "127.0.0.1:0") // the kernel accepts connections, but nothing responds
	if err != nil {
		t.Fatal(err)
	}
	defer hanging.Close()

	c.must(204, 1, "POST", "sys/mounts/hooks", `{"type":"webhook","config":{"revoke_timeout":"5m"}}`)
	configure := func(timeout string) {
		c.must(204, 1, "POST", "hooks/config",
			object(t, map[string]any{"allowed_hosts": []string{addr, hanging.Addr().String()}, "timeout": timeout}))
	}
	configure("1s")

	for role, host := range map[string]string{"dead": addr, "hangs": hanging.Addr().String()} {
		url := "http://" + host + "/x"
		c.must(204, 1, "POST", "hooks/roles/"+role,
			object(t, map[string]any{"issue_url": url, "revoke_url": url, "secret": "a signing key for tests"}))
		r := c.send(2, "POST", "hooks/creds/"+role, "")
		if r.status != 502 {
			t.Errorf("%s: got %v, want 502", role, r)
		}
	}

	// Many leases of the hanging service end at once, and then one of another engine. No call to the service ends meanwhile.
	configure("5m")
	c.must(204, 1, "POST", "hooks/roles/ends",
		object(t, map[string]any{"revoke_url": "http://" + hanging.Addr().String() + "/x", "secret": "a signing key for tests"}))
	var last string
	for i := range 40 {
		last = c.issue(i%3+1, "hooks/creds/ends", `{"ttl":"1h"}`)
		c.must(200, i%3+1, "PUT", "sys/leases/renew", `{"lease_id":"`+last+`","increment":1}`)
	}

	short := c.issue(1, "slots/short", `{"ttl":"2s"}`)
	eventually(t, "another mount's lease ends", func() bool { return c.lookup(1, short).status == 400 })
	r := c.lookup(1, last)
	if r.field("data.status") != "revoking" {
		t.Errorf("a lease of the hanging service: got %v, want the status revoking", r)
	}
	if r.field("data.revoke_error") != "" {
		t.Errorf("a lease of the hanging service: got %v, want it still waiting, without an error", r)
	}

	hanging.Close()
	c.must(204, 1, "PUT", "sys/leases/revoke-force/hooks", "")
	if r := c.must(200, 1, "GET", "sys/mounts", ""); !strings.Contains(r.body, fmt.Sprintf("%q", "hooks/")) {
		t.Errorf("the mount is gone: %v", r)
	}
}
