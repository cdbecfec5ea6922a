package server

import (
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/health"
)

// Status returns a short status, and whether the node is ready: it has the seal key, and either serves as the leader or has caught up with
// the leader. It reads the state, so it blocks while the state is locked.
func (n *Node) Status() (status string, ready bool) {
	var initialized, belowFloor bool
	n.state.Read(func(v *fsm.View) { initialized, belowFloor = v.Cluster().Initialized, v.IsBelowFloor() })
	leader := n.cluster.LeaderID()

	// Sealed uses the recorded key, which may be out of date.
	n.noteKey()

	switch {
	case n.Sealed():
		return "lacks the seal key that the cluster uses", false
	case belowFloor:
		return health.UpgradeUnfinished.Summary(), false
	case n.cluster.Ready() && !initialized:
		return "leading an uninitialized cluster: run leasehold operator init", true
	case n.cluster.Ready():
		return "leads", true
	case n.cluster.IsLeader():
		return "takes the lead", false
	case leader == "":
		return "waiting for a leader", false
	case n.cluster.StateAge() > health.MaxStateAge:
		return "follows " + leader + ", catching up", false
	default:
		return "follows " + leader, true
	}
}
