package expiration_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/expiration"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/testseed"
	"github.com/leasehold/leasehold/internal/testonly/testsize"
)

// habit is how a target responds to the calls for one credential.
type habit struct {
	takes time.Duration
	waits int   // so many calls find it locked
	err   error // the error of the calls that do not find it locked
}

type habitTarget struct {
	backend.Target
	habits map[string]habit

	mu        sync.Mutex // guards the fields below
	calls     map[string]int
	destroyed map[string]bool
}

func newHabitTarget(r *rig) *habitTarget {
	return &habitTarget{Target: r.backend, habits: map[string]habit{}, calls: map[string]int{}, destroyed: map[string]bool{}}
}

func (h *habitTarget) lead(r *rig) {
	r.lead(2, func(c *expiration.Config) { c.Backends = backend.NewRegistry(r.backend.With(h)) })
}

func (r *rig) revokeAll(cause lease.Cause) {
	r.must(&command.OpenJob{Cause: string(cause), Force: cause == lease.CauseForce,
		Selector: &command.Selector{Kind: uint32(lease.SelectPrefix), Value: "a"}})
}

func (h *habitTarget) Destroy(ctx context.Context, d *backend.Destruction) error {
	habit := h.habits[d.LeaseID]
	select {
	case <-time.After(habit.takes):
	case <-ctx.Done():
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.calls[d.LeaseID]++
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if h.calls[d.LeaseID] <= habit.waits {
		return backend.Waiting(errors.New("locked"))
	}
	h.destroyed[d.LeaseID] = habit.err == nil
	return habit.err
}

// TestS16_ForceLeavesBehindOnlyWhatItMust: whatever other calls do, a credential is destroyed if that takes less than revoke_timeout
// and at most a short wait.
func TestS16_ForceLeavesBehindOnlyWhatItMust(t *testing.T) {
	kinds := []struct {
		habit
		calls     int
		destroyed bool
	}{
		{habit{takes: time.Millisecond}, 1, true},
		{habit{takes: 1500 * time.Millisecond}, 1, true},
		{habit{takes: 25 * time.Second}, 1, true},
		{habit{takes: time.Second, waits: 2}, 3, true},
		{habit{takes: time.Second, waits: 100}, 4, false},
		{habit{takes: 20 * time.Second, waits: 100}, 2, false},
		{habit{takes: time.Hour}, 1, false},
		{habit{takes: 10 * time.Second, err: errUnreachable}, 1, false},
		{habit{err: backend.Waiting(backend.RetryAfter(errors.New("not visible yet"), time.Minute))}, 1, false},
	}

	for round := range uint64(testsize.Pick(4, 20)) {
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(testseed.Get(t), round))
			bubble(t, func(r *rig) {
				h, kindOf := newHabitTarget(r), map[string]int{}
				for role, kind := range rng.Perm(len(kinds)) {
					for i := range 1 + rng.IntN(40) {
						leaseID := id(fmt.Sprint("a/creds/", role), i)
						r.target(leaseID, 24*time.Hour)
						kindOf[leaseID], h.habits[leaseID] = kind, kinds[kind].habit
					}
				}

				h.lead(r)
				r.revokeAll(lease.CauseForce)
				r.waitEmpty("a", time.Hour)

				for leaseID, kind := range kindOf {
					switch want := kinds[kind]; {
					case h.calls[leaseID] != want.calls:
						t.Fatalf("%s (%+v): %d calls, want %d", leaseID, want.habit, h.calls[leaseID], want.calls)
					case h.destroyed[leaseID] != want.destroyed:
						t.Fatalf("%s (%+v): destroyed = %t, want %t", leaseID, want.habit, h.destroyed[leaseID], want.destroyed)
					}
				}
			})
		})
	}
}

// TestS16_ForceDuringACallOutlastsItsWait: people revoke, find that slow, and add force.
func TestS16_ForceDuringACallOutlastsItsWait(t *testing.T) {
	bubble(t, func(r *rig) {
		h := newHabitTarget(r)
		h.habits["a/x"] = habit{takes: time.Second, waits: 1}
		r.target("a/x", time.Hour)
		h.lead(r)
		r.revokeAll(lease.CausePrefix)
		time.Sleep(500 * time.Millisecond)
		r.revokeAll(lease.CauseForce)
		r.waitEmpty("a", time.Minute)
		if !h.destroyed["a/x"] {
			t.Error("the credential was left behind")
		}
	})
}

func TestS16_ForceKeepsTheRateAndTheBreakerWhileLoginsWait(t *testing.T) {
	for name, conf := range map[string]lease.MountConfig{
		"a rate": {RevokeRate: 5}, "a timeout that ends the second call": {RevokeTimeout: 2500 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(r *rig) {
				r.withDisabler(0, conf)
				h := newHabitTarget(r)
				for i := range 200 {
					h.habits[id("a/x", i)] = habit{takes: time.Second, waits: 100}
					r.target(id("a/x", i), time.Hour)
				}

				h.lead(r)
				r.revokeAll(lease.CauseForce)
				r.waitEmpty("a", time.Hour)

				if strings.Contains(r.logs(), "does not respond") {
					t.Error("the breaker has opened")
				}
				if calls := h.calls[id("a/x", 0)]; conf.RevokeRate > 0 && calls != 1 {
					t.Errorf("%d calls for one lease", calls)
				}
			})
		})
	}
}
