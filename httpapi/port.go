package httpapi

import (
	"context"
	"errors"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// busyPoll is the pause between two checks of awaitIdle.
const busyPoll = 5 * time.Millisecond

// port is an HTTP server with its listener.
type port struct {
	server   *http.Server
	listener net.Listener
	closing  atomic.Bool   // set by stopAccepting
	served   chan struct{} // closed when no further connection is accepted
	conns    *connBudget

	mu   sync.Mutex            // guards busy
	busy map[net.Conn]struct{} // the connections that are serving a request, or have not had their first one
}

func newPort(server *http.Server, l net.Listener, conns *connBudget) *port {
	p := &port{server: server, listener: l, conns: conns, served: make(chan struct{}), busy: make(map[net.Conn]struct{})}
	server.ConnState = p.track
	return p
}

// serve accepts and serves connections until the listener fails or is closed. It returns nil if stopAccepting has closed it.
func (p *port) serve() error {
	defer close(p.served)
	if err := p.server.Serve(p.listener); !p.closing.Load() {
		return err
	}
	return nil
}

// stopAccepting closes the listener, and waits for serve to return. Open connections are still served. It may be called more than once.
func (p *port) stopAccepting() {
	if !p.closing.Swap(true) {
		p.listener.Close()
	}
	<-p.served
}

// awaitIdle waits until no connection is busy, or until ctx ends. It comes before close, because http.Server.Shutdown drops a request that
// arrives on a connection that it has already accepted. A load balancer without health checks opens such connections until the last moment.
func (p *port) awaitIdle(ctx context.Context) {
	for p.isBusy() && ctx.Err() == nil {
		time.Sleep(busyPoll)
	}
}

// close lets running requests finish until ctx ends, and closes all connections.
func (p *port) close(ctx context.Context) error {
	p.stopAccepting()
	if err := p.server.Shutdown(ctx); err != nil {
		return errors.Join(err, p.server.Close())
	}
	return nil
}

// track keeps conns and busy up to date. net/http calls it whenever the state of a connection changes.
func (p *port) track(conn net.Conn, state http.ConnState) {
	switch state {
	case http.StateNew:
		p.conns.open.Add(1)
	case http.StateClosed, http.StateHijacked:
		p.conns.open.Add(-1)
	}

	p.mu.Lock()
	defer p.mu.Unlock()

	if state == http.StateNew || state == http.StateActive {
		p.busy[conn] = struct{}{}
	} else {
		delete(p.busy, conn)
	}
	p.conns.busy.Store(int64(len(p.busy)))
}

func (p *port) isBusy() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.busy) > 0
}
