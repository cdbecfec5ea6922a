package cluster

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// After its start, raft waits one to two heartbeat time-outs for a leader. If all nodes have just started there is none to wait for,
// and the voters can tell each other so. Then they end that wait, one after the other. What follows is an ordinary election: it
// begins with a pre-vote, which nobody grants who has a leader.

const (
	firstTurnShare = 4                     // each voter has this share of the heartbeat time-out for its election
	firstPause     = 20 * time.Millisecond // between two looks at the other voters
)

// firstElection starts the election after a start of all nodes.
type firstElection struct {
	*peers
	admission *admission
	status    *memberStatus
	founding  bool          // the node had no state when it was opened
	heartbeat time.Duration // the heartbeat time-out
	log       *slog.Logger
}

func newFirstElection(n *Node) *firstElection {
	return &firstElection{peers: n.peers, admission: n.admission, status: n.status, founding: n.bootstrap.fresh,
		heartbeat: n.cfg.HeartbeatTimeout, log: n.log}
}

// run ends when this node has stood for election, or there is no need to.
func (e *firstElection) run(ctx context.Context) {
	select {
	case <-e.admission.judged:
	case <-ctx.Done():
		return
	}
	for ; e.waits() && ctx.Err() == nil; sleep(ctx, firstPause) {
		self, member := e.server(e.self)
		if !member && e.founding {
			continue
		}
		if !member || self.Suffrage != raft.Voter || !e.admission.votes() {
			return
		}
		others := e.otherVoters()
		reports := e.ask(ctx, others)
		if slices.ContainsFunc(reports, func(r memberReport) bool { return r.Contact >= 0 && r.Contact < e.heartbeat }) {
			return // it has a leader, or has just voted for one
		}
		turn, ready := firstTurn(e.self, e.raft.LastIndex(), reports)
		// A new cluster waits for all, since its first leader needs them to agree on the feature level.
		if ready <= (len(others)+1)/2 || e.founding && ready <= len(others) {
			continue
		}
		if sleep(ctx, time.Duration(turn)*e.heartbeat/firstTurnShare) && e.waits() {
			if err := e.endWait(); err != nil {
				e.log.Warn("could not start an election", "err", err)
			}
		}
		return
	}
}

// waits reports whether raft is still in its first wait for a leader.
func (e *firstElection) waits() bool {
	return e.raft.State() == raft.Follower && e.raft.LastContact().IsZero()
}

// ask returns the reports of the voters that answer within a turn.
func (e *firstElection) ask(ctx context.Context, voters []raft.Server) []memberReport {
	ctx, cancel := cancelAfter(ctx, e.heartbeat/firstTurnShare)
	defer cancel()
	return e.status.askEach(ctx, voters)
}

// firstTurn returns how many voters stand before this one, and how many may vote, including it. Longer logs come first, since
// shorter ones get fewer votes. Voters that may not vote yet have a turn too, so that all compute the same order.
func firstTurn(self string, lastIndex uint64, others []memberReport) (turn, ready int) {
	ready = 1
	for _, r := range others {
		if r.LastIndex > lastIndex || r.LastIndex == lastIndex && r.ID < self {
			turn++
		}
		if r.Health != nil && r.Health.Votes {
			ready++
		}
	}
	return turn, ready
}

// endWait makes raft check at once whether it has heard from a leader, as it does whenever its heartbeat time-out is lowered.
func (e *firstElection) endWait() error {
	usual := e.raft.ReloadableConfig()
	longer := usual
	longer.HeartbeatTimeout++
	longer.ElectionTimeout++
	if err := e.raft.ReloadConfig(longer); err != nil {
		return err
	}
	return e.raft.ReloadConfig(usual)
}
