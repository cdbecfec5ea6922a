package expiration_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/expiration"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// slowDestroyer is a batchDestroyer whose calls take as long as a test says. Its fields are set before a leader begins.
type slowDestroyer struct {
	*batchDestroyer
	attemptTime time.Duration // how long an attempt waits before it does anything
	hangsAt     string        // lock-outs hang for the leases with this prefix, unless it is empty
	destroying  atomic.Int32  // the batches that are destroying now
}

// withSlowDestroyer gives the mount a/ no leases. Each batch that destroys succeeds after batchTime.
func (r *rig) withSlowDestroyer(conf lease.MountConfig, batchTime time.Duration) *slowDestroyer {
	d := &slowDestroyer{batchDestroyer: r.withBatchDestroyer(0, conf)}
	d.refuses = func(ctx context.Context) (bool, error) { return false, waitOrEnd(ctx, batchTime) }
	return d
}

func waitOrEnd(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (d *slowDestroyer) use(c *expiration.Config) {
	c.Backends = backend.NewRegistry(d.r.backend.With(d))
}

func (d *slowDestroyer) Destroy(ctx context.Context, one *backend.Destruction) error {
	if err := waitOrEnd(ctx, d.attemptTime); err != nil {
		return err
	}
	return d.batchDestroyer.Destroy(ctx, one)
}

func (d *slowDestroyer) LockOut(ctx context.Context, batch []*backend.Destruction) (int, error) {
	if d.hangsAt != "" && strings.HasPrefix(batch[0].LeaseID, d.hangsAt) {
		<-ctx.Done()
		return 0, ctx.Err()
	}
	return d.batchDestroyer.LockOut(ctx, batch)
}

func (d *slowDestroyer) DestroyBatch(ctx context.Context, batch []*backend.Destruction) (int, error) {
	d.destroying.Add(1)
	defer d.destroying.Add(-1)
	if _, err := d.batchDestroyer.DestroyBatch(ctx, batch); err != nil {
		return 0, err
	}
	return len(batch), nil
}

// revokeNew issues n leases at a connection of a mount in the root namespace, and revokes them with one command.
func (d *slowDestroyer) revokeNew(mount, connection, role string, n int) (ids []string) {
	for i := range n {
		intent := reserve(id(mount+"/"+connection+"/"+role, i), time.Hour)
		intent.Grant.Connection = connection
		d.r.must(intent, &command.Activate{Id: intent.Grant.Id})
		ids = append(ids, intent.Grant.Id)
	}
	d.r.must(&command.Revoke{Ids: ids, Cause: "revoked"})
	return ids
}

func (d *slowDestroyer) wantLockedOutAfter(wait time.Duration, ids []string) {
	d.r.t.Helper()
	begun, alive := time.Now(), len(ids)
	for ; alive > 0 && time.Since(begun) < time.Minute; time.Sleep(10 * time.Millisecond) {
		d.locked(func() {
			alive = 0
			for _, id := range ids {
				if d.dead[id].IsZero() {
					alive++
				}
			}
		})
	}
	if took := time.Since(begun); took > wait {
		d.r.t.Errorf("the last of %d credentials worked for %s, want at most %s", len(ids), took, wait)
	}
}

func TestBatchesThatDestroyInTwoTenantsLeaveRoomForLockOuts(t *testing.T) {
	bubble(t, func(r *rig) {
		d := r.withSlowDestroyer(lease.MountConfig{}, 4*time.Second)
		loud := r.loudMounts(expiration.MaxBatches/2, "fake", lease.MountConfig{})
		r.lead(2, d.use)

		for i := range expiration.MaxBatches / 2 {
			d.revokeNew("a", fmt.Sprint("c", i), "creds", 300)
		}
		time.Sleep(500 * time.Millisecond)
		for _, m := range loud {
			r.fill(m, 400, 100*time.Millisecond)
		}
		time.Sleep(time.Second)
		t.Logf("%d batches are destroying", d.destroying.Load())

		d.wantLockedOutAfter(500*time.Millisecond, d.revokeNew("b", "x", "creds", 1000))
	})
}

func TestAMountHasOneBatchThatDestroys(t *testing.T) {
	bubble(t, func(r *rig) {
		d := r.withSlowDestroyer(lease.MountConfig{RevokeConcurrency: 32}, 4*time.Second)
		d.hangsAt = "a/hangs/"
		r.lead(2, d.use)

		for i := range expiration.MaxBatches - 1 {
			d.revokeNew("a", fmt.Sprint("c", i), "creds", 300)
		}
		time.Sleep(time.Second)
		d.revokeNew("a", "hangs", "creds", 300)
		time.Sleep(200 * time.Millisecond)
		if got := d.destroying.Load(); got != 1 {
			t.Errorf("one mount has %d batches that destroy, want 1", got)
		}

		d.wantLockedOutAfter(500*time.Millisecond, d.revokeNew("b", "x", "creds", 1000))
	})
}

// The connection y has lock-outs to make all the time, but after each it has to let an attempt go first.
func TestNoBatchDestroysWhileAnotherConnectionAwaitsItsLockOuts(t *testing.T) {
	bubble(t, func(r *rig) {
		d := r.withSlowDestroyer(lease.MountConfig{RevokeConcurrency: 1}, 4*time.Second)
		var ids []string
		for i := range 3 {
			d.revokeNew("a", "x", fmt.Sprint("creds", i), 1000)
		}
		for i := range 8 {
			ids = append(ids, d.revokeNew("a", "y", fmt.Sprint("creds", i), 1000)...)
		}
		r.lead(2, d.use)
		d.wantLockedOutAfter(2*time.Second, ids)
	})
}

// After a small lock-out the next one waits for a tick. That is no reason to give the only slot to a batch that destroys.
func TestNoBatchDestroysInThePauseBetweenLockOuts(t *testing.T) {
	bubble(t, func(r *rig) {
		d := r.withSlowDestroyer(lease.MountConfig{RevokeConcurrency: 1}, 4*time.Second)
		quick := quickCalls{d}
		d.revokeNew("a", "x", "first", 100)
		r.lead(2, func(c *expiration.Config) { c.Backends = backend.NewRegistry(r.backend.With(quick)) })
		time.Sleep(time.Millisecond)
		d.wantLockedOutAfter(time.Second, d.revokeNew("a", "x", "second", 1000))
	})
}

// quickCalls has attempts that take 5 ms, so that a lock-out and an attempt fit into one tick.
type quickCalls struct{ *slowDestroyer }

func (quickCalls) Destroy(ctx context.Context, _ *backend.Destruction) error {
	return waitOrEnd(ctx, 5*time.Millisecond)
}

// The leases in a batch that destroys still wait, so they belong to the backlog that makes a lock-out worthwhile.
func TestABatchThatDestroysDoesNotHideTheBacklog(t *testing.T) {
	for _, destroys := range []bool{false, true} {
		t.Run(fmt.Sprint(destroys), func(t *testing.T) {
			bubble(t, func(r *rig) {
				d := r.withSlowDestroyer(lease.MountConfig{}, 4500*time.Millisecond)
				d.attemptTime = time.Second
				d.revokeNew("a", "x", "first", 1000)
				r.lead(2, func(c *expiration.Config) {
					d.use(c)
					if !destroys {
						c.Backends = backend.NewRegistry(r.backend.With(onlyLocksOut{d, d}))
					}
				})
				time.Sleep(2500 * time.Millisecond)
				d.wantLockedOutAfter(1500*time.Millisecond, d.revokeNew("a", "x", "second", 60))
			})
		})
	}
}

// onlyLocksOut hides DestroyBatch.
type onlyLocksOut struct {
	backend.Target
	backend.Disabler
}

// afterCommit calls then between the commit of a command and its response.
type afterCommit struct {
	expiration.Proposer
	then func(fsm.Command)
}

func (p afterCommit) Propose(ctx context.Context, cmd fsm.Command) (fsm.Result, error) {
	res, err := p.Proposer.Propose(ctx, cmd)
	p.then(cmd)
	return res, err
}

// The obstacle follows the batch's claim in the log, and is in the state before the call to the target begins.
func TestNoBatchBeginsToDestroyAfterAnObstacle(t *testing.T) {
	const n = 300
	for name, obstacle := range map[string]func(job uint64) fsm.Command{
		"a freeze": func(uint64) fsm.Command { return &command.FreezeMount{Id: "a", Reason: "test"} },
		"a pause":  func(job uint64) fsm.Command { return &command.PaceJob{Job: job, Paused: true} },
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(r *rig) {
				d := r.withBatchDestroyer(n, lease.MountConfig{})
				job := r.must(revokeAll(false))[0].Job.ID
				r.must(&command.Sweep{Epoch: 1, Job: job, Limit: 2 * n})

				var claims atomic.Int32
				r.lead(2, func(c *expiration.Config) {
					d.use(c)
					c.Proposer = afterCommit{c.Proposer, func(cmd fsm.Command) {
						if _, ok := cmd.(*command.ClaimLockOut); ok && claims.Add(1) == 2 {
							r.apply(obstacle(job))
						}
					}}
				})
				time.Sleep(2 * time.Second)

				d.locked(func() {
					if len(d.destroyed) > 0 {
						t.Errorf("%d credentials were destroyed by a call that began after %s, want none", len(d.destroyed), name)
					}
				})
			})
		})
	}
}
