//go:build integration

package conformance

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

var names atomic.Int64

// unique returns a name that no other test uses.
func unique(prefix string) string { return fmt.Sprintf("%s-%d", prefix, names.Add(1)) }

// mount enables an engine at a new path, and disables it after the test.
func mount(t testing.TB, engine string, config map[string]any) string {
	t.Helper()
	path := unique(strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(t.Name(), "Test")), "/", "-"))
	enable(t, "sys/mounts/"+path, map[string]any{"type": engine, "config": config})
	t.Cleanup(func() {
		call(t, "PUT", "sys/leases/revoke-force/"+path, nil).want(204)
		call(t, "DELETE", "sys/mounts/"+path, nil).want(204)
	})
	return path
}

// enable enables an engine or an auth method.
func enable(t testing.TB, path string, body map[string]any) {
	t.Helper()
	r := call(t, "POST", path, body)
	if r.repeated && r.header.Get("X-Leasehold-Error-Code") == "path_in_use" {
		return // by the earlier attempt
	}
	r.want(204)
}

// issue issues a lease of the lease engine and returns its ID.
func issue(t testing.TB, path string, params map[string]any) string {
	t.Helper()
	return call(t, "POST", path, params).want(200).text("lease_id")
}

// expiring issues a lease that ends in a second. It is shortened afterwards, because issuing fails if it takes longer than the TTL.
func expiring(t testing.TB, path string) string {
	t.Helper()
	id := issue(t, path, map[string]any{"ttl": "1h"})
	renew(t, id, 1).want(200)
	return id
}

// logTime returns the time by which leases end. Unlike the test's own clock, it tells exactly whether a lease must still be there.
func logTime(t testing.TB) time.Time {
	t.Helper()
	return call(t, "GET", "sys/storage/raft/clock", nil).want(200).time("data.log_time")
}

// lookup looks a lease up at the next node.
func lookup(t testing.TB, id string) *reply {
	t.Helper()
	return call(t, "PUT", "sys/leases/lookup", map[string]any{"lease_id": id})
}

func gone(t testing.TB, id string) bool {
	t.Helper()
	r := lookup(t, id)
	return r.status == 400 && strings.Contains(r.body, "invalid lease")
}

// newToken creates a token with the root token, and returns the response.
func newToken(t testing.TB, params map[string]any) *reply {
	t.Helper()
	return newTokenBy(t, "", params)
}

func newTokenBy(t testing.TB, parent string, params map[string]any) *reply {
	t.Helper()
	return send(t, request{method: "POST", path: "/v1/auth/token/create", body: params, token: parent}).want(200)
}

// policy writes a policy with a new name, and returns the name.
func policy(t testing.TB, text string) string {
	t.Helper()
	name := unique("policy")
	call(t, "PUT", "sys/policies/acl/"+name, map[string]any{"policy": text}).want(204)
	t.Cleanup(func() { call(t, "DELETE", "sys/policies/acl/"+name, nil).want(204) })
	return name
}

// hook is one call of the webhook engine, as the service receives it.
type hook struct {
	Action       string         `json:"action"`
	LeaseID      string         `json:"lease_id"`
	ExternalName string         `json:"external_name"`
	Role         string         `json:"role"`
	Params       map[string]any `json:"params"`
	TTL          int64          `json:"ttl"`
	ExpireTime   string         `json:"expire_time"`
	Attempt      int            `json:"attempt"`
	Fence        uint64         `json:"fencing_index"`
	Internal     map[string]any `json:"internal"`
	key          string         // Idempotency-Key
}

const hookSecret = "a signing key for tests"

// service is the service of a webhook mount. It checks what every call must contain, records the calls, and gives the responses
// that the test sets.
type service struct {
	t      testing.TB
	server *httptest.Server

	mu       sync.Mutex
	calls    []hook
	fences   map[string]uint64 // highest fencing index by lease
	response func(hook) (status int, body string)
}

func newService(t testing.TB, response func(hook) (int, string)) *service {
	t.Helper()
	s := &service{t: t, response: response, fences: make(map[string]uint64)}
	s.server = httptest.NewServer(s)
	t.Cleanup(s.server.Close)
	return s
}

func (s *service) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	s.checkSignature(r.Header.Get("X-Leasehold-Signature"), body)

	var c hook
	if err := json.Unmarshal(body, &c); err != nil {
		s.t.Errorf("a webhook's body is %q: %v", body, err)
	}
	c.key = r.Header.Get("Idempotency-Key")
	if got, want := r.Header.Get("X-Leasehold-Fencing"), fmt.Sprint(c.Fence); got != want {
		s.t.Errorf("the fencing header of a webhook is %s, want %s as in the body", got, want)
	}

	s.mu.Lock()
	if c.Fence < s.fences[c.LeaseID] {
		s.t.Errorf("the fencing index of %s went from %d back to %d", c.LeaseID, s.fences[c.LeaseID], c.Fence)
	}
	s.fences[c.LeaseID] = c.Fence
	s.calls = append(s.calls, c)
	response := s.response
	s.mu.Unlock()

	status, text := response(c)
	w.WriteHeader(status)
	io.WriteString(w, text)
}

func (s *service) checkSignature(header string, body []byte) {
	stamp, sum, _ := strings.Cut(header, ",v1=")
	stamp = strings.TrimPrefix(stamp, "t=")
	mac := hmac.New(sha256.New, []byte(hookSecret))
	mac.Write([]byte(stamp + "."))
	mac.Write(body)
	if want := hex.EncodeToString(mac.Sum(nil)); sum != want {
		s.t.Errorf("a webhook's signature is %q, want v1=%s", header, want)
	}
}

// set changes the responses of the service.
func (s *service) set(response func(hook) (int, string)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.response = response
}

// of returns the calls of one action for leases whose IDs begin with prefix.
func (s *service) of(action, prefix string) []hook {
	s.mu.Lock()
	defer s.mu.Unlock()
	var out []hook
	for _, c := range s.calls {
		if c.Action == action && strings.HasPrefix(c.LeaseID, prefix) {
			out = append(out, c)
		}
	}
	return out
}

// healthy is the response of a service that works.
func healthy(c hook) (int, string) {
	if c.Action == "issue" {
		return 200, `{"data":{"login":"` + c.ExternalName + `"},"internal":{"id":"` + c.ExternalName + `"}}`
	}
	return 204, ""
}

// refusing returns a function that refuses revocations with a status and a text, and responds to other calls like healthy.
func refusing(status int, text string) func(hook) (int, string) {
	return func(c hook) (int, string) {
		if c.Action == "revoke" {
			return status, text
		}
		return healthy(c)
	}
}

// hooks mounts a webhook engine that calls the service, with the role "ci".
func hooks(t testing.TB, s *service, config map[string]any) string {
	t.Helper()
	path := mount(t, "webhook", config)
	address, err := url.Parse(s.server.URL)
	if err != nil {
		t.Fatal(err)
	}
	call(t, "POST", path+"/config", map[string]any{"allowed_hosts": []string{address.Host}}).want(204)
	role(t, s, path, "ci", nil)
	return path
}

// role writes a role that calls the service for everything. more overrides its fields.
func role(t testing.TB, s *service, path, name string, more map[string]any) {
	t.Helper()
	fields := map[string]any{
		"issue_url": s.server.URL + "/issue", "renew_url": s.server.URL + "/renew", "revoke_url": s.server.URL + "/revoke",
		"secret": hookSecret, "default_ttl": "1h", "max_ttl": "24h", "params": map[string]any{"scope": "read"},
	}
	for key, value := range more {
		if value == nil {
			delete(fields, key)
			continue
		}
		fields[key] = value
	}
	call(t, "POST", path+"/roles/"+name, fields).want(204)
}

// oneAttempt is the configuration of a mount whose leases become irrevocable after one failed attempt.
var oneAttempt = map[string]any{"revoke_attempts": 1}

// irrevocable creates n irrevocable leases at a webhook mount.
func irrevocable(t testing.TB, path string, n int) []string {
	t.Helper()
	ids := make([]string, n)
	for i := range ids {
		ids[i] = issue(t, path+"/creds/ci", nil)
	}
	call(t, "PUT", "sys/leases/revoke-prefix/"+path, nil).want(202)
	accessor := accessorOf(t, path)
	eventually(t, fmt.Sprintf("%d irrevocable leases at %s", n, path), func() bool {
		r := call(t, "GET", "sys/leases/count?type=irrevocable", nil).want(200)
		return fmt.Sprint(r.get("data.counts."+accessor)) == fmt.Sprint(n)
	})
	return ids
}

func accessorOf(t testing.TB, path string) string {
	t.Helper()
	r := call(t, "GET", "sys/mounts", nil).want(200)
	mounts, _ := r.get("data").(map[string]any)
	entry, _ := mounts[path+"/"].(map[string]any)
	accessor, _ := entry["accessor"].(string)
	if accessor == "" {
		t.Fatalf("sys/mounts shows no accessor of %s/: %s", path, r.body)
	}
	return accessor
}
