package lessor_test

import (
	"context"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/fake"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor"
	"github.com/leasehold/leasehold/lessor/core"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// TestS8_WhatIsRevokedInTheMakingIsDestroyed checks that a credential does not remain if its intent ends while the target
// creates it, whatever ended the intent and however often. The target cannot detect late calls.
func TestS8_WhatIsRevokedInTheMakingIsDestroyed(t *testing.T) {
	type world struct {
		*lessortest.World
		mount *lease.Mount
		owner *lease.Token
	}
	prefix := func(force bool) func(w world) fsm.Command {
		return func(world) fsm.Command {
			return &command.OpenJob{Selector: &command.Selector{Kind: uint32(lease.SelectPrefix), Value: "db/creds"},
				Cause: "revoke-prefix", Force: force}
		}
	}

	for name, revoke := range map[string]func(w world) fsm.Command{
		"prefix": prefix(false),
		"force":  prefix(true),
		"mount":  func(w world) fsm.Command { return &command.DisableMount{Id: w.mount.ID} },
		"token":  func(w world) fsm.Command { return &command.RevokeToken{Hash: w.owner.Hash, Cause: "token-revoked"} },
	} {
		for _, creator := range []string{"lives", "dies"} {
			t.Run(name+"/creator "+creator, func(t *testing.T) {
				w := world{World: lessortest.New(t)}
				w.mount = w.Enable("db", "fake", lease.MountConfig{})
				w.owner = w.NewToken(w.Root(), tokens.Request{}).Token
				w.Fake.IgnoreFences()

				release := w.Fake.Hang(fake.Create)
				done := make(chan error, 1)
				r := w.Request(w.mount, backend.Read, "creds/ci")
				r.Token = w.owner
				go func() {
					_, err := w.Lessor.Issue(context.Background(), r)
					done <- err
				}()
				if err := w.Fake.Wait(lessortest.Patient(t), func(c []fake.Call) bool { return len(c) == 1 }); err != nil {
					t.Fatal(err)
				}

				for range 2 {
					if _, err := w.Proposer.Propose(context.Background(), revoke(w)); err != nil {
						t.Fatal(err)
					}
					w.Settle()
				}

				if creator == "dies" {
					w.Proposer.Fault(func(fsm.Command) lessortest.Outcome { return lessortest.Refuse })
				}
				release()
				if err := <-done; err == nil {
					t.Error("got a credential that was revoked")
				}

				if creator == "dies" {
					w.Proposer.Elect()
					w.Clock.Advance(lessor.DefaultIntentDeadline)
				}
				w.Settle()
				w.WantNoneLiving(t)
			})
		}
	}
}

// slow is a proposer after whose Reserve the node is suspended for a while.
type slow struct {
	*lessortest.World
	pause time.Duration
}

func (s slow) Propose(ctx context.Context, cmd fsm.Command) (fsm.Result, error) {
	res, err := s.Proposer.Propose(ctx, cmd)
	if _, ok := cmd.(*command.Reserve); ok {
		s.Clock.Advance(s.pause)
	}
	return res, err
}

// TestS12_ANodeThatStoodStillMakesNothing covers a node that resumes after the next leader has already destroyed the result
// of its intent.
func TestS12_ANodeThatStoodStillMakesNothing(t *testing.T) {
	w := lessortest.New(t)
	m := w.Enable("db", "fake", lease.MountConfig{})
	l := core.New(core.Config{State: w.State, Proposer: slow{w, lessor.DefaultIntentDeadline}, Now: w.Clock.Now, Wall: w.Clock.Wall,
		Backends: w.Backends, SealKey: w.SealKey})
	_, err := l.Lessor.Issue(context.Background(), w.Request(m, backend.Read, "creds/ci"))
	lessortest.WantError(t, err, lease.Unavailable, "delayed")
	if calls := w.Fake.Calls(fake.Create); len(calls) > 0 {
		t.Errorf("%d calls to the target after the intent's deadline", len(calls))
	}
}

// TestS12_AFailedRepeatLeavesNothing covers a secret that is created again while its lease is revoked, and whose response
// is lost.
func TestS12_AFailedRepeatLeavesNothing(t *testing.T) {
	w := lessortest.New(t)
	w.Fake.IgnoreFences()
	m := w.Enable("db", "fake", lease.MountConfig{})
	first, err := w.Lessor.Issue(context.Background(), keyed(w, m, "creds/ci", nil))
	if err != nil {
		t.Fatal(err)
	}

	w.Fake.Inject(fake.Fault{Action: fake.Create, Stage: fake.After})
	w.Fake.Observe(func(c fake.Call) {
		if c.Action != fake.Create {
			return
		}
		if _, err := w.RevokeLease(context.Background(), "", first.Lease.ID, false); err != nil {
			t.Error(err)
		}
		w.Settle()
	})

	_, err = w.Lessor.Issue(context.Background(), keyed(w, m, "creds/ci", nil))
	lessortest.WantError(t, err, lease.Upstream, "")
	w.WantNoneLiving(t)
}
