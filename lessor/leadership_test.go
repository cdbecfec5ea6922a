package lessor_test

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/core"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/replica"
)

// leader is a node that knows when its leadership ends.
type leader struct {
	*node
	leadership context.Context
}

func (l *leader) Leadership() context.Context { return l.leadership }

func TestS24_IssuancesAndRenewalsEndWithTheLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := lessortest.New(t)
		m := w.Enable("db", "fake", lease.MountConfig{})
		id := w.Issue(m, "creds/a", w.Root(), nil).Lease.ID
		leadership, end := context.WithCancel(t.Context())
		n := &leader{&node{w: w}, leadership}
		l := core.New(core.Config{
			State: w.State, Proposer: n, Now: w.Clock.Now, Wall: w.Clock.Wall, Backends: w.Backends, SealKey: w.SealKey,
		}).Lessor
		defer w.Fake.Hang(fake.Create)()
		defer w.Fake.Hang(fake.Renew)()
		failed := make(chan error, 2)
		renew := func() {
			_, _, err := l.Renew(t.Context(), replica.Progress{}, "", id, 0)
			failed <- err
		}
		go renew()
		go func() {
			_, err := l.Issue(t.Context(), w.Request(m, backend.Read, "creds/a"))
			failed <- err
		}()
		synctest.Wait()

		n.away.Store(true)
		end()
		synctest.Wait()
		if running := w.Fake.Running(""); running != 0 {
			t.Fatalf("%d calls to the target go on", running)
		}
		for range 2 {
			lessortest.WantError(t, <-failed, lease.Unavailable, "leader")
		}
		renew()
		if calls := len(w.Fake.Calls(fake.Renew)); calls != 1 {
			t.Errorf("the target has got %d renewals, want none after the end of the leadership", calls)
		}
	})
}
