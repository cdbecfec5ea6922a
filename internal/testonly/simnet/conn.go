package simnet

import (
	"bytes"
	"io"
	"net"
	"net/netip"
	"os"
	"time"
)

// conn is one end of a connection. The network's mutex guards it.
type conn struct {
	host *Host
	addr netip.AddrPort
	peer *conn // the other end

	inbox   []message     // the messages that are on their way to this end, or not read yet
	changed chan struct{} // closed to wake the readers; nil until one of them waits
	err     error         // set when this end is closed or reset

	sentEOF  bool      // this end has ended its stream, so writes fail
	brokenAt time.Time // when this end learns that it wrote to a closed one; zero if it has not done that

	readDeadline, writeDeadline time.Time
}

// message is the data of one write. Without data, it is the end of the stream.
type message struct {
	arrival time.Time // when it can be read, unless the link is cut
	data    []byte
}

// inbound and outbound return the two directions of the link that this end uses.
func (c *conn) inbound() direction  { return direction{c.peer.host.name, c.host.name} }
func (c *conn) outbound() direction { return c.peer.inbound() }

// Read implements net.Conn.
func (c *conn) Read(p []byte) (int, error) {
	mu := &c.host.net.mu
	mu.Lock()
	defer mu.Unlock()

	for {
		now := time.Now()
		arrival := c.nextArrival()
		switch {
		case c.err != nil:
			return 0, c.opError("read", c.err)
		case reached(c.readDeadline, now):
			return 0, c.opError("read", os.ErrDeadlineExceeded)
		case len(p) == 0:
			return 0, nil
		case reached(arrival, now):
			return c.take(p)
		}

		// Nothing can be read yet. After the wait all cases are checked again, because a link or a deadline may have changed.
		c.wait(earlier(arrival, c.readDeadline))
	}
}

// nextArrival returns when the first message can be read; zero if there is none or the link is cut.
func (c *conn) nextArrival() time.Time {
	if len(c.inbox) == 0 || c.host.net.links[c.inbound()].cut {
		return time.Time{}
	}
	return c.inbox[0].arrival
}

// take reads from the first message, which must have arrived. The end of the stream stays in the inbox, so every further read gets io.EOF
// too.
func (c *conn) take(p []byte) (int, error) {
	first := &c.inbox[0]
	if first.data == nil {
		return 0, io.EOF
	}

	n := copy(p, first.data)
	if first.data = first.data[n:]; len(first.data) == 0 {
		*first = message{}
		c.inbox = c.inbox[1:]
	}
	return n, nil
}

// wait releases the mutex until wake is called or the time until is reached. A zero time sets no limit.
func (c *conn) wait(until time.Time) {
	if c.changed == nil {
		c.changed = make(chan struct{})
	}
	changed := c.changed
	c.host.net.mu.Unlock()
	defer c.host.net.mu.Lock()

	if until.IsZero() {
		<-changed
		return
	}

	timer := time.NewTimer(time.Until(until))
	defer timer.Stop()
	select {
	case <-changed:
	case <-timer.C:
	}
}

// wake ends the waits of all readers of this end. The caller holds the mutex.
func (c *conn) wake() {
	if c.changed != nil {
		close(c.changed)
		c.changed = nil
	}
}

// Write implements net.Conn. As with TCP, the first write to a closed end succeeds, and those after a round trip fail.
func (c *conn) Write(p []byte) (int, error) {
	n := c.host.net
	n.mu.Lock()
	defer n.mu.Unlock()

	now := time.Now()
	switch {
	case c.err != nil:
		return 0, c.opError("write", c.err)
	case reached(c.writeDeadline, now):
		return 0, c.opError("write", os.ErrDeadlineExceeded)
	case c.sentEOF || reached(c.brokenAt, now):
		return 0, c.opError("write", errBrokenPipe)
	case len(p) == 0:
		return 0, nil
	}

	c.send(bytes.Clone(p))

	// The writer learns that the other end is closed only if that end's host has power and the link works in both directions.
	noticed := c.peer.err != nil && !c.peer.host.off && !n.links[c.outbound()].cut && !n.links[c.inbound()].cut
	if noticed && c.brokenAt.IsZero() {
		c.brokenAt = now.Add(n.travelTime(c.outbound()) + n.travelTime(c.inbound()))
	}
	return len(p), nil
}

// send puts a message into the inbox of the other end, unless that is closed. nil is the end of the stream. Arrival times need not be in
// order, because a message cannot be read before those ahead of it in the inbox.
func (c *conn) send(data []byte) {
	if c.peer.err != nil {
		return
	}

	arrival := time.Now().Add(c.host.net.travelTime(c.outbound()))
	c.peer.inbox = append(c.peer.inbox, message{arrival, data})

	// Readers wait only for the first message, so a later one changes nothing for them.
	if len(c.peer.inbox) == 1 {
		c.peer.wake()
	}
}

// CloseWrite ends the stream to the other end, like the method of net.TCPConn.
func (c *conn) CloseWrite() error {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	c.sendEOF()
	return nil
}

func (c *conn) sendEOF() {
	if c.err == nil && !c.sentEOF {
		c.sentEOF = true
		c.send(nil)
	}
}

// Close implements net.Conn. What was written before still arrives.
func (c *conn) Close() error {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()

	if c.err == net.ErrClosed {
		return c.opError("close", net.ErrClosed)
	}
	c.close()
	return nil
}

// close ends the stream to the other end, and closes this one. The caller holds the mutex.
func (c *conn) close() {
	c.sendEOF()
	c.fail(net.ErrClosed)
}

// fail makes all further reads and writes of this end return err, and drops what it has not read. The other end is not told.
func (c *conn) fail(err error) {
	c.err, c.inbox = err, nil
	delete(c.host.net.conns, c)
	c.wake()
}

// LocalAddr implements net.Conn.
func (c *conn) LocalAddr() net.Addr { return net.TCPAddrFromAddrPort(c.addr) }

// RemoteAddr implements net.Conn.
func (c *conn) RemoteAddr() net.Addr { return c.peer.LocalAddr() }

// SetDeadline implements net.Conn.
func (c *conn) SetDeadline(t time.Time) error {
	c.SetWriteDeadline(t)
	return c.SetReadDeadline(t)
}

// SetReadDeadline implements net.Conn.
func (c *conn) SetReadDeadline(t time.Time) error {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	c.readDeadline = t
	c.wake()
	return nil
}

// SetWriteDeadline implements net.Conn.
func (c *conn) SetWriteDeadline(t time.Time) error {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	c.writeDeadline = t
	return nil
}

func (c *conn) opError(op string, err error) error {
	e := opError(op, c.peer.addr, err)
	e.Source = c.LocalAddr()
	return e
}

// reached reports whether t is set and not after now.
func reached(t, now time.Time) bool { return !t.IsZero() && !t.After(now) }

// earlier returns the earlier of two times, of which zero means never.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || reached(b, a) {
		return b
	}
	return a
}
