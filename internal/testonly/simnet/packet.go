package simnet

import (
	"bytes"
	"net"
	"net/netip"
	"syscall"
	"time"
)

// Packet is a datagram.
type Packet struct {
	From netip.AddrPort
	Data []byte
}

// PacketConn sends and receives datagrams, as with UDP. They are dropped if the link is cut or loses them, or if the receiver has
// too many waiting.
type PacketConn struct {
	host     *Host
	addr     netip.AddrPort
	received chan Packet
}

// ListenPacket receives the datagrams for an address, which is given as for Listen.
func (h *Host) ListenPacket(addr string) (*PacketConn, error) {
	n := h.net
	n.mu.Lock()
	defer n.mu.Unlock()

	at, err := h.bind(addr)
	if err == nil && n.packetConns[at] != nil {
		err = syscall.EADDRINUSE
	}
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: "udp", Err: err}
	}

	c := &PacketConn{host: h, addr: at, received: make(chan Packet, backlogSize)}
	n.packetConns[at] = c
	return c, nil
}

// Addr returns the address on which c receives.
func (c *PacketConn) Addr() netip.AddrPort { return c.addr }

// Received returns the datagrams that have arrived. The channel is closed with c.
func (c *PacketConn) Received() <-chan Packet { return c.received }

// Send sends a datagram. The sender is not told whether it arrives.
func (c *PacketConn) Send(to netip.AddrPort, data []byte) {
	n := c.host.net
	n.mu.Lock()
	defer n.mu.Unlock()

	receiver := n.packetConns[to]
	if receiver == nil || !c.isOpen() {
		return
	}

	l := n.links[direction{c.host.name, receiver.host.name}]
	if l.cut || n.loses(l) {
		return
	}

	packet := Packet{From: c.addr, Data: bytes.Clone(data)}
	time.AfterFunc(n.delay(l), func() { receiver.deliver(packet) })
}

// deliver queues a datagram that has arrived. It drops it if c was closed meanwhile or its queue is full, so it never blocks.
func (c *PacketConn) deliver(p Packet) {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	if c.isOpen() && len(c.received) < backlogSize {
		c.received <- p
	}
}

// Close frees the address.
func (c *PacketConn) Close() {
	c.host.net.mu.Lock()
	defer c.host.net.mu.Unlock()
	if c.isOpen() {
		c.close()
	}
}

// isOpen reports whether c still has its address. The caller holds the network's mutex.
func (c *PacketConn) isOpen() bool { return c.host.net.packetConns[c.addr] == c }

func (c *PacketConn) close() {
	delete(c.host.net.packetConns, c.addr)
	close(c.received)
}
