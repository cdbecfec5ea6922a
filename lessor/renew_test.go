package lessor_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/mounts"
	"github.com/leasehold/leasehold/lessor/replica"
	"github.com/leasehold/leasehold/lessor/tokens"
)

func TestRenewArithmetic(t *testing.T) {
	tests := []struct {
		name      string
		increment time.Duration
		after     time.Duration
		want      time.Duration
		warning   string
	}{
		{"nothing asked grants the role's", 0, 10 * time.Minute, time.Hour, ""},
		{"from now, not from the old end", 90 * time.Minute, 10 * time.Minute, 90 * time.Minute, ""},
		{"may shorten", 20 * time.Minute, 10 * time.Minute, 20 * time.Minute, ""},
		{"cut by the limit from issue", 24 * time.Hour, 30 * time.Minute, 90 * time.Minute,
			`TTL of "24h" exceeded the effective max_ttl of "2h"; TTL value is capped accordingly`},
		{"no overflow", 1<<63 - 1, time.Minute, 119 * time.Minute,
			`TTL of "2562047h47m16s" exceeded the effective max_ttl of "2h"; TTL value is capped accordingly`},
		{"negative is nothing", -5, time.Minute, time.Hour, ""},
	}

	for _, mountType := range []string{"lease", "fake"} {
		for _, tt := range tests {
			t.Run(mountType+"/"+tt.name, func(t *testing.T) {
				w := lessortest.New(t)
				m := w.Enable("m", mountType, lease.MountConfig{MaxTTL: 2 * time.Hour})
				id := w.Issue(m, "creds/ci", w.Root(), map[string]any{"ttl": "1h"}).Lease.ID

				w.Clock.Advance(tt.after)
				le, warnings, err := w.Lessor.Renew(context.Background(), replica.Progress{}, "", id, tt.increment)
				if err != nil {
					t.Fatal(err)
				}

				if got := le.Remaining(w.Clock.Now()); got != tt.want {
					t.Errorf("time left = %s, want %s", got, tt.want)
				}
				if le.LastRenewal != w.Clock.Now() {
					t.Errorf("last renewal = %s, want now, %s", le.LastRenewal, w.Clock.Now())
				}
				if le.Generation != 1 {
					t.Errorf("generation = %d, want 1", le.Generation)
				}
				if tt.warning == "" && len(warnings) > 0 {
					t.Errorf("got warnings %q, want none", warnings)
				}
				if tt.warning != "" && (len(warnings) != 1 || warnings[0] != tt.warning) {
					t.Errorf("got warnings %q, want only %q", warnings, tt.warning)
				}
				if mountType == "fake" {
					checkLimit(t, w, id)
				}
			})
		}
	}
}

func TestRenewRefusals(t *testing.T) {
	ctx := context.Background()
	for _, mountType := range []string{"lease", "fake"} {
		w := lessortest.New(t)
		m := w.Enable("m", mountType, lease.MountConfig{DefaultTTL: time.Hour, MaxTTL: 2 * time.Hour})
		renew := func(id string) error {
			_, _, err := w.Lessor.Renew(ctx, replica.Progress{}, "", id, 0)
			return err
		}
		lessortest.WantError(t, renew("m/creds/ci/nothing"), lease.Invalid, "lease not found")
		fixed := w.Issue(m, "creds/ci", w.Root(), map[string]any{"renewable": false}).Lease
		lessortest.WantError(t, renew(fixed.ID), lease.Invalid, "lease is not renewable")
		live := w.Issue(m, "creds/ci", w.Root(), nil).Lease
		_, _, err := w.Lessor.Renew(ctx, replica.Progress{}, "elsewhere", live.ID, 0)
		lessortest.WantError(t, err, lease.Invalid, "lease not found")
		lessortest.WantError(t, renew(w.Root().LeaseID), lease.Invalid, "lease is not renewable")
		token := w.NewToken(w.Root(), tokens.Request{Policies: []string{"default"}})
		lessortest.WantError(t, renew(token.Lease.ID), lease.Invalid, "tokens cannot be renewed through this endpoint")

		w.Clock.Advance(time.Hour)
		lessortest.WantError(t, renew(live.ID), lease.Invalid, "lease expired")
		if calls := w.Fake.Calls(fake.Renew); len(calls) != 0 {
			t.Errorf("%s: the target was asked %d times to renew what may not be", mountType, len(calls))
		}
	}
}

func TestRenewPastTheMaxTTL(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("db", "fake", lease.MountConfig{DefaultTTL: time.Hour, MaxTTL: 2 * time.Hour})
	id := w.Issue(m, "creds/ci", w.Root(), nil).Lease.ID
	w.Clock.Advance(30 * time.Minute)
	lower := func(c *lease.MountConfig) { c.DefaultTTL, c.MaxTTL = 20*time.Minute, 20*time.Minute } // below its age
	if err := w.Mounts.Tune(context.Background(), "", "db", mounts.TuneRequest{Config: lower}); err != nil {
		t.Fatal(err)
	}
	_, _, err := w.Lessor.Renew(context.Background(), replica.Progress{}, "", id, 0)
	lessortest.WantError(t, err, lease.Invalid, "past the max TTL, cannot renew")
	if calls := w.Fake.Calls(fake.Renew); len(calls) != 0 {
		t.Errorf("the target was asked %d times", len(calls))
	}
}

func TestRenewOfAnIrrevocableLease(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("db", "fake", lease.MountConfig{})
	id := w.Issue(m, "creds/ci", w.Root(), nil).Lease.ID
	makeIrrevocable(t, w, id)
	_, _, err := w.Lessor.Renew(context.Background(), replica.Progress{}, "", id, 0)
	lessortest.WantError(t, err, lease.Invalid, "lease is expired and has failed previous revocation attempts")
}

// makeIrrevocable revokes a lease whose target always fails.
func makeIrrevocable(t *testing.T, w *lessortest.World, id string) {
	t.Helper()
	makeIrrevocableIn(t, w, "", id)
}

func makeIrrevocableIn(t *testing.T, w *lessortest.World, ns, id string) {
	t.Helper()
	heal := w.Fake.Inject(fake.Fault{Action: fake.Destroy, Err: backend.Permanent(errors.New("wrong password"))})
	defer heal()
	if _, err := w.RevokeLease(context.Background(), ns, id, false); err != nil {
		t.Fatal(err)
	}
	w.Settle()
	if le := w.Lease(id); le == nil || le.Status != lease.Irrevocable {
		t.Fatalf("the lease is %+v, want irrevocable", le)
	}
}

func TestRenewRaisesTheTargetBeforeAndLowersItAfter(t *testing.T) {
	w := lessortest.New(t)
	w.Clock.Skew(-time.Hour)
	m := w.Enable("db", "fake", lease.MountConfig{DefaultTTL: time.Hour})
	le := w.Issue(m, "creds/ci", w.Root(), nil).Lease
	var atCall []lease.Time
	w.Fake.Observe(func(c fake.Call) { atCall = append(atCall, w.Lease(le.ID).ExpireTime) })
	old := le.ExpireTime

	w.Clock.Advance(30 * time.Minute)
	raised, _, err := w.Lessor.Renew(context.Background(), replica.Progress{}, "", le.ID, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	lowered, _, err := w.Lessor.Renew(context.Background(), replica.Progress{}, "", le.ID, 10*time.Minute)
	if err != nil {
		t.Fatal(err)
	}

	switch {
	case len(atCall) != 2:
		t.Errorf("the lease's end at the calls: %v, want two calls", atCall)
	case atCall[0] != old:
		t.Errorf("the lease's end at the first call = %s, want the old one, %s", atCall[0], old)
	case atCall[1] != lowered.ExpireTime:
		t.Errorf("the lease's end at the second call = %s, want the lowered one, %s", atCall[1], lowered.ExpireTime)
	}

	calls := w.Fake.Calls(fake.Renew)
	if len(calls) != 2 {
		t.Fatalf("got calls %+v, want two", calls)
	}
	if calls[0].Generation != uint64(raised.Generation) {
		t.Fatalf("generation of the first call = %d, want %d", calls[0].Generation, raised.Generation)
	}
	if calls[1].Generation != uint64(lowered.Generation) {
		t.Fatalf("generation of the second call = %d, want %d", calls[1].Generation, lowered.Generation)
	}
	if calls[0].Fence != le.Fence {
		t.Errorf("fence of the first call = %d, want %d", calls[0].Fence, le.Fence)
	}
	if calls[1].Fence <= le.Fence || calls[1].Fence >= lowered.Fence {
		t.Errorf("fence of the second call = %d, want one between %d and %d", calls[1].Fence, le.Fence, lowered.Fence)
	}
	if want := lowered.ExpireTime.Std().Add(5 * time.Second); !calls[1].ExpireTime.Equal(want) {
		t.Errorf("the target's limit: got %s, want 5s after the lease's end = %s", calls[1].ExpireTime, want)
	}
}

func TestS11_AClockThatIsBehindEndsNoCredentialEarly(t *testing.T) {
	w := lessortest.New(t)
	w.Clock.Skew(-time.Hour)
	le := w.Issue(w.Enable("db", "fake", lease.MountConfig{DefaultTTL: time.Minute}), "creds/ci", w.Root(), nil).Lease
	if got, want := w.Fake.Until(le.ExternalName()), le.ExpireTime.Std().Add(5*time.Second); !got.Equal(want) {
		t.Errorf("the target's limit: got %s, want 5s after the lease's end = %s", got, want)
	}
}

// TestTargetsEndWhatTheyMadeAfterTheLease checks that a target's own expiry is a few seconds after the lease's end, so that
// a target whose clock is ahead does not end a credential early.
func TestTargetsEndWhatTheyMadeAfterTheLease(t *testing.T) {
	const slack = 5 * time.Second
	w := lessortest.New(t)
	m := w.Enable("db", "fake", lease.MountConfig{})
	le := w.Issue(m, "creds/a", w.Root(), nil).Lease
	if got, want := w.Fake.Until(le.ExternalName()), le.ExpireTime.Std().Add(slack); !got.Equal(want) {
		t.Errorf("after the issue the target's limit is %s, want %s", got, want)
	}
	w.Clock.Advance(time.Minute)
	le, _, err := w.Lessor.Renew(t.Context(), replica.Progress{}, "", le.ID, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	if got, want := w.Fake.Until(le.ExternalName()), le.ExpireTime.Std().Add(slack); !got.Equal(want) {
		t.Errorf("after the renewal the target's limit is %s, want %s", got, want)
	}
}

func TestRenewTargetMayShorten(t *testing.T) {
	tests := []struct {
		name                 string
		increment, took, end time.Duration
	}{
		{"when it is raised", 2 * time.Hour, 0, 90 * time.Minute},
		{"when it is lowered", 100 * time.Minute, 0, 90 * time.Minute},
		{"counted from the call", 2 * time.Hour, time.Minute, 89 * time.Minute},
	}

	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			w := lessortest.New(t)
			m := w.Enable("db", "fake", lease.MountConfig{DefaultTTL: 110 * time.Minute})
			id := w.Issue(m, "creds/ci", w.Root(), nil).Lease.ID
			w.Fake.LimitTTL(90 * time.Minute)
			w.Fake.Observe(func(fake.Call) { w.Clock.Advance(tt.took) })

			le, _, err := w.Lessor.Renew(context.Background(), replica.Progress{}, "", id, tt.increment)
			if err != nil {
				t.Fatal(err)
			}
			if got := le.Remaining(w.Clock.Now()); got != tt.end {
				t.Errorf("got %s, want %s", got, tt.end)
			}
		})
	}
}

func TestRenewRefusedByTheTargetIsFinal(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("db", "fake", lease.MountConfig{DefaultTTL: time.Hour})
	le := w.Issue(m, "creds/ci", w.Root(), nil).Lease
	w.Fake.Inject(fake.Fault{Action: fake.Renew, Err: fmt.Errorf("gone: %w", backend.ErrRefused)})

	_, _, err := w.Lessor.Renew(context.Background(), replica.Progress{}, "", le.ID, 0)
	lessortest.WantError(t, err, lease.Invalid, "lease is not renewable")
	after := w.Lease(le.ID)
	if after.Renewable {
		t.Error("the lease is still renewable")
	}
	if after.ExpireTime != le.ExpireTime {
		t.Errorf("end = %s, want the old one, %s", after.ExpireTime, le.ExpireTime)
	}
	if after.Status != lease.Active {
		t.Errorf("status = %s, want active", after.Status)
	}

	w.Fake.Heal()
	_, _, err = w.Lessor.Renew(context.Background(), replica.Progress{}, "", le.ID, 0)
	lessortest.WantError(t, err, lease.Invalid, "lease is not renewable")
}

func TestRenewRefusedWhileShortening(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("db", "fake", lease.MountConfig{DefaultTTL: time.Hour})
	id := w.Issue(m, "creds/ci", w.Root(), nil).Lease.ID
	w.Fake.Inject(fake.Fault{Action: fake.Renew, Err: backend.ErrRefused})

	le, _, err := w.Lessor.Renew(context.Background(), replica.Progress{}, "", id, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	if le.Renewable {
		t.Error("the lease is still renewable")
	}
	if le.Remaining(w.Clock.Now()) != time.Minute {
		t.Errorf("time left = %s, want a minute", le.Remaining(w.Clock.Now()))
	}
}

func TestRenewFailingTarget(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("db", "fake", lease.MountConfig{DefaultTTL: time.Hour})
	le := w.Issue(m, "creds/ci", w.Root(), nil).Lease
	w.Fake.Inject(fake.Fault{Action: fake.Renew})

	_, _, err := w.Lessor.Renew(context.Background(), replica.Progress{}, "", le.ID, 2*time.Hour)
	lessortest.WantError(t, err, lease.Invalid, "failed to renew entry: resp: (*logical.Response)(nil) err: fake: target is down")
	after := w.Lease(le.ID)
	if after.Generation != 0 {
		t.Errorf("generation after the failure = %d, want 0", after.Generation)
	}
	if after.ExpireTime != le.ExpireTime {
		t.Errorf("end after the failure = %s, want the old one, %s", after.ExpireTime, le.ExpireTime)
	}

	// A lease that is shorter than its target's expiry is fine.
	if le, _, err := w.Lessor.Renew(context.Background(), replica.Progress{}, "", le.ID, time.Minute); err != nil ||
		le.Remaining(w.Clock.Now()) != time.Minute {
		t.Errorf("shortening: got %+v, %v; want a minute", le, err)
	}
}

func TestS3_RenewThatComesTooLateIsRefusedByTheLog(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("db", "fake", lease.MountConfig{DefaultTTL: time.Minute})
	id := w.Issue(m, "creds/ci", w.Root(), nil).Lease.ID
	w.Fake.Observe(func(c fake.Call) {
		if c.Action == fake.Renew {
			w.Clock.Advance(time.Minute)
		}
	})
	_, _, err := w.Lessor.Renew(context.Background(), replica.Progress{}, "", id, time.Hour)
	lessortest.WantError(t, err, lease.Invalid, "lease expired")
	w.Settle()
	checkNoOrphans(t, w)
}

// TestRenewOfALeaseThatIsRevokedMeanwhile checks that the response speaks of the lease, not of a target that no longer has the
// credential or refuses the outdated call.
func TestRenewOfALeaseThatIsRevokedMeanwhile(t *testing.T) {
	for _, refusal := range []error{errors.New("409 Conflict"), backend.ErrRefused} {
		w := lessortest.New(t)
		m := w.Enable("db", "fake", lease.MountConfig{DefaultTTL: time.Hour})
		id := w.Issue(m, "creds/ci", w.Root(), nil).Lease.ID
		w.Fake.Inject(fake.Fault{Action: fake.Renew, Err: refusal})
		w.Fake.Observe(func(c fake.Call) {
			if c.Action != fake.Renew {
				return
			}
			if _, err := w.RevokeLease(context.Background(), "", id, false); err != nil {
				t.Error(err)
			}
		})
		_, _, err := w.Lessor.Renew(context.Background(), replica.Progress{}, "", id, time.Hour)
		lessortest.WantError(t, err, lease.Invalid, "lease expired")
	}
}

func TestRenewUnknownOutcome(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("locks", "lease", lease.MountConfig{})
	id := w.Issue(m, "x", w.Root(), nil).Lease.ID
	w.Proposer.FailOn(&command.Renew{}, lessortest.LoseAfter)
	_, _, err := w.Lessor.Renew(context.Background(), replica.Progress{}, "", id, time.Minute)
	lessortest.WantError(t, err, lease.Uncertain, "may have happened")
}

// TestRenewOneAtATime checks that renewals of one lease reach its target one at a time, so that the target's expiry matches
// the last log entry.
func TestRenewOneAtATime(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("db", "fake", lease.MountConfig{DefaultTTL: time.Hour})
	id := w.Issue(m, "creds/ci", w.Root(), nil).Lease.ID

	var wait sync.WaitGroup
	for i := range 50 {
		wait.Go(func() {
			if _, _, err := w.Lessor.Renew(context.Background(), replica.Progress{}, "", id, time.Duration(i+1)*time.Minute); err != nil {
				t.Error(err)
			}
		})
	}
	wait.Wait()

	if peak := w.Fake.Peak(""); peak != 1 {
		t.Errorf("got %d calls to the target at once, want 1", peak)
	}
	le := w.Lease(id)
	if until, want := w.Fake.Until(le.ExternalName()), le.ExpireTime.Std().Add(5*time.Second); !until.Equal(want) {
		t.Errorf("the target's limit is %s, want the lease's end + 5s = %s", until, want)
	}
}

func TestRenewWaitsNoLongerThanItsCaller(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("db", "fake", lease.MountConfig{DefaultTTL: time.Hour})
	id := w.Issue(m, "creds/ci", w.Root(), nil).Lease.ID

	release := w.Fake.Hang(fake.Renew)
	first := make(chan error, 1)
	go func() {
		_, _, err := w.Lessor.Renew(lessortest.Patient(t), replica.Progress{}, "", id, 0)
		first <- err
	}()
	if err := w.Fake.Wait(lessortest.Patient(t), func([]fake.Call) bool { return w.Fake.Running("") == 1 }); err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	_, _, err := w.Lessor.Renew(ctx, replica.Progress{}, "", id, 0)
	lessortest.WantError(t, err, lease.Unavailable, "canceled")

	release()
	if err := <-first; err != nil {
		t.Error(err)
	}
}
