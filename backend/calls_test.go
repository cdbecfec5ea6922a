package backend_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/awake"
	"github.com/leasehold/leasehold/internal/awake/awaketest"
	"github.com/leasehold/leasehold/lease"
)

func TestL16_APauseIsNoFailedCall(t *testing.T) {
	for _, paused := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			ctx := awake.NewContext(t.Context(), awaketest.Clock(paused))
			calls := backend.NewCallLog(func() lease.Time { return 1 }, func(string) bool { return true })
			for mount, err := range map[string]error{"fails": context.DeadlineExceeded, "works": nil} {
				_ = calls.Observe(ctx, mount, backend.CallIssue, func(ctx context.Context) error {
					backend.NoteContact(ctx)
					time.Sleep(time.Minute)
					return err
				})
			}
			_, failed := calls.Last("fails")
			if _, worked := calls.Last("works"); failed == paused || !worked {
				t.Errorf("paused %v: the failure was recorded: %v, and the success: %v", paused, failed, worked)
			}
		})
	}
}
