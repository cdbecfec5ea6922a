package httpapi

import (
	"github.com/leasehold/leasehold/internal/lease"
)

// Without a leader, nobody can confirm that a token is still valid, and most requests are refused. A few routes are needed just then, such
// as the metrics, from which an alert tells that there is no leader, the members, and the diagnosis. A node serves these by itself, to
// tokens that are valid by its own state and clocks. It says so in a header and, where the response has data in an envelope, in a warning.

// valueStale is the value of headerConsistency in such a response. It is the word with which a request asks for a stale read.
var valueStale = []string{"stale"}

// mayServeAlone reports whether this node may serve a request from its own state, because it has known no leader for as long as
// requests wait for one.
func (cs *consistency) mayServeAlone(c *call) bool {
	// A forwarded request is meant for the leader, and wrapping a response is a write.
	if c.route == nil || !c.route.Leaderless || c.fromPeer || c.wrapTTL != 0 {
		return false
	}
	if cs.forward.node.LeaderID() != "" || !cs.forward.elections.gaveUp() {
		return false
	}

	// A node that was restarted without a majority, or was far behind its last leader, lacks entries in which a token may have been
	// revoked.
	return cs.node.UpToLog()
}

// serveAlone bases a call on this node's own state.
func (cs *consistency) serveAlone(c *call) {
	c.basis.leaderless = true

	// Log time may stand still or lag without a leader, so a token also ends by this node's clock.
	c.basis.now = max(cs.node.Now(), lease.At(cs.forward.now()))
}

// markLeaderless marks a response that comes from this node's own state.
func (p *pipeline) markLeaderless(c *call, resp *response) {
	c.w.Header()[headerConsistency] = valueStale
	if resp.Data != nil {
		resp.Warnings = append(resp.Warnings, "the cluster has no leader: this is what "+p.node.ID()+" knows by itself")
	}
}
