//go:build integration

package credentials

import (
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

const idleConnections = 100

var (
	anyStatement = regexp.MustCompile(`(?m)^leasehold LOG:  (statement|execute)`)
	anyWrite     = regexp.MustCompile(`(?m)^leasehold LOG:  (statement|execute).*\b(ALTER|CREATE|DROP|GRANT|REVOKE|pg_terminate_backend)\b`)
)

// newGuest returns a mount whose connection has the manual's account, at a PostgreSQL that logs each statement.
func newGuest(b *testing.B) *engine {
	srv := dbtest.StartPostgresWith(b, "log_statement=all", "log_min_messages=log", "log_line_prefix=%u ", "max_connections=200")
	createManualsAccount(b, srv, "postgresql.md")
	fields := map[string]any{"db_name": "main", "creation_statements": statements}
	e := &engine{cluster: startWith(b), path: "database", target: postgres{srv}, roleFields: fields, srv: srv}
	e.mount(e.path, map[string]any{"type": "database"})
	e.connect(map[string]any{"username": "leasehold", "password": lockOutPassword})
	return e
}

// countDuring returns how many lines of the server's log match while fn runs.
func (e *engine) countDuring(lines *regexp.Regexp, fn func()) float64 {
	before := len(lines.FindAllStringIndex(e.srv.Log(), -1))
	fn()
	return float64(len(lines.FindAllStringIndex(e.srv.Log(), -1)) - before)
}

// BenchmarkIdleConnections reports what 100 connections without leases cost their server: the sessions, and the statements a minute of
// each. It measures in the first minute of a new leader, which cannot know what the former one has written, and again after ten minutes.
//
//	go test -tags=integration -run=NONE -bench=IdleConnections -benchtime=1x -timeout=1h ./test/credentials -rounds=1
func BenchmarkIdleConnections(b *testing.B) {
	alternate(b, "PostgreSQL", func(b *testing.B) {
		e := newGuest(b)
		for i := 1; i < idleConnections; i++ {
			e.roleFields["db_name"] = fmt.Sprint("tenant", i)
			e.connect(map[string]any{"username": "leasehold", "password": lockOutPassword})
		}
		measure := func(when string) {
			statements := e.countDuring(anyStatement, func() { time.Sleep(time.Minute) })
			sessions := e.srv.Column(b, "SELECT pid FROM pg_stat_activity WHERE usename = 'leasehold'")
			b.ReportMetric(statements/idleConnections, when+"-statements/min")
			b.ReportMetric(float64(len(sessions)), when+"-sessions")
		}

		e.strike(e.leader())
		measure("elected")
		time.Sleep(9*time.Minute + 30*time.Second)
		measure("idle")
	})
}

// BenchmarkWritesAfterARestore counts the statements that change a server in the 90 seconds after it has come back with the accounts of
// an older backup: a login that was revoked since, a renewal that is missing, and a static password that has been rotated since.
//
//	go test -tags=integration -run=NONE -bench=WritesAfterARestore -benchtime=1x ./test/credentials -rounds=1
func BenchmarkWritesAfterARestore(b *testing.B) {
	alternate(b, "PostgreSQL", func(b *testing.B) {
		e := newGuest(b)
		e.role("app", time.Hour)
		e.srv.Exec(b, "CREATE ROLE shop LOGIN ADMIN leasehold")
		e.write("database/static-roles/shop", map[string]any{"db_name": "main", "username": "shop", "rotation_period": "24h"})
		revoked, renewed := e.issue(b, 1, "app", 0), e.issue(b, 1, "app", 0)
		e.write("sys/leases/revoke", map[string]any{"lease_id": revoked.id, "sync": true})
		time.Sleep(70 * time.Second) // until the check that follows a rotation is over

		e.srv.Exec(b,
			fmt.Sprintf(`CREATE ROLE "%s" LOGIN ADMIN leasehold`, revoked.username),
			fmt.Sprintf(`ALTER ROLE "%s" VALID UNTIL '%s'`, renewed.username, time.Now().Add(30*time.Minute).Format(time.RFC3339)),
			"ALTER ROLE shop PASSWORD 'from-the-backup'")
		writes := e.countDuring(anyWrite, func() {
			if err := e.srv.Restart(false); err != nil {
				b.Fatal(err)
			}
			time.Sleep(90 * time.Second)
		})
		b.ReportMetric(writes, "writes")
	})
}
