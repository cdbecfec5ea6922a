package peer

import (
	"io"
	"math"
	"net"
	"sync"
)

// use is the purpose of a connection. Each use of incoming connections has a limit of its own. So a flood cannot use up the process's file
// descriptors, and requests that wait at the leader block neither raft's connections nor calls.
type use uint8

const (
	unknownUse use = iota // accepted, but its protocol is not known yet
	internal              // for raft, or for calls between nodes
	forwarded             // for requests that another node forwards
	outgoing              // made by this node, without a limit
	uses                  // the number of uses
)

// maxConns holds the limits by use. A node forwards requests over at most 2,560 connections, not counting multiplexed ones and those of
// streams and of waits for a lock. Nodes of the first release use up to 512.
var maxConns = [uses]int{unknownUse: 1024, internal: 1024, forwarded: 10240, outgoing: math.MaxInt}

// useOf returns the use of an incoming connection with this protocol.
func useOf(proto byte) use {
	if proto == ProtoHTTP {
		return forwarded
	}
	return internal
}

// enter counts c for a use, in place of the one that it had, and reports whether it did. It refuses if the port is closed or the use has
// reached its limit. The caller holds p.mu.
func (p *Port) enter(c *trackedConn, as use) bool {
	if p.shut {
		return false
	}
	if p.count[as] >= p.limits[as] {
		p.cfg.Log.Warn("peer port is full", "connections", p.limits[as], "from", c.RemoteAddr())
		return false
	}

	p.leave(c)
	p.conns[c] = as
	p.count[as]++
	return true
}

// leave removes c from the count, if it was counted. The caller holds p.mu.
func (p *Port) leave(c *trackedConn) {
	if as, there := p.conns[c]; there {
		p.count[as]--
		delete(p.conns, c)
	}
}

// assign changes the use of a connection, and reports whether it did. It refuses as enter does.
func (p *Port) assign(c *trackedConn, as use) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	// A connection that was closed in the meantime must not be counted again.
	_, there := p.conns[c]
	return there && p.enter(c, as)
}

// track registers a connection that this node made, so that Close closes it. If the port is closed already, it closes the connection.
func (p *Port) track(conn net.Conn) (net.Conn, error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	c := &trackedConn{Conn: conn, port: p}
	if !p.enter(c, outgoing) {
		conn.Close()
		return nil, net.ErrClosed
	}
	return c, nil
}

// trackedConn is a connection that its port counts until it is closed.
type trackedConn struct {
	net.Conn
	port   *Port
	hangup chan<- struct{} // signalled when a read fails; nil unless raft serves the connection

	once sync.Once // makes Close run only once
	err  error     // the result of Close
}

// Read implements net.Conn. A connection that the port's Close has closed ends as if the other side had closed it, so that no
// error is logged.
func (c *trackedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if err != nil {
		// The signal is dropped if an earlier one has not been received yet, or if hangup is nil.
		select {
		case c.hangup <- struct{}{}:
		default:
		}

		select {
		case <-c.port.done:
			err = io.EOF
		default:
		}
	}
	return n, err
}

// Close implements net.Conn.
func (c *trackedConn) Close() error {
	c.once.Do(func() {
		c.err = c.Conn.Close()
		c.port.mu.Lock()
		c.port.leave(c)
		c.port.mu.Unlock()
	})
	return c.err
}
