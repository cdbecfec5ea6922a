package simnet

import (
	"net"
	"net/netip"
)

// backlogSize is the number of connections that may wait for Accept. More are refused. It also limits the datagrams that wait at a
// PacketConn.
const backlogSize = 4096

// listener is the result of Host.Listen.
type listener struct {
	host    *Host
	addr    netip.AddrPort
	backlog chan *conn    // the server's ends of the connections that wait for Accept
	closed  chan struct{} // closed when the listener is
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

	// A listener that was closed is no longer registered, and another one may have its address by now.
	if n.listeners[l.addr] != l {
		return opError("close", l.addr, net.ErrClosed)
	}
	l.close()
	return nil
}

// close frees the address, and closes the connections that were not accepted. The caller holds the network's mutex.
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
