//go:build system || manual

package ui

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/test/harness"
)

// ask sends a request with the root token to node 1 and fails the test unless it gets the given status.
func ask(t testing.TB, status int, method, path, body string) map[string]any {
	t.Helper()
	got, text, err := cluster.Do(0, method, "/v1/"+path, body)
	if err != nil || got != status {
		t.Fatalf("%s %s: %d %s %v, want %d", method, path, got, text, err, status)
	}
	var object map[string]any
	if text != "" {
		if err := json.Unmarshal([]byte(text), &object); err != nil {
			t.Fatalf("%s %s answers %q: %v", method, path, text, err)
		}
	}
	return object
}

func mount(t testing.TB, path, kind, config string) {
	t.Helper()
	ask(t, 204, "POST", "sys/mounts/"+path, fmt.Sprintf(`{"type":%q,"config":%s}`, kind, config))
}

// team creates a namespace, whose parent must exist, with mounts of plain leases.
func team(t testing.TB, namespace string, mounts ...string) {
	t.Helper()
	parent, name := path.Split(namespace)
	ask(t, 200, "POST", parent+"sys/namespaces/"+name, "{}")
	for _, at := range mounts {
		ask(t, 204, "POST", namespace+"/sys/mounts/"+at, `{"type":"lease"}`)
	}
}

// issue creates a plain lease and returns its ID.
func issue(t testing.TB, path, ttl string) string {
	t.Helper()
	id, _ := ask(t, 200, "POST", path, fmt.Sprintf(`{"ttl":%q,"labels":{"team":"payments","env":"production"}}`, ttl))["lease_id"].(string)
	if id == "" {
		t.Fatalf("%s gave no lease", path)
	}
	return id
}

// token creates a token with a policy. If rules is "", it only has the default policy.
func token(t testing.TB, name, rules string) string {
	t.Helper()
	policies := `["default"]`
	if rules != "" {
		text, err := json.Marshal(rules)
		if err != nil {
			t.Fatal(err)
		}
		ask(t, 204, "PUT", "sys/policies/acl/"+name, `{"policy":`+string(text)+`}`)
		policies = fmt.Sprintf("[%q]", name)
	}
	auth, _ := ask(t, 200, "POST", "auth/token/create",
		fmt.Sprintf(`{"policies":%s,"display_name":%q,"ttl":"2h"}`, policies, name))["auth"].(map[string]any)
	made, _ := auth["client_token"].(string)
	return made
}

// issueAs creates a plain lease with another token and returns its ID.
func issueAs(t testing.TB, token, path, ttl string) string {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), "POST", cluster.Nodes[0]+"/v1/"+path,
		strings.NewReader(fmt.Sprintf(`{"ttl":%q}`, ttl)))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("X-Vault-Token", token)

	response, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()

	var made struct {
		ID string `json:"lease_id"`
	}
	if err := json.NewDecoder(response.Body).Decode(&made); err != nil {
		t.Fatalf("%s: %s: %v", path, response.Status, err)
	}
	if made.ID == "" {
		t.Fatalf("%s: %s and no lease", path, response.Status)
	}
	return made.ID
}

// logInByPassword creates a user with a policy in a namespace that has userpass, whose path ends with a slash,
// and returns a token of theirs.
func logInByPassword(t *testing.T, namespace, name, rules string) string {
	t.Helper()
	ask(t, 204, "PUT", namespace+"sys/policies/acl/"+name, fmt.Sprintf(`{"policy":%q}`, rules))
	ask(t, 204, "POST", namespace+"auth/userpass/users/"+name, `{"password":"long enough","token_ttl":"1h","token_policies":"`+name+`"}`)

	auth, _ := ask(t, 200, "POST", namespace+"auth/userpass/login/"+name, `{"password":"long enough"}`)["auth"].(map[string]any)
	return fmt.Sprint(auth["client_token"])
}

// target is the service of a webhook mount. It issues everything, and revokes until it is set to refuse.
type target struct {
	server  *httptest.Server
	refuses atomic.Pointer[refusal]
	pause   func(revoked int) // if set, called before each revocation with the number of earlier ones

	mu      sync.Mutex // guards revoked
	revoked int
}

// refusal is the response of a target that refuses. NAME in its text stands for the name of the credential.
type refusal struct {
	status int
	text   string
}

func newTarget(t testing.TB) *target {
	t.Helper()
	s := new(target)
	s.server = httptest.NewServer(s)
	t.Cleanup(s.server.Close)
	return s
}

func (s *target) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var asked struct {
		Name string `json:"external_name"`
	}
	if err := json.NewDecoder(r.Body).Decode(&asked); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}

	if r.URL.Path != "/revoke" {
		fmt.Fprint(w, `{"data":{"login":"app-7f3a"},"internal":{}}`)
		return
	}

	if s.pause != nil {
		s.mu.Lock()
		n := s.revoked
		s.mu.Unlock()
		s.pause(n)
	}

	if no := s.refuses.Load(); no != nil {
		w.WriteHeader(no.status)
		fmt.Fprint(w, strings.ReplaceAll(no.text, "NAME", asked.Name))
		return
	}

	s.mu.Lock()
	s.revoked++
	s.mu.Unlock()
	fmt.Fprint(w, `{}`)
}

// hooks mounts a webhook engine with one role that calls the target. A lease becomes irrevocable after one failed attempt.
func (s *target) hooks(t testing.TB, path, role string) {
	t.Helper()
	s.hooksIn(t, "", path, role)
}

// hooksIn is hooks in a namespace, whose path ends with a slash.
func (s *target) hooksIn(t testing.TB, namespace, path, role string) {
	t.Helper()
	ask(t, 204, "POST", namespace+"sys/mounts/"+path, `{"type":"webhook","config":{"revoke_attempts":1}}`)

	path = namespace + path
	ask(t, 204, "POST", path+"/config", fmt.Sprintf(`{"allowed_hosts":[%q]}`, strings.TrimPrefix(s.server.URL, "http://")))
	ask(t, 204, "POST", path+"/roles/"+role, fmt.Sprintf(`{"issue_url":"%[1]s/issue","renew_url":"%[1]s/renew","revoke_url":"%[1]s/revoke",
		"secret":"thirty-two bytes of a shared key","default_ttl":"1h","max_ttl":"24h"}`, s.server.URL))
}

// irrevocable creates n leases that the target refuses to revoke.
func (s *target) irrevocable(t testing.TB, path, role string, n int, no refusal) []string {
	t.Helper()
	return s.irrevocableIn(t, "", path, role, n, no)
}

// irrevocableIn is irrevocable in a namespace, whose path ends with a slash.
func (s *target) irrevocableIn(t testing.TB, namespace, path, role string, n int, no refusal) []string {
	t.Helper()
	before := irrevocables(t)
	ids := make([]string, n)
	for i := range ids {
		ids[i], _ = ask(t, 200, "POST", namespace+path+"/creds/"+role, `{"ttl":"30m"}`)["lease_id"].(string)
	}
	s.refuses.Store(&no)
	for _, id := range ids {
		ask(t, 202, "PUT", namespace+"sys/leases/revoke", fmt.Sprintf(`{"lease_id":%q}`, id))
	}
	harness.Eventually(t, "irrevocable leases", func() bool { return irrevocables(t) == before+n })
	t.Cleanup(func() { // other tests expect none
		s.refuses.Store(nil)
		ask(t, 202, "PUT", namespace+"sys/leases/retry", fmt.Sprintf(`{"mount":"%s/"}`, path))
		harness.Eventually(t, "none of them irrevocable", func() bool { return irrevocables(t) <= before })
	})
	return ids
}

func irrevocables(t testing.TB) int {
	t.Helper()
	data, _ := ask(t, 200, "GET", "sys/leases/count?type=irrevocable&include_child_namespaces=true", "")["data"].(map[string]any)
	n, _ := data["lease_count"].(float64)
	return int(n)
}

// sendMany sends n requests, a few at a time.
func sendMany(t testing.TB, n int, what func(i int) (path, body string)) {
	t.Helper()
	var all sync.WaitGroup
	next, faults := make(chan int), make(chan error, n)
	for range 8 {
		all.Go(func() {
			for i := range next {
				path, body := what(i)
				if status, text, err := cluster.Do(i%3, "POST", "/v1/"+path, body); err != nil || status != 200 {
					faults <- fmt.Errorf("POST %s: %d %s %w, want 200", path, status, text, err)
				}
			}
		})
	}

	for i := range n {
		next <- i
	}
	close(next)
	all.Wait()

	close(faults)
	for err := range faults {
		t.Fatal(err)
	}
}
