package transport

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/peer"
)

const (
	transportTimeout = 10 * time.Second // for one exchange; raft allows more for snapshots
	transportPool    = 3                // idle connections kept for each peer
)

// A heartbeat without a response is repeated after heartbeatAgain, up to heartbeatTries times in all.
const (
	heartbeatTries = transportPool
	heartbeatAgain = 100 * time.Millisecond
)

// raftLayer connects raft to the peer port.
type raftLayer struct {
	peer.RaftListener
	self string // this node's ID
	dial func(ctx context.Context, to peer.Addr, proto byte) (net.Conn, error)
}

// Dial implements raft.StreamLayer. The address must come from pin.
func (l raftLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()

	to, err := unpin(address)
	if err != nil {
		return nil, err
	}

	// A node sends itself the message that starts an early election. That needs no network.
	if to.ID == l.self {
		return l.Loop()
	}
	return l.dial(ctx, to, peer.ProtoRaft)
}

// Transport is raft's network transport with nine changes:
//
// It does not use the fast path for heartbeats, which handles them outside raft's main loop, where they may change term and state
// unexpectedly. Without it, they are processed in order (hashicorp/raft issue 695).
//
// It remembers for which server a call is. Raft names the server, but its transport only uses the address. So the server's ID is added to
// the address and passed to the dial, which checks that this server has answered. This also separates the pooled connections of two servers
// that had the same address one after the other.
//
// If a heartbeat gets no response, it sends it again over another connection, and then over a third. When packets are lost, a connection
// can stall for longer than a leader may be without contact, with everything after the lost packet. Without this, the leader would
// sometimes step down for no reason (L10).
//
// It holds back entries and snapshots for a node that does not answer heartbeats until it does, for at most returnLimit. Raft would retry
// with growing pauses, and a node that returns after a while could serve nothing for up to ten seconds (L9).
//
// It repeats calls, except snapshots, that fail without a timeout, because the cause may be a connection that has ended. A node that has
// led before keeps some connections to each other node, and notices only when it uses them that they have ended. After a restart of the
// others, it would lose one election for each of them, each with its time-out (L1).
//
// It limits the time in which the target of a leadership transfer must confirm that it takes over, to TakeoverLimit. Until the
// transfer has succeeded or failed, raft refuses all writes, even if the old leader is elected again because the target is gone
// (L2).
//
// It passes to raft only the messages that Config.Admit lets through. So a node whose disk was emptied gets no requests to vote, or to
// acknowledge entries, while it may not process them (S1).
//
// It sends no damaged entry (S22).
//
// It tells a follower what is committed when one of its reads waits for that (announce.go).
type Transport struct {
	*raft.NetworkTransport
	*reachability
	*announcements
	cfg Config
}

// Config holds the settings of a Transport.
type Config struct {
	NodeID string
	Port   *peer.Port

	// Admit returns a channel with those messages of from that raft may process. It forwards them until done is closed.
	Admit func(from <-chan raft.RPC, done <-chan struct{}) <-chan raft.RPC
	// Verify returns an error for an entry that must not be sent.
	Verify func(*raft.Log) error
	// LastIndex returns the index of the last entry in raft's log. It is called only after AnnounceCommit was.
	LastIndex func() uint64
	// TakeoverLimit is how long the target of a leadership transfer has to answer.
	TakeoverLimit time.Duration
	Log           hclog.Logger
}

// New returns a Transport that uses the port in cfg.
func New(cfg Config) Transport {
	network := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream:  raftLayer{RaftListener: cfg.Port.Raft(), self: cfg.NodeID, dial: cfg.Port.Dial},
		MaxPool: transportPool,
		// This turns pipelining off. A pipeline can hang after a follower's disk has stalled (hashicorp/raft issue 612), and was no faster.
		MaxRPCsInFlight: 1,
		Timeout:         transportTimeout,
		Logger:          cfg.Log,
	})

	// The response to an announcement is of no use. Raft learns of a failure or of a later term from its own requests.
	announce := func(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest) {
		_ = retryStale(func() error { return network.AppendEntries(id, pin(id, to), req, new(raft.AppendEntriesResponse)) })
	}
	return Transport{
		NetworkTransport: network,
		reachability:     newReachability(),
		announcements:    &announcements{send: announce, lastIndex: cfg.LastIndex, followers: make(map[raft.ServerID]*follower)},
		cfg:              cfg,
	}
}

// Consumer implements raft.Transport. Raft calls it once.
func (t Transport) Consumer() <-chan raft.RPC {
	return t.cfg.Admit(t.NetworkTransport.Consumer(), t.reachability.done)
}

// Close implements raft.WithClose.
func (t Transport) Close() error {
	t.reachability.end()
	return t.NetworkTransport.Close()
}

// SetHeartbeatHandler implements raft.Transport. It intentionally ignores the handler.
func (Transport) SetHeartbeatHandler(func(raft.RPC)) {}

// AppendEntriesPipeline implements raft.Transport. Since New turns pipelining off, it returns the error that makes raft do without.
func (t Transport) AppendEntriesPipeline(id raft.ServerID, to raft.ServerAddress) (raft.AppendPipeline, error) {
	return t.NetworkTransport.AppendEntriesPipeline(id, pin(id, to))
}

// AppendEntries implements raft.Transport.
func (t Transport) AppendEntries(
	id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	// Heartbeats are never held back, because they are what shows that a node has returned.
	if isHeartbeat(req) {
		err := t.heartbeat(func(resp *raft.AppendEntriesResponse) error {
			return retryStale(func() error { return t.NetworkTransport.AppendEntries(id, pin(id, to), req, resp) })
		}, resp)
		t.record(id, err != nil)
		return err
	}

	for _, e := range req.Entries {
		if err := t.cfg.Verify(e); err != nil {
			return err
		}
	}

	t.awaitReturn(id)
	err := retryStale(func() error { return t.NetworkTransport.AppendEntries(id, pin(id, to), req, resp) })
	if err == nil && resp.Success {
		t.acknowledged(id, to, req)
	}
	return err
}

// isHeartbeat reports whether a request is only a heartbeat. It does no harm if such a request arrives twice.
func isHeartbeat(req *raft.AppendEntriesRequest) bool {
	return len(req.Entries) == 0 && req.PrevLogEntry == 0 && req.PrevLogTerm == 0 && req.LeaderCommitIndex == 0
}

// heartbeat calls send, and starts another call in parallel after each heartbeatAgain, up to heartbeatTries calls. It returns when one gets
// a response, or when all that were started have failed. Calls that still run end with their timeout or their connection.
func (Transport) heartbeat(send func(*raft.AppendEntriesResponse) error, resp *raft.AppendEntriesResponse) error {
	type result struct {
		resp raft.AppendEntriesResponse
		err  error
	}

	// Each call has its own response and a place in the channel, because it may end after heartbeat has returned.
	results := make(chan result, heartbeatTries)
	ask := func() {
		var a result
		a.err = send(&a.resp)
		results <- a
	}

	again := time.NewTicker(heartbeatAgain)
	defer again.Stop()
	go ask()
	for sent, left := 1, 1; ; {
		select {
		case a := <-results:
			left--
			if a.err == nil {
				*resp = a.resp
				return nil
			}

			// If no call is running any more, raft decides when to try again.
			if left == 0 {
				return a.err
			}
		case <-again.C:
			if sent < heartbeatTries {
				sent, left = sent+1, left+1
				go ask()
			}
		}
	}
}

// retryStale makes a call, and repeats it after any error but a timeout, once for each connection that the pool can hold. Each of those may
// have ended, and then fails one call.
func retryStale(call func() error) error {
	for kept := transportPool; ; kept-- {
		err := call()
		var network net.Error
		if err == nil || kept == 0 || (errors.As(err, &network) && network.Timeout()) {
			return err
		}
	}
}

// RequestVote implements raft.Transport.
func (t Transport) RequestVote(
	id raft.ServerID, to raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	return retryStale(func() error { return t.NetworkTransport.RequestVote(id, pin(id, to), req, resp) })
}

// RequestPreVote implements raft.WithPreVote.
func (t Transport) RequestPreVote(
	id raft.ServerID, to raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	return retryStale(func() error { return t.NetworkTransport.RequestPreVote(id, pin(id, to), req, resp) })
}

// InstallSnapshot implements raft.Transport.
func (t Transport) InstallSnapshot(
	id raft.ServerID, to raft.ServerAddress, req *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader,
) error {
	t.awaitReturn(id)
	return t.NetworkTransport.InstallSnapshot(id, pin(id, to), req, resp, data)
}

// TimeoutNow implements raft.Transport. A call that takes too long is abandoned, and ends with its timeout or its connection.
func (t Transport) TimeoutNow(id raft.ServerID, to raft.ServerAddress, req *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	// The call gets a response of its own, so that it cannot write to resp after it was abandoned.
	var late raft.TimeoutNowResponse
	done := make(chan error, 1)
	go func() {
		done <- retryStale(func() error { return t.NetworkTransport.TimeoutNow(id, pin(id, to), req, &late) })
	}()

	select {
	case err := <-done:
		*resp = late
		return err
	case <-time.After(t.cfg.TakeoverLimit):
		return errTargetSilent
	}
}

var errTargetSilent = errors.New("the node that was to take over does not respond")

// pin adds a server's ID to its address, so that raftLayer.Dial learns which server is meant.
func pin(id raft.ServerID, addr raft.ServerAddress) raft.ServerAddress {
	return raft.ServerAddress(id) + "@" + addr
}

var errUnpinned = errors.New("dial: raft did not say which server it means")

// unpin is the inverse of pin. It splits at the last "@", because an address contains none.
func unpin(addr raft.ServerAddress) (peer.Addr, error) {
	i := strings.LastIndexByte(string(addr), '@')
	if i <= 0 {
		return peer.Addr{}, errUnpinned
	}
	return peer.Addr{ID: string(addr[:i]), Addr: string(addr[i+1:])}, nil
}
