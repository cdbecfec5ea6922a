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
		if down, _ := calls.Down(&lease.Mount{ID: "m"}); down != nil || last.Result != backend.CallRefused {
			t.Errorf("got the result %q and target_down %+v, want refused and not down", last.Result, down)
		}
	})
}
