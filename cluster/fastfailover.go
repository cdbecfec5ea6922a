package cluster

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/peer"
	"github.com/leasehold/leasehold/cluster/transport"
)

// When a process ends, the kernel closes its connections and refuses new ones, long before missing heartbeats would be noticed.
// So when a raft connection ends, a follower checks the leader. If the leader is silent and its machine refuses new connections,
// the follower stands for election at once (decision 0015).
//
// This only makes the failover faster. If a machine fails, the network is partitioned or a process hangs, no connection is
// refused: that case is silenceWatch's.

// A leader's heartbeats are at most a fifth of the heartbeat time-out apart. Each voter has a turn of a quarter of the time-out.
// So the first one already finds the leader silent, even if raft was still busy with earlier messages of the leader.
const (
	heartbeatShare = 5
	turnShare      = 4
)

// fastFailover replaces a leader whose process has ended.
type fastFailover struct {
	*peers
	port      *peer.Port
	transport transport.Transport
	heartbeat time.Duration // the heartbeat time-out
	log       *slog.Logger
}

// run checks the leader each time a raft connection has ended.
func (f *fastFailover) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-f.port.Raft().Hangups():
			for f.replaceCrashed(ctx) {
			}
		}
	}
}

// replaceCrashed stands for election if the leader's process has ended. It returns true if another raft connection has ended in
// the meantime, and the leader must be checked again.
//
// The other voters notice the same end at the same time. To avoid split votes, the time is divided into turns, and each voter
// stands for election only in its own turn. A voter does nothing if there is a new leader before its turn.
func (f *fastFailover) replaceCrashed(ctx context.Context) (again bool) {
	suspect := f.leaderAddr()
	turn, turns := f.turn()
	if suspect.Addr == "" || suspect.ID == f.self || turn < 0 {
		return false
	}
	share := time.NewTicker(f.heartbeat / turnShare)
	defer share.Stop()
	for i := range max(turnShare, turns) {
		select {
		case <-ctx.Done():
			return false
		case <-f.port.Raft().Hangups():
			return true
		case <-share.C:
		}
		if leader := f.leaderAddr(); leader.Addr != "" && leader != suspect || f.raft.State() != raft.Follower {
			return false
		}
		// The leader is dialled only when it is silent, since a process that ends may close its port last.
		silent := time.Since(f.raft.LastContact()) > f.heartbeat/heartbeatShare
		if i%turns != turn || !silent || !f.refuses(ctx, suspect) {
			continue
		}
		f.log.Info("the leader's process has exited: starting an election", "leader", suspect.ID)
		if err := f.stand(); err != nil {
			f.log.Warn("could not start an election", "err", err)
		}
		return false
	}
	return false
}

// refuses reports whether a node's machine refuses the connection because no process listens there.
func (f *fastFailover) refuses(ctx context.Context, node peer.Addr) bool {
	ctx, cancel := context.WithTimeout(ctx, f.heartbeat)
	defer cancel()
	conn, err := f.port.Dial(ctx, node, peer.ProtoCall)
	if err == nil {
		conn.Close()
	}
	return errors.Is(err, syscall.ECONNREFUSED)
}

// turn returns this node's position, from 0, among the voters that do not lead, ordered by ID, and their number. The position is
// -1 if the node is not one of them.
func (f *fastFailover) turn() (turn, turns int) {
	var ids []string
	leader := f.LeaderID()
	for _, s := range f.servers() {
		if s.Suffrage == raft.Voter && string(s.ID) != leader {
			ids = append(ids, string(s.ID))
		}
	}
	slices.SortFunc(ids, strings.Compare)
	return slices.Index(ids, f.self), len(ids)
}

// stand makes raft start an election now. It uses the message for a transfer of leadership, so that the other nodes vote although
// they still believe that there is a leader.
func (f *fastFailover) stand() error {
	id, addr := raft.ServerID(f.self), raft.ServerAddress(f.peerAddr)
	return f.transport.TimeoutNow(id, addr, &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{
		ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: []byte(addr),
	}}, new(raft.TimeoutNowResponse))
}
