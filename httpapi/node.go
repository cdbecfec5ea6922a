package httpapi

import (
	"github.com/leasehold/leasehold/httpapi/clusterapi"
)

// Node is what serving a request needs from this node: its role, the way to the leader, and the age of its state. Each part is
// declared beside the code that calls it.
type Node interface {
	forwardingNode
	consistentNode
	clusterapi.StatusNode
	// Waiting returns why this node does not belong to a cluster yet, "" if it does or the reason is unknown.
	Waiting() string
	// Obstacle returns a mistake in the set-up that keeps the nodes from finding each other, "" if none was seen.
	Obstacle() string
}
