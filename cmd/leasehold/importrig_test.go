package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/cmd/leasehold/cli"
	"github.com/leasehold/leasehold/cmd/leasehold/importer"
)

// side is a server of an import.
type side struct {
	t              testing.TB
	address, token string
}

func startSide(t testing.TB) *side {
	t.Helper()
	address, token := startDev(t)
	return &side{t, address, token}
}

func (s *side) client() *client.Client {
	c, err := client.New(client.Config{Address: s.address, Token: s.token})
	if err != nil {
		s.t.Fatal(err)
	}
	return c
}

// write makes the writes of a script, whose lines are a path and a body.
func (s *side) write(script string) (last *client.Secret) {
	s.t.Helper()
	for line := range strings.Lines(strings.TrimSpace(script)) {
		path, body, _ := strings.Cut(strings.TrimSpace(line), " ")
		var err error
		if last, err = s.client().Write(s.t.Context(), path, json.RawMessage(body)); err != nil {
			s.t.Fatalf("write %s: %v", path, err)
		}
	}
	return last
}

// read returns the data at a path as JSON; "null" if there is none.
func (s *side) read(target string) string {
	s.t.Helper()
	u, _ := url.Parse(target)
	answer, err := s.client().Read(s.t.Context(), u.Path, u.Query())
	if client.CodeOf(err) == client.NotFound {
		return "null"
	}
	if err != nil {
		s.t.Fatalf("read %s: %v", target, err)
	}
	text, _ := json.Marshal(answer.Data)
	return string(text)
}

func (s *side) has(target string, texts ...string) {
	s.t.Helper()
	got := s.read(target)
	for _, text := range texts {
		if !strings.Contains(got, text) {
			s.t.Errorf("%s: got %s, want %s in it", target, got, text)
		}
	}
}

// behind returns the side behind a proxy. A request is passed on unless intercept has responded to it.
func (s *side) behind(intercept func(http.ResponseWriter, *http.Request) bool) *side {
	target, _ := url.Parse(s.address)
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.ErrorLog = log.New(io.Discard, "", 0) // some tests interrupt requests
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !intercept(w, r) {
			proxy.ServeHTTP(w, r)
		}
	}))
	s.t.Cleanup(front.Close)
	return &side{s.t, front.URL, s.token}
}

// reads reports whether a request changes nothing. An accessor is looked up with a body.
func reads(r *http.Request) bool {
	return r.Method == http.MethodGet || strings.HasSuffix(r.URL.Path, "/auth/token/lookup-accessor")
}

// readOnly returns the side behind a proxy that fails the test on a write.
func (s *side) readOnly() *side {
	return s.behind(func(_ http.ResponseWriter, r *http.Request) bool {
		if !reads(r) {
			s.t.Errorf("got %s %s, want only reads", r.Method, r.URL)
		}
		return false
	})
}

type recorded struct {
	Method, Path string
	Status       int
	Answer       json.RawMessage
}

// openBao responds as the recorded server did, and with 404 to what was not recorded.
type openBao struct {
	*side
	mu      sync.Mutex // guards answers
	answers map[string]recorded
}

func startOpenBao(t *testing.T) *openBao {
	text, err := os.ReadFile("testdata/openbao/answers.ndjson")
	if err != nil {
		t.Fatal(err)
	}

	// The recorded role of jwt has only an audience, and would be refused.
	text = bytes.Replace(text, []byte(`"bound_subject":""`), []byte(`"bound_subject":"ci"`), 1)

	b := &openBao{answers: map[string]recorded{}}
	for line := range bytes.Lines(text) {
		var r recorded
		if err := json.Unmarshal(line, &r); err != nil {
			t.Fatal(err)
		}
		b.answers[r.Method+" "+r.Path] = r
	}
	b.set(`GET secret/data/billing/api?version=2 {"data":{"key":"two"}}
		LIST identity/entity/name {"keys":["operator"]}
		LIST sys/leases/lookup/database {"keys":["creds/"]}
		LIST sys/leases/lookup/database/creds {"keys":["app-shop/"]}`)

	server := httptest.NewServer(b)
	t.Cleanup(server.Close)
	b.side = &side{t, server.URL, "s.of-the-old-server"}
	return b
}

// set adds responses. The lines of the script are a method, a path and the data.
func (b *openBao) set(script string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for line := range strings.Lines(strings.TrimSpace(script)) {
		parts := strings.SplitN(strings.TrimSpace(line), " ", 3)
		b.answers[parts[0]+" "+parts[1]] = recorded{Status: http.StatusOK, Answer: []byte(`{"data":` + parts[2] + `}`)}
	}
}

func (b *openBao) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	method, path, query := r.Method, strings.TrimPrefix(r.URL.Path, "/v1/"), r.URL.Query()
	if query.Has("list") {
		method = "LIST"
	} else if method == http.MethodPut {
		method = http.MethodPost
	}
	query.Del("list")
	if len(query) > 0 {
		path += "?" + query.Encode()
	}

	if token := r.Header.Get("X-Vault-Token"); token != b.token && (token != "" || path != "sys/seal-status") {
		b.t.Errorf("%s %s: got the token %q, want the old server's", method, path, token)
	}
	if !strings.HasPrefix(path, "sys/leases/lookup") && (method == http.MethodPost || strings.Contains(path, "/creds/")) {
		b.t.Errorf("%s %s would change the old server", method, path)
	}

	b.mu.Lock()
	answer, ok := b.answers[method+" "+path]
	b.mu.Unlock()
	if !ok {
		answer = recorded{Status: http.StatusNotFound, Answer: []byte(`{"errors":[]}`)}
	}
	w.WriteHeader(answer.Status)
	w.Write(answer.Answer)
}

// imported is the outcome of "leasehold import".
type imported struct {
	t              testing.TB
	stdout, stderr string
	importer.Report
}

// tryImport runs the command with JSON as its format, unless args have another.
func tryImport(ctx context.Context, from, to *side, args ...string) (got *imported, code int) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "VAULT_") || strings.HasPrefix(name, "BAO_") {
			to.t.Setenv(name, "")
		}
	}
	to.t.Setenv("VAULT_ADDR", to.address)
	to.t.Setenv("VAULT_TOKEN", to.token)
	to.t.Setenv("LEASEHOLD_FROM_TOKEN", from.token)
	var stdout, stderr strings.Builder
	options := cliOptions()
	options.Stdout, options.Stderr = &stdout, &stderr
	code = cli.Run(ctx, append([]string{"import", "-from=" + from.address, "-format=json"}, args...), options)
	got = &imported{t: to.t, stdout: stdout.String(), stderr: stderr.String()}
	_ = json.Unmarshal([]byte(got.stdout), &got.Report) // a table has no items
	return got, code
}

// runImport is tryImport with a check of the exit code.
func runImport(from, to *side, want int, args ...string) *imported {
	to.t.Helper()
	got, code := tryImport(to.t.Context(), from, to, args...)
	if code != want {
		to.t.Fatalf("import %v: got exit code %d, want %d:\n%s%s", args, code, want, got.stdout, got.stderr)
	}
	return got
}

// says checks the report. Each line of the script is a path, and texts that an item of it has, separated by " | ".
func (r *imported) says(script string) {
	r.t.Helper()
	for line := range strings.Lines(strings.TrimSpace(script)) {
		wants, about := strings.Split(strings.TrimSpace(line), " | "), ""
		for _, item := range r.Items {
			if item.Path == wants[0] {
				about += fmt.Sprintf("%s: %s (%s) %s %v %v\n",
					item.Kind, item.Status, item.Result, item.Reason, item.Callers, item.Warnings)
			}
		}
		for _, want := range wants[1:] {
			if !strings.Contains(about, want) {
				r.t.Errorf("%s: got %q, want %q in it", wants[0], about, want)
			}
		}
	}
}

// settled checks that an import has nothing left to write.
func (r *imported) settled() {
	r.t.Helper()
	for _, item := range r.Items {
		open := item.Status == importer.New || item.Status == importer.Differs || item.Status == importer.NeedsSecret
		if open && !strings.HasSuffix(item.Path, "/default") {
			r.t.Errorf("%s %s: got %s (%s), want the same", item.Kind, item.Path, item.Status, item.Reason)
		}
	}
}

func (r *imported) hides(secrets ...string) {
	r.t.Helper()
	for _, secret := range secrets {
		if strings.Contains(r.stdout+r.stderr, secret) {
			r.t.Errorf("the output has the secret %q:\n%s%s", secret, r.stdout, r.stderr)
		}
	}
}

// secretsFlag writes a secrets file, as an editor on Windows would.
func secretsFlag(t testing.TB, text string) string {
	name := filepath.Join(t.TempDir(), "secrets.json")
	if err := os.WriteFile(name, []byte("\ufeff"+strings.ReplaceAll(text, "\n", "\r\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	return "-secrets=" + name
}
