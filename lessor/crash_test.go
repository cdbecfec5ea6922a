package lessor_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/replica"
)

// checkNoOrphans checks that every credential at the target belongs to an active lease.
func checkNoOrphans(t *testing.T, w *lessortest.World) {
	t.Helper()
	var owned []string
	w.State.Read(func(v *fsm.View) {
		v.Ascend("", "", func(le *lease.Lease) bool {
			if le.Kind == lease.Target && v.EffectiveStatus(le, w.Clock.Now()) == lease.Active {
				owned = append(owned, le.ExternalName())
			}
			return true
		})
	})
	slices.Sort(owned)
	if living := w.Fake.Living(); !slices.Equal(living, owned) {
		t.Errorf("living at the target: %v, in active leases: %v", living, owned)
	}
}

// TestS12_IssueCrashAtEachStep kills the leader at each durable step of an issue, with the command committed or not, and
// with the leader aware of it or not, while the target fails in every possible way. Whatever the caller was told, the
// target must finally hold exactly the credentials of active leases.
func TestS12_IssueCrashAtEachStep(t *testing.T) {
	stages := map[string]*fake.Fault{
		"target works": nil, "target fails": {}, "target does half": {Stage: fake.Half}, "target loses the answer": {Stage: fake.After},
	}
	outcomes := map[string]lessortest.Outcome{
		"refused": lessortest.Refuse, "lost before": lessortest.LoseBefore, "lost after": lessortest.LoseAfter,
		"committed": lessortest.Commit,
	}

	for stage, fault := range stages {
		for outcome, f := range outcomes {
			for step := range 3 { // Reserve, then Activate or Revoke, then Revoke
				for _, key := range []string{"", "k1"} {
					t.Run(fmt.Sprintf("%s/%s/step %d/key %q", stage, outcome, step, key), func(t *testing.T) {
						crashIssue(t, fault, step, f, key)
					})
				}
			}
		}
	}
}

func crashIssue(t *testing.T, fault *fake.Fault, step int, outcome lessortest.Outcome, key string) {
	w := lessortest.New(t)
	m := w.Enable("db", "fake", lease.MountConfig{})
	if fault != nil {
		f := *fault
		f.Action = fake.Create
		w.Fake.Inject(f)
	}
	r := w.Request(m, backend.Read, "creds/ci")
	r.IdempotencyKey = key
	w.Proposer.CrashAt(step, outcome)
	got, err := w.Lessor.Issue(context.Background(), r)
	if err != nil && got != nil {
		t.Errorf("got an answer beside the error %v", err)
	}

	w.Fake.Heal()
	w.Proposer.Elect()
	w.Clock.Advance(lessor.DefaultIntentDeadline)
	w.Settle()
	checkNoOrphans(t, w)
	if err == nil {
		if le := w.Lease(got.Lease.ID); le == nil || le.Status != lease.Active {
			t.Errorf("an acknowledged lease is %+v, want it active", le)
		}
	}
	if err != nil && key == "" && outcome != lessortest.LoseAfter && len(w.Fake.Living()) != 0 {
		t.Errorf("nobody was told of %v", w.Fake.Living())
	}
}

// TestRenewCrashAtEachStep does the same for a renewal. The target's limit must never be earlier than the lease's end.
func TestRenewCrashAtEachStep(t *testing.T) {
	for _, outcome := range []lessortest.Outcome{lessortest.Refuse, lessortest.LoseBefore, lessortest.LoseAfter} {
		for _, to := range []int{60, 600} {
			for step := range 2 {
				t.Run(fmt.Sprintf("outcome %d/to %d s/step %d", outcome, to, step), func(t *testing.T) {
					w := lessortest.New(t)
					m := w.Enable("db", "fake", lease.MountConfig{DefaultTTL: seconds(300)})
					le := w.Issue(m, "creds/ci", w.Root(), nil).Lease
					w.Fake.Observe(func(fake.Call) { checkLimit(t, w, le.ID) })

					w.Proposer.CrashAt(step, outcome)
					_, _, err := w.Lessor.Renew(context.Background(), replica.Progress{}, "", le.ID, seconds(to))
					if step == 0 && err == nil {
						t.Error("got success from a proposer that failed")
					}

					w.Proposer.Elect()
					checkLimit(t, w, le.ID)
				})
			}
		}
	}
}

func checkLimit(t *testing.T, w *lessortest.World, id string) {
	t.Helper()
	le := w.Lease(id)
	if until := w.Fake.Until(le.ExternalName()); until.Before(le.ExpireTime.Std()) {
		t.Errorf("the target's limit %s is before the lease's end %s", until, le.ExpireTime)
	}
}
