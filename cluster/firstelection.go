package cluster

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/internal/sleep"
)

// firstPause is the time between two looks at the other voters while too few of them are up.
const firstPause = 20 * time.Millisecond

// firstElection detects that all nodes have just started. After its start, raft waits one to two heartbeat time-outs for a leader.
// If there is none to wait for, the voters can tell each other so.
type firstElection struct {
	*elections
	admission *admission
	status    *memberStatus
	founding  bool // the node had no state when it was opened
}

// run ends when this node has stood for election, or there is no need to.
func (f *firstElection) run(ctx context.Context) {
	select {
	case <-f.admission.judged:
	case <-ctx.Done():
		return
	}
	for ctx.Err() == nil && f.waits() && f.founding && !f.isMember(f.self) {
		sleep.For(ctx, firstPause)
	}
	// A new cluster waits for all, since its first leader needs them to agree on the feature level.
	r := reason{ask: f.ask, limit: f.heartbeat / turnsPerTimeout, unanimous: f.founding, holds: f.waits}
	for ctx.Err() == nil && f.waits() && f.isVoter() && f.admission.votes() {
		turnEnds := time.Now().Add(f.heartbeat / turnsPerTimeout)
		switch _, outcome := f.elect(ctx, r); outcome {
		case tooFewAgree:
			sleep.For(ctx, firstPause)
		case notNow:
			sleep.For(ctx, time.Until(turnEnds))
			r.turn++
		default:
			return
		}
	}
}

// waits reports whether raft is still in its first wait for a leader.
func (f *firstElection) waits() bool {
	return f.raft.State() == raft.Follower && f.raft.LastContact().IsZero()
}

// ask asks whether a voter may vote. One that may not yet has a turn too, so that all find the same order. A vote that it has just
// given counts as contact with a leader.
func (f *firstElection) ask(ctx context.Context, voter raft.Server) (opinion, bool) {
	r, err := f.status.ask(ctx, voter, nil)
	votes := r.Health != nil && r.Health.Votes
	return opinion{lastIndex: r.LastIndex, agrees: votes, hasLeader: r.hasLeader(f.heartbeat)}, err == nil
}
