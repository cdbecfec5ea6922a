package fsm

import (
	"fmt"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// RestoreHold exists while nothing may be destroyed after a restore, because leases that were renewed after the snapshot look
// expired (S23), or were issued since and have ended. It lasts until an operator releases it. After a recovery, the end of the remaining
// log stands for the snapshot.
type RestoreHold struct {
	Restore       string     // the ID of the restore or the recovery
	Reason        string     // the operator's text, or recoveryReason
	Since         lease.Time // when the hold began
	SnapshotIndex uint64     // raft index of the oldest snapshot that was restored during the hold; 0 after a recovery
	SnapshotNow   lease.Time // log time of the restored snapshot
	Cluster       string     // ID of the cluster into which it was restored, if the snapshot is from another one; else ""
	Previous      string     // where the state from before was saved, "" if that is not known
	SourceMembers []Node     // the members of the other clusters that the state comes from, which may still run
	Extension     Extension  // how far the leases were extended during the hold
	LeasesKept    bool       // the restore has kept the running state's leases, so none has lost a renewal, and none is extended
}

// recoveryReason is the Reason of the hold after a recovery. IsRecovery recognizes such a hold by it.
const recoveryReason = "recovered from a lost majority"

var errRecoveryHold = &lease.Error{Code: lease.Conflict,
	Message: "the cluster was recovered and nothing is destroyed until an operator releases the hold " +
		"(leasehold operator raft snapshot release): until then, ended leases are invalid, but their credentials remain"}

// HoldForRecovery begins a hold without a log entry. It is only for the state from which a recovery writes its snapshot, and depends
// on nothing but id and the applied commands. An existing hold stays if it reaches further back, which one with LeasesKept does not.
func (s *State) HoldForRecovery(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if c := s.core; !c.restoreHold.LostLeases() {
		c.restoreHold = &RestoreHold{Restore: id, Reason: recoveryReason, Since: c.now, SnapshotNow: c.now}
	}
}

// IsRecovery reports whether there is a hold that follows a recovery from a lost majority.
func (h *RestoreHold) IsRecovery() bool { return h != nil && h.Reason == recoveryReason }

// LostLeases reports whether there is a hold, and its state may lack leases, renewals and revocations.
func (h *RestoreHold) LostLeases() bool { return h != nil && !h.LeasesKept }

// Refusal returns the error for what the hold prevents. h may be nil if it was released meanwhile.
func (h *RestoreHold) Refusal() *lease.Error {
	if h.IsRecovery() {
		return errRecoveryHold
	}
	return lease.ErrRestoreHold
}

// IsForeign reports whether there is a hold, and its state comes from another cluster, which may still run.
func (h *RestoreHold) IsForeign() bool {
	return h != nil && (h.Cluster != "" || len(h.SourceMembers) > 0)
}

func (h *RestoreHold) record() *command.RestoreHold {
	if h == nil {
		return nil
	}
	m := &command.RestoreHold{Restore: h.Restore, Reason: h.Reason, Since: int64(h.Since), SnapshotIndex: h.SnapshotIndex,
		SnapshotNow: int64(h.SnapshotNow), Cluster: h.Cluster, Previous: h.Previous, Extension: h.Extension.record(),
		LeasesKept: h.LeasesKept}
	for _, n := range h.SourceMembers {
		m.SourceMembers = append(m.SourceMembers, &command.PutNode{Id: n.ID, PeerAddr: n.PeerAddr, ApiAddr: n.APIAddr})
	}
	return m
}

func restoreHoldFromRecord(m *command.RestoreHold) *RestoreHold {
	if m == nil {
		return nil
	}
	h := &RestoreHold{Restore: m.Restore, Reason: m.Reason, Since: lease.Time(m.Since), SnapshotIndex: m.SnapshotIndex,
		SnapshotNow: lease.Time(m.SnapshotNow), Cluster: m.Cluster, Previous: m.Previous,
		Extension: extensionFromRecord(m.Extension), LeasesKept: m.LeasesKept}
	for _, n := range m.SourceMembers {
		h.SourceMembers = append(h.SourceMembers, Node{ID: n.Id, PeerAddr: n.PeerAddr, APIAddr: n.ApiAddr})
	}
	return h
}

// mayEnd returns why the leader of an epoch may not expire, claim or sweep leases now, nil if it may. A hold prevents all of these. It does
// not prevent revocations by users, but their credentials are not destroyed before its release.
func (c *core) mayEnd(epoch uint64) *lease.Error {
	switch {
	case epoch != c.epoch:
		return lease.ErrStaleEpoch
	case c.restoreHold != nil:
		return c.restoreHold.Refusal()
	}
	return nil
}

// applyReleaseHold ends the restore hold, so that the leader processes everything that became due meanwhile. It does nothing if there is no
// hold.
func (c *core) applyReleaseHold(r *Result, m *command.ReleaseHold) {
	if c.restoreHold == nil {
		return
	}
	if m.Restore != "" && m.Restore != c.restoreHold.Restore {
		r.Err = lease.Errorf(lease.Conflict, "the hold belongs to another restore, %s: check it again", c.restoreHold.Restore)
		return
	}

	c.restoreHold = nil
	c.host.wakeUp()
}

// checkLineage returns why this node must stop before an entry, nil if it need not. It must stop if its state comes from another restore
// than the state of the leader that wrote the entry, for example because it was started with a foreign data directory.
func (c *core) checkLineage(cmds []decoded) error {
	for _, d := range cmds {
		m, ok := d.cmd.(*command.Lineage)
		if !ok || m.Restore == c.lineage {
			continue
		}

		return fmt.Errorf("the state of this node comes from %s and that of the cluster from %s: a restore was cut off "+
			"before the others had it. Start this node with an empty storage.path, and keep the old one until it has the cluster's state",
			origin(c.lineage), origin(m.Restore))
	}
	return nil
}

// origin describes a lineage for an error message.
func origin(restore string) string {
	if restore == "" {
		return "no restore"
	}
	return fmt.Sprintf("restore %q", restore)
}
