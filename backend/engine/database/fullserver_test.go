//go:build integration

package database_test

import (
	"slices"
	"sync"
	"testing"
	"time"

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
		f.checkServer()
		session := fillServer(t, f.srv, all[0].username, all[0].password)
		fillServer(t, f.srv, "leasehold", "change-me-by-rotate-root") // MySQL reserves one more for administrators
		f.checkServer()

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
		f.checkServer()
		fillServer(t, f.replica, greedy.username, greedy.password)
		fillServer(t, f.replica, "leasehold", "change-me-by-rotate-root")
		f.checkServer()

		_, err := f.Lessor.RevokePrefix(t.Context(), "", "db/creds/reader", lessor.PrefixOptions{})
		must(t, err)
		f.Settle()
		if left := f.Lease(greedy.id); left != nil {
			t.Errorf("it is not revoked: %+v", left.Ending)
		}
		wantEnded(t, session, true)
	})
}

func TestASessionIsKeptAlthoughTheFirstLoginFillsTheServerBeforeACheck(t *testing.T) {
	t.Parallel() // it has its own servers
	f := newFailingOver(t, "postgres")
	l := f.lease("reader")
	fillServer(t, f.srv, l.username, l.password)

	// Without a call, the session of the issuance would be closed after max_connection_idle_time.
	const lastCall = "SELECT max(state_change)::text FROM pg_stat_activity WHERE usename = 'leasehold'"
	before := f.srv.Column(t, lastCall)
	f.checkServer()
	if after := f.srv.Column(t, lastCall); slices.Equal(after, before) {
		t.Errorf("the session was last used at %s, before the check", after)
	}
}

func TestAPasswordThatMeetsAFullServerIsTriedAgain(t *testing.T) {
	t.Parallel() // it has its own servers
	f := newFailingOver(t, "postgres")
	f.create(nil)
	f.after(10 * time.Minute)
	f.setByHand(f.a, "from-a-backup")
	f.setByHand(f.b, firstPassword)
	f.restart()

	// The check itself takes the last slot.
	f.srv.Exec(t, "SELECT 1")
	spare, err := f.srv.Login(t.Context(), f.b, firstPassword)
	must(t, err)
	last := fillServer(t, f.srv, f.b, firstPassword)
	free := func(s *dbtest.Session) {
		const sessions = "SELECT pid FROM pg_stat_activity WHERE usename = 'b'"
		before := len(f.srv.Column(t, sessions))
		s.Close()
		eventually(t, "a free slot", func() bool { return len(f.srv.Column(t, sessions)) < before })
	}
	free(spare)
	f.Clock.Advance(time.Minute)
	_ = f.runChecks() // it reports the full server

	free(last)
	eventually(t, "a refusal", func() bool {
		f.Clock.Advance(time.Minute)
		return f.runChecks() == nil && f.differences() != ""
	})
}
