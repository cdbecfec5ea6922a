package httpapi

import (
	"github.com/leasehold/leasehold/client"
)

// Node is what serving a request needs from this node: its role, the way to the leader, and the age of its state. Each part is
// declared beside the code that calls it.
type Node interface {
	forwardingNode
	consistentNode
	statusNode
	// Waiting returns why this node does not belong to a cluster yet, "" if it does or the reason is unknown.
	Waiting() string
	// Obstacle returns a mistake in the set-up that keeps the nodes from finding each other, "" if none was seen.
	Obstacle() string
}

// Operator administers the cluster, mostly for "leasehold operator". Only handlers call it, and each group of them declares the part that
// it needs.
type Operator interface {
	AuditChecker
	memberNode
	gossipNode
	joiningNode
	snapshotNode
	sealKeyNode
	clockNode
}

// GossipKeyring is the result of asking the members for their gossip keys.
type GossipKeyring struct {
	Keys     client.GossipKeyring
	Warnings []string // problems that an operator must fix
}
