package expiration_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/expiration"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/testonly/testsize"
)

// In these tests the tenant "loud/" does its worst, and the root namespace is the quiet tenant. Its mount "z/" sorts after all others.

// commitTime is how long a proposal takes where the number of commands matters.
const commitTime = 5 * time.Millisecond

// loudMounts enables n mounts, each in a namespace of its own below "loud/". The UUID and the path of each begin with "loud".
func (r *rig) loudMounts(n int, kind string, conf lease.MountConfig) (mounts []*command.EnableMount) {
	r.t.Helper()
	r.namespace("loud", "loud/")

	for i := range n {
		name := fmt.Sprintf("loud%04d", i)
		r.namespace(name, "loud/"+name+"/")

		m := mount(name, name+"/", kind)
		m.Namespace = name
		m.Config = fsm.ConfigRecord(conf)
		r.must(m)
		mounts = append(mounts, m)
	}
	return mounts
}

func (r *rig) namespace(id, path string) {
	r.t.Helper()
	tokens := mount("token-"+id, "auth/token/", "token")
	tokens.Namespace = id
	r.must(&command.CreateNamespace{Namespace: &command.PutNamespace{Id: id, Path: path}, TokenMount: tokens})
}

func (r *rig) quietMount(kind string) *command.EnableMount {
	r.t.Helper()
	m := mount("z", "z/", kind)
	r.must(m)
	return m
}

// fill issues n leases at a mount.
func (r *rig) fill(m *command.EnableMount, n int, ttl time.Duration) {
	r.t.Helper()
	for i := range n {
		leaseID := id(m.Path+"creds", i)
		if m.Namespace != "" {
			leaseID += "." + m.Namespace
		}

		intent := reserve(leaseID, ttl)
		intent.Grant.Namespace = m.Namespace
		if m.Type == "lease" {
			r.must(&command.Issue{Grant: intent.Grant})
		} else {
			r.must(intent, &command.Activate{Id: leaseID})
		}
	}
}

func (r *rig) openJob(namespace, prefix string) {
	r.t.Helper()
	r.must(&command.OpenJob{Selector: &command.Selector{Kind: uint32(lease.SelectPrefix), Namespace: namespace, Value: prefix}})
}

// wantQuietEmptyAfter lets time pass, and fails if the quiet mount still has leases.
func (r *rig) wantQuietEmptyAfter(wait time.Duration) {
	r.t.Helper()
	time.Sleep(wait)
	if left := r.counts("z").Total(); left > 0 {
		r.t.Errorf("%d leases of the quiet tenant are left after %s, want none", left, wait)
	}
}

// loudHangs is a target at which the calls for the loud tenant hang, and the others take callTime.
type loudHangs struct{ backend.Target }

func (loudHangs) Destroy(ctx context.Context, d *backend.Destruction) error {
	if strings.HasPrefix(d.LeaseID, "loud") {
		<-ctx.Done()
		return ctx.Err()
	}
	time.Sleep(callTime)
	return nil
}

func (h loudHangs) LockOut(ctx context.Context, batch []*backend.Destruction) (int, error) {
	if err := h.Destroy(ctx, batch[0]); err != nil {
		return 0, err
	}
	return len(batch), nil
}

func (r *rig) leadWhileLoudHangs() {
	r.lead(2, func(c *expiration.Config) { c.Backends = backend.NewRegistry(r.backend.With(loudHangs{r.backend})) })
}

func TestHangingTargetsOfOneTenantLeaveAnotherItsFullSpeed(t *testing.T) {
	// The smaller number of mounts leaves some calls free, and the larger one takes all.
	for _, mounts := range []int{300, 1200} {
		t.Run(fmt.Sprint(mounts), func(t *testing.T) {
			bubble(t, func(r *rig) {
				for _, m := range r.loudMounts(mounts, "fake", lease.MountConfig{}) {
					r.fill(m, 4, time.Second)
				}
				r.fill(r.quietMount("fake"), 3*lease.DefaultRevokeConcurrency, 5*time.Second)

				r.leadWhileLoudHangs()
				r.wantQuietEmptyAfter(5*time.Second + 4*callTime)
			})
		})
	}
}

func TestATenantThatIsAloneGetsAllCallsAndNoMore(t *testing.T) {
	bubble(t, func(r *rig) {
		for _, m := range r.loudMounts(1200, "fake", lease.MountConfig{}) {
			r.fill(m, 1, time.Second)
		}

		r.leadWhileLoudHangs()
		time.Sleep(5 * time.Second)

		claimed := 0
		_, claims := proposed[*command.Claim](r)
		for _, c := range claims {
			claimed += len(c.Ids)
		}
		if want := expiration.DefaultWorkers + expiration.MaxSlow; claimed != want {
			t.Errorf("%d calls hang, want %d", claimed, want)
		}
	})
}

func TestBusyMountsOfOneTenantLeaveAnotherItsWorkers(t *testing.T) {
	bubble(t, func(r *rig) {
		for _, m := range r.loudMounts(200, "fake", lease.MountConfig{}) {
			r.fill(m, 8, time.Second)
		}
		r.fill(r.quietMount("fake"), 3*lease.DefaultRevokeConcurrency, time.Second+callTime/2)

		r.leadWith(func(string) error {
			time.Sleep(callTime)
			return nil
		})
		r.wantQuietEmptyAfter(time.Second + 5*callTime)
	})
}

func TestHangingBatchesOfOneTenantDelayNoLockOutOfAnother(t *testing.T) {
	bubble(t, func(r *rig) {
		for _, m := range r.loudMounts(2*expiration.MaxBatches, "fake", lease.MountConfig{RevokeConcurrency: 2}) {
			r.fill(m, 20, time.Second)
		}
		r.fill(r.quietMount("fake"), 200, 2*time.Second)

		r.leadWhileLoudHangs()
		time.Sleep(2*time.Second + 2*callTime)

		if want := `msg="credentials locked out" mount=z/ namespace="" disabled=200`; !strings.Contains(r.logs(), want) {
			t.Errorf("the log lacks %q", want)
		}
		if _, batches := proposed[*command.ClaimLockOut](r); len(batches) != expiration.MaxBatches+1 {
			t.Errorf("%d batches have begun, want %d of the loud tenant and one of the quiet one", len(batches), expiration.MaxBatches)
		}
	})
}

func TestAMassExpiryOfOneTenantLeavesAnotherHalfOfEachCommand(t *testing.T) {
	bubble(t, func(r *rig) {
		for _, m := range r.loudMounts(testsize.Pick(300, 1000), "lease", lease.MountConfig{}) {
			r.fill(m, 20, time.Second)
		}
		r.fill(r.quietMount("lease"), expiration.MaxExpire, time.Second)

		// The due index is sorted before the leader begins, so that only the Expire commands count.
		time.Sleep(time.Second)
		for range 30 {
			r.must(&command.Tick{})
		}

		r.latency = commitTime
		r.lead(2, nil)
		r.wantQuietEmptyAfter(3 * commitTime)
	})
}

func TestJobsOfOneTenantLeaveAnotherHalfOfTheSweeps(t *testing.T) {
	bubble(t, func(r *rig) {
		// There are more jobs than the leader looks at for one plan.
		for _, m := range r.loudMounts(100, "lease", lease.MountConfig{}) {
			r.fill(m, 25, time.Hour)
			for i := range 25 {
				r.openJob(m.Namespace, id(m.Path+"creds", i)+"."+m.Namespace)
			}
		}
		r.fill(r.quietMount("lease"), 2*fsm.MaxSweep, time.Hour)
		r.openJob("", "z")

		r.latency = commitTime
		r.lead(2, nil)
		r.wantQuietEmptyAfter(8 * commitTime)

		time.Sleep(time.Second)
		r.state.Read(func(v *fsm.View) {
			if open := v.OpenJobs(1); len(open) > 0 {
				t.Errorf("job %d is still open, want all finished", open[0].ID)
			}
		})
	})
}

func TestRecoveriesOfOneTenantDelayNoRecoveryOfAnother(t *testing.T) {
	bubble(t, func(r *rig) {
		// Each mount is recorded as down, and has a lease for the probe and one that waits for its retry.
		for _, m := range append(r.loudMounts(100, "fake", lease.MountConfig{}), r.quietMount("fake")) {
			r.fill(m, 2, time.Hour)
			r.failFirstAndRevokeSecond(m)
			r.must(&command.SetMountHealth{Epoch: 1, Id: m.Id, Error: "down"})
		}

		r.latency = commitTime
		r.leadWith(func(string) error { return nil })
		r.wantQuietEmptyAfter(10 * commitTime)
		if down := r.mount("z").Down; down != nil {
			t.Errorf("the quiet mount is still recorded as down: %+v", down)
		}
	})
}

// failFirstAndRevokeSecond revokes the two leases of a mount. The first has had an attempt, and waits for minutes for the next.
func (r *rig) failFirstAndRevokeSecond(m *command.EnableMount) {
	r.t.Helper()
	suffix := strings.TrimSuffix("."+m.Namespace, ".")
	ids := []string{id(m.Path+"creds", 0) + suffix, id(m.Path+"creds", 1) + suffix}
	r.must(&command.Revoke{Namespace: m.Namespace, Ids: ids, Cause: string(lease.CauseExpired)})

	claimed := r.must(&command.Claim{Epoch: 1, Ids: ids[:1], Timeout: int64(time.Minute)})[0].Leases[0]
	r.must(&command.Fail{Id: claimed.ID, Claim: claimed.Ending.Claim, RetryAfter: int64(5 * time.Minute)})
}
