// These tests run the package client against a real server. They are not in its directory, because "go mod tidy" follows the tests of
// an imported package, and would put the server's modules into the go.sum of every program that uses the client.
package withserver_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/approle"
	"github.com/leasehold/leasehold/backend/engine/lock"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/httpapi"
	"github.com/leasehold/leasehold/internal/audit"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// cluster is a real server in this process, without a network and a raft log, on the clock of a synctest bubble. It
// issues credentials of the engine "fake" at db/creds/app, and has a login for a machine.
type cluster struct {
	*lessortest.World
	t       *testing.T
	handler http.Handler

	mu     sync.Mutex // guards the fields below
	synced time.Time
	away   bool
	loses  int      // number of responses of db/creds/app to lose
	asked  []string // METHOD PATH of the requests that have arrived
	keys   []string // KEY ATTEMPT of those for db/creds/app
}

// lead is the leader as the API sees it.
type lead struct {
	httpapi.Node // for methods that no test calls
	c            *cluster
}

func (n lead) ID() string                                        { return "n1" }
func (n lead) IsLeader() bool                                    { return true }
func (n lead) Ready() bool                                       { return true }
func (n lead) StandsAside() bool                                 { return false }
func (n lead) Term() uint64                                      { return 1 }
func (n lead) Now() lease.Time                                   { return n.c.Clock.Now() }
func (n lead) ReadIndex(ctx context.Context) (lease.Time, error) { return n.Now(), ctx.Err() }
func (n lead) LeaderID() string                                  { return "n1" }
func (n lead) LeaderAPIAddr() string                             { return "http://n1:8200" }
func (n lead) IsSilent(string) bool                              { return false }
func (n lead) LeaderChanged() <-chan struct{}                    { return nil }
func (n lead) StateAge() time.Duration                           { return 0 }
func (n lead) CommitIndex() uint64                               { return n.c.State.Applied() }
func (n lead) AppliedIndex() uint64                              { return n.c.State.Applied() }

// newCluster must be called inside a bubble. Leases of db/ have ttl, and can be renewed up to limit.
func newCluster(t *testing.T, ttl, limit time.Duration) *cluster {
	t.Helper()
	c := &cluster{
		World: lessortest.NewWith(t, lessortest.Options{Backends: []backend.Backend{approle.New(), lock.New()}}), t: t, synced: time.Now(),
	}
	log := audit.New(audit.Config{Node: "n1", Now: time.Now, Log: slog.New(slog.DiscardHandler)})
	c.handler = httpapi.New(httpapi.Config{Audit: log, Node: lead{c: c}, State: c.State, Core: c.Core, Now: time.Now,
		Log: slog.New(slog.DiscardHandler), Version: "1.2.3"}).Handler()
	c.Enable("db/", "fake", lease.MountConfig{DefaultTTL: ttl, MaxTTL: limit})

	ended, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for {
			select {
			case <-ended:
				return
			case <-time.After(time.Second):
				c.tick()
			}
		}
	}()
	t.Cleanup(func() {
		close(ended)
		<-stopped
		log.Close()
	})

	return c
}

// tick sets the server's clock to the bubble's and lets the leader do what is due.
func (c *cluster) tick() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.Clock.Advance(time.Since(c.synced))
	c.synced = time.Now()
	c.Settle()
}

// RoundTrip implements http.RoundTripper.
func (c *cluster) RoundTrip(r *http.Request) (*http.Response, error) {
	c.mu.Lock()
	away := c.away
	if !away {
		c.Clock.Advance(time.Since(c.synced))
		c.synced = time.Now()
		c.asked = append(c.asked, r.Method+" "+strings.TrimPrefix(r.URL.Path, "/v1/"))
		if strings.HasSuffix(r.URL.Path, "db/creds/app") {
			c.keys = append(c.keys, r.Header.Get("Idempotency-Key")+" "+r.Header.Get("Idempotency-Key-Attempt"))
		}
	}
	c.mu.Unlock()
	if away {
		return nil, errors.New("connect: connection refused")
	}

	if r.Body == nil {
		r.Body = http.NoBody
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	in := httptest.NewRequestWithContext(r.Context(), r.Method, r.URL.String(), bytes.NewReader(body))
	in.Header = r.Header.Clone()
	recorder := httptest.NewRecorder()
	c.handler.ServeHTTP(recorder, in)

	c.mu.Lock()
	defer c.mu.Unlock()
	if strings.HasSuffix(r.URL.Path, "db/creds/app") && c.loses > 0 {
		c.loses--
		return nil, errors.New("connection reset by peer")
	}
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	return recorder.Result(), nil
}

// set switches the cluster off or on.
func (c *cluster) set(away bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.away = away
}

// count returns the number of requests that begin with prefix and have reached the server.
func (c *cluster) count(prefix string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := 0
	for _, line := range c.asked {
		if strings.HasPrefix(line, prefix) {
			n++
		}
	}
	return n
}

// client returns a Client for the cluster.
func (c *cluster) client(token string) *client.Client {
	return newClient(c.t, client.Config{Transport: c, Token: token})
}

func newClient(t *testing.T, config client.Config) *client.Client {
	t.Helper()
	c, err := client.New(config)
	if err != nil {
		t.Fatalf("New(%+v): %v", config, err)
	}
	return c
}

// must writes to a path as root, and fails the test on an error.
func (c *cluster) must(path string, body any) *client.Secret {
	c.t.Helper()
	resp, err := c.client(lessortest.RootToken).Write(c.t.Context(), path, body)
	if err != nil {
		c.t.Fatal(err)
	}
	return resp
}

// machine creates a login for a machine whose tokens have ttl and a max TTL of limit, and returns a function that
// logs in.
func (c *cluster) machine(ttl, limit string) func(context.Context, *client.Client) (*client.Secret, error) {
	c.t.Helper()
	c.must("sys/policies/acl/app", map[string]any{"policy": `
		path "db/creds/app"        { capabilities = ["read"] }
		path "sys/leases/revoke/*" { capabilities = ["update"], lease_scope = "own" }`})
	c.must("sys/auth/approle", map[string]any{"type": "approle"})
	c.must("auth/approle/role/app", map[string]any{"bind_secret_id": false, "secret_id_bound_cidrs": "192.0.2.0/24",
		"token_policies": "app", "token_ttl": ttl, "token_max_ttl": limit})
	resp, err := c.client(lessortest.RootToken).Read(c.t.Context(), "auth/approle/role/app/role-id", nil)
	if err != nil {
		c.t.Fatal(err)
	}
	role := resp.Data["role_id"].(string)
	return func(ctx context.Context, c *client.Client) (*client.Secret, error) {
		return c.LoginAppRole(ctx, "approle", role, "")
	}
}

// fetch gets a credential of db/.
func fetch(ctx context.Context, c *client.Client) (*client.Secret, error) {
	return c.Read(ctx, "db/creds/app", nil)
}
