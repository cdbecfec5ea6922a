//go:build system

package credentials

import (
	"context"
	"database/sql"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/test/harness"
)

// Three pools share a Keeper, whose first login reaches its max_ttl and whose token ends after that. The leader is killed in between.
func TestPoolsFailNoQuery(t *testing.T) {
	e := startWith(t).engine("database", dbtest.StartPostgres(t), nil)
	e.roleFields["max_ttl"] = "36s"
	e.role("app", 30*time.Second)
	var logins atomic.Int32
	keeper := e.keepLogin(t, &logins)

	dsn := func(s *client.Secret) string {
		login := strings.NewReplacer("{{username}}", s.Data["username"].(string), "{{password}}", s.Data["password"].(string))
		return login.Replace(e.srv.URL(e.srv.Addr))
	}
	db := sql.OpenDB(keeper.Connector(stdlib.GetDefaultDriver(), dsn))
	defer db.Close()
	db.SetMaxOpenConns(2)
	pools := []*pgxpool.Pool{keptPool(t, keeper, dsn), keptPool(t, keeper, dsn)}

	const query = "SELECT pg_sleep(0.05)"
	ctx, stop := context.WithCancel(t.Context())
	var workers sync.WaitGroup
	var queries atomic.Int32
	defer workers.Wait()
	defer stop()
	for worker := range 6 {
		workers.Go(func() {
			var err error
			for ; ctx.Err() == nil && err == nil; queries.Add(1) {
				if worker%2 == 0 {
					_, err = db.ExecContext(ctx, query)
				} else {
					_, err = pools[worker/2%len(pools)].Exec(ctx, query)
				}
			}
			if ctx.Err() == nil {
				t.Errorf("%s: %v", []string{"database/sql", "pgxpool"}[worker%2], err)
			}
		})
	}

	current := currentLogin(t, keeper)
	harness.Eventually(t, "the first login is replaced", func() bool { return currentLogin(t, keeper) != current })

	e.strike(e.leader())
	harness.Eventually(t, "the token is replaced", func() bool { return logins.Load() > 1 })
	current = currentLogin(t, keeper)
	harness.Eventually(t, "the login of that time is dropped", func() bool {
		return len(e.srv.Column(t, "SELECT rolname FROM pg_roles WHERE rolname = '"+current+"'")) == 0
	})
	t.Logf("%d queries", queries.Load())
}

func (e *engine) keepLogin(t *testing.T, logins *atomic.Int32) *client.Keeper {
	c, err := client.New(client.Config{Addresses: e.Nodes, MaxRetries: 10})
	if err != nil {
		t.Fatal(err)
	}
	keeper, err := c.Keep(t.Context(), client.KeeperConfig{
		Login: func(ctx context.Context, c *client.Client) (*client.Secret, error) {
			logins.Add(1)
			return c.WithToken(e.Token).CreateToken(ctx, client.TokenCreateRequest{TTL: "30s", ExplicitMaxTTL: "60s"})
		},
		Fetch: func(ctx context.Context, c *client.Client) (*client.Secret, error) {
			return c.Read(ctx, e.path+"/creds/app", nil)
		},
		Overlap: 12 * time.Second,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = keeper.Stop() })
	return keeper
}

func currentLogin(t *testing.T, keeper *client.Keeper) string {
	ctx, cancel := context.WithTimeout(t.Context(), harness.WaitLimit)
	defer cancel()
	secret, err := keeper.Secret(ctx)
	if err != nil {
		t.Fatal(err)
	}
	return secret.Data["username"].(string)
}

// keptPool is the pool of docs/use/go.md.
func keptPool(t *testing.T, keeper *client.Keeper, dsn func(*client.Secret) string) *pgxpool.Pool {
	first, err := keeper.Secret(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	config, err := pgxpool.ParseConfig(dsn(first))
	if err != nil {
		t.Fatal(err)
	}

	config.BeforeConnect = func(ctx context.Context, connection *pgx.ConnConfig) error {
		secret, err := keeper.Secret(ctx)
		if err == nil {
			connection.User, connection.Password = secret.Data["username"].(string), secret.Data["password"].(string)
		}
		return err
	}
	config.PrepareConn = func(ctx context.Context, connection *pgx.Conn) (bool, error) {
		secret, err := keeper.Secret(ctx)
		return err == nil && connection.Config().User == secret.Data["username"], err
	}

	pool, err := pgxpool.NewWithConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(pool.Close)
	return pool
}
