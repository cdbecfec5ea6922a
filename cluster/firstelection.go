package cluster

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/internal/sleep"
)

// firstPause is the time between two checks of the other voters while too few of them are up.
const firstPause = 20 * time.Millisecond

// firstElection shortens the time without a leader after all nodes have started. After its start, raft waits one to two heartbeat
// timeouts for a leader. If there is none to wait for, the voters can tell each other so, and hold the election at once.
type firstElection struct {
	*elections
	admission *admission
	status    *memberStatus
	founding  bool // the node had no state when it was opened
}

// run starts the first election once enough voters are up. It returns when this node has stood for election, or there is no need to.
func (f *firstElection) run(ctx context.Context) {
	// The node may not vote, even for itself, before it knows whether its disk was set back.
	select {
	case <-f.admission.judged:
	case <-ctx.Done():
		return
	}

	// A node without state knows no voters until its cluster is bootstrapped.
	for ctx.Err() == nil && f.inFirstWait() && f.founding && !f.isMember(f.self) {
		sleep.For(ctx, firstPause)
	}

	// In a new cluster, this early election waits for all voters, since the first leader needs them to agree on the feature level.
	turnLength := f.heartbeat / turnsPerTimeout
	r := reason{ask: f.ask, limit: turnLength, unanimous: f.founding, holds: f.inFirstWait}

	for ctx.Err() == nil && f.mayStand() {
		turnEnds := time.Now().Add(turnLength)
		_, result := f.elect(ctx, r)

		switch result {
		case tooFewAgree:
			sleep.For(ctx, firstPause)
		case notNow:
			// It is another voter's turn. If that one does not get elected, the next one in the order stands.
			sleep.For(ctx, time.Until(turnEnds))
			r.turn++
		default:
			return
		}
	}
}

// inFirstWait reports whether raft is still in its first wait for a leader.
func (f *firstElection) inFirstWait() bool {
	return f.raft.State() == raft.Follower && f.raft.LastContact().IsZero()
}

// mayStand reports whether this node could be the candidate of the first election.
func (f *firstElection) mayStand() bool {
	return f.inFirstWait() && f.isVoter() && f.admission.votes()
}

// ask asks a voter for its opinion. It agrees to an election if it may vote. A voter that may not vote yet still gets a turn as the
// candidate, so that all nodes find the same order. A vote that it has just given counts as contact with a leader.
func (f *firstElection) ask(ctx context.Context, voter raft.Server) (opinion, bool) {
	report, err := f.status.ask(ctx, voter, nil)
	return opinion{lastIndex: report.LastIndex, agrees: report.Health.Votes, hasLeader: report.hasLeader(f.heartbeat)}, err == nil
}
