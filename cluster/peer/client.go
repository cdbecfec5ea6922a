package peer

import (
	"bufio"
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/lease"
)

// Client makes calls to other nodes. It keeps one connection for each Addr that it has called, and is safe for concurrent use.
type Client struct {
	dial func(ctx context.Context, to Addr, proto byte) (net.Conn, error)
	now  func() time.Time
	wg   sync.WaitGroup // counts the goroutines of the connections

	mu    sync.Mutex           // guards peers and shut
	peers map[Addr]*clientConn // the latest connection to each node, which may be broken
	shut  bool                 // Close was called
}

// NewClient returns a Client that makes its connections with dial.
func NewClient(dial func(context.Context, Addr, byte) (net.Conn, error), now func() time.Time) *Client {
	return &Client{dial: dial, now: now, peers: make(map[Addr]*clientConn)}
}

// Call makes a call to a node, and returns the body of the response. If the connection was closed before the call could be written, it
// tries once more. If the node cannot be reached or does not respond, the error has the code lease.Unavailable. The other node's handler
// can return that code too.
func (c *Client) Call(ctx context.Context, to Addr, v Verb, body []byte) ([]byte, error) {
	if err := checkSize(body); err != nil {
		return nil, err
	}

	begun := c.now()
	for again := false; ; again = true {
		p, err := c.conn(ctx, to)
		if err != nil {
			return nil, &lease.Error{Code: lease.Unavailable, Message: lease.ErrUnreachable.Message, Err: err}
		}
		resp, err := p.call(ctx, begun, v, body)
		if !errors.Is(err, errNotSent) || again {
			return resp, err
		}
	}
}

// conn returns the connection to a node. If there is none, or it is broken, conn starts a new one and waits until that is made.
func (c *Client) conn(ctx context.Context, to Addr) (*clientConn, error) {
	c.mu.Lock()
	if c.shut {
		c.mu.Unlock()
		return nil, net.ErrClosed
	}

	// The dial runs in the connection's own goroutine, so that all callers share it, and it goes on if this one gives up.
	p := c.peers[to]
	if p == nil || p.broken() {
		p = &clientConn{client: c, pending: make(map[uint64]chan callResponse), up: make(chan struct{}), down: make(chan struct{})}
		c.peers[to] = p
		c.wg.Add(1)
		go p.run(to)
	}
	c.mu.Unlock()

	select {
	case <-p.up:
		return p, nil
	case <-p.down:
		return nil, p.reason()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Drop closes the connection to a node, if there is one. Its outstanding calls fail at once.
func (c *Client) Drop(to Addr) {
	c.mu.Lock()
	p := c.peers[to]
	c.mu.Unlock()

	if p != nil {
		p.fail(errSilent)
	}
}

// Close closes all connections and waits for their readers.
func (c *Client) Close() {
	c.mu.Lock()
	c.shut = true
	peers := c.peers
	c.peers = nil
	c.mu.Unlock()

	for _, p := range peers {
		p.fail(net.ErrClosed)
	}
	c.wg.Wait()
}

// callResponse is the response to one call.
type callResponse struct {
	outcome byte   // outcomeOK or a lease.Code
	body    []byte // the result, or the message of the error
}

// clientConn is one connection, with the calls that wait for responses.
type clientConn struct {
	client *Client
	up     chan struct{} // closed when connected
	down   chan struct{} // closed when broken

	write sync.Mutex // serializes frames; guards the writing side of conn

	mu      sync.Mutex                   // guards the fields below
	conn    net.Conn                     // set once, before up is closed; after that it may be read without mu
	since   time.Time                    // when the other node had introduced itself
	number  uint64                       // the number of the last call
	heard   uint64                       // number of responses so far
	asked   time.Time                    // when the first call after the last response was made; zero if there was none
	pending map[uint64]chan callResponse // where to send the response to each waiting call, by the call's number
	err     error                        // why the connection is broken; nil while it is not
}

func (p *clientConn) broken() bool {
	select {
	case <-p.down:
		return true
	default:
		return false
	}
}

// reason returns why the connection is broken, nil if it is not.
func (p *clientConn) reason() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.err
}

// fail closes the connection and records why, which ends all waiting calls. Only the first call has an effect.
func (p *clientConn) fail(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.err != nil {
		return
	}

	p.err = err
	if p.conn != nil {
		p.conn.Close()
	}
	close(p.down)
}

// run connects, and then passes each response to its call until the connection breaks.
func (p *clientConn) run(to Addr) {
	defer p.client.wg.Done()

	// A failure of the connection cancels the dial, so that Client.Close does not have to wait for it.
	ctx, cancel := context.WithTimeout(context.Background(), DialLimit)
	go func() {
		select {
		case <-p.down:
			cancel()
		case <-ctx.Done():
		}
	}()

	conn, err := p.client.dial(ctx, to, ProtoCall)
	cancel()
	if err != nil {
		p.fail(err)
		return
	}

	// If fail was called during the dial, it had no connection to close.
	p.mu.Lock()
	if p.err != nil {
		p.mu.Unlock()
		conn.Close()
		return
	}
	p.conn, p.since = conn, p.client.now()
	p.mu.Unlock()
	close(p.up)

	in := bufio.NewReader(conn)
	for {
		number, outcome, body, err := readFrame(in, MaxBody)
		if err != nil {
			p.fail(err)
			return
		}

		// Any response shows that the node is alive, even one to a call that has given up.
		p.mu.Lock()
		resp := p.pending[number]
		delete(p.pending, number)
		p.heard++
		p.asked = time.Time{}
		p.mu.Unlock()

		if resp != nil {
			resp <- callResponse{outcome, body}
		}
	}
}

// call makes a call on this connection. begun is when Client.Call began, which may be before the connection was made.
func (p *clientConn) call(ctx context.Context, begun time.Time, v Verb, body []byte) ([]byte, error) {
	// The call is registered before it is sent, so that run finds it however soon the response arrives.
	resp := make(chan callResponse, 1)
	p.mu.Lock()
	p.number++
	number, heard := p.number, p.heard
	p.pending[number] = resp
	if p.asked.IsZero() {
		p.asked = p.client.now()
	}
	p.mu.Unlock()

	defer func() {
		p.mu.Lock()
		delete(p.pending, number)
		p.mu.Unlock()
	}()

	p.write.Lock()
	p.conn.SetWriteDeadline(p.client.now().Add(callWriteWait))
	n, err := p.conn.Write(appendFrame(nil, number, byte(v), body))
	p.write.Unlock()

	// Only a write to a connection that was closed already is known to have sent nothing. Any failed write ends the connection, because a
	// part of the frame may be on its way.
	if n == 0 && errors.Is(err, net.ErrClosed) {
		err = errNotSent
	}
	if err != nil {
		p.fail(err)
		return nil, noResponse(err)
	}

	select {
	case received := <-resp:
		if received.outcome != outcomeOK {
			return nil, &lease.Error{Code: lease.Code(received.outcome), Message: string(received.body)}
		}
		return received.body, nil
	case <-p.down:
		return nil, noResponse(p.reason())
	case <-ctx.Done():
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			p.giveUpIfSilent(heard, begun)
		}
		return nil, noResponse(ctx.Err())
	}
}

// minSilence is how long calls must go unanswered before their connection is closed. Closing it fails all calls, so the time-out of
// a hasty one, such as a poll of the autopilot, is not enough.
const minSilence = 2 * time.Second

// giveUpIfSilent is called when a call has timed out. It closes the connection if nothing has arrived on it since that call was sent, when
// p.heard had the value heard, and calls have gone unanswered for minSilence. The other machine may be gone, which TCP would notice only
// after a quarter of an hour.
func (p *clientConn) giveUpIfSilent(heard uint64, begun time.Time) {
	// A connection that was made during the call is kept. Otherwise a short call over a slow link, whose time is not enough for both the
	// connection and the response, would never succeed.
	p.mu.Lock()
	silent := p.heard == heard && !p.since.After(begun) && p.client.now().Sub(p.asked) >= minSilence
	p.mu.Unlock()

	if silent {
		p.fail(errSilent)
	}
}

var errSilent = errors.New("the node does not respond")

// errNotSent means that the connection had broken before the call was written. Nothing was sent, so the call may be repeated.
var errNotSent = errors.New("the connection broke before the call")

// noResponse returns the error of a call that got no response because of err.
func noResponse(err error) error {
	return &lease.Error{Code: lease.Unavailable, Message: "no response from node", Err: err}
}
