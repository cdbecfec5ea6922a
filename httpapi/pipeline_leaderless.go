package httpapi

import (
	"github.com/leasehold/leasehold/internal/lease"
)

// Without a leader, nobody can confirm that a token is still valid, and requests are refused. A few routes are needed just then:
// the metrics, from which an alert tells that there is no leader, and the members. A node answers these by itself, to tokens that
// are valid by its own state and clocks. It says so in a header and, where the response has an envelope, in a warning.

// valueStale is the response's counterpart of a request with consistency=stale.
var valueStale = []string{"stale"}

// servesAlone reports whether this node answers a request from its own state, because it has known no leader for as long as
// requests wait for one. A node that was restarted without a majority, or was far behind its last leader, lacks entries in
// which a token may have been revoked, so it refuses.
func (cs *consistency) servesAlone(c *call) bool {
	if c.route == nil || !c.route.leaderless || c.fromPeer || c.wrapTTL != 0 {
		return false
	}
	if cs.forward.node.LeaderID() != "" || !cs.forward.elections.gaveUp() || !cs.node.UpToLog() {
		return false
	}

	// Log time may stand still or lag without a leader, so a token also ends by this node's clock.
	c.basis.leaderless, c.basis.now = true, max(cs.node.Now(), lease.At(cs.forward.now()))
	return true
}

// markLeaderless marks a response that comes from this node's own state.
func (p *pipeline) markLeaderless(c *call, a *response) {
	c.w.Header()[headerConsistency] = valueStale
	if a.data != nil {
		a.warnings = append(a.warnings, "the cluster has no leader: this is what "+p.node.ID()+" knows by itself")
	}
}
