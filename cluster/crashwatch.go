package cluster

import (
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/peer"
)

// heartbeatShare says after which part of the heartbeat time-out a leader counts as silent: a fifth. Raft pauses at most that long between
// two heartbeats, and a fifth is less than a turn. So the first candidate already finds the leader silent, even if raft was still busy with
// earlier messages of the leader.
const heartbeatShare = 5

// earlyDialShare says after which part of the heartbeat time-out the leader's port is first dialled: a twentieth. A container's address is
// often gone by the first turn, and a dial then fails without being refused.
const earlyDialShare = 20

// crashWatch detects a leader whose process has ended (decision 0015). The kernel then closes its connections and refuses new ones,
// long before missing heartbeats would be noticed. A leader that is frozen or cut off refuses nothing: that case is silenceWatch's.
type crashWatch struct {
	*elections
	port *peer.Port
}

// run checks the leader each time a raft connection has ended. The other voters notice the same end at the same time, so all count
// the same turns without asking each other.
func (w *crashWatch) run(ctx context.Context) {
	var (
		suspect peer.Addr        // the leader at the time when the last connection ended
		turn    int              // the number of turns since then
		turns   <-chan time.Time // ticks once for each turn; nil while there is no suspect
		early   <-chan time.Time // fires when the early dial is due
		refused bool             // the suspect refused the early dial
	)
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.port.Raft().Hangups():
			// The connection need not have been the leader's. Whether its process has ended is checked in the turns.
			suspect, turn, turns = w.leaderAddr(), 0, time.Tick(w.heartbeat/turnsPerTimeout)
			early, refused = time.After(w.heartbeat/earlyDialShare), false
		case <-early:
			// The result is kept for the turns. The dial is made only if nothing has come from the leader for half of the wait.
			refused = w.follows(suspect) && w.silentFor(w.heartbeat/earlyDialShare/2) && w.refuses(ctx, suspect)
		case <-turns:
			done := !w.follows(suspect) || w.replace(ctx, suspect, turn, refused)
			turn++

			// The turns go on for a whole heartbeat time-out, and until every voter other than the leader has had one.
			if done || turn >= max(turnsPerTimeout, len(w.otherVoters())) {
				turns = nil
			}
		}
	}
}

// follows reports whether this node is a follower, and knows no leader other than the suspect.
func (w *crashWatch) follows(suspect peer.Addr) bool {
	leader := w.leaderAddr()
	return suspect.Addr != "" && suspect.ID != w.self && (leader.Addr == "" || leader == suspect) && w.raft.State() == raft.Follower
}

// replace starts an election if it is this node's turn and the leader's process has ended, and reports whether it tried to. refused says
// that the leader has refused the early dial, so that it need not be dialled again.
func (w *crashWatch) replace(ctx context.Context, leader peer.Addr, turn int, refused bool) bool {
	_, outcome := w.elect(ctx, reason{
		leader: leader.ID, turn: turn,
		// The leader is dialled only when it is silent, since a process that ends may close its port last.
		holds: func() bool {
			return w.silentFor(w.heartbeat/heartbeatShare) && (refused || w.refuses(ctx, leader))
		},
		announce: func() { w.log.Info("the leader's process has exited: starting an election", "leader", leader.ID) },
	})
	return outcome != notNow
}

// silentFor reports whether raft's last contact with a leader was more than d ago.
func (w *crashWatch) silentFor(d time.Duration) bool { return time.Since(w.raft.LastContact()) > d }

// refuses reports whether a node's machine refuses the connection because no process listens there.
func (w *crashWatch) refuses(ctx context.Context, node peer.Addr) bool {
	ctx, cancel := context.WithTimeout(ctx, w.heartbeat)
	defer cancel()

	conn, err := w.port.Dial(ctx, node, peer.ProtoCall)
	if err == nil {
		conn.Close()
	}
	return errors.Is(err, syscall.ECONNREFUSED)
}
