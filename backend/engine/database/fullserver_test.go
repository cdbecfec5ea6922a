//go:build integration

package database_test

import (
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/lessor"
)

// fill opens sessions of a login until the server refuses one, and returns the last.
func (f *failingOver) fill(name, password string) (last *dbtest.Session) {
	for {
		s, err := f.srv.Login(f.t.Context(), name, password)
		if err != nil {
			return last
		}
		f.t.Cleanup(func() { s.Close() })
		last = s
	}
}

func TestLoginsAreEndedAtAServerThatTheirSessionsFill(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		t.Parallel() // it has its own servers
		f := newFailingOver(t, kind)
		all := []leased{f.lease("reader"), f.lease("reader"), f.lease("reader"), f.lease("reader")}
		f.write("reset/main", nil) // closes the pool, as a restart or five idle minutes do
		f.repair()
		session := f.fill(all[0].username, all[0].password)
		f.fill("leasehold", "change-me-by-rotate-root") // MySQL reserves one more for administrators
		f.repair()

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
