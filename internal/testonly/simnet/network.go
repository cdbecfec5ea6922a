package simnet

import (
	"context"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"time"
)

// Network connects hosts. It is safe for concurrent use.
type Network struct {
	mu      sync.Mutex         // guards the fields below, and all hosts, listeners and connections
	rng     *rand.Rand         // for jitter and loss
	latency time.Duration      // the time that each message takes on a perfect link
	links   map[direction]link // a direction without an entry has no faults

	hosts  map[string]*Host          // the latest Host of each name, dead or not
	names  map[string]netip.Addr     // the address to which each name resolves
	owners map[netip.AddrPort]string // the name of the host that listens on an address, or was the last to do so

	listeners   map[netip.AddrPort]*listener
	packetConns map[netip.AddrPort]*PacketConn
	conns       map[*conn]struct{} // the ends that are open
	lastPort    uint16             // the port that freePort has tried last
}

var loopback = netip.AddrFrom4([4]byte{127, 0, 0, 1})

// New returns a network without hosts or faults. The seed is for the jitter and loss of links.
func New(seed uint64) *Network {
	return &Network{
		rng:         rand.New(rand.NewPCG(seed, 2)),
		links:       make(map[direction]link),
		hosts:       make(map[string]*Host),
		names:       map[string]netip.Addr{"localhost": loopback},
		owners:      make(map[netip.AddrPort]string),
		listeners:   make(map[netip.AddrPort]*listener),
		packetConns: make(map[netip.AddrPort]*PacketConn),
		conns:       make(map[*conn]struct{}),
	}
}

// Host returns the host with a name, which it creates if necessary. After Kill or PowerOff it starts the host again, with the same
// IP address; the earlier Host stays dead.
func (n *Network) Host(name string) *Host {
	n.mu.Lock()
	defer n.mu.Unlock()

	old := n.hosts[name]
	if old != nil && !old.dead {
		return old
	}

	// A new host gets the next address in 10.0.0.0/8.
	h := &Host{net: n, name: name}
	if old == nil {
		number := len(n.hosts) + 1
		h.ip = netip.AddrFrom4([4]byte{10, byte(number >> 16), byte(number >> 8), byte(number)})
		n.names[name] = h.ip
	} else {
		h.ip = old.ip
		// If the host had lost power, the other ends of its connections learn that only now.
		n.resetWhere(func(c *conn) bool { return c.peer.host == old })
	}
	n.hosts[name] = h
	return h
}

// SetName makes a name resolve to an IP address from now on.
func (n *Network) SetName(name string, ip netip.Addr) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.names[name] = ip
}

// LookupNetIP resolves a name or an IP address, like the method of net.Resolver.
func (n *Network) LookupNetIP(_ context.Context, _, name string) ([]netip.Addr, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	ip, err := n.resolve(name)
	if err != nil {
		return nil, err
	}
	return []netip.Addr{ip}, nil
}

// resolve returns the address of a name, or of the text of an IP address. The caller holds the mutex.
func (n *Network) resolve(name string) (netip.Addr, error) {
	if ip, err := netip.ParseAddr(name); err == nil {
		return ip.Unmap(), nil
	}
	if ip, ok := n.names[name]; ok {
		return ip, nil
	}
	return netip.Addr{}, &net.DNSError{Err: "no such host", Name: name, IsNotFound: true}
}

// owner returns the host that receives what is sent to an address, nil if there is none.
func (n *Network) owner(addr netip.AddrPort) *Host {
	if name, ok := n.owners[addr]; ok {
		return n.hosts[name]
	}

	// Nobody has ever listened there, so it is the host with that IP address, which will refuse the connection.
	for _, h := range n.hosts {
		if h.ip == addr.Addr() {
			return h
		}
	}
	return nil
}

// freePort returns an address with a port of the ephemeral range on which nothing listens.
func (n *Network) freePort(ip netip.Addr) netip.AddrPort {
	const firstEphemeral = 32768
	for {
		// After 65535 the number wraps around to 0, and the range begins again.
		n.lastPort = max(n.lastPort+1, firstEphemeral)
		if addr := netip.AddrPortFrom(ip, n.lastPort); n.listeners[addr] == nil && n.packetConns[addr] == nil {
			return addr
		}
	}
}
