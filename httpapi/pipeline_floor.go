package httpapi

import (
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/health"
	"github.com/leasehold/leasehold/internal/lease"
)

var errBelowFloor = &lease.Error{
	Code: lease.Unavailable, Message: health.UpgradeUnfinished.Summary(), Hint: "again when the upgrade is finished",
}

// awaitFloor refuses a call while the cluster is below feature.Floor. This node must not serve such a state, and must not forward the call
// either: the leader may run a release that would ignore some of its parameters.
func (cs *consistency) awaitFloor(c *call) error {
	// The level never decreases, so most calls need not read the state.
	if cs.hasFloor.Load() {
		return nil
	}
	if reached, _ := cs.readFloor(); reached {
		return nil
	}

	// After a start, the state has the level of the last snapshot, or none, until the log is applied. Only a current state can tell.
	_, err := cs.readIndex(c.ctx)
	reached, isBelow := cs.readFloor()
	switch {
	case reached:
		return nil
	case err != nil && !isBelow:
		c.shed()
		return err
	}
	return errBelowFloor
}

// readFloor reports whether this node's state has reached the floor, and whether it is below it. An empty state is neither.
func (cs *consistency) readFloor() (reached, isBelow bool) {
	cs.state.Read(func(v *fsm.View) { reached, isBelow = v.FeatureLevel() >= feature.Floor, v.IsBelowFloor() })
	if reached {
		cs.hasFloor.Store(true)
	}
	return reached, isBelow
}
