package httpapi

import (
	"net/http"

	"github.com/leasehold/leasehold/internal/health"
)

// Behind a TCP load balancer, a client reaches another node only with a new connection. So a node that stops or cannot serve ends each
// connection after its next response, which is called shedding. Calls that are running on the connection are not affected.

// valueClose makes net/http close an HTTP/1 connection after the response, and send GOAWAY on an HTTP/2 connection.
var valueClose = []string{"close"}

// Drain fails the health check and moves clients off their connections from now on. All requests are still served.
func (s *Server) Drain() { s.draining.Store(true) }

// sheds reports whether a response with this status is to be the last on its connection.
func (s *Server) sheds(status int) bool {
	elections := &s.pipeline.forward.elections
	if s.draining.Load() || elections.gaveUp() || health.TooOld(s.node) {
		return true
	}

	// An election that delays calls is no reason for all clients to connect again. One that fails them is.
	return status >= http.StatusServiceUnavailable && elections.leaderless()
}

// shed closes the connection after the response. It is for a call that has failed because this node reaches no leader or no audit device.
func (c *call) shed() {
	// The connections of other nodes do not pass a load balancer. A call whose own context has ended is no sign that this node cannot
	// serve.
	if !c.fromPeer && c.ctx.Err() == nil {
		c.w.Header()["Connection"] = valueClose
	}
}
