package fsm

import (
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// extendStep is the number of leases that one ExtendLeases command visits.
var extendStep = 2048

// Extension says how far the leases were extended during a hold. The leases are visited in order and in steps. The position is replicated,
// so that none is extended twice for the same time, even if the leader changes.
type Extension struct {
	Done            lease.Time // the time up to which all leases were extended; 0 if they have not been
	Until           lease.Time // the time up to which the running extension goes; 0 if none is running
	namespace, next string     // the lease at which the next step begins
}

// record returns the extension as snapshots store it, nil if there has been none.
func (e Extension) record() *command.Extension {
	if e == (Extension{}) {
		return nil
	}
	return &command.Extension{Done: int64(e.Done), Until: int64(e.Until), Namespace: e.namespace, Next: e.next}
}

// extensionFromRecord undoes record. m may be nil.
func extensionFromRecord(m *command.Extension) Extension {
	return Extension{lease.Time(m.GetDone()), lease.Time(m.GetUntil()), m.GetNamespace(), m.GetNext()}
}

// applyExtendLeases extends the next leases, and counts them. The first step fixes the time up to which all are extended.
func (c *core) applyExtendLeases(r *Result, m *command.ExtendLeases) {
	if c.restoreHold == nil || c.restoreHold.Restore != m.Restore {
		r.Err = lease.Errorf(lease.Conflict, "leases can be extended only during the hold of their restore")
		return
	}

	// These leases have lost no time, so an extension could only revive those that have expired.
	if c.restoreHold.LeasesKept {
		return
	}

	hold := *c.restoreHold
	e := hold.Extension
	if e.Until == 0 {
		e.Until = c.now
	}

	// The extension counts as done, unless the walk finds a lease beyond this step. The next step begins at that one.
	var step []*lease.Lease
	hold.Extension = Extension{Done: e.Until}
	c.leases.Ascend(e.namespace, e.next, func(l *lease.Lease) bool {
		if len(step) == extendStep {
			hold.Extension = Extension{e.Done, e.Until, l.Namespace, l.ID}
			r.More = true
			return false
		}
		step = append(step, l)
		return true
	})

	// The leases are changed only after the walk, which reads their index.
	for _, l := range step {
		if end := c.extendedEnd(l, e.Until); end > l.ExpireTime {
			next := *l
			next.ExpireTime, next.Fence = end, lease.Fence(c.seq)
			c.replace(c.leases.Get(l.ID), &next)
			r.Count++
		}
	}

	// The hold is replaced last, because extendedEnd reads how far the extension before this one went.
	c.restoreHold = &hold
}

// extendedEnd returns the end with which a lease has as much time left at until as it had in the snapshot, or a whole term after a
// recovery. It is no later than the end that renewals could have given it. Leases that had ended by the snapshot, or were issued or renewed
// since, keep their end.
func (c *core) extendedEnd(l *lease.Lease, until lease.Time) lease.Time {
	// The time up to from needs no extension: it lies before the snapshot, or an earlier extension has covered it.
	h := c.restoreHold
	from := max(h.SnapshotNow, h.Extension.Done)
	if l.Status != lease.Active || l.ExpireTime <= from || max(l.IssueTime, l.LastRenewal) > h.SnapshotNow {
		return l.ExpireTime
	}

	end := l.ExpireTime.Add(until.Sub(from))
	if h.IsRecovery() && h.Extension.Done == 0 && c.level >= feature.LostRenewals {
		// A holder whose renewal was lost counts on a whole new term, and may not renew again before the old one ends.
		lastTerm := l.ExpireTime.Sub(max(l.IssueTime, l.LastRenewal))
		end = until.Add(max(lastTerm, l.TTL))
	}

	if latest := c.mounts.LatestEnd(l); latest != 0 {
		return min(end, latest)
	}
	return end
}

// EndsAtRelease reports whether a release of the hold at now would end a lease, or go on revoking it. asItIs is the answer without an
// extension, and extended the answer after an extension up to now. It must be called during a hold.
func (v *View) EndsAtRelease(l *lease.Lease, now lease.Time) (asItIs, extended bool) {
	if v.c.effectiveStatus(l, now) <= lease.Active {
		return false, false
	}

	// An extension does not save a lease that had already ended in the snapshot, or that the restore has kept.
	h := v.c.restoreHold
	if h.LeasesKept || v.c.effectiveStatus(l, max(h.SnapshotNow, h.Extension.Done)) > lease.Active {
		return true, true
	}

	// A lease ends with its token, so the extended ends of the tokens above it count too.
	endsAnyway := func(l *lease.Lease) bool { return l.ExpireTime != 0 && v.c.extendedEnd(l, now) <= now }
	extended = endsAnyway(l)
	for t := v.c.tokens.Get(l.Owner); t != nil && !extended; t = v.Parent(t) {
		if rec := v.c.leases.Get(t.LeaseID); rec != nil {
			extended = endsAnyway(rec.Lease)
		}
	}
	return true, extended
}
