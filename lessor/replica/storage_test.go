package replica_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/replica"
)

const storageLimit = 1 << 20

// slowLog commits each command after a second. Like a real log, it also does so if the proposer has stopped waiting.
type slowLog struct {
	*lessortest.Proposer
	commits sync.WaitGroup
}

func (l *slowLog) Propose(ctx context.Context, cmd fsm.Command) (fsm.Result, error) {
	applied := make(chan fsm.Result, 1)
	l.commits.Go(func() {
		time.Sleep(time.Second)
		res, _ := l.Proposer.Propose(context.Background(), cmd)
		applied <- res
	})

	select {
	case res := <-applied:
		return res, res.Failure()
	case <-ctx.Done():
		return fsm.Result{}, lease.Errorf(lease.Uncertain, "it may have happened")
	}
}

// limitedWorld has a storage quota for the root namespace, and a slow log.
type limitedWorld struct {
	*lessortest.World
	log     *slowLog
	replica *replica.Replica
	mount   *lease.Mount
	keys    atomic.Int64
}

func newLimitedWorld(t *testing.T) *limitedWorld {
	w := &limitedWorld{World: lessortest.New(t)}
	w.log = &slowLog{Proposer: w.Proposer}
	w.replica = &replica.Replica{State: w.State, Proposer: w.log, Now: w.Clock.Now}
	w.mount = w.Enable("db/", "fake", lease.MountConfig{})
	if err := w.Quotas.LimitStorage(t.Context(), fsm.RootTenant, storageLimit); err != nil {
		t.Fatal(err)
	}
	return w
}

// entry returns a command that stores a new value of a size.
func (w *limitedWorld) entry(size int) fsm.Command {
	return &command.PutEntry{MountId: w.mount.ID, Key: fmt.Sprint(w.keys.Add(1)), Value: make([]byte, size)}
}

// wantFull checks that the stored bytes are just below the limit and extra, once the log has committed everything.
func (w *limitedWorld) wantFull(t *testing.T, extra int64) {
	t.Helper()
	w.log.commits.Wait()
	if got := w.State.TenantStorages()[0].Total(); got > storageLimit+extra || got < storageLimit*9/10 {
		t.Errorf("%d bytes are stored, want nearly %d and at most %d more", got, storageLimit, extra)
	}
}

func TestConcurrentWritesStayWithinAStorageQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newLimitedWorld(t)
		var writers sync.WaitGroup
		for range 100 {
			writers.Go(func() { w.replica.Propose(t.Context(), w.entry(50<<10)) })
			writers.Go(func() { w.replica.ProposeAll(t.Context(), []fsm.Command{w.entry(50 << 10), w.entry(50 << 10)}) })
		}
		writers.Wait()
		w.wantFull(t, 0)
	})
}

func TestWritersThatLeaveEarlyStayWithinAStorageQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newLimitedWorld(t)
		for range 100 {
			ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			w.replica.Propose(ctx, w.entry(50<<10))
			cancel()
		}
		w.wantFull(t, 0)

		// Their bytes count twice only for a moment.
		w.Clock.Advance(time.Minute)
		if _, err := w.replica.Propose(t.Context(), w.entry(10)); err != nil {
			t.Errorf("a value that fits: %v", err)
		}
	})
}

// The intents of all these leases fit, and only their targets' responses do not.
func TestLargeCredentialsStayWithinTheReserveOfAStorageQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newLimitedWorld(t)
		var activations []fsm.Command
		for i := range 100 {
			grant := &command.Grant{Id: fmt.Sprint("db/creds/app/", i), MountId: w.mount.ID, Path: "db/creds/app", Owner: w.Root().Hash}
			intent := &command.Reserve{Grant: grant, ExternalName: fmt.Sprint(i), Deadline: int64(time.Hour)}
			if _, err := w.replica.Propose(t.Context(), intent); err != nil {
				t.Fatal(err)
			}
			activations = append(activations, &command.Activate{Id: grant.Id, Internal: make([]byte, 64<<10)})
		}

		w.replica.ProposeAll(t.Context(), activations)
		w.wantFull(t, 128<<10)
	})
}
