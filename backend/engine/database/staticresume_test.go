package database_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
)

// The end of an overlap is due in a pause too, so only the role's settings tell the leader's loop to stop backing off.
func TestAResumedRoleIsRetriedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, db := newMemoryMount(t)
		w := lessortest.NewWith(t, lessortest.Options{Backends: []backend.Backend{m.engine}})
		mount := w.Enable("db", "database", lease.MountConfig{})
		write := func(path string, params map[string]any) {
			t.Helper()
			req := w.Request(mount, backend.Write, path)
			req.Params = params
			_, err := w.Router.Handle(t.Context(), req)
			must(t, err)
		}
		wantPasswordsAfter := func(seconds, want int) {
			t.Helper()
			synctest.Wait()
			for range seconds {
				w.Clock.Advance(time.Second)
				time.Sleep(time.Second)
				synctest.Wait()
			}
			if got := len(db.users["app"].passwords); got != want {
				t.Fatalf("the account has %d passwords, want %d", got, want)
			}
		}
		write("config/main", memoryConnection)
		write("static-roles/app", map[string]any{"db_name": "main", "username": "app", "rotation_period": "1h", "overlap": "10s"})
		write("static-roles/app", map[string]any{"paused": true})
		admin := db.users["admin"]
		delete(db.users, "admin")

		done := make(chan error)
		go func() { done <- w.Periodic.Run(t.Context()) }()
		t.Cleanup(func() { must(t, <-done) })
		wantPasswordsAfter(45, 2)

		db.users["admin"] = admin
		write("static-roles/app", map[string]any{"paused": true}) // a write alone does not end the backoff
		wantPasswordsAfter(1, 2)
		write("static-roles/app", map[string]any{"paused": false})
		wantPasswordsAfter(1, 1)
	})
}
