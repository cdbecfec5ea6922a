package webhook_test

import (
	"encoding/json"
	"encoding/pem"
	"errors"
	"net/http"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/webhook"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

func TestRoutes(t *testing.T) {
	const r, l, w, d = backend.Read, backend.List, backend.Write, backend.Delete
	tests := []struct {
		path string
		want map[backend.Operation]backend.Class // operations that are not listed are unsupported; nil: no such path
	}{
		{"config", map[backend.Operation]backend.Class{r: backend.Query, w: backend.Change}},
		{"roles", map[backend.Operation]backend.Class{l: backend.Query}},
		{"roles/ci", map[backend.Operation]backend.Class{r: backend.Query, w: backend.Change, d: backend.Change}},
		{"creds/ci", map[backend.Operation]backend.Class{r: backend.Issue, w: backend.Issue}},
		{"", nil}, {"creds", nil}, {"creds/", nil}, {"creds/a/b", nil}, {"roles/a/b", nil}, {"config/x", nil}, {"x/y", nil},
		{"roles/", nil},
	}

	for _, test := range tests {
		for _, op := range []backend.Operation{r, l, w, d} {
			class, err := webhook.New(webhook.Options{Dialer: dialtest.New(t)}).Route(op, test.path)
			var e *lease.Error
			errors.As(err, &e)
			switch want, ok := test.want[op]; {
			case ok && (class != want || err != nil):
				t.Errorf("%d %q: got class %d, %v; want %d", op, test.path, class, err, want)
			case !ok && test.want != nil && (e == nil || e.Code != lease.Unsupported):
				t.Errorf("%d %q: got %v, want unsupported", op, test.path, err)
			case test.want == nil && (e == nil || e.Code != lease.NotFound):
				t.Errorf("%d %q: got %v, want not found", op, test.path, err)
			}
		}
	}
}

func TestConfigIsMergedAndNeverShowsTheKey(t *testing.T) {
	srv := startTLS(t, dialtest.New(t), http.NotFoundHandler())
	m := newMount(t, webhook.Options{})
	cert := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: srv.Certificate().Raw}))
	show := func(want map[string]any) {
		t.Helper()
		resp, err := m.handle(backend.Read, "config", nil)
		if err != nil || !reflect.DeepEqual(resp.Data, want) {
			t.Errorf("got  %v, %v\nwant %v", resp, err, want)
		}
	}

	empty := map[string]any{"allowed_hosts": []string{}, "ca_cert": "", "client_cert": "", "tls_server_name": "",
		"timeout": int64(30), "max_answer": 65536}
	show(empty)

	m.write("config", map[string]any{"allowed_hosts": "a.test, b.test:8443", "timeout": "1m", "ca_cert": cert})
	m.write("config", map[string]any{"max_answer": "2048", "tls_server_name": "hooks.internal"})
	show(map[string]any{
		"allowed_hosts": []string{"a.test", "b.test:8443"}, "ca_cert": cert, "client_cert": "",
		"tls_server_name": "hooks.internal", "timeout": int64(60), "max_answer": 2048,
	})

	m.write("config", map[string]any{"allowed_hosts": []any{}, "timeout": nil, "ca_cert": "", "max_answer": nil, "tls_server_name": ""})
	show(empty)
}

func TestRoleIsMergedAndNeverShowsTheSecret(t *testing.T) {
	m := newMount(t, webhook.Options{})
	m.write("config", map[string]any{"allowed_hosts": "a.test"})

	if resp, err := m.handle(backend.Read, "roles/ci", nil); resp != nil || err != nil {
		t.Errorf("a role that is not there: got %v, %v; want nothing", resp, err)
	}
	if resp, err := m.handle(backend.List, "roles", nil); resp != nil || err != nil {
		t.Errorf("a list of no roles: got %v, %v; want nothing", resp, err)
	}

	m.write("roles/ci", map[string]any{"revoke_url": "https://a.test/r", "secret": signingKey, "default_ttl": "1h", "max_ttl": "1d"})
	m.write("roles/ci", map[string]any{"renewable": "false", "params": `{"a":1}`})
	m.write("roles/aa", map[string]any{"revoke_url": "https://a.test/r", "secret": signingKey})

	resp, err := m.handle(backend.Read, "roles/ci", nil)
	want := map[string]any{
		"issue_url": "", "renew_url": "", "revoke_url": "https://a.test/r", "inventory_url": "", "default_ttl": int64(3600), "max_holders": 0,
		"max_ttl": int64(86400), "renewable": false, "params": map[string]any{"a": json.Number("1")},
	}
	if err != nil || !reflect.DeepEqual(resp.Data, want) {
		t.Errorf("got  %v, %v\nwant %v", resp, err, want)
	}

	resp, err = m.handle(backend.List, "roles", map[string]any{"list": "true"})
	if err != nil {
		t.Fatalf("list: %v", err)
	}
	if !reflect.DeepEqual(resp.Data, map[string]any{"keys": []string{"aa", "ci"}}) {
		t.Errorf("list: got %v, want the keys aa and ci", resp.Data)
	}
	if resp.Warnings != nil {
		t.Errorf("list: warnings = %q, want none", resp.Warnings)
	}

	for range 2 {
		if _, err := m.handle(backend.Delete, "roles/ci", nil); err != nil {
			t.Errorf("delete: %v", err)
		}
	}
	if _, err := m.engine.Prepare(t.Context(), m.request(backend.Read, "creds/ci", nil)); err == nil || err.Error() != "unknown role: ci" {
		t.Errorf("creds of a deleted role: got %v, want unknown role: ci", err)
	}
}

func TestRefusals(t *testing.T) {
	m := newMount(t, webhook.Options{})
	m.write("config", map[string]any{"allowed_hosts": "a.test"})

	good := func(change map[string]any) map[string]any {
		params := map[string]any{"revoke_url": "https://a.test/r", "secret": signingKey}
		for k, v := range change {
			params[k] = v
		}
		return params
	}
	long := strings.Repeat("x", 70_000)

	tests := []struct {
		path   string
		params map[string]any
		want   string // prefix of the message
	}{
		{"config", map[string]any{"allowed_hosts": "*.test"}, `allowed_hosts: "*.test" is not a host name: write`},
		{"config", map[string]any{"allowed_hosts": strings.Repeat("a.test,", 65)}, "allowed_hosts: 65 entries, at most 64"},
		{"config", map[string]any{"allowed_hosts": map[string]any{}},
			`Field validation failed: error converting input for field "allowed_hosts": '' expected type '[]string'`},
		{"config", map[string]any{"timeout": "500ms", "max_answer": 1}, "max_answer: 1 bytes is not between 1024 and 1048576"},
		{"config", map[string]any{"timeout": "10m"}, "timeout: 10m0s is not between 1s and 5m0s"},
		{"config", map[string]any{"timeout": "-1"},
			`Field validation failed: error converting input for field "timeout": cannot provide negative value '-1'`},
		{"config", map[string]any{"max_answer": "2097152"}, "max_answer: 2097152 bytes is not between"},
		{"config", map[string]any{"ca_cert": "nonsense"}, "ca_cert: no certificate in it"},
		{"config", map[string]any{"ca_cert": long}, "ca_cert: 70000 bytes long"},
		{"config", map[string]any{"client_cert": "x"}, "client_cert and client_key belong together"},
		{"config", map[string]any{"client_cert": "x", "client_key": "canary-key"}, "client_cert and client_key are not a matching"},
		{"config", map[string]any{"tls_server_name": "hooks.test:443"},
			`tls_server_name: "hooks.test:443" is not a host name: write the name`},
		{"roles/ci", nil, "revoke_url: missing"},
		{"roles/ci", map[string]any{"revoke_url": "https://a.test"}, "secret: missing"},
		{"roles/ci", good(map[string]any{"secret": "canary-15-bytes"}), "secret: 15 bytes long, at least 16 are needed"},
		{"roles/ci", good(map[string]any{"secret": long}), "secret: 70000 bytes long, at most 4096"},
		{"roles/ci", good(map[string]any{"issue_url": "https://b.test/"}),
			"issue_url: host b.test:443 is not in the mount's allowed_hosts: add it"},
		{"roles/ci", good(map[string]any{"inventory_url": "https://a.test:x/"}), "inventory_url: not a URL"},
		{"roles/ci", good(map[string]any{"renew_url": "http://a.test/"}), "renew_url: plain http to a.test: use https"},
		{"roles/ci", good(map[string]any{"revoke_url": "https://127.0.0.1/"}), "revoke_url: host 127.0.0.1:443 is not in"},
		{"roles/ci", good(map[string]any{"default_ttl": "2h", "max_ttl": "1h"}), "default_ttl: 2h0m0s is longer than max_ttl 1h0m0s"},
		{"roles/ci", good(map[string]any{"max_ttl": "-1"}), `Field validation failed: error converting input for field "max_ttl": cannot`},
		{"roles/ci", good(map[string]any{"renewable": "perhaps"}),
			`Field validation failed: error converting input for field "renewable": ''`},
		{"roles/ci", good(map[string]any{"params": map[string]any{"a": long}}), "params: 70008 bytes as JSON, at most 16384"},
		{"roles/ci", good(map[string]any{"params": []any{}}),
			`Field validation failed: error converting input for field "params": '' expected a map`},
		{"roles/a b", good(nil), `name: path "a b" contains ' '`},
		{"roles/..", good(nil), `name: relative paths not supported: ".."`},
		{"roles/" + strings.Repeat("x", 129), good(nil), "name: 129 bytes long"},
	}

	for _, test := range tests {
		_, err := m.handle(backend.Write, test.path, test.params)
		var e *lease.Error
		switch {
		case !errors.As(err, &e) || e.Code != lease.Invalid:
			t.Errorf("%s %.60v: got %v, want an error of the code Invalid", test.path, test.params, err)
		case !strings.HasPrefix(e.Message, test.want):
			t.Errorf("%s %.60v: got %v, want %q", test.path, test.params, err, test.want)
		case strings.Contains(e.Message, "canary"):
			t.Errorf("%s %.60v: the message %q shows a secret", test.path, test.params, e.Message)
		}
	}

	if keys, _ := m.store.List("role/"); keys != nil {
		t.Errorf("a refused write left %q", keys)
	}
}

func TestPrepare(t *testing.T) {
	m := newMount(t, webhook.Options{})
	m.write("config", map[string]any{"allowed_hosts": "a.test"})
	m.write("roles/ci", map[string]any{
		"revoke_url": "https://a.test/r", "secret": signingKey, "default_ttl": "1h", "max_ttl": "1d",
		"params": map[string]any{"scope": "read"},
	})

	plan := m.prepare("ci", map[string]any{"ttl": "10m", "params": map[string]any{"who": "me"}, "name": "other", "zoo": 1})
	if plan.Path != "creds/ci" {
		t.Errorf("path = %q, want creds/ci", plan.Path)
	}
	if plan.Role != "ci" {
		t.Errorf("role = %q, want ci", plan.Role)
	}
	if plan.TTL.String() != "10m0s" {
		t.Errorf("TTL = %v, want 10m", plan.TTL)
	}
	if plan.DefaultTTL.String() != "1h0m0s" {
		t.Errorf("default TTL = %v, want 1h", plan.DefaultTTL)
	}
	if plan.MaxTTL.String() != "24h0m0s" {
		t.Errorf("maximum TTL = %v, want 24h", plan.MaxTTL)
	}
	if !plan.Renewable {
		t.Error("the plan is not renewable")
	}
	if !plan.Target {
		t.Error("the plan has no target")
	}
	if plan.ResponseData != nil {
		t.Errorf("response data = %v, want none", plan.ResponseData)
	}
	if plan.Keep != nil {
		t.Errorf("kept %q, want nothing", plan.Keep)
	}

	refusals := map[string]map[string]any{
		`params: "scope" is set by the role: leave it out`: {"params": map[string]any{"scope": "write"}},
		`params: "ſcope" is set by the role: leave it out`: {"params": map[string]any{"ſcope": "write"}}, // Go decodes it as "scope"
		`params: 16`: {"params": map[string]any{"a": strings.Repeat("x", webhook.MaxParams)}},
		`Field validation failed: error converting input for field "ttl"`: {"ttl": "x"},
	}

	for want, params := range refusals {
		_, err := m.engine.Prepare(t.Context(), m.request(backend.Write, "creds/ci", params))
		if err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%.40v: got %v, want %q", params, err, want)
		}
	}

	// After the removal of a host from the list, issues fail before anything is committed.
	m.write("config", map[string]any{"allowed_hosts": "b.test"})
	_, err := m.engine.Prepare(t.Context(), m.request(backend.Read, "creds/ci", nil))
	if err == nil || !strings.HasPrefix(err.Error(), "revoke_url: host a.test:443 is not in") {
		t.Errorf("a host that is listed no more: got %v, want that the host of revoke_url is not allowed", err)
	}
}

func TestDevServerMayCallLoopbackWithoutAList(t *testing.T) {
	srv := startPlain(t, dialtest.New(t), http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	m := newMount(t, webhook.Options{})
	if _, err := m.handle(backend.Write, "roles/ci", roleAt(srv.URL)); err == nil {
		t.Error("without -dev: got no error")
	}
	m.dev = true
	m.write("roles/ci", roleAt(srv.URL))
	// For renewals and destructions, the lease's data contains whether the server is a -dev server.
	if err := m.engine.Destroy(t.Context(), m.destruction(m.prepare("ci", nil).Internal)); err != nil {
		t.Error(err)
	}
}

func TestAHostListedNoMoreIsNotCalled(t *testing.T) {
	srv := startPlain(t, dialtest.New(t), http.NotFoundHandler())
	m := forService(t, srv)
	plan := m.prepare("ci", nil)
	m.write("config", map[string]any{"allowed_hosts": "a.test"})
	err := m.engine.Destroy(t.Context(), m.destruction(plan.Internal))
	if !backend.IsPermanent(err) {
		t.Errorf("got %v, want a permanent error", err)
	} else if !strings.Contains(err.Error(), "revoke_url: host 127.0.0.1:") {
		t.Errorf("got %v, want an error that names the field and the host", err)
	}
	var e *lease.Error
	if _, err := m.engine.Create(t.Context(), m.intent(plan)); !errors.As(err, &e) || e.Code != lease.Upstream {
		t.Errorf("create: got %v, want an upstream error", err)
	}
}

func TestForeignInternalIsPermanent(t *testing.T) {
	m := newMount(t, webhook.Options{})
	for _, internal := range []string{"", "sealed", "[]"} {
		if err := m.engine.Destroy(t.Context(), m.destruction([]byte(internal))); !backend.IsPermanent(err) {
			t.Errorf("%q: got %v, want a permanent error", internal, err)
		}
	}
}

// A redirect, as to a metadata service, is the usual way to bypass a list of hosts.
func TestT16_RedirectsAreNotFollowed(t *testing.T) {
	var calls atomic.Int32
	m := responding(t, func(w http.ResponseWriter, r *http.Request) {
		calls.Add(1)
		http.Redirect(w, r, "/elsewhere", http.StatusTemporaryRedirect)
	})
	err := m.engine.Destroy(t.Context(), m.destruction(m.prepare("ci", nil).Internal))
	if err == nil || !strings.Contains(err.Error(), "307") {
		t.Errorf("got %v, want an error with 307", err)
	}
	if calls.Load() != 1 {
		t.Errorf("%d calls, want one", calls.Load())
	}
}

// The name server first answers 127.0.0.1, and later a forbidden address. The error shows that the engine's check refused it, and
// not the test's dialer.
func TestT16_ANameThatChangesItsAnswer(t *testing.T) {
	srv := startTLS(t, dialtest.New(t), http.HandlerFunc(respondGone))
	m := newMount(t, webhook.Options{})
	m.dialer.SetHost("example.com", "127.0.0.1")
	cert := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: srv.Certificate().Raw}))
	m.write("config", map[string]any{"allowed_hosts": "example.com", "ca_cert": cert})
	url := strings.Replace(srv.URL, "127.0.0.1", "example.com", 1) // a name in the test certificate
	m.write("roles/ci", roleAt(url))
	internal := m.prepare("ci", nil).Internal

	if err := m.engine.Destroy(t.Context(), m.destruction(internal)); err != nil {
		t.Fatalf("with its first answer: %v", err)
	}

	for _, bad := range []string{"169.254.169.254", "0.0.0.0", "168.63.129.16"} {
		m.dialer.SetHost("example.com", bad)
		m.engine.Close() // open connections lead to the address that was checked
		err := m.engine.Destroy(t.Context(), m.destruction(internal))
		if !backend.IsPermanent(err) {
			t.Errorf("%v: got %v, want a permanent refusal", bad, err)
		} else if !strings.Contains(err.Error(), "calls to it are blocked unless the address itself is in allowed_hosts") {
			t.Errorf("%v: got %v, want that calls to the address are blocked", bad, err)
		}

		var e *lease.Error
		_, err = m.engine.Create(t.Context(), m.intent(m.prepare("ci", nil)))
		if !errors.As(err, &e) || e.Message != "the mount's config does not allow calls to the service" {
			t.Errorf("%v: create: got %v, want that the config does not allow calls", bad, err)
		}
	}
}
