package cluster

import (
	"context"
	"encoding/binary"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/peer"
	"github.com/leasehold/leasehold/cluster/transport"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

const (
	roundLimit  = 500 * time.Millisecond // how long a round that reads have joined may take
	applyLimit  = 5 * time.Second        // how long a node may take to apply the entries that a read needs
	handlerHold = 2 * roundLimit         // how long a follower's request may wait for the present round and for its own
)

// errShortCall is the error for a request or a response of fixed size that has another length.
var errShortCall = lease.Errorf(lease.Invalid, "a call between nodes has the wrong length")

// readPoint is the index from which on a read is linearizable, and the leader's log time at that point.
type readPoint struct {
	index uint64
	now   lease.Time
	term  uint64 // in which this node has read the index as the leader; 0 on a follower
}

// readIndex makes reads linearizable on every node, without writing to the log. A read gets a readPoint, and waits until this node has
// applied the log up to it. The point comes from the leader, which must first prove that it still leads:
//
//   - On the leader, a round asks the other voters for their terms (confirmRound).
//   - On a follower, a round asks the leader (askLeaderRound), which then runs a round of its own. The follower sends its term along,
//     so the leader needs no round if the two of them are a majority of the voters (confirmedByCaller).
//
// Reads that arrive at about the same time share a round (readrounds.go).
type readIndex struct {
	*peers
	ctx       context.Context // ends when the node closes
	state     *fsm.State
	clock     *logClock
	admission *admission
	term      *atomic.Pointer[leadership] // this node's present leadership; nil unless it is ready
	transport transport.Transport

	leaderReads   rounds // the rounds that run confirmRound
	followerReads rounds // the rounds that run askLeaderRound
}

func newReadIndex(n *Node) *readIndex {
	r := &readIndex{peers: n.peers, ctx: n.ctx, state: n.cfg.State, clock: n.clock, admission: n.admission, term: &n.term,
		transport: n.transport}
	r.leaderReads.run = n.age.recording(r.confirmRound)
	r.followerReads.run = n.age.recording(r.askLeaderRound)
	return r
}

// wait returns when no round that reads have joined is running any more.
func (r *readIndex) wait() {
	r.leaderReads.wait()
	r.followerReads.wait()
}

// ReadIndex returns when this node's state contains every write that was acknowledged before the call by any node. It returns the
// leader's log time. If no ready leader confirms the read, it returns lease.ErrNotLeader, and does not wait for the next one.
//
// It relies on a round of requests that is sent after the call has begun, and in which a majority of the voters confirms that
// none of them is in a later term than the leader. A leader that was paused or cut off cannot get this confirmation, since
// responses to earlier requests do not count (S6).
func (r *readIndex) ReadIndex(ctx context.Context) (lease.Time, error) {
	point, err := r.point(ctx)
	if err != nil {
		return 0, err
	}

	// Usually the state is there already, and the read needs no timer.
	if r.state.Applied() >= point.index {
		return point.now, nil
	}

	ctx, cancel := context.WithTimeout(ctx, applyLimit)
	defer cancel()
	if err := r.state.WaitApplied(ctx, point.index); err != nil {
		return 0, &lease.Error{Code: lease.Unavailable, Message: errLagging.Message, Err: err}
	}
	return point.now, nil
}

// point returns the read point of the next round: a leader's round if this node leads, and otherwise a follower's.
func (r *readIndex) point(ctx context.Context) (readPoint, error) {
	reads := &r.followerReads
	if r.IsLeader() {
		reads = &r.leaderReads
	}

	point, err := reads.join(ctx)
	switch {
	case err == nil, ctx.Err() != nil:
		return point, err
	case r.ctx.Err() != nil:
		return readPoint{}, errClosed
	}

	// Whatever else went wrong in the round, it means for the caller that no leader has confirmed the read.
	return readPoint{}, &lease.Error{Code: lease.Unavailable, Message: errNotLeader.Message, Err: err}
}

// confirmRound is the leader's round. It asks the voters whether this node still leads, and reads the commit index after they have
// confirmed it.
func (r *readIndex) confirmRound(ctx context.Context) (readPoint, error) {
	// Until a new leader is ready, its commit index may lack entries that earlier leaders have acknowledged.
	lead := r.term.Load()
	if lead == nil {
		return readPoint{}, errNotReady
	}

	if err := r.confirm(ctx, lead.term); err != nil {
		return readPoint{}, err
	}
	return r.confirmedPoint(lead)
}

// confirmedPoint returns the read point of a leadership that a majority has just confirmed.
func (r *readIndex) confirmedPoint(lead *leadership) (readPoint, error) {
	point := readPoint{index: r.raft.CommitIndex(), now: r.clock.Now(), term: lead.term}

	// The index is only valid if this node has led without interruption since the confirmation. So this is checked after reading it.
	stillLeads := r.term.Load() == lead && r.raft.State() == raft.Leader && r.raft.CurrentTerm() == lead.term
	if !stillLeads {
		return readPoint{}, errNotLeader
	}
	return point, nil
}

// confirm returns nil if a majority of the voters is in no later term than the given one.
func (r *readIndex) confirm(ctx context.Context, term uint64) error {
	servers := r.servers()

	// The channel has room for all responses, so that those which arrive after the majority block nobody.
	responses := make(chan bool, len(servers))
	var voters, agreed, pending int
	for _, s := range servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++

		// This node counts without being asked: confirmedPoint checks its term afterwards.
		if string(s.ID) == r.self {
			agreed++
			continue
		}

		pending++
		go func() {
			body, err := r.calls.Call(ctx, addrOf(s), peer.VerbTerm, nil)
			responses <- err == nil && len(body) == 8 && binary.BigEndian.Uint64(body) <= term
		}()
	}

	// Wait for a majority, but give up as soon as no response is outstanding.
	majority := voters/2 + 1
	for agreed < majority {
		if pending == 0 {
			return errNoLeader
		}
		select {
		case agrees := <-responses:
			pending--
			if agrees {
				agreed++
			}
		case <-ctx.Done():
			return errNoLeader
		}
	}
	return nil
}

// serveTerm responds to VerbTerm. Raft raises its term before it votes. So if the response is not above the caller's term, this node
// has not voted for a later leader.
func (r *readIndex) serveTerm(context.Context, []byte) ([]byte, error) {
	// A node whose disk was emptied may have voted in a later term than it remembers.
	if !r.admission.votes() {
		return nil, lease.Errorf(lease.Unavailable, "%s", errEmptied.Error())
	}
	return binary.BigEndian.AppendUint64(nil, r.raft.CurrentTerm()), nil
}

// askLeaderRound is a follower's round: one request to the leader.
func (r *readIndex) askLeaderRound(ctx context.Context) (readPoint, error) {
	leader := r.leaderAddr()
	if leader.Addr == "" || leader.Addr == r.peerAddr {
		return readPoint{}, errNoLeader
	}

	// Send what this node would respond to VerbTerm, if anything, and its address. That may save the leader a round of its own: see
	// confirmedByCaller.
	var request []byte
	if term, err := r.serveTerm(ctx, nil); err == nil {
		request = append(term, r.peerAddr...)
	}

	asked := r.clock.mono()
	body, err := r.calls.Call(ctx, leader, peer.VerbReadIndex, request)
	if err != nil {
		return readPoint{}, err
	}

	// The response has two 64-bit numbers: the index and the leader's log time.
	if len(body) != 16 {
		return readPoint{}, errShortCall
	}

	point := readPoint{
		index: binary.BigEndian.Uint64(body),
		now:   lease.Time(binary.BigEndian.Uint64(body[8:])),
	}
	r.clock.setFromResponse(point.now, asked)
	return point, nil
}

// serveReadIndex responds to VerbReadIndex on the leader. Other nodes do not forward the request.
func (r *readIndex) serveReadIndex(ctx context.Context, request []byte) ([]byte, error) {
	if !r.IsLeader() {
		return nil, errNotLeader
	}

	caller, _ := peer.Caller(ctx)
	point, err := r.pointFor(ctx, caller, request)
	if err != nil {
		return nil, err
	}

	// The follower cannot apply the log up to the point before its raft knows that to be committed.
	r.transport.AnnounceCommit(raft.ServerID(caller), point.term, point.index)

	body := binary.BigEndian.AppendUint64(nil, point.index)
	return binary.BigEndian.AppendUint64(body, uint64(point.now)), nil
}

// pointFor returns a read point for the follower that has sent a request.
func (r *readIndex) pointFor(ctx context.Context, caller string, request []byte) (readPoint, error) {
	lead := r.term.Load()
	if lead != nil && confirmedByCaller(r.servers(), r.self, lead.term, caller, request) {
		return r.confirmedPoint(lead)
	}

	ctx, cancel := context.WithTimeout(ctx, handlerHold)
	defer cancel()
	return r.leaderReads.join(ctx)
}

// confirmedByCaller reports whether the leader and the caller are a majority of the voters, and the caller is in no later term. The
// caller has read its term after its reads began, so for these reads a round of requests would prove nothing more.
func confirmedByCaller(servers []raft.Server, leader string, term uint64, caller string, request []byte) bool {
	// The request has the caller's term in 8 bytes, and then its address. It is empty if the caller may not vote.
	if len(request) < 8 {
		return false
	}
	callerTerm := binary.BigEndian.Uint64(request)
	callerAddr := request[8:]
	if callerTerm > term {
		return false
	}

	var voters, agreed int
	for _, s := range servers {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++

		// A copy of a voter that runs at another address does not count.
		isCaller := string(s.ID) == caller && string(s.Address) == string(callerAddr)
		if string(s.ID) == leader || isCaller {
			agreed++
		}
	}
	return agreed > voters/2
}
