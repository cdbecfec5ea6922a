package aws_test

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
)

// AWS works, and denies one role: its ARN is misspelled, or does not trust the mount's user.
func TestADeniedRoleDoesNotMarkAWSDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMount(t)
		m.write("roles/typo", map[string]any{"credential_type": "assumed_role", "role_arns": roleARN + "x"})

		calls := backend.NewCallLog(func() lease.Time { return 1 }, func(_, _ string) bool { return true })
		for range 5 {
			l := m.prepare("creds/typo", nil)
			_ = calls.Observe(t.Context(), "m", backend.CallIssue, func(ctx context.Context) error {
				_, err := m.create(ctx, m.engine, l)
				return err
			})
		}
		m.issue("creds/deploy", nil) // not recorded: it only shows that AWS and the mount's key work

		last, _ := calls.Last("m")
		down, _ := calls.Down(&lease.Mount{ID: "m"})
		if down != nil {
			t.Errorf("target_down = %+v, want none", down)
		}
		if last.Result != backend.CallRefused {
			t.Errorf("the last call's result = %q, want refused", last.Result)
		}
	})
}
