package expiration_test

import (
	"context"
	"errors"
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

// habit is how a target responds to the calls for one credential.
type habit struct {
	takes time.Duration
	waits int   // so many calls find it locked
	err   error // of the others
}

type habitTarget struct {
	backend.Target
	habits map[string]habit

	mu        sync.Mutex // guards the fields below
	calls     map[string]int
	destroyed map[string]bool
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
		{habit{takes: time.Second, waits: 100}, 3, false},
		{habit{takes: time.Hour}, 1, false},
		{habit{takes: 10 * time.Second, err: errUnreachable}, 1, false},
		{habit{err: backend.Waiting(backend.RetryAfter(errors.New("not visible yet"), time.Minute))}, 1, false},
	}
	for round := range uint64(testsize.Pick(4, 20)) {
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(testseed.Get(t), round))
			bubble(t, func(r *rig) {
				h := &habitTarget{Target: r.backend, habits: map[string]habit{}, calls: map[string]int{}, destroyed: map[string]bool{}}
				kindOf := map[string]int{}
				for role, kind := range rng.Perm(len(kinds)) {
					for i := range 1 + rng.IntN(40) {
						leaseID := id(fmt.Sprint("a/creds/", role), i)
						r.target(leaseID, 24*time.Hour)
						kindOf[leaseID], h.habits[leaseID] = kind, kinds[kind].habit
					}
				}
				r.lead(2, func(c *expiration.Config) { c.Backends = backend.NewRegistry(r.backend.With(h)) })
				r.must(&command.OpenJob{Cause: string(lease.CauseForce), Force: true,
					Selector: &command.Selector{Kind: uint32(lease.SelectPrefix), Value: "a"}})
				r.waitEmpty("a", time.Hour)
				for leaseID, kind := range kindOf {
					if want := kinds[kind]; h.calls[leaseID] != want.calls || h.destroyed[leaseID] != want.destroyed {
						t.Fatalf("%s: %d calls, destroyed: %t; want %+v", leaseID, h.calls[leaseID], h.destroyed[leaseID], want)
					}
				}
			})
		})
	}
}
