//go:build integration

package conformance

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/test/harness"
)

var (
	cluster *harness.Cluster
	steady  = true // the leader of cluster changes only when a test changes it
)

// contract checks all responses, whichever client they are for.
var contract = new(harness.Contract)

func TestMain(m *testing.M) {
	// The tests that call t.Parallel wait for leases to age, and need no processor meanwhile.
	flag.Parse()
	if err := flag.Set("test.parallel", "32"); err != nil {
		panic(err)
	}

	settings := func(string) ([]string, error) { return append(harness.Steady(), proxied()...), nil }
	var err error
	if cluster, err = harness.StartPrepared(3, "83", settings); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	if err := cluster.Tap(contract); err != nil {
		fmt.Fprintln(os.Stderr, err)
		cluster.Wipe()
		os.Exit(1)
	}

	code := max(m.Run(), judgeContract())
	if code != 0 {
		fmt.Fprintln(os.Stderr, cluster.Logs(15))
	}
	cluster.Wipe()
	os.Exit(code)
}

// useDefaultTimeouts replaces cluster, until the end of the test, by new nodes that elect leaders as in production.
func useDefaultTimeouts(t testing.TB) {
	t.Helper()
	own, err := harness.Start(3, "93")
	if err != nil {
		t.Fatal(err)
	}
	shared := cluster
	cluster, steady = own, false
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(own.Logs(25))
		}
		own.Wipe()
		cluster, steady = shared, true
	})
	if err := own.Tap(contract); err != nil {
		t.Fatal(err)
	}
}

// plain sends requests without redirects and retries, and allows enough connections for the load tests.
var plain = &http.Client{
	Timeout:       100 * time.Second,
	Transport:     &http.Transport{MaxIdleConnsPerHost: 64},
	CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
}

// turn spreads requests over the nodes.
var turn atomic.Uint64

func nextNode() int { return int(turn.Add(1)) % len(cluster.Nodes) }

// reply is a response.
type reply struct {
	t      testing.TB
	asked  string
	status int
	header http.Header
	body   string
	object map[string]any // the body, if it is a JSON object

	repeated bool // an election has interrupted an earlier attempt
}

// request is a request to a node. Fields with their zero value are left out.
type request struct {
	node   int // 1 to 3; 0: the next one in turn
	method string
	path   string
	body   any // a string is sent unchanged, anything else as JSON
	token  string
	header map[string]string
}

// anonymous is the value of token for requests without a token.
const anonymous = "-"

func (q request) do() (*reply, error) { return q.by(plain) }

// by sends the request with the given HTTP client.
func (q request) by(client *http.Client) (*reply, error) {
	node := q.node - 1
	if q.node == 0 {
		node = nextNode()
	}

	var body io.Reader
	switch b := q.body.(type) {
	case nil:
	case string:
		body = strings.NewReader(b)
	default:
		text, err := json.Marshal(b)
		if err != nil {
			return nil, err
		}
		body = bytes.NewReader(text)
	}

	req, err := http.NewRequest(q.method, cluster.Nodes[node]+q.path, body)
	if err != nil {
		return nil, err
	}
	switch q.token {
	case "":
		req.Header.Set("X-Vault-Token", cluster.Token)
	case anonymous:
	default:
		req.Header.Set("X-Vault-Token", q.token)
	}
	for name, value := range q.header {
		req.Header.Set(name, value)
	}

	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return nil, err
	}

	r := &reply{
		asked: fmt.Sprintf("node %d: %s %s", node+1, q.method, q.path), status: resp.StatusCode, header: resp.Header, body: string(text),
	}
	dec := json.NewDecoder(bytes.NewReader(text))
	dec.UseNumber()
	if dec.Decode(&r.object) != nil {
		r.object = nil
	}
	return r, nil
}

// acrossElections is do for a request that may take effect twice.
func (q request) acrossElections() (r *reply, err error) {
	attempts := 0
	harness.AcrossElections(harness.EvenIfDone, func() string {
		if r, err = q.do(); err != nil {
			return ""
		}
		attempts++
		r.repeated = attempts > 1
		return r.body
	})
	return r, err
}

// send sends a request, and fails the test if there is no response.
func send(t testing.TB, q request) *reply {
	t.Helper()
	do := q.do
	if !steady {
		do = q.acrossElections
	}
	r, err := do()
	if err != nil {
		t.Fatalf("%s %s: %v", q.method, q.path, err)
	}
	r.t = t
	return r
}

// call sends a request with the root token to the next node.
func call(t testing.TB, method, path string, body any) *reply {
	t.Helper()
	return send(t, request{method: method, path: "/v1/" + path, body: body})
}

// want fails the test unless the response has the given status.
func (r *reply) want(status int) *reply {
	r.t.Helper()
	if r.status != status {
		r.t.Fatalf("%s: got %d %s, want %d", r.asked, r.status, r.body, status)
	}
	return r
}

// badToken stands for the two errors of a request without a valid token.
const badToken = "permission denied; invalid token"

// wantError fails the test unless the response contains exactly this error and its details, or an empty list for "".
func (r *reply) wantError(status int, text string, details ...any) *reply {
	r.t.Helper()
	r.want(status)
	want := []any{}
	switch text {
	case "":
	case badToken:
		want = append(want, "permission denied", "invalid token")
	default:
		want = append(want, text)
	}
	want = append(want, details...)
	if got, _ := json.Marshal(r.object["errors"]); string(got) != string(mustJSON(want)) {
		r.t.Fatalf("%s: got errors %s, want %s", r.asked, got, mustJSON(want))
	}
	return r
}

// wantErrorWith fails the test unless the errors contain a text.
func (r *reply) wantErrorWith(status int, part string) *reply {
	r.t.Helper()
	r.want(status)
	errors, ok := r.object["errors"].([]any)
	if !ok || !strings.Contains(fmt.Sprint(errors...), part) {
		r.t.Fatalf("%s: got %s, want errors with %q", r.asked, r.body, part)
	}
	return r
}

func mustJSON(v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return text
}

// get returns the value at a dotted path in the response, or nil if there is none.
func (r *reply) get(path string) any {
	var at any = r.object
	for _, key := range strings.Split(path, ".") {
		object, ok := at.(map[string]any)
		if !ok {
			return nil
		}
		at = object[key]
	}
	return at
}

func (r *reply) text(path string) string {
	r.t.Helper()
	s, ok := r.get(path).(string)
	if !ok {
		r.t.Fatalf("%s: %s is %v, want a string; the answer is %s", r.asked, path, r.get(path), r.body)
	}
	return s
}

func (r *reply) number(path string) int64 {
	r.t.Helper()
	n, ok := r.get(path).(json.Number)
	if !ok {
		r.t.Fatalf("%s: %s is %v, want a number; the answer is %s", r.asked, path, r.get(path), r.body)
	}
	i, err := n.Int64()
	if err != nil {
		r.t.Fatalf("%s: %s is %v, want a whole number", r.asked, path, n)
	}
	return i
}

func (r *reply) time(path string) time.Time {
	r.t.Helper()
	at, err := time.Parse(time.RFC3339Nano, r.text(path))
	if err != nil {
		r.t.Fatalf("%s: %s: %v", r.asked, path, err)
	}
	return at
}

func (r *reply) strings(path string) []string {
	r.t.Helper()
	list, ok := r.get(path).([]any)
	if !ok {
		r.t.Fatalf("%s: %s is %v, want a list; the answer is %s", r.asked, path, r.get(path), r.body)
	}
	out := make([]string, len(list))
	for i, v := range list {
		if out[i], ok = v.(string); !ok {
			r.t.Fatalf("%s: %s[%d] is %v, want a string", r.asked, path, i, v)
		}
	}
	return out
}

// wantGet fails the test unless the value at path prints as want.
func (r *reply) wantGet(path string, want any) *reply {
	r.t.Helper()
	if got := r.get(path); fmt.Sprint(got) != fmt.Sprint(want) {
		r.t.Fatalf("%s: %s is %v, want %v; the answer is %s", r.asked, path, got, want, r.body)
	}
	return r
}

var eventually = harness.Eventually

// onEachNode runs check once for each node.
func onEachNode(t *testing.T, check func(t *testing.T, node int)) {
	t.Helper()
	for node := 1; node <= len(cluster.Nodes); node++ {
		t.Run(fmt.Sprintf("node%d", node), func(t *testing.T) { check(t, node) })
	}
}
