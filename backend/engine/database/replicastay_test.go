//go:build integration

package database_test

import (
	"context"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// connectedAt reports whether the connection's account has a session at a server.
func (f *failingOver) connectedAt(srv *dbtest.Server) bool {
	return len(srv.Column(f.t, map[string]string{
		"postgres": "SELECT pid FROM pg_stat_activity WHERE usename = 'leasehold'",
		"mariadb":  "SELECT id FROM information_schema.processlist WHERE user = 'leasehold'",
	}[f.kind])) > 0
}

// runLoop runs the leader's own loop, which decides whether a task may begin, until wait returns.
func (f *failingOver) runLoop(wait func()) {
	ctx, cancel := context.WithCancel(f.t.Context())
	done := make(chan error)
	go func() { done <- f.Periodic.Run(ctx) }()
	defer func() {
		cancel()
		must(f.t, <-done)
	}()
	wait()
}

func TestAReplicaIsNotVisitedInAFreezeAHoldOrADrill(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		t.Parallel() // it has its own servers
		f := newFailingOver(t, kind)
		before := dbtest.StartProxy(t, f.replica.Addr)
		f.write("config/main", fields{"replicas": before.Addr})
		ended := f.lease("reader")
		session := (&login{name: ended.username, password: ended.password}).sessionAt(t, f.replica)
		disconnect := func() {
			f.write("reset/main", nil)
			eventually(t, "no connection at the replica", func() bool { return !f.connectedAt(f.replica) })
		}

		connected := func() bool { return f.connectedAt(f.replica) }
		disconnected := func() bool { return !f.connectedAt(f.replica) && !f.connectedAt(f.srv) }
		f.runLoop(func() {
			eventually(t, "a connection at the replica", connected)
			must(t, f.Mounts.Freeze(t.Context(), "", "db", "maintenance", 0))
			f.Clock.Advance(2 * time.Hour)
			eventually(t, "no connection in a freeze", disconnected)
			wantEnded(t, session, false)
			f.wantWorks(ended.shown, true)

			must(t, f.Mounts.Thaw(t.Context(), "", "db"))
			eventually(t, "a connection after the thaw", connected)
		})

		disconnect()
		before.Plant(dbtest.Fault{})
		for _, drill := range []bool{false, true} {
			f.RestoreElsewhere(t, drill)
			f.Clock.Advance(time.Minute)
			calls := before.Hits()
			f.runLoop(func() { time.Sleep(time.Second) })
			if before.Hits() > calls {
				t.Errorf("a held copy (drill: %v) has called the replica", drill)
			}
		}
	})
}
