package fsm

import (
	"errors"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/lease"
)

// JoinTokenMaxTTL is the maximum TTL of a join token.
const JoinTokenMaxTTL = 10 * time.Minute

// maxJoinTokens is the maximum number of valid join tokens.
var maxJoinTokens = 64

// Autopilot holds the settings for the leader's maintenance of the members. The leader's own defaults apply until Set is true, and for
// fields that are zero.
type Autopilot struct {
	Set                   bool
	CleanupDeadServers    bool
	DeadServerLastContact time.Duration // a member that is silent for longer counts as dead
	LastContact           time.Duration // a member that is silent for longer is not healthy
	MaxTrailingLogs       uint64        // maximum number of entries that a healthy member is behind
	MinQuorum             uint          // minimum number of healthy voters for removing a dead one
	Stabilization         time.Duration // how long a new member must be healthy before it votes
}

// JoinToken allows one node to join the cluster once.
type JoinToken struct {
	NodeID, Hash string
	Expires      lease.Time
	UsedBy       string // peer address; "" while it is unused
}

func autopilotRecord(a Autopilot) *command.SetAutopilot {
	return &command.SetAutopilot{
		CleanupDeadServers: a.CleanupDeadServers, DeadServerLastContactThreshold: int64(a.DeadServerLastContact),
		LastContactThreshold: int64(a.LastContact), MaxTrailingLogs: a.MaxTrailingLogs, MinQuorum: uint32(a.MinQuorum),
		ServerStabilizationTime: int64(a.Stabilization),
	}
}

// SetAutopilot returns the command that sets the cluster's settings to a.
func SetAutopilot(a Autopilot) Command { return autopilotRecord(a) }

func autopilotFromRecord(m *command.SetAutopilot) Autopilot {
	return Autopilot{
		Set: true, CleanupDeadServers: m.CleanupDeadServers, DeadServerLastContact: time.Duration(m.DeadServerLastContactThreshold),
		LastContact: time.Duration(m.LastContactThreshold), MaxTrailingLogs: m.MaxTrailingLogs, MinQuorum: uint(m.MinQuorum),
		Stabilization: time.Duration(m.ServerStabilizationTime),
	}
}

func (c *core) applyPutNode(_ *Result, m *command.PutNode) { c.putNode(m) }

// putNode stores a member's record, from the log or from a snapshot.
func (c *core) putNode(m *command.PutNode) {
	c.nodes.Set(m.Id, Node{ID: m.Id, PeerAddr: m.PeerAddr, APIAddr: m.ApiAddr, Version: m.Version, FeatureLevel: m.FeatureLevel})
}

func (c *core) applyDeleteNode(_ *Result, m *command.DeleteNode) { c.nodes.Delete(m.Id) }

func (c *core) applySetAutopilot(_ *Result, m *command.SetAutopilot) {
	c.autopilot = autopilotFromRecord(m)
}

func (c *core) applyPutJoinToken(r *Result, m *command.PutJoinToken) {
	c.forgetJoinTokens()
	if m.Hash == "" {
		c.joinTokens.Delete(m.NodeId)
		return
	}
	ttl := time.Duration(m.Ttl)
	switch _, again := c.joinTokens.Get(m.NodeId); {
	case m.NodeId == "":
		r.Err = lease.Errorf(lease.Invalid, "a join token needs a node_id")
	case ttl <= 0 || ttl > JoinTokenMaxTTL:
		r.Err = lease.Errorf(lease.Invalid, "the ttl of a join token is more than 0 and at most %s, got %s", JoinTokenMaxTTL, ttl)
	case !again && c.joinTokens.Len() >= maxJoinTokens:
		r.Err = lease.Errorf(lease.Limited, "%d join tokens are open: wait until some are used or have expired", maxJoinTokens)
	default:
		c.joinTokens.Set(m.NodeId, JoinToken{NodeID: m.NodeId, Hash: m.Hash, Expires: c.now.Add(ttl)})
	}
}

// forgetJoinTokens removes expired tokens. It scans all of them, since there are few.
func (c *core) forgetJoinTokens() {
	for _, t := range c.joinTokens.Values() {
		if t.Expires <= c.now {
			c.joinTokens.Delete(t.NodeID)
		}
	}
}

// applyUseJoinToken uses up a token. If several nodes race for it, only the first in the log succeeds.
func (c *core) applyUseJoinToken(r *Result, m *command.UseJoinToken) {
	if r.Err = c.joinTokenFault(m.NodeId, m.Hash, m.PeerAddr); r.Err != nil {
		return
	}
	t, _ := c.joinTokens.Get(m.NodeId)
	t.UsedBy = m.PeerAddr
	c.joinTokens.Set(m.NodeId, t)
}

// joinTokenFault returns why a token does not let the node join, nil if it does. The message is always the same; only the cause,
// which is for the leader's log, differs.
func (c *core) joinTokenFault(nodeID, hash, peerAddr string) *lease.Error {
	var reason string
	switch t, ok := c.joinTokens.Get(nodeID); {
	case !ok || t.Hash != hash:
		reason = "it is not the newest token made for this node"
	case t.Expires <= c.now:
		reason = "it has expired"
	case peerAddr == "":
		reason = "it comes without an address"
	case t.UsedBy != "" && t.UsedBy != peerAddr:
		reason = "it was used by " + t.UsedBy
	default:
		return nil
	}
	return &lease.Error{Code: lease.Invalid, Err: errors.New(reason), Message: fmt.Sprintf(
		"the join token is not valid: it lets in the node that it was made for, once, for %s at most; "+
			"make a new one with 'leasehold operator raft join-token NODE'", JoinTokenMaxTTL)}
}

// Autopilot returns the settings for the leader's maintenance of the members.
func (v *View) Autopilot() Autopilot { return v.c.autopilot }

// JoinToken returns the newest token that was made for a node, used or not, unless it was removed since.
func (v *View) JoinToken(nodeID string) (JoinToken, bool) { return v.c.joinTokens.Get(nodeID) }

// CheckJoinToken returns an error if UseJoinToken would refuse the node now.
func (v *View) CheckJoinToken(nodeID, hash, peerAddr string) error {
	if err := v.c.joinTokenFault(nodeID, hash, peerAddr); err != nil {
		return err
	}
	return nil
}
