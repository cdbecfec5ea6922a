//go:build integration

package database_test

import (
	"sync"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/lessor"
)

// fillServer opens sessions of an account until the server refuses one, and returns the last.
func fillServer(t *testing.T, srv *dbtest.Server, name, password string) (last *dbtest.Session) {
	for {
		s, err := srv.Login(t.Context(), name, password)
		if err != nil {
			return last
		}
		t.Cleanup(func() { s.Close() })
		last = s
	}
}

func TestLoginsAreEndedAtAServerThatTheirSessionsFill(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		t.Parallel() // it has its own servers
		f := newFailingOver(t, kind)
		all := []leased{f.lease("reader"), f.lease("reader"), f.lease("reader"), f.lease("reader")}
		f.write("reset/main", nil) // closes the pool, as a restart or five idle minutes do
		f.look()
		session := fillServer(t, f.srv, all[0].username, all[0].password)
		fillServer(t, f.srv, "leasehold", "change-me-by-rotate-root") // MySQL reserves one more for administrators
		f.look()

		_, err := f.Lessor.RevokePrefix(t.Context(), "", "db/creds/reader", lessor.PrefixOptions{})
		must(t, err)
		f.Settle()
		for _, l := range all {
			if left := f.Lease(l.id); left != nil {
				t.Errorf("%s is not revoked: %+v", l.id, left.Ending)
			}
		}
		if _, err := session.ExecContext(t.Context(), "SELECT 1"); err == nil {
			t.Error("a session of a revoked login is left")
		}
	})
}

// The sessions belong to a login that stays, so the server is full during all drops.
func TestConcurrentDropsShareTheConnectionAtAFullPrimary(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		for name, listed := range map[string]bool{"alone": false, "with a replica": true} {
			t.Run(name, func(t *testing.T) {
				r := newReplicated(t, kind)
				settings := fields{}
				if listed {
					settings = fields{"replicas": r.replica.Addr, "tls_ca": r.srv.CA + r.replica.CA}
				}
				r.connectWith(settings)
				r.role("app", nil)
				var due []*login
				for range 8 {
					due = append(due, r.issue("app"))
				}
				greedy := r.issue("app")
				greedy.sessionAt(t, r.replica)
				fillServer(t, r.srv, greedy.name, greedy.password)
				fillServer(t, r.srv, "leasehold", "change-me-by-rotate-root") // MySQL reserves one more for administrators
				var wg sync.WaitGroup
				for _, l := range due {
					wg.Go(func() {
						if err := l.destroyPatiently(t); err != nil {
							t.Error(err)
						}
					})
				}
				wg.Wait()
			})
		}
	})
}

func TestALoginThatFillsAReplicaIsEnded(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		t.Parallel() // it has its own servers
		f := newFailingOver(t, kind)
		f.write("config/main", fields{"replicas": f.replica.Addr})
		greedy := f.lease("reader")
		session := (&login{name: greedy.username, password: greedy.password}).sessionAt(t, f.replica)
		f.write("reset/main", nil)
		f.look()
		fillServer(t, f.replica, greedy.username, greedy.password)
		fillServer(t, f.replica, "leasehold", "change-me-by-rotate-root")
		f.look()

		_, err := f.Lessor.RevokePrefix(t.Context(), "", "db/creds/reader", lessor.PrefixOptions{})
		must(t, err)
		f.Settle()
		if left := f.Lease(greedy.id); left != nil {
			t.Errorf("it is not revoked: %+v", left.Ending)
		}
		wantEnded(t, session, true)
	})
}
