package backend_test

import (
	"context"
	"errors"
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

func TestCallsWhoseCallersLeave(t *testing.T) {
	// A step is five calls of a kind, whose callers leave after a time. With 0 they end at once, with err.
	type step struct {
		kind       string
		leaveAfter time.Duration
		err        error
	}
	const rollback = "rollback"
	patient, impatient := step{backend.CallIssue, 5 * time.Second, nil}, step{backend.CallIssue, time.Second, nil}
	failing := step{backend.CallIssue, 0, errors.New("connection refused")}
	for name, tt := range map[string]struct {
		steps []step
		want  string
		down  bool
	}{
		"the target hangs":                  {[]step{patient}, "issue failed", true},
		"callers are impatient":             {[]step{impatient}, "issue canceled", false},
		"some callers are impatient":        {[]step{patient, impatient}, "issue failed", true},
		"the target is only slow":           {[]step{patient, {rollback, 0, nil}}, "revoke ok", false},
		"the rollbacks fail":                {[]step{impatient, {rollback, 0, context.DeadlineExceeded}}, "revoke failed", true},
		"the leader changes":                {[]step{{backend.CallRevoke, 20 * time.Second, nil}}, "revoke canceled", false},
		"a rollback hides no real failures": {[]step{failing, impatient, {rollback, 0, nil}}, "issue failed", true},
	} {
		synctest.Test(t, func(t *testing.T) {
			calls := backend.NewCallLog(func() lease.Time { return 1 }, func(string) bool { return true })
			for _, s := range append([]step{{kind: backend.CallIssue}}, tt.steps...) {
				for range 5 {
					ctx, leave := context.WithCancel(t.Context())
					_ = calls.Observe(ctx, "m", s.kind, func(ctx context.Context) error {
						backend.NoteContact(ctx)
						if s.leaveAfter == 0 {
							return s.err
						}
						time.Sleep(s.leaveAfter)
						leave()
						return ctx.Err()
					})
					leave()
				}
			}
			last, _ := calls.Last("m")
			if down := calls.Down(&lease.Mount{ID: "m"}) != nil; last.Kind+" "+last.Result != tt.want || down != tt.down {
				t.Errorf("%s: got %+v and down: %v, want %q and %v", name, last, down, tt.want, tt.down)
			}
		})
	}
}
