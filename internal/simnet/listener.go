package simnet

import (
	"net"
	"net/netip"
)

// backlogSize is the number of connections that may wait for Accept. More are refused.
const backlogSize = 4096

type listener struct {
	host    *Host
	addr    netip.AddrPort
	backlog chan *conn
	closed  chan struct{}
}

// Accept implements net.Listener.
func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.backlog:
		return c, nil
	case <-l.closed:
		return nil, opError("accept", l.addr, net.ErrClosed)
	}
}

// Close implements net.Listener. It closes the connections that were not accepted.
func (l *listener) Close() error {
	n := l.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.listeners[l.addr] != l {
		return opError("close", l.addr, net.ErrClosed)
	}
	l.close()
	return nil
}

func (l *listener) close() {
	delete(l.host.net.listeners, l.addr)
	close(l.closed)
	for {
		select {
		case c := <-l.backlog:
			c.close()
		default:
			return
		}
	}
}

// Addr implements net.Listener.
func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.addr) }
