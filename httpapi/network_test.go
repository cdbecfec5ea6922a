package httpapi_test

import (
	"context"
	"net"
	"net/http"
	"sync"

	"github.com/leasehold/leasehold/fsm"
)

// listen returns a listener on the rig's network in memory.
func (r *rig) listen() net.Listener {
	r.t.Helper()
	l, err := r.network.Host("server").Listen(":0")
	if err != nil {
		r.t.Fatal(err)
	}
	return l
}

// transport returns a transport to the rig's listeners.
func (r *rig) transport() *http.Transport {
	transport := &http.Transport{DialContext: r.network.Host("client").DialContext}
	r.t.Cleanup(transport.CloseIdleConnections)
	return transport
}

// site is a handler that is served on the rig's network.
type site struct {
	addr   string
	client *http.Client
}

// serve serves a handler until the test ends.
func (r *rig) serve(h http.Handler) site {
	r.t.Helper()
	l, server := r.listen(), &http.Server{Handler: h}

	// Close leaves the connections open that forwarded requests share, because their handler has taken them over.
	ended, end := context.WithCancel(context.Background())
	server.ConnState = func(conn net.Conn, state http.ConnState) {
		if state == http.StateHijacked {
			context.AfterFunc(ended, func() { conn.Close() })
		}
	}

	var wg sync.WaitGroup
	wg.Go(func() { server.Serve(l) })
	r.t.Cleanup(func() {
		server.Close()
		end()
		wg.Wait()
	})
	return site{addr: l.Addr().String(), client: &http.Client{Transport: r.transport()}}
}

// newFollower returns the node n2, whose leader n1 serves forwarded requests with a handler.
func (r *rig) newFollower(state *fsm.State, leader http.Handler) *node {
	n := &node{id: "n2", world: r.World, state: state, host: r.network.Host("n2"), leader: "n1", term: 1,
		peers: map[string]string{"n1": r.serve(leader).addr}}
	r.followers = append(r.followers, n)
	return n
}

// nextTerm begins a term in the log and at all nodes, and returns it.
func (r *rig) nextTerm() uint64 {
	r.Proposer.Elect()
	term := r.Proposer.Term()
	for _, n := range append(r.followers, r.node) {
		n.change(func(n *node) { n.term = term })
	}
	return term
}
