package expiration_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/expiration"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testseed"
	"github.com/leasehold/leasehold/internal/testsize"
)

// moodyTarget responds as its script says at the beginning of each call.
type moodyTarget struct {
	backend.Target
	script func() (takes time.Duration, err error)

	mu                     sync.Mutex // guards the fields below, and calls of script
	calls, hung, destroyed int
	cut, cutAfterSuccess   int // calls that would have succeeded in the full time
}

func (m *moodyTarget) Destroy(ctx context.Context, _ *backend.Destruction) error {
	m.mu.Lock()
	m.calls++
	takes, err := m.script()
	begun, proven := time.Now(), m.destroyed > 0
	m.mu.Unlock()
	select {
	case <-time.After(takes):
	case <-ctx.Done():
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case err != nil && time.Since(begun) >= 5*time.Second:
		m.hung++
	case err == nil && ctx.Err() == nil:
		m.destroyed++
	case err == nil && proven:
		m.cutAfterSuccess++
	case err == nil:
		m.cut++
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return err
}

func (r *rig) leadWithScript(script func() (time.Duration, error)) *moodyTarget {
	m := &moodyTarget{Target: r.backend, script: script}
	r.lead(2, func(c *expiration.Config) { c.Backends = backend.NewRegistry(r.backend.With(m)) })
	return m
}

func (r *rig) force(prefix string) {
	r.must(&command.OpenJob{Cause: string(lease.CauseForce), Force: true,
		Selector: &command.Selector{Kind: uint32(lease.SelectPrefix), Value: prefix}})
}

// TestS16_ForceDoesNotWaitForEachCallThatHangs: with the full time for each, 75 leases for each slot would take 37 minutes.
func TestS16_ForceDoesNotWaitForEachCallThatHangs(t *testing.T) {
	for _, tt := range []struct {
		connections, slots int
		before             error // what the leases failed with before the server hung
	}{{1, 16, errHangs}, {1, 16, errAccountRefused}, {12, 16, errHangs}, {1, 1, errHangs}} {
		t.Run(fmt.Sprintf("%+v", tt), func(t *testing.T) {
			bubble(t, func(r *rig) {
				f := newFleet(r, lease.MountConfig{RevokeConcurrency: tt.slots})
				for i := range tt.connections {
					f.set(fmt.Sprint(i), tt.before)
					f.expire(fmt.Sprint(i), 75*tt.slots/tt.connections)
				}
				f.lead(2)
				time.Sleep(time.Minute)
				for i := range tt.connections {
					f.set(fmt.Sprint(i), errHangs)
				}
				r.force("a")
				r.waitEmpty("a", 7*time.Minute)
			})
		})
	}
}

// TestS16_ForceGivesASlowTargetItsTime: an earlier hang is no reason to leave credentials behind.
func TestS16_ForceGivesASlowTargetItsTime(t *testing.T) {
	bubble(t, func(r *rig) {
		for i := range 40 {
			r.target(id("a/forced", i), 24*time.Hour)
			r.target(id("a/ended", i), time.Second)
			r.target(id("a/creds", i), 24*time.Hour)
		}
		back := time.Now().Add(10 * time.Minute)
		m := r.leadWithScript(func() (time.Duration, error) {
			if time.Now().Before(back) {
				return time.Hour, errHangs
			}
			return 3 * time.Second, nil
		})
		r.force("a/forced")
		time.Sleep(time.Until(back))
		if left := r.counts("a").Total(); left != 80 || r.mount("a").Down == nil {
			t.Fatalf("%d leases are left, want 80 and an open breaker", left)
		}
		r.force("a/creds")
		r.waitEmpty("a", time.Hour)
		if m.destroyed != 80 {
			t.Errorf("%d credentials were destroyed, want 80", m.destroyed)
		}
	})
}

// TestS16_ForceCutsCallsShortOnlyAfterAHang: a target fails in random ways, and then works, but needs more than a second.
func TestS16_ForceCutsCallsShortOnlyAfterAHang(t *testing.T) {
	for round := range uint64(testsize.Pick(8, 40)) {
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(testseed.Get(t), round))
			bubble(t, func(r *rig) {
				slots := []int{1, 4, 16}[rng.IntN(3)]
				failsAfter := []time.Duration{2 * time.Second, 10 * time.Second, time.Hour}[rng.IntN(3)]
				back := time.Now().Add(time.Duration(rng.Int64N(int64(40 * time.Second))))
				r.withDisabler(0, lease.MountConfig{RevokeConcurrency: slots})
				r.issueMany(60*slots, 24*time.Hour, 0)
				m := r.leadWithScript(func() (time.Duration, error) {
					jitter := time.Duration(rng.Int64N(int64(2 * time.Second)))
					if time.Now().Before(back) {
						return failsAfter + jitter, errUnreachable
					}
					return 1100*time.Millisecond + jitter, nil
				})
				r.force("a")
				r.waitEmpty("a", time.Hour)
				if m.calls != 60*slots || m.cut > 30*m.hung || m.cutAfterSuccess > 0 {
					t.Errorf("%d calls for %d leases; after %d that hung, %d were cut short, and %d more after a success",
						m.calls, 60*slots, m.hung, m.cut, m.cutAfterSuccess)
				}
			})
		})
	}
}
