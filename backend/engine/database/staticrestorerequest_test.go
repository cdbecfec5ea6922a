//go:build integration

package database_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/lease"
)

// The check waits, since clients may use either account. A request must not take the one that the lost rotation has handed out.
func TestARequestedRotationKeepsTheLostPasswordOfARestoredRoleWithoutPassword(t *testing.T) {
	for _, kind := range []string{"postgres", "mariadb"} {
		t.Run(kind, func(t *testing.T) {
			s := newStatics(t, kind)
			s.takeOverPair()
			restore := s.snapshot()
			held := s.after(time.Hour)
			restore()
			wantError(t, s.work(), lease.Upstream, "waits until")
			s.Clock.Advance(time.Minute)
			s.wantWorks(held, true)
			wantError(t, s.try("rotate-role/app", nil), lease.Upstream, "waits until")
			s.wantWorks(held, true)
		})
	}
}
