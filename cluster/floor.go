package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/sleep"
)

// Only the state machine and the readers of stored data know the levels below feature.Floor. So a leader raises an older state to the floor
// before it serves. Unlike every other rise, this one waits for no hold and no missing member: a majority is enough, and a member that is
// too old stops when it applies the entry.

// errFloorUnconfirmed is why a node does not lead. The entry that raises the level would stop so many members that no majority is left.
var errFloorUnconfirmed = errors.New("the feature level cannot be raised, because no majority of the voters reports release " +
	feature.FloorRelease + " or later")

// floor returns the level to which this node raises an older state. A node never goes beyond the level that it is configured to support.
func (f *featureLevels) floor() uint32 { return min(feature.Floor, f.understood) }

// confirmFloor returns nil if the state has reached the floor, or may be raised to it. Otherwise this node must propose nothing.
func (f *featureLevels) confirmFloor(ctx context.Context) error {
	if featureLevelOf(f.state) >= f.floor() {
		return nil
	}

	for round := 1; !f.majoritySupports(ctx, f.floor()); round++ {
		if round == askingRounds || sleep.For(ctx, levelPause) != nil {
			return errFloorUnconfirmed
		}
	}
	return nil
}

// majoritySupports reports whether a majority of the voters responds, and supports a level. It does not wait for the others.
func (f *featureLevels) majoritySupports(ctx context.Context, level uint32) bool {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	voters := slices.DeleteFunc(f.servers(), func(s raft.Server) bool { return s.Suffrage != raft.Voter })
	var missing atomic.Int32
	missing.Store(int32(len(voters)/2 + 1))

	// The response that completes the majority cancels the remaining questions.
	poll(ctx, voters, func(ctx context.Context, s raft.Server) (opinion, bool) {
		report, err := f.status.ask(ctx, s, nil)
		if err == nil && report.FeatureLevel >= level && missing.Add(-1) == 0 {
			cancel()
		}
		return opinion{}, false
	})
	return missing.Load() <= 0
}

// reachFloor raises an older state to the floor. confirmFloor must have allowed that.
func (f *featureLevels) reachFloor(ctx context.Context) error {
	if featureLevelOf(f.state) >= f.floor() {
		return nil
	}
	return f.raiseTo(ctx, f.floor())
}

// checkFloor returns an error if this node's state is below the floor. The empty state of a node that is new, or has not applied its log
// yet, is no such problem.
func (n *Node) checkFloor() (err error) {
	if n.adapter.level.Load() >= feature.Floor {
		return nil
	}

	n.cfg.State.Read(func(v *fsm.View) {
		if v.IsBelowFloor() {
			err = fmt.Errorf("its state has feature level %d, and this build serves from level %d on", v.FeatureLevel(), feature.Floor)
		}
	})
	return err
}
