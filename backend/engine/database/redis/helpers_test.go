package redis_test

import (
	"context"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database"
	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// The tests use this package as users do: through the database engine of a leader, against real servers.

type params = map[string]any

// mount is a database mount with the connection main and the role app. Its rounds run when the test says so.
type mount struct {
	*lessortest.World
	t      testing.TB
	engine *database.Backend
	mount  *lease.Mount
}

func emptyMount(t testing.TB) *mount { return emptyMountVia(t, dialtest.New(t)) }

func emptyMountVia(t testing.TB, dialer dial.Dialer) *mount {
	engine := database.New(database.Options{Dialer: dialer})
	t.Cleanup(func() { engine.Close() })
	w := lessortest.NewWith(t, lessortest.Options{Backends: []backend.Backend{engine}})
	return &mount{w, t, engine, w.Enable("redis", "database", lease.MountConfig{})}
}

func newMount(t testing.TB, config params) *mount {
	t.Helper()
	return emptyMount(t).setUp(config)
}

func (m *mount) setUp(config params) *mount {
	m.t.Helper()
	m.write("config/main", connection(config))
	m.write("roles/app", params{"db_name": "main", "creation_statements": `["~app:*", "+@read", "+@write"]`, "default_ttl": "1h"})
	return m
}

// sibling returns another mount of the same cluster.
func (m *mount) sibling(config params) *mount {
	m.t.Helper()
	return (&mount{m.World, m.t, m.engine, m.Enable("other", "database", lease.MountConfig{})}).setUp(config)
}

func connection(more params) params {
	all := params{"plugin_name": "redis-database-plugin", "username": dbtest.RedisUser, "password": dbtest.RedisPassword,
		"allowed_roles": "*"}
	maps.Copy(all, more)
	return all
}

func listed(nodes ...*dbtest.Redis) params { return params{"nodes": dbtest.Addrs(nodes...)} }

func startNodes(t testing.TB, n int) (nodes []*dbtest.Redis) {
	for range n {
		nodes = append(nodes, dbtest.StartRedis(t))
	}
	return nodes
}

// try returns the warnings of a write.
func (m *mount) try(path string, p params) (string, error) {
	req := m.Request(m.mount, backend.Write, path)
	req.Params = p
	resp, err := m.Router.Handle(m.t.Context(), req)
	if resp == nil {
		return "", err
	}
	return strings.Join(append(resp.Warnings, resp.Advice...), "\n"), err
}

func (m *mount) write(path string, p params) string {
	m.t.Helper()
	warnings, err := m.try(path, p)
	if err != nil {
		m.t.Fatalf("write %s: %v", path, err)
	}
	return warnings
}

type login struct {
	t                            testing.TB
	id, name, password, warnings string
}

func (m *mount) tryIssue(key string) (*login, error) {
	req := m.Request(m.mount, backend.Read, "creds/app")
	req.IdempotencyKey = key
	got, err := m.Lessor.Issue(m.t.Context(), req)
	if err != nil {
		return nil, err
	}
	return &login{m.t, got.Lease.ID, got.Data["username"].(string), got.Data["password"].(string), strings.Join(got.Warnings, "\n")}, nil
}

func (m *mount) issue() *login {
	m.t.Helper()
	l, err := m.tryIssue("")
	must(m.t, err)
	return l
}

// revoke makes the first attempt, and returns its error; "" if the lease is gone.
func (m *mount) revoke(l *login) string {
	m.t.Helper()
	_, err := m.Proposer.Propose(m.t.Context(), &command.Revoke{Ids: []string{l.id}, Cause: string(lease.CauseRevoked)})
	must(m.t, err)
	return m.retry(l)
}

func (m *mount) retry(l *login) string {
	m.Clock.Advance(11 * time.Second)
	m.Settle()
	if m.Lease(l.id) == nil {
		return ""
	}
	return m.Lease(l.id).Ending.Error
}

func (m *mount) tryRound(ctx context.Context, allowed func() error) error {
	m.t.Helper()
	next, err := m.Router.Jobs()[0].Run(ctx, m.mount, allowed)
	if want := m.Clock.Now().Add(time.Second); next != want {
		m.t.Errorf("the next round is at %v, want %v", next, want)
	}
	return err
}

func always() error { return nil }

func (m *mount) round() {
	m.t.Helper()
	must(m.t, m.tryRound(m.t.Context(), always))
}

func (l *login) wantAt(want bool, nodes ...*dbtest.Redis) {
	l.t.Helper()
	for i, n := range nodes {
		if got := n.Accepts(l.name, l.password); got != want {
			l.t.Errorf("node %d of %d accepts %s: %v, want %v", i+1, len(nodes), l.name, got, want)
		}
	}
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// wantText checks a text, or what a caller of the API sees of an error.
func wantText(t testing.TB, got any, wants ...string) {
	t.Helper()
	text, _ := got.(string)
	if e, ok := got.(*lease.Error); ok {
		text = e.Message
	} else if err, ok := got.(error); ok {
		text = err.Error()
	}
	for _, want := range wants {
		if !strings.Contains(text, want) {
			t.Errorf("got %q, want %q in it", text, want)
		}
	}
}

func eventually(t testing.TB, what string, holds func() bool) {
	t.Helper()
	for begun := time.Now(); !holds(); time.Sleep(10 * time.Millisecond) {
		if time.Since(begun) > lessortest.Patience {
			t.Fatalf("never: %s", what)
		}
	}
}
