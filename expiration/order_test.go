package expiration_test

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// abandon leaves the clean-ups of n refused issuances below a path.
func (r *rig) abandon(path string, n int) {
	for i := range n {
		r.must(reserve(id(path, i), time.Hour), &command.Revoke{Ids: []string{id(path, i)}, Cause: string(lease.CauseAbandoned)})
	}
}

// revokeNew issues a credential and revokes it.
func (r *rig) revokeNew(leaseID string) {
	r.target(leaseID, time.Hour)
	r.must(&command.Revoke{Ids: []string{leaseID}, Cause: string(lease.CauseExpired)})
}

// refuseBusy is a target that returns err for the roles whose names begin with "busy".
func refuseBusy(err error) func(leaseID string) error {
	return func(leaseID string) error {
		time.Sleep(20 * time.Millisecond)
		if strings.HasPrefix(leaseID, "a/busy") {
			return err
		}
		return nil
	}
}

func TestARevocationWaitsForOnePauseBehindAnyNumberOfThrottledCleanUps(t *testing.T) {
	for _, cleanUps := range []int{150, 5000} {
		t.Run(fmt.Sprint(cleanUps), func(t *testing.T) {
			bubble(t, func(r *rig) {
				r.abandon("a/busy1", cleanUps/2)
				r.abandon("a/busy2", cleanUps/2)
				r.endSoon("a/busy3", 10)
				r.leadWith(refuseBusy(errThrottled))
				time.Sleep(20 * time.Second)

				// The revocations arrive at all stages of a pause, and outlast a streak.
				var slowest time.Duration
				for i := range 40 {
					time.Sleep(5*time.Second + time.Duration(i)*25*time.Millisecond)
					r.revokeNew(id("a/fine", i))
					slowest = max(slowest, r.waitGone(id("a/fine", i), 1100*time.Millisecond))
				}
				t.Logf("the slowest revocation behind %d clean-ups took %s", cleanUps, slowest)

				if got := r.leases(); got != cleanUps+10 {
					t.Errorf("%d leases are left, want all %d that were throttled", got, cleanUps+10)
				}
			})
		})
	}
}

func TestARetryGoesBeforeThrottledCleanUps(t *testing.T) {
	bubble(t, func(r *rig) {
		var failed atomic.Bool
		r.abandon("a/busy", 150)
		r.leadWith(func(leaseID string) error {
			if leaseID == "a/fine/1" && !failed.Swap(true) {
				return errors.New("connection reset")
			}
			return refuseBusy(errThrottled)(leaseID)
		})
		time.Sleep(12 * time.Second)

		// The rig's jitter halves the pause before the retry.
		r.revokeNew("a/fine/1")
		r.waitGone("a/fine/1", lease.DefaultRevokeBackoff/2+2100*time.Millisecond)
	})
}

func TestAFirstAttemptWaitsForThePauseThatACleanUpWasGiven(t *testing.T) {
	bubble(t, func(r *rig) {
		r.abandon("a/busy", 150)
		r.leadWith(refuseBusy(backend.RetryAfter(errThrottled, 5*time.Second)))
		time.Sleep(time.Second)

		r.revokeNew("a/fine/1")
		near(t, "the credential went", r.waitGone("a/fine/1", time.Minute), 4*time.Second, 50*time.Millisecond)
	})
}

// First attempts arrive faster than the pauses let them through, and each leaves a retry.
func TestRetriesAndCleanUpsKeepAShare(t *testing.T) {
	bubble(t, func(r *rig) {
		r.abandon("a/cleanup", 2)
		r.endSoon("a/busy", 2500)
		time.Sleep(time.Second)

		// The clean-ups fail at first, so that they have to compete with both other queues.
		var ready atomic.Bool
		r.leadWith(func(leaseID string) error {
			if ready.Load() && strings.HasPrefix(leaseID, "a/cleanup") {
				return nil
			}
			return errThrottled
		})
		time.Sleep(time.Second)
		ready.Store(true)

		r.waitGone(id("a/cleanup", 0), 40*time.Minute)
		r.waitGone(id("a/cleanup", 1), 20*time.Minute)
		first, last := r.lease(id("a/busy", 0)), r.lease(id("a/busy", 2499))
		if first.Ending.Attempts < 2 {
			t.Errorf("the first lease has had %d attempts, want a retry", first.Ending.Attempts)
		}
		if last.Ending.Attempts > 0 {
			t.Errorf("the last lease has had %d attempts, want its first one still to wait", last.Ending.Attempts)
		}
	})
}

func TestTheShareOfThrottledLeasesDoesNotStallABurst(t *testing.T) {
	for name, leave := range map[string]func(r *rig){
		"a retry":   func(r *rig) { r.endSoon("a/busy", 1) },
		"clean-ups": func(r *rig) { r.abandon("a/busy", 1000) },
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(r *rig) {
				leave(r)
				throttled := r.leases()
				time.Sleep(time.Millisecond)
				r.endSoon("a/fine", 3000)

				// The burst alone takes some 5 s, and each throttled attempt pauses it for 10 s.
				r.leadWith(refuseBusy(backend.RetryAfter(errThrottled, 10*time.Second)))
				time.Sleep(30 * time.Second)
				if got := r.leases(); got != throttled {
					t.Errorf("%d leases are left, want only the %d that are throttled", got, throttled)
				}
			})
		})
	}
}

func TestAHealthyRolesCleanUpsGetPastThrottledRetries(t *testing.T) {
	bubble(t, func(r *rig) {
		r.endSoon("a/busy", 10)
		r.leadWith(refuseBusy(errThrottled))
		time.Sleep(time.Minute)

		r.abandon("a/fine", 10)
		time.Sleep(time.Minute)
		if got := r.leases(); got != 10 {
			t.Errorf("%d leases are left, want only the 10 that are throttled", got)
		}
	})
}

func TestARetryGetsPastAStreamOfThrottledFirstAttemptsAndCleanUps(t *testing.T) {
	bubble(t, func(r *rig) {
		r.abandon("a/busy-refused", 20)
		for i := range 600 {
			r.target(id("a/busy", i), time.Second+time.Duration(i)*900*time.Millisecond)
		}
		r.target("a/fine/1", 10*time.Second)

		var failed atomic.Bool
		r.leadWith(func(leaseID string) error {
			if leaseID == "a/fine/1" && !failed.Swap(true) {
				return errors.New("connection reset")
			}
			return refuseBusy(errThrottled)(leaseID)
		})
		r.waitGone("a/fine/1", 3*time.Minute)
	})
}

func TestNoNumberOfCleanUpsHidesACredentialFromTheProbes(t *testing.T) {
	bubble(t, func(r *rig) {
		r.revokeNew("a/fine/1")
		time.Sleep(time.Millisecond)
		r.abandon("a/busy", 2500)

		// The leader takes over an open breaker, so it makes nothing but probes.
		r.must(&command.SetMountHealth{Epoch: 1, Id: "a", Error: "down"})
		r.leadWith(refuseBusy(errThrottled))
		r.waitGone("a/fine/1", 2*time.Second)
	})
}

func TestARevocationGetsPastTheBacklogOfThrottledRoles(t *testing.T) {
	for _, retryAfter := range []time.Duration{0, 2 * time.Second, 10 * time.Second} {
		t.Run(fmt.Sprint(retryAfter), func(t *testing.T) {
			bubble(t, func(r *rig) {
				for i := range 5000 {
					r.revokeNew(id(fmt.Sprint("a/busy", i%5), i))
					time.Sleep(time.Microsecond)
				}
				r.leadWith(refuseBusy(backend.RetryAfter(errThrottled, retryAfter)))
				time.Sleep(2 * time.Minute)

				for i := range 40 {
					time.Sleep(2*time.Second + time.Duration(i)*25*time.Millisecond)
					r.revokeNew(id("a/fine", i))
					r.waitGone(id("a/fine", i), max(retryAfter, 2*time.Second)+100*time.Millisecond)
				}
			})
		})
	}
}

func TestARoleThatWasThrottledOnceDoesNotWaitForAnothersBacklog(t *testing.T) {
	bubble(t, func(r *rig) {
		r.revokeNew("a/busy/1")
		time.Sleep(time.Millisecond)
		r.revokeNew("a/busy/2")
		r.must(&command.TuneMount{Id: "a", Config: &command.MountConfig{RevokeConcurrency: 1}})
		time.Sleep(time.Millisecond)
		r.endSoon("a/fine", 1000)

		r.leadWith(func(leaseID string) error {
			time.Sleep(100 * time.Millisecond)
			if leaseID == "a/busy/1" {
				return errThrottled
			}
			return nil
		})
		r.waitGone("a/busy/2", 5*time.Second)
	})
}

func TestARoleGoesFirstAgainOnceItGetsThrough(t *testing.T) {
	bubble(t, func(r *rig) {
		var throttled atomic.Bool
		r.endSoon("a/busy", 1000)
		r.leadWith(func(leaseID string) error {
			if leaseID == "a/fine/1" && !throttled.Swap(true) {
				return errThrottled
			}
			return refuseBusy(errThrottled)(leaseID)
		})
		time.Sleep(2 * time.Second)
		r.revokeNew("a/fine/1")
		r.waitGone("a/fine/1", 5*time.Minute)

		r.revokeNew("a/fine/2")
		r.waitGone("a/fine/2", 1100*time.Millisecond)
	})
}
