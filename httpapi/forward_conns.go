package httpapi

import (
	"context"
	"encoding/hex"
	"net"
	"net/http"
	"sync/atomic"
	"time"
)

// close closes the shared connections to other nodes, and the idle ones of the transport.
func (f *forwarder) close() {
	f.small.Close()
	f.waiting.Close()
	f.transport.CloseIdleConnections()
}

// newTransport returns the transport for calls that need a connection of their own. The host of an address is the member's ID, so that
// connections to different leaders are never mixed up.
func (f *forwarder) newTransport() *http.Transport {
	return &http.Transport{
		DialContext:           f.dialPeer,
		MaxIdleConns:          maxIdlePeers,
		MaxIdleConnsPerHost:   maxIdlePeers,
		IdleConnTimeout:       idlePeer,
		ResponseHeaderTimeout: slowTimeout + 5*time.Second,
		DisableCompression:    true,
	}
}

// dialPeer connects to the node whose ID, in hexadecimal, is the host of addr.
func (f *forwarder) dialPeer(ctx context.Context, _, addr string) (net.Conn, error) {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	id, err := hex.DecodeString(host)
	if err != nil {
		return nil, err
	}

	// Only maxDials connections are opened at a time. The wait for a slot does not count towards dialTimeout.
	slotCtx, stop := context.WithTimeout(ctx, f.leaderTimeout)
	defer stop()
	select {
	case f.dials <- struct{}{}:
		defer func() { <-f.dials }()
	case <-slotCtx.Done():
		return nil, slotCtx.Err()
	}

	return f.connect(ctx, string(id))
}

// connect opens a connection to the leader, and tells leaderLink the result.
func (f *forwarder) connect(ctx context.Context, leader string) (net.Conn, error) {
	limited, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()

	conn, err := f.node.DialPeer(limited, leader)
	if err != nil {
		// An attempt whose caller has given up says nothing about the link.
		if ctx.Err() == nil {
			f.link.noteFailure(leader, err)
		}
		return nil, err
	}

	f.link.noteReached()
	return &countingConn{Conn: conn}, nil
}

// countingConn counts the bytes that are written to it. A request of which no byte was written may be sent again.
type countingConn struct {
	net.Conn
	written atomic.Int64
}

// Write implements net.Conn.
func (c *countingConn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	c.written.Add(int64(n))
	return n, err
}
