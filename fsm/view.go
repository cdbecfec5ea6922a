package fsm

import (
	"github.com/leasehold/leasehold/fsm/table/nodes"
	"github.com/leasehold/leasehold/internal/lease"
)

// View is a consistent view of the state. It is valid inside Read only, but the values that it returns are immutable and stay
// valid.
type View struct{ c *core }

// Now returns the log time of the last applied entry.
func (v *View) Now() lease.Time { return v.c.now }

// Index returns the raft index of the last applied entry.
func (v *View) Index() uint64 { return v.c.index }

// Seq returns the sequence number of the last command.
func (v *View) Seq() uint64 { return v.c.seq }

// Epoch returns the raft term of the last leader that began its work.
func (v *View) Epoch() uint64 { return v.c.epoch }

// FeatureLevel returns the cluster's feature level. Only commands up to this level may be proposed.
func (v *View) FeatureLevel() uint32 { return v.c.level }

// Malformed returns how many entries and commands could not be decoded.
func (v *View) Malformed() uint64 { return v.c.malformed }

// RestoreHold returns the hold that prevents all destruction after a restore or a recovery, nil if there is none.
func (v *View) RestoreHold() *RestoreHold { return v.c.restoreHold }

// Lineage returns the ID of the last restore in the history of the state, "" if there was none.
func (v *View) Lineage() string { return v.c.lineage }

// Identity returns the identity of the members' data.
func (v *View) Identity() Identity { return v.c.identity }

// Cluster returns the cluster's own settings.
func (v *View) Cluster() Cluster { return v.c.cluster }

// Lease returns a lease by ID, from any namespace, or nil.
func (v *View) Lease(id string) *lease.Lease {
	if r := v.c.leases.Get(id); r != nil {
		return r.Lease
	}
	return nil
}

// EffectiveStatus returns the status that l has in effect at now. A pending or active lease counts as Revoking if it is past its end, if
// its token has ended, or if a revocation job, a disabled mount or a closed namespace covers it.
func (v *View) EffectiveStatus(l *lease.Lease, now lease.Time) lease.Status {
	return v.c.effectiveStatus(l, now)
}

// WhyEnded returns the error for a call whose Idempotency-Key belongs to a lease that has ended. It is Unavailable if the lease never
// became active, since the key will then be free again. Otherwise it is Conflict.
func (v *View) WhyEnded(id string) *lease.Error { return v.c.keys.WhyEnded(id) }

// Nodes returns the members' records, sorted by ID.
func (v *View) Nodes() []Node { return v.c.nodes.All() }

// Node returns a member's record.
func (v *View) Node(id string) (Node, bool) { return v.c.nodes.Get(id) }

// SetAutopilot returns the command that sets the cluster's settings to a.
func SetAutopilot(a Autopilot) Command { return nodes.AutopilotRecord(a) }

// Autopilot returns the settings for the leader's maintenance of the members.
func (v *View) Autopilot() Autopilot { return v.c.nodes.Autopilot() }

// JoinToken returns the newest token that was made for a node, used or not, unless it was removed since.
func (v *View) JoinToken(nodeID string) (JoinToken, bool) { return v.c.nodes.JoinToken(nodeID) }

// CheckJoinToken returns an error if UseJoinToken would refuse the node now.
func (v *View) CheckJoinToken(nodeID, hash, peerAddr string) error {
	// The result is not returned directly, because a nil *lease.Error is not a nil error.
	if err := v.c.nodes.CheckJoinToken(nodeID, hash, peerAddr, v.c.now); err != nil {
		return err
	}
	return nil
}
