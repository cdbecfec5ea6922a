package simnet

import (
	"context"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/leasehold/leasehold/internal/sleep"
)

// Host is a machine's access to a Network, until it is killed or powered off.
type Host struct {
	net  *Network
	name string
	ip   netip.Addr
	dead bool // it was killed or powered off
	off  bool // dead, and not even refusing connections

	noDNS sync.Map // maps a name to the time.Time until which it does not resolve
}

// StallLookups simulates an outage of DNS that begins now and lasts for d. This host's dials to one of the names wait until it is over.
func (h *Host) StallLookups(d time.Duration, names ...string) {
	for _, name := range names {
		h.noDNS.Store(name, time.Now().Add(d))
	}
}

// IP returns the host's own address.
func (h *Host) IP() netip.Addr { return h.ip }

// Listen listens on host:port. Port 0 picks a free port; an empty or unspecified host stands for the host's own address.
func (h *Host) Listen(addr string) (net.Listener, error) {
	n := h.net
	n.mu.Lock()
	defer n.mu.Unlock()

	at, err := h.bind(addr)
	if err == nil && n.listeners[at] != nil {
		err = syscall.EADDRINUSE
	}
	if err != nil {
		return nil, opError("listen", at, err)
	}

	l := &listener{host: h, addr: at, backlog: make(chan *conn, backlogSize), closed: make(chan struct{})}
	n.listeners[at], n.owners[at] = l, h.name
	return l, nil
}

// bind returns the address to listen on. A name that is not known yet becomes a name of this host.
func (h *Host) bind(addr string) (netip.AddrPort, error) {
	if h.dead {
		return netip.AddrPort{}, syscall.ENETDOWN
	}
	name, port, err := splitAddr(addr)
	if err != nil {
		return netip.AddrPort{}, err
	}

	// An empty, unknown or unspecified host stands for this host's own address.
	ip, err := h.net.resolve(name)
	if err != nil && name != "" {
		h.net.names[name] = h.ip
	}
	if err != nil || ip.IsUnspecified() {
		ip = h.ip
	}

	if port == 0 {
		return h.net.freePort(ip), nil
	}
	return netip.AddrPortFrom(ip, port), nil
}

// DialContext is Dial with the signature of net.Dialer.DialContext.
func (h *Host) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	if !strings.HasPrefix(network, "tcp") {
		return nil, &net.OpError{Op: "dial", Net: network, Err: net.UnknownNetworkError(network)}
	}
	return h.Dial(ctx, addr)
}

// Dial connects to host:port, which takes the time of a message in each direction. It is refused if nothing listens there. While
// the link is cut or the other host has no power, it keeps trying until ctx ends.
func (h *Host) Dial(ctx context.Context, addr string) (net.Conn, error) {
	name, port, err := splitAddr(addr)
	if err != nil {
		return nil, opError("dial", netip.AddrPort{}, err)
	}

	// A dial whose context ends during a stalled lookup fails as it would with a name server that does not answer.
	if until, stalled := h.noDNS.Load(name); stalled && delay(ctx, time.Until(until.(time.Time))) != nil {
		return nil, opError("dial", netip.AddrPort{}, &net.DNSError{Err: "no answer", Name: name, IsTimeout: true})
	}
	ips, err := h.net.LookupNetIP(ctx, "ip", name)
	if err != nil {
		return nil, opError("dial", netip.AddrPort{}, err)
	}

	// An attempt that gets no answer is repeated, as TCP repeats its SYN.
	to := netip.AddrPortFrom(ips[0], port)
	for {
		wait, answered := h.handshake(to)
		if err := delay(ctx, wait); err != nil {
			return nil, opError("dial", to, err)
		}
		if answered {
			return h.connect(to)
		}
	}
}

// handshake returns how long an attempt to connect takes, and whether it gets an answer.
func (h *Host) handshake(to netip.AddrPort) (wait time.Duration, answered bool) {
	n := h.net
	n.mu.Lock()
	defer n.mu.Unlock()

	// If this host is dead or no host has the address, the attempt counts as answered, and connect reports the error.
	other := n.owner(to)
	if h.dead || other == nil {
		return 2 * n.latency, true
	}

	out, back := direction{h.name, other.name}, direction{other.name, h.name}
	if other.off || n.links[out].cut || n.links[back].cut || n.links[out].dropsDials {
		return retransmit, false
	}
	return n.travelTime(out) + n.travelTime(back), true
}

// connect completes a handshake: it creates both ends of a connection, and queues the server's end for Accept.
func (h *Host) connect(to netip.AddrPort) (net.Conn, error) {
	n := h.net
	n.mu.Lock()
	defer n.mu.Unlock()

	l := n.listeners[to]
	switch {
	case h.dead:
		return nil, opError("dial", to, syscall.ENETDOWN)
	case l == nil || len(l.backlog) == backlogSize:
		return nil, opError("dial", to, errRefused)
	}

	// A server on a loopback address sees its clients come from loopback too, as on one machine.
	source := h.ip
	if to.Addr().IsLoopback() {
		source = loopback
	}

	client, server := &conn{host: h, addr: n.freePort(source)}, &conn{host: l.host, addr: to}
	client.peer, server.peer = server, client
	n.conns[client], n.conns[server] = struct{}{}, struct{}{}
	l.backlog <- server
	return client, nil
}

// ResetConnections breaks all connections of the host. Both ends get ECONNRESET.
func (h *Host) ResetConnections() {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.net.resetWhere(func(c *conn) bool { return c.host == h || c.peer.host == h })
}

// Kill ends the host as SIGKILL ends a process: its connections are reset, new ones are refused, and it reaches nobody any more.
func (h *Host) Kill() {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.die()
	h.net.resetWhere(func(c *conn) bool { return c.peer.host == h })
}

// PowerOff is like Kill, but the other hosts notice nothing: their connections, and attempts to connect, hang until the host is
// started again.
func (h *Host) PowerOff() {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	h.die()
	h.off = true
}

// die marks the host as dead, resets its own ends of connections and closes its listeners. The other ends are not told. The caller holds
// the mutex.
func (h *Host) die() {
	h.dead = true
	h.net.resetWhere(func(c *conn) bool { return c.host == h })

	for _, l := range h.net.listeners {
		if l.host == h {
			l.close()
		}
	}
	for _, c := range h.net.packetConns {
		if c.host == h {
			c.close()
		}
	}
}

// splitAddr splits host:port. The port must be a number.
func splitAddr(addr string) (name string, port uint16, err error) {
	name, service, err := net.SplitHostPort(addr)
	if err != nil {
		return "", 0, err
	}

	number, err := strconv.ParseUint(service, 10, 16)
	if err != nil {
		return "", 0, &net.AddrError{Err: "invalid port", Addr: addr}
	}
	return name, uint16(number), nil
}

// delay waits for d or until ctx ends, and returns the context's error. Without a delay it starts no timer.
func delay(ctx context.Context, d time.Duration) error {
	if d > 0 {
		sleep.For(ctx, d)
	}
	return ctx.Err()
}
