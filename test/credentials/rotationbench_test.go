//go:build integration

package credentials

import (
	"crypto/rand"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/lessor/periodic"
)

// BenchmarkRotationDelay measures how long after their dates the rotations of b.N static roles of PostgreSQL begin. The roles are
// created evenly over one period, which LEASEHOLD_PERIOD sets, and each is then rotated once.
//
//	go test -tags=integration -run=NONE -bench=RotationDelay -benchtime=1000x ./test/credentials
func BenchmarkRotationDelay(b *testing.B) {
	if b.N < clients {
		return // every benchmark first runs once with b.N = 1
	}

	period := envDuration(b, "LEASEHOLD_PERIOD", time.Minute)
	srv := dbtest.StartPostgresWith(b, production...)
	srv.Exec(b, fmt.Sprintf(`DO $$ BEGIN FOR i IN 0..%d LOOP EXECUTE format('CREATE ROLE static_%%s LOGIN', i); END LOOP; END $$`, b.N-1))
	e := startWith(b).engine("database", srv, nil)

	lead, begun := e.leader(), time.Now()
	inParallel(b, clients, b.N, func(i int) error {
		time.Sleep(time.Until(begun.Add(period * time.Duration(i) / time.Duration(b.N))))
		body := fmt.Sprintf(`{"db_name":"main","username":"static_%d","rotation_period":%q,"skip_import_rotation":true}`, i, period)
		if r := e.send(lead, "POST", fmt.Sprintf("database/static-roles/app-%d", i), body); r.status/100 != 2 {
			return fmt.Errorf("a static role: got %v", r)
		}
		return nil
	})

	var metrics string
	for deadline := time.Now().Add(period + 5*time.Minute); sample(metrics, `leasehold_rotations_total{result="ok"}`) < float64(b.N); {
		if time.Now().After(deadline) {
			b.Fatal("the rotations did not end within five minutes after their period")
		}
		if e.leader() != lead {
			b.Fatalf("the leader changed from node %d before the rotations ended", lead)
		}
		time.Sleep(time.Second)
		metrics = e.must(lead, "GET", "sys/metrics?format=prometheus", "").body
	}

	const delay = "leasehold_rotation_delay_seconds"
	count, p99 := sample(metrics, delay+"_count"), math.Inf(1)
	for _, m := range regexp.MustCompile(delay+`_bucket\{le="([\d.]+)"\}`).FindAllStringSubmatch(metrics, -1) {
		bound, _ := strconv.ParseFloat(m[1], 64)
		if sample(metrics, m[0]) >= 0.99*count {
			p99 = min(p99, bound)
		}
	}

	b.ReportMetric(0, "ns/op")
	b.Logf("%d roles, period %s: %.0f rotations began a mean of %.1f ms after their dates, p99 at most %g s; %.0f attempts failed",
		b.N, period, count, 1000*sample(metrics, delay+"_sum")/count, p99, sample(metrics, `leasehold_rotations_total{result="failed"}`))
}

// BenchmarkSameDate measures how long the rotations of b.N static roles of PostgreSQL take if all have the same cron date. Before and
// after them, plain pgx runs the same statements on as many connections: alone, and each followed by a login, with which Leasehold
// proves a password before it shows it.
//
//	go test -tags=integration -run=NONE -bench=SameDate -benchtime=1000x ./test/credentials
func BenchmarkSameDate(b *testing.B) {
	if b.N < clients {
		return // every benchmark first runs once with b.N = 1
	}

	const connections = 4 // the default of max_open_connections
	srv := dbtest.StartPostgresWith(b, production...)
	srv.Exec(b, fmt.Sprintf(`DO $$ BEGIN FOR i IN 0..%d LOOP EXECUTE format('CREATE ROLE static_%%s LOGIN', i); END LOOP; END $$`, b.N-1))
	e := startWith(b).engine("database", srv, nil)
	e.connect(map[string]any{"max_open_connections": connections})
	pool := barePool(b, srv, connections)
	defer pool.Close()

	var alone, proved tally
	bare := func() {
		alone.time(b.N/2, func() { setPasswords(b, pool, b.N/2, nil) })
		proved.time(b.N/2, func() { setPasswords(b, pool, b.N/2, srv) })
	}

	bare()
	took := e.rotateOnOneDate(b).Seconds()
	bare()

	b.ReportMetric(0, "ns/op")
	b.Logf("%d roles were rotated %.1f s after their date; the statements take %.1f s alone, and %.1f s with a login each",
		b.N, took, alone.took.Seconds(), proved.took.Seconds())
}

// setPasswords gives n accounts a new password, and logs in with it unless loginAt is nil.
func setPasswords(b *testing.B, pool *pgxpool.Pool, n int, loginAt *dbtest.Server) {
	inParallel(b, periodic.MaxPerServer, n, func(i int) error {
		user, password := fmt.Sprint("static_", i), rand.Text()
		if _, err := pool.Exec(b.Context(), "ALTER ROLE "+user+" PASSWORD '"+password+"'"); err != nil || loginAt == nil {
			return err
		}
		session, err := loginAt.Login(b.Context(), user, password)
		if err == nil {
			session.Close()
		}
		return err
	})
}

// rotateOnOneDate creates b.N static roles, and returns the time from their date until all have a new password.
func (e *engine) rotateOnOneDate(b *testing.B) time.Duration {
	const creation = 15 * time.Millisecond // allowed for each role
	lead, date := e.leader(), time.Now().UTC().Add(time.Minute+time.Duration(b.N)*creation).Truncate(time.Minute)
	inParallel(b, clients, b.N, func(i int) error {
		body := fmt.Sprintf(`{"db_name":"main","username":"static_%d","rotation_schedule":"%d %d * * *","skip_import_rotation":true}`,
			i, date.Minute(), date.Hour())
		if r := e.send(lead, "POST", fmt.Sprintf("database/static-roles/app-%d", i), body); r.status/100 != 2 {
			return fmt.Errorf("a static role: got %v", r)
		}
		return nil
	})

	if time.Now().After(date) {
		b.Fatal("the roles were not created before their date")
	}

	time.Sleep(time.Until(date))
	for sample(e.must(lead, "GET", "sys/metrics?format=prometheus", "").body, `leasehold_rotations_total{result="ok"}`) < float64(b.N) {
		if time.Since(date) > 10*time.Minute {
			b.Fatal("the rotations did not end under one leader")
		}
		time.Sleep(200 * time.Millisecond)
	}
	return time.Since(date)
}

// sample returns the value of a series in Prometheus' text format, 0 if it is missing.
func sample(metrics, series string) (value float64) {
	if m := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(series) + ` (\S+)$`).FindStringSubmatch(metrics); m != nil {
		value, _ = strconv.ParseFloat(m[1], 64)
	}
	return value
}
