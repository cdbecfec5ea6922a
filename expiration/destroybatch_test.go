package expiration_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/expiration"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// batchDestroyer is a disabler that can also destroy in batches. The disabler's lock guards its counts.
type batchDestroyer struct {
	*disabler
	unmarked string                                  // the ID of a lease that is not batchable
	refuses  func(ctx context.Context) (bool, error) // whether a batch destroys nothing; may be nil

	batches     int
	destroyed   map[string]int // how many batches had a lease
	deadAtFirst int            // how many credentials had stopped working when the first batch began
}

func (r *rig) withBatchDestroyer(n int, conf lease.MountConfig) *batchDestroyer {
	return &batchDestroyer{disabler: r.withDisabler(n, conf), destroyed: map[string]int{}}
}

func (d *batchDestroyer) use(c *expiration.Config) {
	c.Backends = backend.NewRegistry(d.r.backend.With(d))
}

func (d *batchDestroyer) LockOut(ctx context.Context, batch []*backend.Destruction) (int, error) {
	for _, one := range batch {
		one.Batchable = one.LeaseID != d.unmarked
	}
	return d.disabler.LockOut(ctx, batch)
}

func (d *batchDestroyer) DestroyBatch(ctx context.Context, batch []*backend.Destruction) (int, error) {
	defer d.enter(batch...)()
	d.locked(func() {
		if d.batches == 0 {
			d.deadAtFirst = len(d.dead)
		}
		d.batches++
		for _, one := range batch {
			d.destroyed[one.LeaseID]++
		}
	})

	if d.refuses != nil {
		_, err := d.refuses(ctx)
		return 0, err
	}
	time.Sleep(callTime)
	return len(batch), nil
}

func (d *batchDestroyer) batchCount() (n int) {
	d.locked(func() { n = d.batches })
	return n
}

func TestBatchesDestroyOnceAllAreLockedOut(t *testing.T) {
	const n = 2*expiration.MaxBatch + 300
	bubble(t, func(r *rig) {
		d := r.withBatchDestroyer(n, lease.MountConfig{})
		d.unmarked = id("a/creds", 999)
		r.must(&command.FreezeMount{Id: "a", Reason: "test", Duration: int64(time.Second)}, revokeAll(false))
		r.lead(2, d.use)
		r.waitEmpty("a", 10*time.Second)

		if d.deadAtFirst != n {
			t.Errorf("%d credentials were disabled before the first batch that destroys, want %d", d.deadAtFirst, n)
		}
		if want := n - 3*lease.DefaultRevokeConcurrency; len(d.destroyed) < want {
			t.Errorf("%d credentials were destroyed in batches, want at least %d", len(d.destroyed), want)
		}
		for id, batches := range d.destroyed {
			if batches != 1 || id == d.unmarked {
				t.Errorf("%s was in %d batches", id, batches)
			}
		}
		if len(d.attempts) != n {
			t.Errorf("%d leases had an attempt, want %d", len(d.attempts), n)
		}
		if d.most > lease.DefaultRevokeConcurrency {
			t.Errorf("%d calls ran at once, want at most %d", d.most, lease.DefaultRevokeConcurrency)
		}
		if !strings.Contains(r.logs(), "credentials destroyed in a batch") {
			t.Error("no batch was logged")
		}
	})
}

// TestNoBatchDestroysPastAnObstacle: the obstacle arises during the lock-out.
func TestNoBatchDestroysPastAnObstacle(t *testing.T) {
	const n = 300
	for name, obstruct := range map[string]func(r *rig, job uint64){
		"a freeze":     func(r *rig, _ uint64) { r.must(&command.FreezeMount{Id: "a", Reason: "test"}) },
		"a pause":      func(r *rig, job uint64) { r.must(&command.PaceJob{Job: job, Paused: true}) },
		"a hold":       func(r *rig, _ uint64) { r.restore(r.snapshot(r.state)) },
		"a job's rate": func(r *rig, job uint64) { r.must(&command.PaceJob{Job: job, Rate: 1}) },
		"a mount's rate": func(r *rig, _ uint64) {
			r.must(&command.TuneMount{Id: "a", Config: &command.MountConfig{RevokeRate: 100}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(r *rig) {
				d := r.withBatchDestroyer(n, lease.MountConfig{})
				job := r.must(revokeAll(false))[0].Job.ID
				r.must(&command.Sweep{Epoch: 1, Job: job, Limit: 2 * n})
				r.lead(2, d.use)
				d.wantDeadAfter(callTime/2, n)

				obstruct(r, job)
				time.Sleep(2 * time.Second)

				if got := d.batchCount(); got != 0 {
					t.Errorf("%d batches destroyed credentials, want none", got)
				}
			})
		})
	}
}

func TestABatchThatFailsToDestroyLeavesAllToTheAttempts(t *testing.T) {
	for _, name := range []string{"it fails", "it panics", "it hangs"} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(r *rig) {
				d := r.withBatchDestroyer(expiration.MaxBatch+300, lease.MountConfig{})
				d.refuses = batchFailures[name]
				r.must(&command.FreezeMount{Id: "a", Reason: "test", Duration: int64(time.Second)}, revokeAll(false))
				r.lead(2, d.use)
				r.waitEmpty("a", 11*time.Second)

				if got := d.batchCount(); got != 1 {
					t.Errorf("%d batches were tried, want 1", got)
				}
				if _, failures := proposed[*command.Fail](r); len(failures) > 0 {
					t.Errorf("got the failures %v, want none", failures)
				}
			})
		})
	}
}

// Ending access is more urgent than cleaning up. A batch that destroys can take seconds where a lock-out does not: it waits for durable
// commits, for replicas and for clients that are logging in.
func TestALockOutDoesNotWaitForABatchThatDestroys(t *testing.T) {
	const first = 5000
	for _, second := range []int{5, 1000} {
		bubble(t, func(r *rig) {
			d := r.withBatchDestroyer(first, lease.MountConfig{})
			d.refuses = batchFailures["it hangs"]
			for i := range second {
				r.target(id("a/later", i), time.Minute)
			}
			revoke := func(prefix string) {
				r.must(&command.OpenJob{Selector: &command.Selector{Kind: uint32(lease.SelectPrefix), Value: prefix}, Cause: "revoked"})
			}
			r.lead(2, d.use)

			revoke("a/creds")
			d.wantDeadAfter(time.Second, first)
			if got := d.batchCount(); got != 1 {
				t.Fatalf("%d batches have begun to destroy, want 1", got)
			}

			revoke("a/later")
			d.wantDeadAfter(time.Second, first+second)
			r.waitEmpty("a", 2*time.Minute)
		})
	}
}
