package lessor_test

import (
	"context"
	"testing"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/lessor/core"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/tokens"
)

// releasingProposer releases the hold between the effect of a command and its response.
type releasingProposer struct{ *lessortest.Proposer }

func (p releasingProposer) Propose(ctx context.Context, cmd fsm.Command) (fsm.Result, error) {
	res, err := p.Proposer.Propose(ctx, cmd)
	if err == nil {
		_, err = p.Proposer.Propose(ctx, &command.ReleaseHold{})
	}
	return res, err
}

func TestAnExtensionSucceedsIfTheHoldIsReleasedBeforeTheResponse(t *testing.T) {
	w := lessortest.New(t)
	w.NewToken(w.Root(), tokens.Request{TTL: time.Hour})
	w.RestoreElsewhere(t, false)
	w.Clock.Advance(time.Minute)
	c := core.New(core.Config{
		State: w.State, Proposer: releasingProposer{w.Proposer}, Now: w.Clock.Now, Wall: w.Clock.Wall, SealKey: w.SealKey,
	})
	if got, err := c.Lessor.ExtendLeases(t.Context(), ""); got != 1 || err != nil {
		t.Errorf("got %d extended leases and the error %v, want 1 and none", got, err)
	}
}

func TestAnExtensionTakesAsManyStepsAsItNeeds(t *testing.T) {
	const leases = 2500 // more than one step visits
	w := lessortest.New(t)
	for range leases {
		w.NewToken(w.Root(), tokens.Request{TTL: time.Hour})
	}
	w.RestoreElsewhere(t, false)
	w.Clock.Advance(time.Minute)
	if got, err := w.Lessor.ExtendLeases(t.Context(), ""); got != leases || err != nil {
		t.Errorf("got %d extended leases and the error %v, want %d and none", got, err, leases)
	}
}
