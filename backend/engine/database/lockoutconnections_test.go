package database_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/testonly/dialtest"
)

func (m *mount) lockOut(logins ...*login) (int, error) {
	var batch []*backend.Destruction
	for _, l := range logins {
		batch = append(batch, l.destruction())
	}
	return m.engine.LockOut(m.t.Context(), batch)
}

// disabling is memory with a lock-out for some URLs.
type disabling struct {
	*memory
	byURL map[string]lockOutFunc
}

type lockOutFunc func(ctx context.Context, names []string) (int, error)

type disablingServer struct {
	memoryServer
	lockOut lockOutFunc
}

func (s disablingServer) LockOut(ctx context.Context, names []string) (int, error) {
	return s.lockOut(ctx, names)
}

func (d *disabling) Open(_ dial.Dialer, c *dialect.Connection) (dialect.SQLServer, error) {
	plain := memoryServer{d.memory, c}
	if d.byURL[c.URL] == nil {
		return plain, nil
	}
	return disablingServer{plain, d.byURL[c.URL]}, nil
}

func TestLockOutIsNotHeldUpByAnotherConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var got []string
		var reached time.Time
		d := &disabling{&memory{users: map[string]*memoryUser{"admin": {passwords: []string{"secret"}}}}, map[string]lockOutFunc{
			"hangs": func(ctx context.Context, _ []string) (int, error) {
				<-ctx.Done()
				return 0, ctx.Err()
			},
			"panics": func(context.Context, []string) (int, error) { panic("a bug") },
			"works": func(_ context.Context, names []string) (int, error) {
				got, reached = names, time.Now()
				return len(names), nil
			},
		}}

		m := mountBefore(t, "memory", nil)
		m.engine = database.New(database.Options{Dialer: dialtest.New(t), Dialects: map[string]dialect.SQL{"memory": d}})
		var logins []*login
		for _, name := range []string{"hangs", "panics", "does-nothing", "works"} {
			m.write("config/"+name, map[string]any{
				"plugin_name": "memory", "connection_url": name, "username": "admin", "password": "secret", "allowed_roles": "*",
			})
			m.role(name, map[string]any{"db_name": name, "creation_statements": "read"})
			logins = append(logins, m.issue(name))
		}

		for i, wantTimeout := range []bool{true, false, true} { // the connection that hung is left out for a while
			begun := time.Now()
			n, err := m.lockOut(logins...)
			want := []string{logins[3].name}
			if n != 1 {
				t.Errorf("batch %d: %d logins were locked out, want 1", i, n)
			}
			if !slices.Equal(got, want) {
				t.Errorf("batch %d: locked out %v, want %v", i, got, want)
			}
			if !reached.Equal(begun) {
				t.Errorf("batch %d: the connection that works was reached after %s, want at once", i, reached.Sub(begun))
			}
			if errors.Is(err, context.DeadlineExceeded) != wantTimeout {
				t.Errorf("batch %d: got %v, want a timeout: %v", i, err, wantTimeout)
			}
			time.Sleep(20 * time.Second)
		}
	})
}

// A batch that is left out takes no time, so a whole backlog would pass during the pause, and never be offered again.
func TestLockOutGoesOnOnceADropHasSucceeded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		back := time.Now().Add(15 * time.Second)
		d := &disabling{&memory{users: map[string]*memoryUser{"admin": {passwords: []string{"secret"}}}}, map[string]lockOutFunc{
			"stalls": func(ctx context.Context, names []string) (int, error) {
				if time.Now().Before(back) {
					<-ctx.Done()
					return 0, ctx.Err()
				}
				return len(names), nil
			},
		}}

		m := mountBefore(t, "memory", nil)
		m.engine = database.New(database.Options{Dialer: dialtest.New(t), Dialects: map[string]dialect.SQL{"memory": d}})
		m.write("config/main", map[string]any{
			"plugin_name": "memory", "connection_url": "stalls", "username": "admin", "password": "secret", "allowed_roles": "*",
		})
		m.role("app", map[string]any{"creation_statements": "read"})
		first, second := m.issue("app"), m.issue("app")

		if _, err := m.lockOut(first); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("got %v, want a timeout", err)
		}

		time.Sleep(time.Until(back))
		must(t, first.destroy(t.Context()))
		if n, err := m.lockOut(second); n != 1 || err != nil {
			t.Errorf("after the stall: got %d, %v, want 1", n, err)
		}
	})
}

// A Redis pool has no SQL server to give a batch to. The test contacts no server.
func TestBatchesPassOverRedis(t *testing.T) {
	m := mountBefore(t, "redis", nil)
	m.write("config/main", map[string]any{
		"plugin_name": "redis-database-plugin", "host": "127.0.0.1", "port": 1, "username": "admin", "password": "secret",
		"allowed_roles": "*", "verify_connection": false,
	})
	m.role("app", map[string]any{"creation_statements": `["~*", "+@read"]`})
	l, err := m.prepare("app")
	must(t, err)

	batch := []*backend.Destruction{l.destruction()}
	if n, err := m.engine.LockOut(t.Context(), batch); n != 0 || err != nil || batch[0].Batchable {
		t.Errorf("a lock-out: got %d, %v, batchable: %t, want nothing done", n, err, batch[0].Batchable)
	}
	if n, err := m.engine.DestroyBatch(t.Context(), batch); n != 0 || err != nil {
		t.Errorf("a bulk drop: got %d, %v, want nothing done", n, err)
	}
}
