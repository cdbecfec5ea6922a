//go:build integration

package credentials

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/url"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/test/harness"
)

// clients is the number of concurrent clients.
const clients = 32

// rounds is how often the two sides take turns, so that other load on the machine affects both.
const rounds = 4

// production is the settings of a PostgreSQL whose data survives a crash.
var production = []string{"fsync=on", "shared_buffers=128MB", "autovacuum=on", "max_connections=100",
	"log_statement=none", "log_connections=off"}

// setups are the configurations of a mount: how many connections each side may open (the default of a mount is four), and what
// Leasehold sends to the server instead of a password. If it sends a verifier, the server need not derive one, which is most of
// the cost of creating a login. Plain pgx always sends passwords.
var setups = []struct {
	connections    int
	authentication string
}{{4, "password"}, {16, "password"}, {16, "scram-sha-256"}}

// BenchmarkPostgresLogins creates and drops b.N PostgreSQL logins through Leasehold. For comparison, plain pgx does the same
// number: it runs the role's statements and keeps no lease. Both sides have 32 clients and the same number of connections, and
// they take turns.
//
//	go test -tags=integration -run=NONE -bench=PostgresLogins -benchtime=2000x ./test/credentials
func BenchmarkPostgresLogins(b *testing.B) {
	if b.N < clients*rounds {
		return // every benchmark first runs once with b.N = 1
	}

	srv := dbtest.StartPostgresWith(b, production...)
	e := startWith(b).engine("database", srv, nil)
	e.role("app", time.Hour)

	sides := make([]side, len(setups))
	for range rounds {
		for i, how := range setups {
			sides[i].measure(b, e, how.connections, how.authentication, b.N/rounds)
		}
	}

	b.ReportMetric(0, "ns/op") // the total time of both sides means nothing
	for i, how := range setups {
		s := &sides[i]
		b.Logf("%2d connections, %s: %s issued a second, %.0f by pgx alone", how.connections, how.authentication,
			rateAndShare(s.issued, s.made), s.made.rate())
		b.Logf("%2d connections, %s: %s revoked a second, %s by prefix, %.0f dropped by pgx alone", how.connections, how.authentication,
			rateAndShare(s.revoked, s.dropped), rateAndShare(s.swept, s.dropped), s.dropped.rate())
	}
}

// side holds the results of both sides with one setup.
type side struct {
	issued, revoked, swept tally // by Leasehold: revoked one by one, and with one call
	made, dropped          tally // by plain pgx
}

// tally is a number of operations and the time that they took.
type tally struct {
	n    int
	took time.Duration
}

func (t *tally) rate() float64 { return float64(t.n) / t.took.Seconds() }

func (t *tally) time(n int, do func()) {
	begun := time.Now()
	do()
	t.took += time.Since(begun)
	t.n += n
}

// rateAndShare formats a rate and its percentage of another rate.
func rateAndShare(t, other tally) string {
	return fmt.Sprintf("%.0f (%.0f %%)", t.rate(), 100*t.rate()/other.rate())
}

// measure lets each side create and drop n logins.
func (s *side) measure(b *testing.B, e *engine, connections int, authentication string, n int) {
	e.connect(map[string]any{"max_open_connections": connections, "password_authentication": authentication})
	e.must(1, "POST", "sys/leases/revoke", `{"lease_id":"`+e.issue(b, 1, "app", 0).id+`","sync":true}`) // opens the connections
	var all []*credential
	s.issued.time(n, func() { all = e.fillAt(b, clients, n, "app") })
	s.revoked.time(n/2, func() { e.revokeAll(b, all[:n/2]) })
	s.swept.time(n-n/2, func() { e.must(1, "POST", "sys/leases/revoke-prefix/database/creds/app", `{"sync":true}`) })
	pool := barePool(b, e.srv, connections)
	defer pool.Close()
	names := make([]string, n)
	s.made.time(n, func() { create(b, pool, names) })
	s.dropped.time(n, func() { drop(b, pool, names) })
}

// fillAt issues n logins at the leader.
func (e *engine) fillAt(b *testing.B, workers, n int, role string) []*credential {
	list, lead := make([]*credential, n), e.leader()
	inParallel(b, workers, n, func(i int) error {
		c, r := e.ask(b.Context(), lead, role, 0)
		list[i] = c
		if c == nil {
			return fmt.Errorf("a login: got %v", r)
		}
		return nil
	})
	return list
}

// revokeAll revokes logins one by one and waits for each.
func (e *engine) revokeAll(b *testing.B, list []*credential) {
	lead := e.leader()
	inParallel(b, clients, len(list), func(i int) error {
		if r := e.send(lead, "POST", "sys/leases/revoke", `{"lease_id":"`+list[i].id+`","sync":true}`); r.status != 204 {
			return fmt.Errorf("revoke %s: got %v", list[i].id, r)
		}
		return nil
	})
}

// barePool returns a pool whose connections are already open.
func barePool(b *testing.B, srv *dbtest.Server, connections int) *pgxpool.Pool {
	b.Helper()
	config, err := pgxpool.ParseConfig("postgresql://" + url.PathEscape(srv.User) + ":" + url.PathEscape(srv.Password) + "@" +
		srv.Addr + "/" + srv.Database + "?sslmode=disable")
	if err != nil {
		b.Fatal(err)
	}
	config.MaxConns, config.MinConns = int32(connections), int32(connections)
	pool, err := pgxpool.NewWithConfig(context.Background(), config)
	if err != nil {
		b.Fatal(err)
	}
	harness.Eventually(b, "the pool is full", func() bool { return pool.Stat().IdleConns() == int32(connections) })
	return pool
}

// together runs statements in one transaction.
func together(ctx context.Context, pool *pgxpool.Pool, list ...string) error {
	tx, err := pool.Begin(ctx)
	if err != nil {
		return err
	}
	defer tx.Rollback(ctx)
	for _, statement := range list {
		if _, err := tx.Exec(ctx, statement); err != nil {
			return fmt.Errorf("%s: %w", statement, err)
		}
	}
	return tx.Commit(ctx)
}

// create creates logins with the role's statements.
func create(b *testing.B, pool *pgxpool.Pool, names []string) {
	until := time.Now().Add(time.Hour).UTC().Format("2006-01-02 15:04:05-0700")
	inParallel(b, clients, len(names), func(i int) error {
		name := "bare-root-app-" + rand.Text()
		names[i] = name
		return together(b.Context(), pool, `CREATE ROLE "`+name+`" LOGIN PASSWORD '`+rand.Text()[:24]+`' VALID UNTIL '`+until+`'`,
			`GRANT app_reader TO "`+name+`"`)
	})
}

// drop removes logins in the steps that docs/engines/database.md describes.
func drop(b *testing.B, pool *pgxpool.Pool, names []string) {
	inParallel(b, clients, len(names), func(i int) error {
		name := `"` + names[i] + `"`
		if err := together(b.Context(), pool, "ALTER ROLE "+name+" NOLOGIN"); err != nil {
			return err
		}
		return together(b.Context(), pool,
			"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = '"+names[i]+"'",
			"REASSIGN OWNED BY "+name+" TO CURRENT_USER", "DROP OWNED BY "+name, "DROP ROLE "+name)
	})
}

// BenchmarkExpiryToRefused measures, for b.N leases, the time from the end of a lease until the server refuses its login. Twenty
// leases end per second: with twice as many, the benchmark's own logins saturate two cores.
//
//	go test -tags=integration -run=NONE -bench=ExpiryToRefused -benchtime=800x ./test/credentials
func BenchmarkExpiryToRefused(b *testing.B) {
	if b.N < clients {
		return // every benchmark first runs once with b.N = 1
	}

	e := startWith(b).engine("database", dbtest.StartPostgresWith(b, production...), nil)
	e.role("app", time.Hour)

	lags := make([]time.Duration, b.N)
	var wg sync.WaitGroup
	for i := range lags {
		wg.Go(func() {
			lag, err := e.expiryLag(b.Context(), i%3+1)
			if err != nil {
				b.Error(err)
			}
			lags[i] = lag
		})
		time.Sleep(time.Second / 20)
	}
	wg.Wait()

	slices.Sort(lags)
	b.ReportMetric(0, "ns/op")
	b.Logf("%d leases: their logins are refused a median of %s after the end, p99 %s, worst %s", b.N,
		lags[b.N/2].Round(time.Millisecond), lags[b.N*99/100].Round(time.Millisecond), lags[b.N-1].Round(time.Millisecond))
}

// expiryLag issues a login, and returns the time from the end of its lease until the server refuses it. The login has a session then.
func (e *engine) expiryLag(ctx context.Context, node int) (time.Duration, error) {
	c, r := e.ask(ctx, node, "app", 2*time.Second)
	if c == nil {
		return 0, fmt.Errorf("a login: got %v", r)
	}
	end, err := e.end(node, c.id)
	if err != nil {
		return 0, err
	}
	time.Sleep(time.Until(end) - 300*time.Millisecond)
	if session, err := e.srv.Login(ctx, c.username, c.password); err == nil {
		defer session.Close()
	}
	return e.lag(ctx, c, end)
}
