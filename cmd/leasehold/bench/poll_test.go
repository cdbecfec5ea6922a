package bench

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"
)

// A load must count the responses and their results correctly, because every measurement depends on it.
func TestLoadCountsResponses(t *testing.T) {
	var mu sync.Mutex
	seen := make(map[string]int)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		mu.Lock()
		seen[r.Header.Get("X-Vault-Token")+" "+r.Method+" "+r.URL.Path]++
		mu.Unlock()
		switch string(body) {
		case "refuse":
			http.Error(w, "no", http.StatusBadRequest)
		case "hang up":
			panic(http.ErrAbortHandler)
		case "nothing":
			w.WriteHeader(http.StatusNoContent)
		default:
			fmt.Fprintf(w, `{"lease_id":"a/%s"}`, strings.Repeat("x", 1500)) // needs more than one read
		}
	}))
	defer server.Close()

	const clients, each = 5, 40
	bodies := []string{"", "nothing", "refuse", "hang up"}
	s, err := load(context.Background(), target{addresses: []string{server.URL}, header: "X-Vault-Token: t\r\n", timeout: time.Minute}, clients, work{
		next: func(_, n int) (request, bool) {
			return request{"PUT", "/v1/x", []byte(bodies[n%len(bodies)])}, n < each
		},
		check: func(_, status int, body []byte) error { return want(status, body, nil, 200, 204) },
	})
	if err != nil {
		t.Fatal(err)
	}

	if got, want := len(s.each), clients*each/2; got != want {
		t.Errorf("%d responses counted as good, want %d", got, want)
	}
	if got, want := s.failed, clients*each/2; got != want {
		t.Errorf("%d responses counted as failed, want %d", got, want)
	}
	if !strings.HasPrefix(s.first, "status 400") {
		t.Errorf("the first failure is %q, want the refusal", s.first)
	}

	mu.Lock()
	defer mu.Unlock()
	if got, want := seen["t PUT /v1/x"], clients*each; got != want {
		t.Errorf("the server saw %d requests of %v, want %d", got, seen, want)
	}
}

func TestLoadEndsWithItsContext(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()

	s, err := load(ctx, target{addresses: []string{server.URL}, timeout: time.Minute}, 3, work{
		next: func(int, int) (request, bool) { return request{"GET", "/", nil}, true },
		check: func(_, status int, body []byte) error {
			cancel()
			return want(status, body, nil, 200)
		},
	})
	if err != nil {
		t.Fatalf("load: %v", err)
	}
	if len(s.each) == 0 {
		t.Fatal("got no good response, want at least one")
	}
	if s.failed > 0 {
		t.Fatalf("got %d failed responses, want none", s.failed)
	}
}

func TestParseResponse(t *testing.T) {
	cases := []struct {
		in, body string
		status   int
		whole    bool
		bad      bool
	}{
		{in: "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}", body: "{}", status: 200, whole: true},
		{in: "HTTP/1.1 204 No Content\r\nA: b\r\n\r\n", status: 204, whole: true},
		{in: "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{", status: 200},
		{in: "HTTP/1.1 200 OK\r\nContent-Le"},
		{in: "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n", bad: true},
		{in: "SSH-2.0-nothing of ours\r\n\r\n", bad: true},
		{in: "HTTP/1.1 abc\r\n\r\n", bad: true},
	}

	for _, c := range cases {
		status, body, whole, err := parseResponse([]byte(c.in))
		switch {
		case (err != nil) != c.bad:
			t.Errorf("%q: error = %v, want one: %v", c.in, err, c.bad)
		case whole != c.whole:
			t.Errorf("%q: whole = %v, want %v", c.in, whole, c.whole)
		case c.whole && status != c.status:
			t.Errorf("%q: status = %d, want %d", c.in, status, c.status)
		case c.whole && string(body) != c.body:
			t.Errorf("%q: body = %q, want %q", c.in, body, c.body)
		}
	}
}
