package lessor_test

import (
	"context"
	"encoding/json"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/engines"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/replica"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// keyed returns a request with an idempotency key.
func keyed(w *lessortest.World, m *lease.Mount, path string, params map[string]any) engines.Request {
	r := w.Request(m, backend.Write, path)
	r.Params, r.IdempotencyKey = params, "k1"
	return r
}

func TestS20_RepeatPlain(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("locks", "lease", lease.MountConfig{})
	ctx := context.Background()
	params := map[string]any{"ttl": json.Number("60"), "data": map[string]any{"a": "b"}}
	first, err := w.Lessor.Issue(ctx, keyed(w, m, "x", params))
	if err != nil {
		t.Fatal(err)
	}

	w.Clock.Advance(seconds(10))
	again, err := w.Lessor.Issue(ctx, keyed(w, m, "x", params))
	switch {
	case err != nil:
		t.Errorf("repeat: %v", err)
	case again.Lease.ID != first.Lease.ID:
		t.Errorf("repeat: lease = %s, want %s", again.Lease.ID, first.Lease.ID)
	case again.Data["a"] != "b":
		t.Errorf("repeat: data = %v, want a=b", again.Data)
	case again.Duration != seconds(50):
		t.Errorf("repeat: time left = %s, want 50s", again.Duration)
	}

	_, err = w.Lessor.Issue(ctx, keyed(w, m, "x", map[string]any{"ttl": json.Number("61")}))
	lessortest.WantError(t, err, lease.Conflict, "used for another request")
	_, err = w.Lessor.Issue(ctx, keyed(w, m, "y", params))
	lessortest.WantError(t, err, lease.Conflict, "used for another request")
}

func TestIdempotencyKeyIsScoped(t *testing.T) {
	w := lessortest.New(t)
	m, n := w.Enable("a", "lease", lease.MountConfig{}), w.Enable("b", "lease", lease.MountConfig{})
	first, err := w.Lessor.Issue(context.Background(), keyed(w, m, "x", nil))
	if err != nil {
		t.Fatal(err)
	}
	other := keyed(w, n, "x", nil)
	if got, err := w.Lessor.Issue(context.Background(), other); err != nil || got.Lease.ID == first.Lease.ID {
		t.Errorf("another mount: got %+v, %v; want a new lease", got, err)
	}
	stranger := keyed(w, m, "x", nil)
	stranger.Token = w.NewToken(w.Root(), tokens.Request{}).Token
	if got, err := w.Lessor.Issue(context.Background(), stranger); err != nil || got.Lease.ID == first.Lease.ID {
		t.Errorf("another token: got %+v, %v; want a new lease", got, err)
	}
}

func TestS20_RepeatTargetMakesTheSecretAnew(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("db", "fake", lease.MountConfig{DefaultTTL: time.Hour})
	ctx := context.Background()
	first, err := w.Lessor.Issue(ctx, keyed(w, m, "creds/ci", nil))
	if err != nil {
		t.Fatal(err)
	}

	w.Clock.Advance(time.Minute)
	again, err := w.Lessor.Issue(ctx, keyed(w, m, "creds/ci", nil))
	if err != nil {
		t.Fatalf("repeat: %v", err)
	}
	if again.Lease.ID != first.Lease.ID {
		t.Fatalf("repeat: lease = %s, want %s", again.Lease.ID, first.Lease.ID)
	}
	if again.Duration != 59*time.Minute {
		t.Fatalf("repeat: time left = %s, want 59m", again.Duration)
	}
	if again.Data["password"] == first.Data["password"] {
		t.Errorf("repeat: password = %v as before, want a new one", again.Data["password"])
	}
	if again.Data["username"] != first.Data["username"] {
		t.Errorf("repeat: username = %v, want %v as before", again.Data["username"], first.Data["username"])
	}
	if living := w.Fake.Living(); len(living) != 1 {
		t.Errorf("living: %v, want one", living)
	}

	if _, _, err := w.Lessor.Renew(ctx, replica.Progress{}, "", first.Lease.ID, 0); err != nil {
		t.Fatal(err)
	}
	calls := len(w.Fake.Calls(fake.Create))
	_, err = w.Lessor.Issue(ctx, keyed(w, m, "creds/ci", nil))
	lessortest.WantError(t, err, lease.Conflict, first.Lease.ID)
	lessortest.WantError(t, err, lease.Conflict, "renewed since")
	if now := len(w.Fake.Calls(fake.Create)); now != calls {
		t.Errorf("got %d calls to create after a renewal", now-calls)
	}
}

// TestS20_RepeatCarriesOnAnOpenIntent covers a first request whose leader crashed: the intent is in the log, and the repeat
// completes it.
func TestS20_RepeatCarriesOnAnOpenIntent(t *testing.T) {
	for step := range 2 {
		w := lessortest.New(t)
		m := w.Enable("db", "fake", lease.MountConfig{})
		w.Proposer.CrashAt(step, lessortest.LoseAfter)
		if _, err := w.Lessor.Issue(context.Background(), keyed(w, m, "creds/ci", nil)); err == nil {
			t.Fatal("got success, want an unknown outcome")
		}
		w.Proposer.Elect()
		got, err := w.Lessor.Issue(context.Background(), keyed(w, m, "creds/ci", nil))
		if err != nil {
			t.Fatalf("step %d: the retry: %v", step, err)
		}

		w.Clock.Advance(lessor.DefaultIntentDeadline)
		w.Settle()
		checkNoOrphans(t, w)
		if living := w.Fake.Living(); len(living) != 1 || got.Data["username"] != living[0] {
			t.Errorf("step %d: living = %v, want only the user of %v", step, living, got.Data)
		}
	}
}

func TestRepeatOfWhatEnded(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("db", "fake", lease.MountConfig{})
	ctx := context.Background()
	first, err := w.Lessor.Issue(ctx, keyed(w, m, "creds/ci", nil))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.RevokeLease(ctx, "", first.Lease.ID, false); err != nil {
		t.Fatal(err)
	}
	_, err = w.Lessor.Issue(ctx, keyed(w, m, "creds/ci", nil))
	lessortest.WantError(t, err, lease.Conflict, "ended")
	w.Settle()
	w.WantNoneLiving(t)
}

func TestRepeatOfAnIntentThatIsBeingGivenUp(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("db", "fake", lease.MountConfig{})
	w.Proposer.CrashAt(0, lessortest.LoseAfter)
	_, err := w.Lessor.Issue(context.Background(), keyed(w, m, "creds/ci", nil))
	lessortest.WantError(t, err, lease.Uncertain, "may have happened")
	w.Proposer.Elect()
	w.Clock.Advance(lessor.DefaultIntentDeadline - time.Second)
	_, err = w.Lessor.Issue(context.Background(), keyed(w, m, "creds/ci", nil))
	lessortest.WantError(t, err, lease.Unavailable, "is being rolled back")
	if calls := w.Fake.Calls(""); len(calls) != 0 {
		t.Errorf("got calls %v, want none", calls)
	}
}

// TestRepeatOvertakenByARevocation revokes and destroys the lease while a repeat creates its credential again. The new
// credential must not remain.
func TestRepeatOvertakenByARevocation(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("db", "fake", lease.MountConfig{})
	ctx := context.Background()
	first, err := w.Lessor.Issue(ctx, keyed(w, m, "creds/ci", nil))
	if err != nil {
		t.Fatal(err)
	}

	w.Backends.Add(w.Fake.With(fenceless{w.Fake}))
	w.Fake.Observe(func(c fake.Call) {
		if c.Action != fake.Create {
			return
		}
		if _, err := w.RevokeLease(ctx, "", first.Lease.ID, false); err != nil {
			t.Error(err)
		}
		w.Settle()
	})

	_, err = w.Lessor.Issue(ctx, keyed(w, m, "creds/ci", nil))
	lessortest.WantError(t, err, lease.Conflict, "has ended")
	if made := w.Fake.Calls(fake.Create); len(made) != 2 {
		t.Errorf("got %d calls to create, want 2", len(made))
	}
	w.WantNoneLiving(t)
}

// fenceless is a target that does not support fencing indexes, like a database.
type fenceless struct{ *fake.Backend }

func (f fenceless) Create(ctx context.Context, in *backend.Intent) (*backend.Created, error) {
	unfenced := *in
	unfenced.Fence = 1 << 40
	return f.Backend.Create(ctx, &unfenced)
}

func (f fenceless) Destroy(ctx context.Context, d *backend.Destruction) error {
	unfenced := *d
	unfenced.Fence = 1 << 40
	return f.Backend.Destroy(ctx, &unfenced)
}

func TestRepeatFailureLeavesTheLeaseAlone(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("db", "fake", lease.MountConfig{})
	ctx := context.Background()
	first, err := w.Lessor.Issue(ctx, keyed(w, m, "creds/ci", nil))
	if err != nil {
		t.Fatal(err)
	}

	w.Fake.Inject(fake.Fault{Action: fake.Create, Times: 1})
	_, err = w.Lessor.Issue(ctx, keyed(w, m, "creds/ci", nil))
	lessortest.WantError(t, err, lease.Upstream, "target is down")
	w.Settle()
	if le := w.Lease(first.Lease.ID); le == nil || le.Status != lease.Active {
		t.Errorf("the lease is %+v, want active", le)
	}

	w.Proposer.FailOn(&command.Complete{}, lessortest.Refuse)
	if _, err := w.Lessor.Issue(ctx, keyed(w, m, "creds/ci", nil)); err == nil {
		t.Error("got success although nobody can tell whether the lease still lives")
	}
}

// TestRepeatComesAfterTheFirstCall checks that a repeat waits for the first request while that is still waiting for the target.
func TestRepeatComesAfterTheFirstCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := lessortest.New(t)
		m := w.Enable("db", "fake", lease.MountConfig{})

		release := w.Fake.Hang(fake.Create)
		ids := make(chan string, 2)
		for range 2 {
			go func() {
				got, err := w.Lessor.Issue(t.Context(), keyed(w, m, "creds/ci", nil))
				if err != nil {
					t.Error(err)
					ids <- ""
					return
				}
				ids <- got.Lease.ID
			}()
			synctest.Wait()
		}

		if n := w.Fake.Running(""); n != 1 {
			t.Errorf("got %d calls to the target at once, want 1", n)
		}

		release()
		if a, b := <-ids, <-ids; a != b {
			t.Errorf("got leases %s and %s, want one", a, b)
		}
	})
}

func TestS20_ConcurrentRepeatsMakeOneLease(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("db", "fake", lease.MountConfig{})

	var wait sync.WaitGroup
	ids := make(chan string, 20)
	for range 20 {
		wait.Go(func() {
			got, err := w.Lessor.Issue(context.Background(), keyed(w, m, "creds/ci", nil))
			if err != nil {
				t.Error(err)
				return
			}
			ids <- got.Lease.ID
		})
	}
	wait.Wait()
	close(ids)

	seen := make(map[string]bool)
	for id := range ids {
		seen[id] = true
	}
	if len(seen) != 1 {
		t.Errorf("got leases %v, want one", seen)
	}
	if len(w.Fake.Living()) != 1 {
		t.Errorf("living: %v, want one", w.Fake.Living())
	}
}

// A lease is revoked and claimed while its repeat is at the target. If the claim's call were refused as outdated, the leader would
// conclude that its history went back.
func TestARepeatDoesNotOutdateTheClaimOfItsLease(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("db", "fake", lease.MountConfig{})
	ctx := context.Background()
	propose := w.Proposer.Propose
	r := keyed(w, m, "creds/ci", nil)
	first, err := w.Lessor.Issue(ctx, r)
	if err != nil {
		t.Fatal(err)
	}
	id := first.Lease.ID
	var claim uint64
	w.Fake.Observe(func(c fake.Call) {
		if c.Action != fake.Create {
			return
		}
		if _, err := propose(ctx, &command.Revoke{Ids: []string{id}, Cause: "revoked"}); err != nil {
			t.Error(err)
		}
		res, err := propose(ctx, &command.Claim{Epoch: w.Proposer.Term(), Ids: []string{id}, Timeout: int64(time.Minute)})
		if err != nil || len(res.Leases) != 1 {
			t.Fatalf("claim: got %v, %v; want one lease", res.Leases, err)
		}
		claim = res.Leases[0].Ending.Claim
	})
	if _, err = w.Lessor.Issue(ctx, r); lease.CodeOf(err) != lease.Conflict {
		t.Fatalf("the repeat: got %v, want a conflict", err)
	}

	// The revoker's call arrives now.
	internal, err := w.Barrier.OpenInternal(w.Lease(id))
	if err != nil {
		t.Fatal(err)
	}
	err = w.Fake.Destroy(ctx, &backend.Destruction{
		LeaseID: id, ExternalName: first.Lease.ExternalName(), Mount: m, Fence: lease.Fence(claim), Attempt: 1, Internal: internal,
	})
	if err != nil {
		t.Errorf("the call of the claim: %v", err)
	}
}
