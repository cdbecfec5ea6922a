package cluster

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/internal/health"
)

// Health is what a node knows about its own condition.
type Health struct {
	// Healthy means that the node stores and applies log entries, has the seal key, and that its state is not too old. A follower
	// also needs a way to forward requests, and an audit device that works if the leader has one. A leader must commit its entries.
	Healthy bool `json:"healthy"`
	// Votes means that it is a voter, and has caught up since its disk was last empty or rolled back.
	Votes    bool             `json:"votes"`
	Problems []health.Problem `json:"problems,omitempty"` // what is wrong with it now

	Unreachable []string `json:"unreachable,omitempty"` // the members that run, but to which it cannot connect

	DiskFree        uint64    `json:"disk_free,omitempty"`       // free bytes on the file system of its data
	DiskSize        uint64    `json:"disk_size,omitempty"`       // the size of that file system in bytes; 0 if it is unknown
	CertificateEnds time.Time `json:"certificate_ends,omitzero"` // from Config.CertificateEnds; zero if there is none
	LastBackup      time.Time `json:"last_backup,omitzero"`      // from Config.LastBackup; zero if there is none

	FeatureLevel  uint32   `json:"feature_level,omitempty"`   // the cluster's feature level
	LevelHeldBy   []string `json:"level_held_by,omitempty"`   // the members with Config.HoldFeatureLevel
	LevelWaitsFor []string `json:"level_waits_for,omitempty"` // the members that keep it below this build's by being down or older
}

// Health returns this node's condition. It does not wait for the disk or for other nodes. Only a check that may have a problem to describe
// reads the state, and so waits for an entry that is being applied.
func (n *Node) Health() Health {
	self, member := n.server(n.self)
	h := Health{Votes: member && self.Suffrage == raft.Voter && n.admission.votes(), Problems: n.cfg.Problems.List()}
	h.Healthy = n.healthy() && n.checkAge() == nil && !n.leavesRequestsToLeader() && !slices.ContainsFunc(h.Problems, failsWrites)
	h.Unreachable = n.links.unreachable()
	h.DiskFree, h.DiskSize = n.stores.Space()

	// Level 0 does not mean that an upgrade is under way: the cluster is new, or this node has not applied its log yet.
	h.FeatureLevel, h.LevelHeldBy = n.adapter.level.Load(), n.survey.levelHolders()
	if n.StateAge() == UnknownAge {
		// Until then, its state has the level of its last snapshot.
		h.FeatureLevel = 0
	}
	if h.FeatureLevel != 0 && h.FeatureLevel < n.cfg.FeatureLevel {
		h.LevelWaitsFor = n.survey.awaitedAbove(h.FeatureLevel)
	}

	if n.cfg.CertificateEnds != nil {
		h.CertificateEnds = n.cfg.CertificateEnds()
	}
	if n.cfg.LastBackup != nil {
		h.LastBackup = n.cfg.LastBackup()
	}
	return h
}

// healthy reports whether this node stores and applies log entries, and has the seal key. Health, autopilot's checks and hand-overs all
// build on it. The age of the state is left out: a node with an old state still counts for the majority, and after an outage every node has
// one.
func (n *Node) healthy() bool {
	sealed := n.sealed()
	return !sealed && !n.stores.Full() && n.checkStoring() == nil && n.checkApplying() == nil
}

// failsWrites reports whether a problem makes a node useless for clients, although it stores and applies the log. Autopilot ignores such
// problems, since the node still counts for the majority.
func failsWrites(p health.Problem) bool {
	return p.Kind == health.LeaderUnreachable || p.Kind == health.NotCommitting || p.Kind == health.UpgradeUnfinished
}

// leavesRequestsToLeader reports whether clients should avoid this node, because it can record no request and the leader can. It is
// never true of the leader, so devices that fail everywhere do not leave a balancer without nodes.
func (n *Node) leavesRequestsToLeader() bool {
	return n.audit.down.Load() && n.survey.auditWorks(n.LeaderID())
}

// watchProblems adds the conditions that can be read from the node's parts at any time.
func (n *Node) watchProblems() {
	n.stores.WatchProblems()
	n.cfg.Problems.Watch(health.NotStoring, n.checkStoring)
	n.cfg.Problems.Watch(health.NotApplying, n.checkApplying)
	n.cfg.Problems.Watch(health.NotCommitting, n.commits.check)
	n.cfg.Problems.Watch(health.UpgradeUnfinished, n.checkFloor)
	n.cfg.Problems.Watch(health.StateTooOld, n.checkAge)
	n.cfg.Problems.Watch(health.MemoryLow, n.checkMemory)
	n.cfg.Problems.Watch(health.NoVote, n.checkVote)
	n.cfg.Problems.WatchAll(health.MemberUnreachable, n.links.check)
	n.cfg.Problems.Watch(health.StateDiffers, n.checkStates)
	n.cfg.Problems.Watch(health.TwoClusters, n.split.check)
}

// checkStoring returns an error if an append to the log has taken too long so far, or the last one has failed.
func (n *Node) checkStoring() error {
	if waited := n.stores.Outstanding(); waited >= n.cfg.StallLimit {
		return fmt.Errorf("the disk has not finished an append for %v", waited.Round(time.Second))
	}
	return n.stores.AppendError()
}

// checkApplying returns an error if an entry or a snapshot has taken too long so far, or the node has stopped applying entries.
func (n *Node) checkApplying() error {
	if waited := n.adapter.busyFor(); waited >= n.cfg.StallLimit {
		return fmt.Errorf("one entry or snapshot has taken %v so far", waited.Round(time.Second))
	}
	return n.adapter.stopped()
}

// checkAge returns an error if the state is too old, or is not known to have been current since the start.
func (n *Node) checkAge() error {
	switch age := n.StateAge(); {
	// In term 0, the node was never in a cluster, so it has no state that could be old.
	case age <= health.MaxStateAge, n.Term() == 0:
		return nil
	case age == UnknownAge:
		return errors.New("it has not caught up with a leader yet")
	default:
		return fmt.Errorf("it was last up to date %v ago", age.Round(time.Second))
	}
}

// checkVote returns an error if this node belongs to a cluster, but may not vote because its disk was empty or has lost data. It returns
// none while that is still being decided after the start.
func (n *Node) checkVote() error {
	if n.admission.isJudged() && !n.admission.votes() && n.bootstrap.hasState() {
		return errors.New("its disk was empty, was rolled back or has lost entries")
	}
	return nil
}

// checkStates returns an error on the leader if the state of a present member differed from the others' at the last comparison.
func (n *Node) checkStates() error {
	found := n.hashes.found()
	differing := slices.DeleteFunc(slices.Sorted(maps.Keys(found)), func(id string) bool { return !found[id] || !n.isMember(id) })
	if len(differing) == 0 || !n.IsLeader() {
		return nil
	}
	return fmt.Errorf("at the last comparison: %s", strings.Join(differing, ", "))
}

// sealed reports whether this node lacks the seal key that its state needs.
func (n *Node) sealed() bool { return n.cfg.Sealed != nil && n.cfg.Sealed() }
