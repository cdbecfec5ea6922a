package clustertest

import (
	"context"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/leasehold/leasehold/cluster/gossip"
	"github.com/leasehold/leasehold/internal/testonly/simnet"
)

// Gossip returns a Config.GossipNetwork for a host of a simulated network. Gossip addresses must have an IP address, not a name.
func Gossip(host *simnet.Host) gossip.Network {
	return func(addr string) (memberlist.Transport, error) {
		listener, err := host.Listen(addr)
		if err != nil {
			return nil, err
		}

		// Packets use the same port as connections, which the listener may have chosen.
		conn, err := host.ListenPacket(listener.Addr().String())
		if err != nil {
			listener.Close()
			return nil, err
		}

		g := &gossipTransport{host: host, listener: listener, conn: conn,
			packets: make(chan *memberlist.Packet), streams: make(chan net.Conn)}
		g.running.Go(g.accept)
		g.running.Go(g.receive)
		return g, nil
	}
}

// gossipTransport is a memberlist.Transport on a host of a simulated network.
type gossipTransport struct {
	host     *simnet.Host
	listener net.Listener
	conn     *simnet.PacketConn
	packets  chan *memberlist.Packet // passes the packets that arrive to memberlist
	streams  chan net.Conn           // passes the accepted connections to memberlist
	running  sync.WaitGroup          // counts accept and receive
}

// accept passes incoming connections to memberlist, until the listener is closed.
func (g *gossipTransport) accept() {
	for {
		conn, err := g.listener.Accept()
		if err != nil {
			return
		}
		g.streams <- conn
	}
}

// receive passes incoming packets to memberlist, until the socket is closed.
func (g *gossipTransport) receive() {
	for p := range g.conn.Received() {
		g.packets <- &memberlist.Packet{Buf: p.Data, From: net.UDPAddrFromAddrPort(p.From), Timestamp: time.Now()}
	}
}

// FinalAdvertiseAddr implements memberlist.Transport.
func (g *gossipTransport) FinalAdvertiseAddr(ip string, port int) (net.IP, int, error) {
	if ip != "" {
		return net.ParseIP(ip), port, nil
	}
	return g.conn.Addr().Addr().AsSlice(), int(g.conn.Addr().Port()), nil
}

// WriteTo implements memberlist.Transport.
func (g *gossipTransport) WriteTo(data []byte, addr string) (time.Time, error) {
	to, err := netip.ParseAddrPort(addr)
	if err == nil {
		g.conn.Send(to, data)
	}
	return time.Now(), err
}

// PacketCh implements memberlist.Transport.
func (g *gossipTransport) PacketCh() <-chan *memberlist.Packet { return g.packets }

// DialTimeout implements memberlist.Transport.
func (g *gossipTransport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return g.host.Dial(ctx, addr)
}

// StreamCh implements memberlist.Transport.
func (g *gossipTransport) StreamCh() <-chan net.Conn { return g.streams }

// Shutdown implements memberlist.Transport. It can wait for accept and receive, because memberlist keeps reading both channels until
// Shutdown has returned.
func (g *gossipTransport) Shutdown() error {
	// The error is ignored, because the listener is closed already if the host was killed.
	g.listener.Close()
	g.conn.Close()
	g.running.Wait()
	return nil
}
