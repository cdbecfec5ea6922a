package cluster

import (
	"time"

	"github.com/hashicorp/raft"
)

// YieldToNobodyEvery starts a second watch of the disk, whose successor confirms the transfer and does nothing.
func (n *Node) YieldToNobodyEvery(step time.Duration) {
	y := newDiskYield(n)
	y.step, y.elections = step, new(*n.elections)
	y.timeoutNow = func(raft.ServerID, raft.ServerAddress, *raft.TimeoutNowRequest, *raft.TimeoutNowResponse) error {
		return nil
	}
	n.start(y.run)
}

// EndFirstWait makes the node stand as it does after a start of all nodes.
func (n *Node) EndFirstWait() error { return n.elections.start(raft.Server{}, "") }
