//go:build integration

package credentials

import (
	"context"
	"flag"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

var lockOutLogins = flag.Int("lockout.logins", 5000, "number of logins, of which every hundredth has a session")

// BenchmarkLockOut revokes a prefix with many logins. Each line is a new cluster and a new server, with the account of the manual:
//
//	bare-s          until no login works and no session is left, if that account sends only the statements for it
//	locked-s        the same after revoke-prefix, for the same logins
//	dropped-s       until all are dropped
//	renew-p99-ms    of other leases of the connection, which are renewed until then
//
//	go test -tags=integration -run=NONE -bench=LockOut -benchtime=1x -timeout=1h ./test/credentials -other=/path/to/leasehold
func BenchmarkLockOut(b *testing.B) {
	for _, kind := range []lockOutKind{lockOutPostgres, lockOutMariaDB} {
		alternate(b, kind.name, func(b *testing.B) {
			r := newLockOutRun(b, kind)
			r.measureBare(b)
			r.measureRevocation(b)
		})
	}
}

// lockOutRun is a mount with the logins to revoke.
type lockOutRun struct {
	*engine
	kind     lockOutKind
	names    []string
	attached []string // those that get a session
}

func newLockOutRun(b *testing.B, kind lockOutKind) *lockOutRun {
	srv, creation := kind.start(b)
	fields := map[string]any{"db_name": "main", "creation_statements": creation}
	r := &lockOutRun{engine: &engine{cluster: startWith(b), path: "database", roleFields: fields, srv: srv}, kind: kind}
	r.mount(r.path, map[string]any{"type": "database"})
	r.connect(map[string]any{"plugin_name": kind.plugin, "username": "leasehold", "password": lockOutPassword})
	r.role("app", time.Hour)
	r.role("other", time.Hour)
	for i, c := range r.fillAt(b, 8, *lockOutLogins, "app") {
		r.names = append(r.names, c.username)
		if i%100 == 0 {
			r.attached = append(r.attached, c.username)
			srv.Exec(b, fmt.Sprintf(kind.setPassword, c.username, lockOutPassword))
		}
	}
	return r
}

func (r *lockOutRun) logIn(b *testing.B, name string) *dbtest.Session {
	s, err := r.srv.Login(b.Context(), name, lockOutPassword)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { s.Close() })
	return s
}

// openSessions also checks that the queries for the result see all logins and sessions.
func (r *lockOutRun) openSessions(b *testing.B) {
	for _, name := range r.attached {
		r.logIn(b, name)
	}
	for query, want := range map[string]int{r.kind.existing: len(r.names), r.kind.open: len(r.names), r.kind.sessions: len(r.attached)} {
		if got := len(r.srv.Column(b, query)); got != want {
			b.Fatalf("%s: got %d rows, want %d", query, got, want)
		}
	}
}

// measureBare locks the logins out without Leasehold, and lets them in again.
func (r *lockOutRun) measureBare(b *testing.B) {
	r.openSessions(b)
	account := r.logIn(b, "leasehold")
	run := func(statements []string) {
		for _, statement := range statements {
			if _, err := account.ExecContext(b.Context(), statement); err != nil {
				b.Fatalf("%.100s: %v", statement, err)
			}
		}
	}
	lock, unlock := r.kind.bare(r.names, r.attached)
	begun := time.Now()
	run(lock)
	b.ReportMetric(r.untilNone(b, begun, r.kind.open, r.kind.sessions), "bare-s")
	run(unlock)
	r.srv.Exec(b, r.kind.tidy...)
}

func (r *lockOutRun) measureRevocation(b *testing.B) {
	r.openSessions(b)
	lead := r.leader()
	stop := r.keepRenewing(b, lead, r.fillAt(b, 4, 4, "other"))
	defer stop()
	begun := time.Now()
	r.must(lead, "POST", "sys/leases/revoke-prefix/database/creds/app", `{"sync":false}`)
	b.ReportMetric(r.untilNone(b, begun, r.kind.open, r.kind.sessions), "locked-s")
	b.ReportMetric(r.untilNone(b, begun, r.kind.existing), "dropped-s")
	took := stop()
	b.ReportMetric(took[len(took)*99/100].Seconds()*1000, "renew-p99-ms")
}

// untilNone returns the seconds until none of the queries has a row. It looks less often as time passes, to spare the server.
func (r *lockOutRun) untilNone(b *testing.B, begun time.Time, queries ...string) float64 {
	for _, query := range queries {
		for len(r.srv.Column(b, query+" LIMIT 1")) > 0 {
			if time.Since(begun) > 15*time.Minute {
				b.Fatalf("%s still has rows", query)
			}
			time.Sleep(5*time.Millisecond + time.Since(begun)/50)
		}
	}
	return time.Since(begun).Seconds()
}

// keepRenewing renews each lease with short pauses. stop returns how long the renewals took, sorted.
func (r *lockOutRun) keepRenewing(b *testing.B, node int, leases []*credential) (stop func() []time.Duration) {
	ctx, cancel := context.WithCancel(b.Context())
	took := make([][]time.Duration, len(leases))
	var wg sync.WaitGroup
	for i, c := range leases {
		wg.Go(func() {
			for more := true; more; more = sleep(ctx, 50*time.Millisecond) {
				sent := time.Now()
				if got := r.send(node, "POST", "sys/leases/renew", `{"lease_id":"`+c.id+`"}`); got.status != http.StatusOK {
					b.Errorf("renew: got %v", got)
				}
				took[i] = append(took[i], time.Since(sent))
			}
		})
	}
	return func() []time.Duration {
		cancel()
		wg.Wait()
		return slices.Sorted(slices.Values(slices.Concat(took...)))
	}
}
