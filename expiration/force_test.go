package expiration_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/expiration"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// slowTarget takes an adjustable time for each credential.
type slowTarget struct {
	backend.Target
	takes            atomic.Int64
	calls, destroyed atomic.Int64
}

func (s *slowTarget) Destroy(ctx context.Context, _ *backend.Destruction) error {
	s.calls.Add(1)
	select {
	case <-time.After(time.Duration(s.takes.Load())):
		s.destroyed.Add(1)
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// hangingTarget issues n leases, and starts a leader whose calls hang.
func (r *rig) hangingTarget(n int) *slowTarget {
	s := &slowTarget{Target: r.backend}
	s.takes.Store(int64(time.Hour))
	r.issueMany(n, 24*time.Hour, 0)
	r.lead(2, func(c *expiration.Config) { c.Backends = backend.NewRegistry(r.backend.With(s)) })
	return s
}

func (r *rig) force(prefix string) {
	r.must(&command.OpenJob{Cause: string(lease.CauseForce), Force: true,
		Selector: &command.Selector{Kind: uint32(lease.SelectPrefix), Value: prefix}})
}

func TestS16_ForceDoesNotWaitForEachCallThatHangs(t *testing.T) {
	bubble(t, func(r *rig) {
		s := r.hangingTarget(1200)
		r.force("a")
		r.waitEmpty("a", 150*time.Second)
		if got := s.calls.Load(); got != 1200 {
			t.Errorf("%d calls, want one for each", got)
		}
	})
}

// TestS16_ForceGivesASlowTargetItsTime: an earlier hang is no reason to leave credentials behind.
func TestS16_ForceGivesASlowTargetItsTime(t *testing.T) {
	bubble(t, func(r *rig) {
		s := r.hangingTarget(200)
		for i := range 40 {
			r.target(id("a/forced", i), 24*time.Hour)
			r.target(id("a/ended", i), time.Second)
		}
		r.force("a/forced")
		time.Sleep(10 * time.Minute)
		if left := r.counts("a").Total(); left != 240 || r.mount("a").Down == nil {
			t.Fatalf("%d leases are left, want 240 and an open breaker", left)
		}
		s.takes.Store(int64(3 * time.Second))
		r.force("a/creds")
		r.waitEmpty("a", time.Hour)
		if got := s.destroyed.Load(); got != 240 {
			t.Errorf("%d credentials were destroyed, want 240", got)
		}
	})
}

func TestS16_ForceNoticesThatATargetComesBackSlow(t *testing.T) {
	bubble(t, func(r *rig) {
		s := r.hangingTarget(3000)
		r.force("a")
		time.Sleep(45 * time.Second)
		s.takes.Store(int64(3 * time.Second))
		r.waitEmpty("a", time.Hour)
		if got := s.destroyed.Load(); got < 2400 {
			t.Errorf("%d credentials were destroyed, want all that were tried a timeout after the recovery", got)
		}
	})
}
