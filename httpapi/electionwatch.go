package httpapi

import (
	"context"
	"sync/atomic"
	"time"
)

const (
	// electionFactor is by how much longer a request waits for a leader while a majority could elect one. An election by raft's own
	// timeouts, with a split vote, takes longer than the usual wait.
	electionFactor = 3
	majorityPoll   = 400 * time.Millisecond // between two questions to the voters, and before the first
	majorityAge    = 3 * majorityPoll       // for how long their responses count
)

// electionWatch knows how long a request should wait for a leader. It is safe for concurrent use.
type electionWatch struct {
	node forwardingNode
	now  func() time.Time
	hold time.Duration // without a majority (L14)

	majorityAt atomic.Pointer[time.Time] // when a majority last responded while there was no leader; nil: never
}

// limit returns how long a request may have waited for a leader by now.
func (w *electionWatch) limit() time.Duration {
	if at := w.majorityAt.Load(); at != nil && w.now().Sub(*at) < majorityAge {
		return electionFactor * w.hold
	}
	return w.hold
}

// run asks the voters whenever there is no leader, until ctx ends.
func (w *electionWatch) run(ctx context.Context) {
	for {
		changed := w.node.LeaderChanged()
		if !w.leaderless() {
			select {
			case <-changed:
				continue
			case <-ctx.Done():
				return
			}
		}
		select {
		case <-time.After(majorityPoll):
		case <-ctx.Done():
			return
		}
		if w.leaderless() && w.node.MajorityResponds(ctx) {
			w.majorityAt.Store(new(w.now()))
		}
	}
}

func (w *electionWatch) leaderless() bool {
	leader := w.node.LeaderID()
	return leader == "" || w.node.IsSilent(leader)
}
