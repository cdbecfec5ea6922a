package peer

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"
)

// These bytes name the protocol of a connection. The dialling node sends one in its introduction.
const (
	ProtoRaft byte = 'R'
	ProtoCall byte = 'C'
	ProtoHTTP byte = 'H' // requests of clients that a node forwards
)

// firstByteLimit is how long an incoming connection may take up to its first byte, including the TLS handshake, and then again for its
// introduction. It also limits other steps of opening a connection that have no deadline of their own.
const firstByteLimit = 5 * time.Second

// Config holds the settings of a Port.
type Config struct {
	NodeID, ClusterName string
	// Bind is the address on which the port listens. Advertise is the address that others use; its default is the address that
	// Bind got.
	Bind, Advertise string
	Network         Network

	// Credentials enable mutual TLS. If they are nil, there is no TLS, which the settings allow on loopback only.
	Credentials Credentials
	// Keys returns secrets by which nodes without Credentials prove to each other that they belong together. One common secret is
	// enough. If it is nil, nodes believe each other without proof.
	Keys func() ([][]byte, error)

	// IsMember reports whether a node belongs to the cluster. A node that is known not to belong to it may not forward requests.
	IsMember func(id string) bool
	// MovedTo returns another address at which a node may answer, or "" if none is known.
	MovedTo func(to Addr) string
	// GossipIP returns the IP address at which a node gossips, or "" if none is known.
	GossipIP func(id string) string

	// Data describes this node's data, for its introductions.
	Data Data
	// Introduced is called with the identity that another node claims, in either direction, even if that identity is then refused. It
	// may be nil.
	Introduced func(other Identity)

	// Now returns the time for deadlines. Wall returns the time of day, against which certificates are checked.
	Now, Wall func() time.Time
	Log       *slog.Logger
}

// Port accepts connections from other nodes and makes connections to them. It sorts incoming connections by their protocol. It keeps track
// of all connections, so that Close can end them. Otherwise raft would wait for the rest of a snapshot, or for an answer from a node that
// cannot be reached.
type Port struct {
	cfg      Config
	ctx      context.Context // its end cancels attempts to connect
	addr     string          // the advertised address
	listener net.Listener

	// These take the incoming connections, one for each protocol. Serve sets calls.
	raft  *protocolListener
	http  *protocolListener
	calls *server

	tls     *mutualTLS // nil without TLS
	refused *refusals
	known   knownIPs

	done chan struct{}  // closed by Close
	wg   sync.WaitGroup // counts the goroutines that accept and sort connections, or serve calls

	limits [uses]int // the largest number of connections for each use

	mu    sync.Mutex           // guards the fields below
	conns map[*trackedConn]use // the open connections, with their uses
	count [uses]int            // the number of conns for each use
	shut  bool                 // Close was called
}

// Listen opens the port. It accepts no connections before Serve is called. Attempts to connect to other nodes end with ctx.
func Listen(ctx context.Context, cfg Config) (*Port, error) {
	l, err := cfg.Network.Listen(cfg.Bind)
	if err != nil {
		return nil, fmt.Errorf("listen for peers: %w", err)
	}

	addr := cfg.Advertise
	if addr == "" {
		addr = l.Addr().String()
	}

	// An address such as 0.0.0.0 is good for listening, but no other node can dial it.
	if host, _, err := net.SplitHostPort(addr); err == nil {
		if ip := net.ParseIP(host); host == "" || (ip != nil && ip.IsUnspecified()) {
			l.Close()
			return nil, fmt.Errorf("peer address %q cannot be advertised to others: set one", addr)
		}
	}

	if cfg.Introduced == nil {
		cfg.Introduced = func(Identity) {}
	}

	p := &Port{cfg: cfg, ctx: ctx, addr: addr, listener: l, refused: newRefusals(cfg.Log, cfg.Now),
		done: make(chan struct{}), limits: maxConns, conns: make(map[*trackedConn]use)}
	p.known = knownIPs{reached: make(map[Addr]string), callers: make(map[string]string)}
	if cfg.Credentials != nil {
		p.tls = &mutualTLS{credentials: cfg.Credentials, cluster: cfg.ClusterName, wall: cfg.Wall, refused: p.refused}
	}
	p.raft, p.http = newProtocolListener(p), newProtocolListener(p)
	return p, nil
}

// Addr returns the advertised address.
func (p *Port) Addr() string { return p.addr }

// HTTP returns the listener for connections on which other nodes forward requests.
func (p *Port) HTTP() net.Listener { return p.http }

// Serve starts a goroutine that accepts connections until Close. Calls are answered with the handlers.
func (p *Port) Serve(handlers map[Verb]Handler) {
	p.calls = &server{handlers: handlers, now: p.cfg.Now}
	p.wg.Go(func() {
		for {
			conn, err := p.listener.Accept()
			if err == nil {
				p.accept(conn)
				continue
			}

			// Unless the port was closed, the cause is usually a lack of file descriptors. That is temporary, so accept again after a
			// pause.
			select {
			case <-p.done:
				return
			case <-time.After(10 * time.Millisecond):
				p.cfg.Log.Warn("accept on the peer port", "err", err)
			}
		}
	})
}

// accept starts to serve conn unless the port is closed or full.
func (p *Port) accept(conn net.Conn) {
	// The goroutine is counted under the lock, so that Close either waits for it or has made enter refuse.
	p.mu.Lock()
	c := &trackedConn{Conn: conn, port: p}
	if !p.enter(c, unknownUse) {
		p.mu.Unlock()
		conn.Close()
		return
	}
	p.wg.Add(1)
	p.mu.Unlock()

	go func() {
		defer p.wg.Done()
		p.sort(c)
	}()
}

// sort identifies the calling node and the protocol, and passes the connection to the server of that protocol.
func (p *Port) sort(raw *trackedConn) {
	raw.SetDeadline(p.cfg.Now().Add(firstByteLimit))
	conn := net.Conn(raw)
	if p.tls != nil {
		var err error
		if conn, err = p.tls.accept(raw); err != nil {
			raw.Close()
			return
		}
	}

	var first [1]byte
	if _, err := conn.Read(first[:]); err != nil {
		conn.Close()
		return
	}
	raw.SetDeadline(time.Time{})

	if !p.assign(raw, internal) {
		conn.Close()
		return
	}

	// The introduction arrives as a call, and may name a protocol with another limit. The connection is then assigned once more.
	known, proto, err := p.acceptIntroduction(conn, first[0])
	if err != nil || (useOf(proto) != internal && !p.assign(raw, useOf(proto))) {
		if err != nil {
			p.refused.accepting(conn.RemoteAddr(), err)
		}
		conn.Close()
		return
	}

	p.known.noteCaller(known)
	p.dispatch(raw, known, proto)
}

// dispatch passes a connection to the server of its protocol. For calls, it returns only when the connection has ended.
func (p *Port) dispatch(raw *trackedConn, conn net.Conn, proto byte) {
	switch proto {
	case ProtoRaft:
		raw.hangup = p.raft.hangups
		p.raft.offer(conn)
	case ProtoHTTP:
		if id := ID(conn); id != "" && !p.cfg.IsMember(id) {
			p.refused.notMember(id, conn.RemoteAddr())
			conn.Close()
			return
		}
		p.http.offer(conn)
	case ProtoCall:
		p.calls.serve(conn)
	default:
		p.cfg.Log.Warn("unknown protocol on the peer port", "byte", proto, "from", conn.RemoteAddr())
		conn.Close()
	}
}

// Close stops accepting, closes every connection, and waits for the port's own goroutines, including the handlers of calls. It does not
// wait for raft or for the HTTP server.
func (p *Port) Close() {
	p.mu.Lock()
	if p.shut {
		p.mu.Unlock()
		return
	}

	// The connections are closed outside the lock, because each takes it to leave the count.
	p.shut = true
	conns := make([]net.Conn, 0, len(p.conns))
	for c := range p.conns {
		conns = append(conns, c)
	}
	p.mu.Unlock()

	close(p.done)
	p.listener.Close()
	for _, c := range conns {
		c.Close()
	}
	p.wg.Wait()
}
