package lessor_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/core"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/replica"
)

// slowLog takes a second to put a command into the log.
type slowLog struct{ replica.Proposer }

func (p slowLog) Propose(ctx context.Context, cmd fsm.Command) (fsm.Result, error) {
	time.Sleep(time.Second)
	return p.Proposer.Propose(ctx, cmd)
}

func TestANewRateDoesNotUndoAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := lessortest.New(t)
		w.Issue(w.Enable("db", "fake", lease.MountConfig{}), "creds/r", w.Root(), nil)
		revoked, err := w.Lessor.RevokePrefix(t.Context(), "", "db/", lessor.PrefixOptions{})
		if err != nil {
			t.Fatal(err)
		}
		slow := core.New(core.Config{
			State: w.State, Proposer: slowLog{w.Proposer}, Now: w.Clock.Now, Wall: w.Clock.Wall, Backends: w.Backends, SealKey: w.SealKey,
		})

		// The rate is changed while the pause is on its way into the log.
		paused := make(chan error, 1)
		go func() {
			_, err := slow.Lessor.PaceJob(t.Context(), "", revoked.Job, lessor.Pace{Paused: new(true)})
			paused <- err
		}()
		time.Sleep(time.Second / 2)
		job, err := slow.Lessor.PaceJob(t.Context(), "", revoked.Job, lessor.Pace{Rate: new(5)})

		switch {
		case err != nil:
			t.Errorf("changing the rate: %v", err)
		case !job.Paused:
			t.Errorf("the job %+v is not paused", job)
		case job.Rate != 5:
			t.Errorf("rate = %d, want 5", job.Rate)
		}
		if err := <-paused; err != nil {
			t.Error(err)
		}
	})
}
