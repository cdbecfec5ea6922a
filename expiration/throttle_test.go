package expiration_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/expiration"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

var errThrottled = backend.Throttled(errors.New("too many requests"))

// destroyer is a backend whose Destroy is a function of the lease's ID.
type destroyer struct {
	*fake.Backend
	destroy func(leaseID string) error
}

func (d destroyer) Destroy(_ context.Context, of *backend.Destruction) error {
	return d.destroy(of.LeaseID)
}

// leadWith runs a leader whose calls go to destroy.
func (r *rig) leadWith(destroy func(leaseID string) error) {
	r.lead(2, func(cfg *expiration.Config) {
		cfg.Backends = backend.NewRegistry(r.backend.With(destroyer{r.backend, destroy}))
	})
}

// endSoon creates n leases below a path that end in a second.
func (r *rig) endSoon(path string, n int) {
	for i := range n {
		r.target(id(path, i), time.Second)
	}
}

func TestL17_ThrottlingSpendsNoAttempt(t *testing.T) {
	bubble(t, func(r *rig) {
		var calls, failures atomic.Int32
		var down atomic.Bool
		r.endSoon("a/creds", 1)
		r.leadWith(func(string) error {
			if down.Load() {
				failures.Add(1)
				return errors.New("down")
			}
			calls.Add(1)
			return errThrottled
		})

		time.Sleep(5 * time.Minute)
		l := r.lease(id("a/creds", 0))
		if l.Status != lease.Revoking {
			t.Errorf("status = %s, want %s", l.Status, lease.Revoking)
		} else if l.Ending.Error != "throttled: too many requests" {
			t.Errorf("error = %q, want it to say why the lease waits", l.Ending.Error)
		}
		if calls.Load() < 55 || calls.Load() > 65 {
			t.Errorf("%d calls in 5 minutes, want one about every 5 s", calls.Load())
		}
		if _, reports := proposed[*command.SetMountHealth](r); len(reports) != 0 {
			t.Errorf("the target was reported: %v", reports)
		}

		// It has all its attempts left, with their short pauses.
		down.Store(true)
		time.Sleep(4 * time.Minute)
		if got := r.lease(l.ID).Status; got != lease.Irrevocable {
			t.Errorf("status after the failures = %s, want %s", got, lease.Irrevocable)
		}
		if failures.Load() < lease.DefaultRevokeAttempts {
			t.Errorf("%d failures, want at least %d", failures.Load(), lease.DefaultRevokeAttempts)
		}
	})
}

func TestThrottlingPausesTheEndpointForAsLongAsTheTargetAsks(t *testing.T) {
	for asked, want := range map[time.Duration]time.Duration{5 * time.Second: 5 * time.Second, time.Hour: 10 * time.Second} {
		bubble(t, func(r *rig) {
			var calls atomic.Int32
			r.target("a/creds/throttled", time.Second)
			r.target("a/creds/next", 2*time.Second)
			r.target("a/creds/forced", time.Hour)
			r.target("b/creds/elsewhere", 2*time.Second)
			r.leadWith(func(string) error {
				if calls.Add(1) == 1 {
					return backend.RetryAfter(errThrottled, asked)
				}
				return nil
			})

			near(t, "a lease of another mount went", r.waitGone("b/creds/elsewhere", time.Hour), 2*time.Second, time.Millisecond)
			r.must(&command.Revoke{Ids: []string{"a/creds/forced"}, Cause: string(lease.CauseForce), Force: true})
			near(t, "a forced lease went", r.waitGone("a/creds/forced", time.Hour), 0, time.Millisecond)
			near(t, "the next lease went", r.waitGone("a/creds/next", time.Hour), want-time.Second-time.Millisecond, 2*time.Millisecond)
			r.waitGone("a/creds/throttled", time.Minute)
		})
	}
}

// The target allows no burst, as nginx by default, so sixteen calls at once would get one through.
func TestTheLeaderFindsTheRateOfATarget(t *testing.T) {
	const leases, interval = 200, 100 * time.Millisecond
	bubble(t, func(r *rig) {
		var mu sync.Mutex
		var next time.Time
		calls := 0
		r.endSoon("a/creds", leases)
		r.leadWith(func(string) error {
			time.Sleep(5 * time.Millisecond)
			mu.Lock()
			defer mu.Unlock()
			calls++
			if time.Now().Before(next) {
				return errThrottled
			}
			next = time.Now().Add(interval)
			return nil
		})

		time.Sleep(2 * leases * interval)
		mu.Lock()
		defer mu.Unlock()
		if r.leases() > 0 {
			t.Errorf("%d leases are left, want none", r.leases())
		}
		if calls > 4*leases {
			t.Errorf("%d calls, want at most %d", calls, 4*leases)
		}
	})
}

func TestLeasesThatAreAlwaysThrottledDelayAnotherByOnePause(t *testing.T) {
	bubble(t, func(r *rig) {
		r.endSoon("a/busy", 50)
		r.leadWith(func(leaseID string) error {
			if strings.HasPrefix(leaseID, "a/busy/") {
				return errThrottled
			}
			return nil
		})

		time.Sleep(time.Minute)
		r.target("a/idle/1", time.Second)
		r.waitGone("a/idle/1", 2100*time.Millisecond)
	})
}

// Each pause is as long as a pause can be, and the healthy leases outnumber the mount's slots.
func TestAThrottledRoleDelaysAllLeasesOfAnotherByASecondForEachOfItsOwn(t *testing.T) {
	const throttled, healthy = 50, 40
	bubble(t, func(r *rig) {
		r.endSoon("a/busy", throttled)
		r.leadWith(func(leaseID string) error {
			time.Sleep(20 * time.Millisecond)
			if strings.HasPrefix(leaseID, "a/busy/") {
				return backend.RetryAfter(errThrottled, time.Minute)
			}
			return nil
		})
		time.Sleep(90 * time.Second)

		// Leases of the throttled role are due both before and after the healthy ones.
		r.endSoon("a/idle", healthy)
		r.target("a/busy/late", 2*time.Second)
		time.Sleep(time.Minute)
		if left := r.leases() - throttled - 1; left != 0 {
			r.t.Errorf("%d leases of the healthy role are left", left)
		}
	})
}

func TestThrottlingClosesNoBreaker(t *testing.T) {
	bubble(t, func(r *rig) {
		var response atomic.Pointer[error]
		response.Store(new(errors.New("down")))
		r.endSoon("a/creds", 20)
		r.leadWith(func(string) error { return *response.Load() })
		time.Sleep(2 * time.Second)

		response.Store(&errThrottled)
		time.Sleep(5 * time.Minute)
		if _, reports := proposed[*command.SetMountHealth](r); len(reports) != 1 {
			t.Errorf("got the reports %v, want only that the target is down", reports)
		}
		if r.mount("a").Down == nil {
			t.Error("the target counts as up while it throttles, want it still down")
		}

		response.Store(new(error))
		time.Sleep(15 * time.Second)
		if r.leases() > 0 {
			t.Errorf("%d leases are left, want none", r.leases())
		}
		if r.mount("a").Down != nil {
			t.Errorf("the target is down with %v, want it up", r.mount("a").Down)
		}
	})
}

func TestASuccessThatWasUnderWayClosesNoBreaker(t *testing.T) {
	bubble(t, func(r *rig) {
		r.target("a/slow/1", 500*time.Millisecond)
		r.endSoon("a/creds", 20)
		r.leadWith(func(leaseID string) error {
			if leaseID != "a/slow/1" {
				return errors.New("down")
			}
			time.Sleep(2 * time.Second)
			return nil
		})

		r.waitGone("a/slow/1", 3*time.Second)
		time.Sleep(time.Second)
		logs := r.logs()
		if r.mount("a").Down == nil {
			t.Errorf("the target counts as up, want it still down:\n%s", logs)
		}
		if strings.Contains(logs, "responds again") {
			t.Errorf("the breaker was closed:\n%s", logs)
		}
	})
}

// A service throttles one tenant, who has a tenth of a role's leases.
func TestAThrottledTenantDoesNotKeepTheOtherCredentialsOfItsRoleAlive(t *testing.T) {
	bubble(t, func(r *rig) {
		for i := range 300 {
			name := fmt.Sprintf("a/creds/%04d", i)
			if i%10 == 0 {
				name += "-busy"
			}
			r.target(name, time.Duration(i+1)*time.Second)
		}
		var destroyed atomic.Int32
		r.leadWith(func(leaseID string) error {
			time.Sleep(20 * time.Millisecond)
			if strings.HasSuffix(leaseID, "-busy") {
				return backend.RetryAfter(errThrottled, time.Minute)
			}
			destroyed.Add(1)
			return nil
		})

		time.Sleep(6 * time.Minute)
		if got := destroyed.Load(); got != 270 {
			t.Errorf("a minute after the last expiry, %d of the 270 other credentials are destroyed", got)
		}
	})
}
