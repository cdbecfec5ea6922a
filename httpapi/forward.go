package httpapi

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptrace"
	"time"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/httpapi/multiplex"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/telemetry"
)

// These are headers between nodes. Those that begin with internalPrefix are only accepted on connections from other nodes.
const (
	internalPrefix   = "X-Leasehold-"
	headerClientAddr = "X-Leasehold-Client-Addr"
	headerRequestID  = client.RequestIDHeader
	headerEntry      = "X-Leasehold-Entry-Node"
	// headerNotLeader marks a refusal by a node that is not the leader: nothing was done.
	headerNotLeader = "X-Leasehold-Not-Leader"
	// handingOver is its value if the node still leads, and keeps the call out until it has handed over.
	handingOver = "handing-over"
)

// These are the limits for forwarding.
const (
	dialTimeout  = 400 * time.Millisecond // to a leader; a failed one is soon replaced
	leaderPause  = 20 * time.Millisecond  // between attempts while there is no leader, plus the same amount of jitter
	takeoverWait = 100 * time.Millisecond // of a forwarded request, for a node that was just elected to become ready
	maxIdlePeers = 256                    // idle connections to the leader
	maxPeers     = 512                    // connections to the leader, except for calls that wait for targets
	maxDials     = 64                     // connections opened at the same time, so that after an election raft can connect as well
	idlePeer     = 90 * time.Second       // shorter than the other side's idleTimeout
	copyBuffer   = 32 << 10
	maxSmall     = 32 << 10 // bytes of a body
)

// forwardingNode is what a forwarder needs from this node.
type forwardingNode interface {
	ID() string
	// Ready reports whether this node is the leader and its state includes everything that its predecessors committed, so
	// that it may serve requests.
	Ready() bool
	Term() uint64
	// StandsAside reports whether this node forwards to a leader whose term and log it cannot follow, because its disk hangs.
	StandsAside() bool
	// Now returns this node's log time.
	Now() lease.Time
	// LeaderID returns "" if no leader is known. LeaderAPIAddr returns the leader's address for clients, "" if it is unknown.
	LeaderID() string
	LeaderAPIAddr() string
	// IsSilent reports whether a node is the leader and has stopped answering, or was replaced in that state.
	IsSilent(id string) bool
	// LeaderChanged returns a channel that is closed when LeaderID, Ready or IsSilent may have a new result.
	LeaderChanged() <-chan struct{}
	// CouldElect reports whether this node reaches enough voters without a leader for an election.
	CouldElect(ctx context.Context) bool
	// DialPeer connects to a member's listener for forwarded requests.
	DialPeer(ctx context.Context, id string) (net.Conn, error)
}

// forwarder sends requests to the leader that only the leader may serve.
type forwarder struct {
	node          forwardingNode
	now           func() time.Time
	log           *slog.Logger
	leaderTimeout time.Duration // how long to wait for a leader

	readAhead int64 // bytes of a response that are read before it is passed on, if the call can be continued
	finish    *finisher

	gate        handOverGate
	elections   electionWatch
	leaders     leaderWatch
	small       multiplex.Client         // to the leader's listener for peers, for small requests
	waiting     multiplex.Client         // the same, for those that wait for a lock
	understands func(leader string) bool // whether a node accepts connections of small
	transport   *http.Transport          // the same, for other requests
	targetCalls *http.Transport          // the same, for calls that wait for targets
	streamCalls *http.Transport          // the same, for responses without an end, which must not take the connections of others
	streams     *streams
	dials       chan struct{} // holds an element for each connection that is being opened
}

func newForwarder(
	node forwardingNode, understands func(leader string) bool, now func() time.Time, log *slog.Logger, leaderTimeout time.Duration,
) *forwarder {
	f := &forwarder{
		node: node, understands: understands, now: now, log: log, leaderTimeout: leaderTimeout, dials: make(chan struct{}, maxDials),
	}
	f.elections.node, f.elections.now, f.elections.hold = node, now, leaderTimeout
	f.elections.unreached = make(chan struct{}, 1)
	f.gate.node, f.gate.log = node, log
	f.small.Dial = func(ctx context.Context, host string) (net.Conn, error) { return f.dialPeer(ctx, "", host+":0") }
	f.waiting.Dial, f.waiting.MaxCalls = f.small.Dial, maxWaiting
	f.transport, f.targetCalls = f.newTransport(maxPeers), f.newTransport(maxForwarded)
	f.streamCalls, f.streams = f.newTransport(0), newStreams() // the leader limits their number
	return f
}

// toLeader returns nil on the leader. On other nodes it forwards or redirects the request to the leader, and returns
// errResponseWritten or the reason why that failed.
func (f *forwarder) toLeader(c *call) error {
	c.limitTime(f.now)
	if c.attempt != nil { // it is decided a second time
		if f.finish.deposed(c.attempt) {
			return errLostLeadership
		}
		return nil
	}
	f.finish.noteArrival(c)
	if err := f.reachLeader(c); err != nil {
		return err
	}
	return f.finish.begin(c)
}

func (f *forwarder) reachLeader(c *call) error {
	if f.leads(c) {
		return nil
	}
	if c.fromPeer {
		if f.awaitTakeover(c) {
			return nil
		}
		c.w.Header()[headerNotLeader] = valueRetry
		if f.gate.closed() {
			c.w.Header().Set(headerNotLeader, handingOver)
		}
		return &lease.Error{Code: lease.Unavailable, Message: "this node does not lead: nothing was done, try again"}
	}
	wait := f.elections.beginWait()
	for ; ; c.forward.held = true {
		changed := f.node.LeaderChanged()
		switch leader := f.node.LeaderID(); {
		case f.leads(c):
			return nil
		case leader == f.node.ID() && f.gate.closed():
			wait.extendForHandOver(c)
		case leader == "" || leader == f.node.ID():
		case f.node.IsSilent(leader): // a request that is held is sure to have had no effect there
		case c.r.Header.Get(headerNoForward) != "" && c.progress() == nil:
			if addr := f.node.LeaderAPIAddr(); addr != "" {
				return &redirect{addr + c.r.URL.RequestURI()}
			}
		default:
			switch err := f.sendTo(c, leader); {
			case errors.Is(err, errHandingOver):
				wait.extendForHandOver(c)
			case errors.Is(err, errNotSent):
				f.elections.noteUnreached()
			default:
				return err
			}
			if c.streamed.begun() {
				return errStreamConsumed
			}
		}
		if !wait.pause(c.ctx, changed) {
			c.shed()
			return errNoLeader
		}
	}
}

// awaitTakeover is leads for a node that may have been elected a moment ago. The others learn of that before it is ready.
func (f *forwarder) awaitTakeover(c *call) bool {
	limit := time.After(takeoverWait)
	for {
		changed := f.node.LeaderChanged()
		if f.leads(c) {
			return true
		}
		if f.node.LeaderID() != f.node.ID() || (f.node.Ready() && c.isForOtherTerm(f.node.Term())) {
			return false
		}
		select {
		case <-changed:
		case <-limit:
			return false
		case <-c.ctx.Done():
			return false
		}
	}
}

// leads reports whether this node may serve requests as the leader, and stores the term.
func (f *forwarder) leads(c *call) bool {
	term := f.node.Term()
	if !f.node.Ready() || c.isForOtherTerm(term) {
		return false
	}
	if f.needsOneLeader(c) && !(f.gate.enter(c) && f.node.Ready()) { // a hand-over may have ended just before it entered
		return false
	}
	c.basis.term, c.basis.now = term, f.node.Now()
	return true
}

// isForOtherTerm reports whether another node has sent an attempt that the leader of a term must not make.
func (c *call) isForOtherTerm(term uint64) bool {
	return c.fromPeer && c.continuation != nil && c.continuation.term != term
}

// errNotSent means that the request did not reach another node, so that it may be sent again.
var errNotSent = errors.New("not sent")

// errHandingOver is the same for a request that the leader's handOverGate has kept out.
var errHandingOver = errors.New("the leader is handing over")

// sendTo forwards the request to a node. If it may have arrived, only the finisher sends it again (S25).
func (f *forwarder) sendTo(c *call, leader string) error {
	if err := f.finish.prepareAttempt(c, f.node.Term()); err != nil {
		return err
	}
	ctx, cancel := f.leaders.bind(c.ctx, leader)
	defer cancel()
	defer f.endWaits(c, cancel)()
	resp, err := f.send(ctx, c, leader)
	if err != nil {
		return c.sendingFailed(err)
	}
	defer resp.Body.Close()
	if stop := interruptionIn(resp); stop != nil {
		_, _ = io.CopyN(io.Discard, resp.Body, 4<<10) // so that the connection can be reused
		return stop
	}
	if resp.StatusCode == http.StatusServiceUnavailable && resp.Header.Get(headerNotLeader) != "" {
		_, _ = io.CopyN(io.Discard, resp.Body, 4<<10)
		if c.streamed != nil {
			c.streamed.read.Store(true) // the transport may still be reading it
		}
		if resp.Header.Get(headerNotLeader) == handingOver {
			return errHandingOver
		}
		return errNotSent
	}
	if c.continuation != nil {
		if err := readAhead(resp, f.readAhead); err != nil {
			return c.sendingFailed(err)
		}
	}
	c.forward.relayed = true
	f.relay(c, resp)
	return errResponseWritten
}

// send sends the request on the kind of connection that suits it.
func (f *forwarder) send(ctx context.Context, c *call, leader string) (resp *http.Response, err error) {
	out := c.outgoing(ctx, leader)
	if c.rate.itemsCounted {
		out.Header[headerLimitedItems] = c.rate.limitedItems.header()
	}
	if c.continuation != nil {
		if err := c.continuation.attach(out, c.body); err != nil {
			return nil, err
		}
	}
	_, span := telemetry.BeginCall(ctx, "forward", out.Header)
	span.Set("leasehold.leader", leader)
	switch small := out.ContentLength <= maxSmall; {
	case small && c.slots.waitsForLock && f.understands(leader):
		resp, err = f.waiting.RoundTrip(out)
	case small && c.sharesConnection() && f.understands(leader):
		resp, err = f.small.RoundTrip(out)
	default:
		resp, err = sendAlone(out, f.transportFor(c))
	}
	span.End(err != nil)
	return resp, err
}

// sendingFailed returns the error for a request that has got no complete response from the leader.
func (c *call) sendingFailed(err error) error {
	switch {
	case errors.Is(err, errNotSent) || errors.Is(err, multiplex.ErrNotSent):
		return errNotSent
	case c.ctx.Err() != nil: // the caller's context, not that of the leadership
		return c.ctx.Err()
	case c.continuation != nil:
		return &interruption{effective: true}
	}
	return &lease.Error{Code: lease.Uncertain, Message: errOutcomeUnknown.Message, Err: err}
}

func (f *forwarder) transportFor(c *call) *http.Transport {
	switch {
	case c.endless(), c.slots.waitsForLock:
		return f.streamCalls
	case c.slots.waitsForTarget:
		return f.targetCalls
	}
	return f.transport
}

// sendAlone sends a request on a connection that it shares with no other. The transport would itself repeat a GET or a request
// with an Idempotency-Key, but not one whose body it cannot rewind.
func sendAlone(out *http.Request, transport *http.Transport) (*http.Response, error) {
	var conn *countingConn
	var before int64
	out = out.WithContext(httptrace.WithClientTrace(out.Context(), &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) {
		if conn, _ = got.Conn.(*countingConn); conn != nil {
			before = conn.written.Load()
		}
	}}))
	resp, err := transport.RoundTrip(out)
	if err != nil && (conn == nil || conn.written.Load() == before) {
		return nil, errNotSent
	}
	return resp, err
}

// sharesConnection reports whether a small request is quick enough, and its response small enough, for a connection that all such
// requests share.
func (c *call) sharesConnection() bool {
	return c.streamed == nil && !c.slots.waitsForTarget && c.op == opWrite &&
		c.route != nil && !c.route.batch && (!c.route.slow || c.route.oneLease != "")
}

// outgoing returns the request in the form for another node.
func (q *request) outgoing(ctx context.Context, leader string) *http.Request {
	target := *q.r.URL
	target.Scheme, target.Host = "http", hex.EncodeToString([]byte(leader))
	out := &http.Request{
		Method: q.r.Method, URL: &target, Host: q.r.Host, Header: q.r.Header.Clone(),
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Body: io.NopCloser(bytes.NewReader(q.body)), ContentLength: int64(len(q.body)),
	}
	if q.streamed != nil {
		out.Body, out.ContentLength = io.NopCloser(q.streamed), q.r.ContentLength
	}
	for _, hop := range [...]string{"Connection", "Keep-Alive", "Te", "Trailer", "Transfer-Encoding", "Upgrade",
		"Proxy-Connection", "Accept-Encoding", "Content-Length", "Expect", headerNoForward} {
		delete(out.Header, hop)
	}
	out.Header[headerClientAddr] = []string{q.addr}
	out.Header[headerRequestID] = []string{q.id}
	out.Header[headerEntry] = []string{q.entryNode}
	q.forwardCertificates(out.Header)
	return out.WithContext(ctx)
}

// relay copies the leader's response to the client.
func (f *forwarder) relay(c *call, resp *http.Response) {
	h := c.w.Header()
	delete(h, "Content-Type")
	for name, values := range resp.Header {
		switch name {
		case "Connection", "Keep-Alive", "Transfer-Encoding", "Date", headerNotLeader:
		default:
			h[name] = values
		}
	}
	c.w.WriteHeader(resp.StatusCode)
	if c.endless() && resp.StatusCode == http.StatusOK {
		w, stop := f.streams.begin(c, f.now)
		defer stop()
		_, _ = io.Copy(w, resp.Body) // however it ends, the client continues after the last complete event
		return
	}
	var buf []byte
	if _, inMemory := resp.Body.(io.WriterTo); !inMemory {
		size := resp.ContentLength + 1 // with a byte to see the end
		if size <= 0 || size > copyBuffer {
			size = copyBuffer
		}
		buf = make([]byte, size)
	}
	if _, err := io.CopyBuffer(c.w, resp.Body, buf); err != nil {
		f.log.Debug("the forwarded response could not be written", "request_id", c.id, "err", err)
		panic(http.ErrAbortHandler) // the client must not mistake a partial response for a complete one
	}
}
