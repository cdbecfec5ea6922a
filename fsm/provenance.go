package fsm

import (
	"cmp"
	"slices"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// provenance holds the restrictions that outlast the hold of a restore. Most of them follow a restore from another cluster: both clusters
// then have the same credentials at the same targets, and each takes the newer ones of the other for orphans.
type provenance struct {
	drill        bool     // the cluster is a drill, which never calls a target
	unreconciled bool     // since such a restore, no operator has compared any mount with its target
	mounts       []string // UUIDs of the snapshot's mounts that no operator has compared, sorted. Immutable

	// After any restore or recovery, roles with max_holders wait for a clean comparison of their mount.
	forgotten   []string // UUIDs of the mounts that have not had one. Immutable
	forgottenAt uint64   // the sequence number at that restore or recovery; 0 if there was none

	// A restore that keeps the leases changes the lineage like any other, but the history of the leases goes on.
	keptLeases bool   // the last restore has kept them
	lastRewind string // if so, the ID of the last restore that has not; "" if there was none
}

// record returns the provenance as snapshots store it, nil if there is nothing to store.
func (p provenance) record() *command.Provenance {
	if !p.drill && !p.unreconciled && len(p.mounts) == 0 && p.forgottenAt == 0 && !p.keptLeases {
		return nil
	}
	return &command.Provenance{Drill: p.drill, Unreconciled: p.unreconciled, UnreconciledMounts: p.mounts,
		ForgottenMounts: p.forgotten, ForgottenAt: p.forgottenAt, KeptLeases: p.keptLeases, LastRewind: p.lastRewind}
}

// provenanceFromRecord undoes record. m may be nil.
func provenanceFromRecord(m *command.Provenance) provenance {
	return provenance{m.GetDrill(), m.GetUnreconciled(), m.GetUnreconciledMounts(), m.GetForgottenMounts(), m.GetForgottenAt(),
		m.GetKeptLeases(), m.GetLastRewind()}
}

// continuedBy returns the provenance after a restore that keeps the leases of live; p is that of the snapshot. Such a restore forgets no
// lease, so it adds no restriction. Only a mount that live no longer has gets back those that it had in the snapshot.
func (p provenance) continuedBy(live *core) provenance {
	merge := func(present, past []string) []string {
		returning := slices.DeleteFunc(slices.Clone(past), live.mounts.Exists)
		return slices.Compact(slices.Sorted(slices.Values(slices.Concat(present, returning))))
	}

	next := live.provenance
	next.mounts, next.forgotten = merge(next.mounts, p.mounts), merge(next.forgotten, p.forgotten)
	next.keptLeases, next.lastRewind = true, live.lastRewind()
	return next
}

// checkDrill returns why this state, from a snapshot, cannot replace old, as a drill or for real; nil if it can. A drill never ends, so it
// must not take the place of a cluster on which somebody relies.
func (c *core) checkDrill(old *core, drill bool) *lease.Error {
	const advice = "start a new cluster with the same seal key, and restore it there"
	switch {
	// A drill may be replaced by any snapshot, since it stays a drill.
	case old.provenance.drill:
	case !drill && c.provenance.drill:
		return lease.Errorf(lease.Invalid, "the snapshot is from a drill, whose leases say nothing about the targets: "+
			"restore a snapshot of the real cluster, or this one with -drill")

	// The remaining checks are for a cluster that is to become a drill.
	case !drill:
	case c.cluster.ID == old.cluster.ID || !c.isForeign(old):
		return lease.Errorf(lease.Invalid, "a drill is refused on the snapshot's own cluster, which would never revoke again: %s", advice)

	case old.leases.HasTargets():
		return lease.Errorf(lease.Invalid,
			"a drill is refused on a cluster with leases at targets, which would never be revoked: %s", advice)
	}
	return nil
}

// isForeign reports whether this state, from a snapshot, was written by other members than old. The cluster's ID does not tell
// that after an earlier restore, so it only stands in for an identity that an earlier release did not record.
func (c *core) isForeign(old *core) bool {
	return cmp.Or(c.identity.Cluster, c.cluster.ID) != cmp.Or(old.identity.Cluster, old.cluster.ID)
}

// noteProvenance records where this state, from a snapshot, comes from. It must be called while the state still has the snapshot's members
// and identity.
func (c *core) noteProvenance(old *core, m *command.CommitRestore) {
	c.provenance.drill = m.Drill || old.provenance.drill

	hold := *c.restoreHold
	hold.Previous = m.Previous
	if c.isForeign(old) {
		c.provenance.unreconciled, c.provenance.mounts = true, nil
		c.mounts.Each(func(m *lease.Mount) { c.provenance.mounts = append(c.provenance.mounts, m.ID) })

		// The other cluster may still be running. The hold keeps the addresses of its members, each only once.
		hold.SourceMembers = slices.Clone(hold.SourceMembers)
		for _, n := range c.nodes.All() {
			if n := (Node{ID: n.ID, PeerAddr: n.PeerAddr, APIAddr: n.APIAddr}); !slices.Contains(hold.SourceMembers, n) {
				hold.SourceMembers = append(hold.SourceMembers, n)
			}
		}
	}

	c.restoreHold = &hold
}

// reconciled records that an operator has compared a mount with its target.
func (p *provenance) reconciled(mountID string) {
	p.unreconciled = false
	p.mounts = slices.DeleteFunc(slices.Clone(p.mounts), func(id string) bool { return id == mountID })
}

// MayDrill returns why the state of this snapshot cannot replace current as a drill, or for real if drill is false; nil if it can.
func (s *State) MayDrill(current *State, drill bool) error {
	current.mu.RLock()
	defer current.mu.RUnlock()
	s.mu.RLock()
	defer s.mu.RUnlock()

	// A nil *lease.Error must not be returned as an error, which would not be nil.
	if err := s.core.checkDrill(current.core, drill); err != nil {
		return err
	}
	return nil
}

// IsDrill reports whether the cluster is a copy that never calls a target. Nothing ends a drill. It may be called inside Read.
func (s *State) IsDrill() bool { return s.drill.Load() }

// AwaitsReconcile reports whether only an operator may destroy the orphans of a mount, because the state comes from another
// cluster. A mount that is newer than the restore waits for the first comparison of any mount.
func (v *View) AwaitsReconcile(mountID string) bool {
	_, found := slices.BinarySearch(v.c.provenance.mounts, mountID)
	return found || v.c.provenance.unreconciled
}
