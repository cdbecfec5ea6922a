package fsm

import (
	"bytes"
	"slices"

	"github.com/leasehold/leasehold/fsm/journal"
	"github.com/leasehold/leasehold/internal/lease"
)

// A restore of the cluster's own snapshot ignores the snapshot's leases, tokens and jobs, and takes those of the running state. So what has
// ended stays ended, and a renewal counts. It then ends what was created since the snapshot, because the policies and roles that allowed it
// are gone. All of that happens in the entry that commits the restore, so no command can come in between.

// keptLeases is what a restore takes from the running state, which it does not change.
type keptLeases struct {
	live        *core  // the running state
	restored    *core  // the state that is being built; its header is rebased
	snapshotSeq uint64 // the sequence number of the last command in the snapshot

	tokens []*lease.Token // the tokens that stay
	leases []*lease.Lease // the leases that stay, with their new values, in the order of a snapshot
	jobs   []*lease.Job   // all jobs, newest first
	ended  []endedLease   // the leases that the restore ends or removes

	tokenCauses map[string]lease.Cause      // the results of causeOfToken, by hash
	requesters  map[string]*lease.Requester // the requester that the ended leases of a token share, by its hash
}

// endedLease is a lease that a restore ends or removes.
type endedLease struct {
	was, is *lease.Lease // its values before and after the restore; is is nil if it is removed
	cause   lease.Cause
}

// collect decides what becomes of each token and lease of the running state. The caller holds the state's lock, at least for reading.
func (k *keptLeases) collect() {
	k.tokenCauses, k.requesters = map[string]lease.Cause{}, map[string]*lease.Requester{}

	k.live.tokens.Ascend("", func(t *lease.Token) bool {
		if k.causeOfToken(t) == "" {
			k.tokens = append(k.tokens, t)
		}
		return true
	})
	k.live.leases.Ascend("", "", func(l *lease.Lease) bool {
		k.collectLease(l)
		return true
	})
	k.live.jobs.Descend(func(j *lease.Job) bool {
		k.jobs = append(k.jobs, j)
		return true
	})
}

// collectLease keeps, ends or removes a lease.
func (k *keptLeases) collectLease(l *lease.Lease) {
	cause := k.ownCause(l)
	if cause == "" {
		cause = k.causeOfToken(k.live.tokens.Get(l.Owner))
	}

	switch {
	// A credential that can only expire is no longer listed when its mount goes, as when that is disabled.
	case l.Ending != nil && l.Ending.StillValid && k.restored.lacks(k.live, l.Endpoint()) != "":
		k.ended = append(k.ended, endedLease{was: l})

	case cause == "", awaitsDestruction(l):
		k.leases = append(k.leases, l)

	case l.Kind == lease.Target:
		next := k.revoking(l, cause)
		k.leases = append(k.leases, next)
		k.ended = append(k.ended, endedLease{l, next, cause})

	default:
		k.ended = append(k.ended, endedLease{was: l, cause: cause})
	}
}

// ownCause returns why the restore ends a lease, without regard to its token; "" if it does not. Besides the leases that are newer than the
// snapshot, it ends those whose only sign of having ended is the taint of their mount or namespace, which the snapshot may not have.
func (k *keptLeases) ownCause(l *lease.Lease) lease.Cause {
	switch {
	case k.live.mounts.Closing(l.Namespace) != nil:
		return lease.CauseNamespace

	case k.live.mountTaintedSince(l):
		if m, _ := k.live.mounts.Get(l.MountID); m.MovingTo != "" {
			return lease.CauseMoved
		}
		return lease.CauseDisabled

	case l.Seq > k.snapshotSeq:
		return lease.CauseRestored
	}
	return ""
}

// causeOfToken returns why the restore removes a token, which may be nil; "" if it does not. A token goes with any of its ancestors.
func (k *keptLeases) causeOfToken(t *lease.Token) lease.Cause {
	if t == nil {
		return ""
	}

	cause, known := k.tokenCauses[t.Hash]
	if !known {
		if cause = k.ownCause(k.live.leases.Get(t.LeaseID).Lease); cause == "" {
			cause = k.causeOfToken(k.live.tokens.Parent(t))
		}
		k.tokenCauses[t.Hash] = cause
	}
	return cause
}

// revoking returns the value of a lease with a target that the restore ends. Its first attempt waits for the release of the hold.
func (k *keptLeases) revoking(l *lease.Lease, cause lease.Cause) *lease.Lease {
	// The token may not outlast the restore, so the lease remembers who has requested it.
	who := k.requesters[l.Owner]
	if who == nil && k.live.tokens.Get(l.Owner) != nil {
		who = new(k.live.requester(l))
		k.requesters[l.Owner] = who
	}

	c := k.restored
	next := *l
	next.Status = lease.Revoking
	next.Fence = lease.Fence(c.seq)
	next.Ending = &lease.Ending{Cause: cause, Since: c.now, NextAttempt: c.firstAttempt(l, cause), Requester: who}
	return &next
}

// load stores what collect has kept in the restored state, as if its snapshot had had it. The tables get copies, since they change what
// they load, while readers still use the running state.
func (k *keptLeases) load() {
	c := k.restored
	for _, t := range k.tokens {
		next := *t

		// The parent may go if it was revoked without its children, which its job has not made orphans yet.
		if k.tokenCauses[t.Parent] != "" {
			next.Parent = ""
		}
		c.tokens.Put(&next)
	}

	for _, l := range k.leases {
		c.leases.LoadLease(new(*l))
	}
	for _, j := range slices.Backward(k.jobs) {
		c.jobs.LoadJob(new(*j))
	}

	k.tokens, k.leases, k.jobs, k.tokenCauses = nil, nil, nil, nil
}

// noteEnds records the leases that the restore ends in the journals of the running state, which the restored one takes over. Only the
// running state still knows their mounts and tokens.
func (k *keptLeases) noteEnds() {
	for _, e := range k.ended {
		k.live.host.activity.countEnd(e.was, e.cause)
		if e.is != nil {
			k.live.note(journal.Revoking, e.is)
			continue
		}

		k.live.noteGone(e.was, e.cause, journal.Revoked, "")
		k.live.keys.ForgetCreator(e.was.ID)
	}
}

// finish makes the rest of the restored state fit the leases that it has kept. It follows the keep functions of the record types. was is
// the provenance that the snapshot had.
func (k *keptLeases) finish(was provenance) {
	c, live := k.restored, k.live

	c.keys = live.keys
	c.provenance = was.continuedBy(live)
	c.keepConnections(live)
	c.keepFreezes(live)
	c.keepKeyring(live)
	c.keepHold(live.restoreHold)
	c.fitSlots()

	// A mount or a namespace that was being emptied at the time of the snapshot may have lost its last lease since.
	for _, m := range c.mounts.Where(func(m *lease.Mount) bool { return m.Tainted != 0 }) {
		c.dropIfEmpty(selectMount(m))
	}
	for _, ns := range c.mounts.Namespaces() {
		c.dropIfEmpty(lease.Selector{Kind: lease.SelectNamespace, Value: ns.ID})
	}
}

// keepConnections takes over the settings of each connection at which live has credentials. The snapshot's may have a password that was
// rotated since, or lead to another server, where a destruction would succeed without effect.
func (c *core) keepConnections(live *core) {
	live.leases.EachEndpoint(func(e lease.Endpoint, _ int) {
		for _, key := range e.SettingsKeys() {
			c.entries.Refresh(&live.entries, e.MountID, key)
		}
	})
}

// keepFreezes takes over which mounts are frozen. Like the pause of a job, a freeze holds back revocations that the restore keeps.
func (c *core) keepFreezes(live *core) {
	for _, m := range c.mounts.Where(func(m *lease.Mount) bool { return live.mounts.Exists(m.ID) }) {
		if present, _ := live.mounts.Get(m.ID); present.Frozen != nil || m.Frozen != nil {
			c.mounts.SetFrozen(m, present.Frozen)
		}
	}
}

// keepKeyring takes over the keyring of live, whose leases may be sealed with data keys that are newer than the snapshot. A keyring never
// loses a key, so it opens the snapshot's values too.
func (c *core) keepKeyring(live *core) {
	sameKeyring := bytes.Equal(c.cluster.Keyring, live.cluster.Keyring)
	change := live.cluster.SealChange
	c.cluster.Keyring, c.cluster.SealChange = live.cluster.Keyring, change
	if change == nil {
		return
	}

	// The snapshot brings back what an earlier seal key opens, so the change of the key begins again.
	c.sealed.UseDataKey(change.DataKey)
	if !sameKeyring || c.sealed.Outdated() > 0 {
		c.cluster.SealChange = &SealChange{ID: c.seq, DataKey: change.DataKey, Since: c.now, Total: c.sealed.Outdated()}
	}
}

// keepHold marks the new hold as one in which no lease has lost time. But if the running state was still held after a rewind or a recovery,
// its leases have, so that hold goes on under the ID of this restore.
func (c *core) keepHold(running *RestoreHold) {
	hold := *c.restoreHold
	if running == nil || running.LeasesKept {
		hold.LeasesKept, hold.SourceMembers = true, nil
	} else {
		hold = *running
		hold.Restore, hold.Since, hold.Previous = c.restoreHold.Restore, c.restoreHold.Since, c.restoreHold.Previous
	}

	// The leases that an earlier restore of this hold has ended are not destroyed yet, and checkCorrection must still know of them.
	if running != nil {
		hold.SnapshotIndex = min(hold.SnapshotIndex, running.SnapshotIndex)
	}
	c.restoreHold = &hold
}

// fitSlots makes the snapshot's slots of locks follow their leases, which may have been renewed or removed since.
func (c *core) fitSlots() {
	for _, l := range c.locksBelow("") {
		for _, p := range l.Slots {
			switch rec := c.leases.Get(p.LeaseID); {
			case p.Blocked:
			case rec == nil:
				c.blockSlot(p.LeaseID)
			default:
				c.extendSlot(rec.Lease)
			}
		}
	}
}
