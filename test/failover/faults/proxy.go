package faults

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"time"
)

// relay forwards connections and datagrams from one node to another with a delay. Connections are delayed in both directions.
// Datagrams may overtake each other, and every tenth is sent twice.
type relay struct {
	delay time.Duration // each way
	ends  []io.Closer   // the sockets that it listens on

	mu     sync.Mutex        // guards conns and closed
	conns  map[net.Conn]bool // the open connections, on both sides
	closed bool
	done   sync.WaitGroup
}

// maxHeld is the most pieces that wait in one direction of a connection.
const maxHeld = 4096

// newRelay listens for connections on a port and the next one, and forwards them to the peer and the gossip address of a node.
// Datagrams to the first port go to the gossip address. It returns the first port.
func newRelay(delay time.Duration, peer, gossip string) (*relay, int, error) {
	// The kernel chooses only the first port. If one of the other two is taken, try again with another.
	for range 50 {
		first, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, 0, err
		}
		port := first.Addr().(*net.TCPAddr).Port
		second, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port+1))
		if err != nil {
			first.Close()
			continue
		}
		datagrams, err := net.ListenPacket("udp", fmt.Sprintf("127.0.0.1:%d", port))
		if err != nil {
			first.Close()
			second.Close()
			continue
		}

		target, err := net.ResolveUDPAddr("udp", gossip)
		if err != nil {
			return nil, 0, errors.Join(err, first.Close(), second.Close(), datagrams.Close())
		}

		r := &relay{delay: delay, ends: []io.Closer{first, second, datagrams}, conns: map[net.Conn]bool{}}
		r.done.Go(func() { r.accept(first, peer) })
		r.done.Go(func() { r.accept(second, gossip) })
		r.done.Go(func() { r.pass(datagrams, target) })
		return r, port, nil
	}
	return nil, 0, fmt.Errorf("no two free ports in a row for a proxy")
}

// close stops the relay and closes all its connections.
func (r *relay) close() {
	r.mu.Lock()
	r.closed = true
	for _, e := range r.ends {
		e.Close()
	}
	for c := range r.conns {
		c.Close()
	}
	r.mu.Unlock()
	r.done.Wait()
}

// keep records a connection, so that close can close it. If the relay is closed already, it closes the connection and returns false.
func (r *relay) keep(c net.Conn) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		c.Close()
		return false
	}
	r.conns[c] = true
	return true
}

// accept forwards each new connection to target, until the listener is closed.
func (r *relay) accept(l net.Listener, target string) {
	for {
		near, err := l.Accept()
		if err != nil {
			return
		}
		if !r.keep(near) {
			return
		}

		r.done.Go(func() {
			far, err := net.DialTimeout("tcp", target, 5*time.Second)
			if err != nil || !r.keep(far) {
				near.Close()
				return
			}

			var both sync.WaitGroup
			both.Go(func() { r.carry(far, near) })
			both.Go(func() { r.carry(near, far) })
			both.Wait()

			r.mu.Lock()
			delete(r.conns, near)
			delete(r.conns, far)
			r.mu.Unlock()
		})
	}
}

// piece is the data of one read, and the time when it may be forwarded.
type piece struct {
	data []byte
	due  time.Time
}

// carry forwards one direction of a connection. At its end, both sides are closed after all data was delivered.
func (r *relay) carry(to, from net.Conn) {
	// The reader does not wait for the writer, so that the delays of successive pieces do not add up.
	held := make(chan piece, maxHeld)
	var writer sync.WaitGroup
	writer.Go(func() {
		for p := range held {
			time.Sleep(time.Until(p.due))

			// After a failed write, closing the source ends the reading loop below.
			if _, err := to.Write(p.data); err != nil {
				from.Close()
			}
		}
		to.Close()
		from.Close()
	})

	for {
		buf := make([]byte, 32<<10)
		n, err := from.Read(buf)
		if n > 0 {
			held <- piece{buf[:n], time.Now().Add(r.delay)}
		}
		if err != nil {
			break
		}
	}
	close(held)
	writer.Wait()
}

// pass forwards datagrams, each after 0.5 to 1.5 times the delay.
func (r *relay) pass(c net.PacketConn, target net.Addr) {
	for buf, count := make([]byte, 64<<10), 0; ; count++ {
		n, _, err := c.ReadFrom(buf)
		if err != nil {
			return
		}

		data := append([]byte(nil), buf[:n]...)
		copies := 1
		if count%10 == 9 {
			copies = 2
		}
		for range copies {
			wait := r.delay/2 + time.Duration(rand.Int64N(int64(r.delay)+1))

			// A datagram may be lost, so an error is ignored.
			time.AfterFunc(wait, func() { _, _ = c.WriteTo(data, target) })
		}
	}
}
