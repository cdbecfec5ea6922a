// Package cork joins the writes to a connection, like Linux's TCP_CORK, but without its system calls.
//
// net/http's HTTP/2 server writes the header of a response and its body separately, however small they are, and TLS writes a large body
// in records of 16 KiB. Responses that are ready at the same moment, because they have waited for the same entry of the log, also leave
// one by one. Each write costs both ends a system call, a packet and a wake-up.
package cork

import (
	"context"
	"crypto/tls"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/internal/burst"
)

const (
	// maxHeld is how many bytes a connection holds at most.
	maxHeld = 48 << 10
	// MaxDelay is when the timer for held bytes is due.
	MaxDelay = 5 * time.Millisecond
)

// Listener accepts connections of type *Conn. It belongs below TLS.
type Listener struct{ net.Listener }

// Accept implements net.Listener.
func (l Listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &Conn{Conn: c}, nil
}

// connKey is the key of a request's connection in its context.
type connKey struct{}

// ConnContext stores a connection in the context of its requests, where Of finds it. It is meant for http.Server.ConnContext.
func ConnContext(ctx context.Context, c net.Conn) context.Context {
	if secure, ok := c.(*tls.Conn); ok {
		c = secure.NetConn()
	}
	return context.WithValue(ctx, connKey{}, c)
}

// Of returns the connection of a request, or nil if that is not from a Listener.
func Of(ctx context.Context) *Conn {
	c, _ := ctx.Value(connKey{}).(*Conn)
	return c
}

// buffers holds the buffers for held writes, which all connections share.
var buffers = sync.Pool{New: func() any { return new([]byte) }}

// Conn is a connection that holds writes back if more are likely to follow.
type Conn struct {
	net.Conn
	serving atomic.Int32 // the number of handlers between Begin and End
	corked  atomic.Bool  // set by Next, and cleared by the next write

	mu       sync.Mutex  // guards the fields below, and keeps writes in order
	held     *[]byte     // the bytes that wait; nil if there are none
	timer    *time.Timer // calls flush after MaxDelay; nil before the first write is held
	rate     burst.Meter // counts the writes
	yielding bool        // a goroutine is in flushSoon
}

// Begin notes that a handler runs. Until its End, the writes of a burst wait for the goroutines that are ready, which may add to them.
func (c *Conn) Begin() { c.serving.Add(1) }

// End notes that a handler has returned.
func (c *Conn) End() { c.serving.Add(-1) }

// Next makes the next write wait for the one after it.
func (c *Conn) Next() { c.corked.Store(true) }

// Write implements net.Conn.
func (c *Conn) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	// A write that follows held bytes may be the end of a response, so it never waits for the timer alone.
	corked := c.corked.Swap(false) && c.held == nil
	isInBurst := c.rate.Add(1)
	mayWait := corked || (isInBurst && c.serving.Load() > 0)
	if !mayWait || c.heldBytes()+len(p) > maxHeld {
		return c.writeAfterHeld(p)
	}

	c.hold(p)
	if !corked && !c.yielding {
		c.yielding = true
		go c.flushSoon()
	}
	return len(p), nil
}

// Close implements net.Conn. It first tries to send what is held.
func (c *Conn) Close() error {
	// A write that is blocked has the lock, and must be ended by the closing.
	if c.mu.TryLock() {
		defer c.mu.Unlock()

		// TLS lets the deadline pass before it closes a connection. Errors do not matter any more.
		if c.held != nil {
			_ = c.Conn.SetWriteDeadline(time.Now().Add(MaxDelay))
			_, _ = c.writeAfterHeld(nil)
		}
	}
	return c.Conn.Close()
}

// heldBytes returns how many bytes wait. The caller holds mu.
func (c *Conn) heldBytes() int {
	if c.held == nil {
		return 0
	}
	return len(*c.held)
}

// hold keeps a copy of p. The first bytes start the timer that flushes them. The caller holds mu.
func (c *Conn) hold(p []byte) {
	if c.held != nil {
		*c.held = append(*c.held, p...)
		return
	}

	c.held = buffers.Get().(*[]byte)
	*c.held = append((*c.held)[:0], p...)

	if c.timer == nil {
		c.timer = time.AfterFunc(MaxDelay, c.flush)
	} else {
		c.timer.Reset(MaxDelay)
	}
}

// writeAfterHeld writes the held bytes and p in one write, and returns how much of p it has written. The caller holds mu.
func (c *Conn) writeAfterHeld(p []byte) (int, error) {
	if c.held == nil {
		return c.Conn.Write(p)
	}

	both, before := c.held, len(*c.held)
	c.held = nil
	c.timer.Stop()
	defer buffers.Put(both)

	*both = append(*both, p...)
	n, err := c.Conn.Write(*both)
	return max(n-before, 0), err
}

// flushSoon flushes when the other goroutines have had their turn. On a node that is not busy, that is at once.
func (c *Conn) flushSoon() {
	runtime.Gosched()

	c.mu.Lock()
	c.yielding = false
	c.mu.Unlock()
	c.flush()
}

// flush writes the held bytes by themselves.
func (c *Conn) flush() {
	c.mu.Lock()
	defer c.mu.Unlock()

	// A write may have taken them meanwhile.
	if c.held == nil {
		return
	}

	if _, err := c.writeAfterHeld(nil); err != nil {
		// The writer was told that the held write had succeeded, and must not go on after the gap.
		c.Conn.Close()
	}
}
