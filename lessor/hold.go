package lessor

import (
	"cmp"
	"context"
	"slices"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/internal/lease"
)

// releaseChunk is the number of leases that PreviewRelease visits under one read lock.
const releaseChunk = 500

var errNoHold = lease.Errorf(lease.Conflict, "there is no hold: leases can be extended only between a restore or recovery and its release")

// ReleaseHold ends the hold after a restore, so that the destruction of expired and revoked credentials resumes. If restore is not "", it
// must identify the restore that caused the hold. Without a hold it does nothing.
func (l *Lessor) ReleaseHold(ctx context.Context, restore string) error {
	if _, held := l.replica.Restored(); !held {
		return nil
	}
	_, err := l.replica.Propose(ctx, &command.ReleaseHold{Restore: restore})
	return err
}

// hold returns the hold after a restore, nil if there is none.
func (l *Lessor) hold() (hold *fsm.RestoreHold) {
	l.replica.Read(func(v *fsm.View) { hold = v.RestoreHold() })
	return hold
}

// ExtendLeases extends the leases of a held state by the time that has passed since its snapshot, and returns how many of them end later
// now. A repeated call adds only the time since the last one, and first completes one that was cut off. restore is as for ReleaseHold.
func (l *Lessor) ExtendLeases(ctx context.Context, restore string) (extended int, err error) {
	hold := l.hold()
	if hold == nil {
		return 0, errNoHold
	}

	// Each command extends a limited number of leases, and the state remembers where the next one goes on.
	step := &command.ExtendLeases{Restore: cmp.Or(restore, hold.Restore)}
	for resumed := hold.Extension.Until != 0; ; {
		res, err := l.replica.Propose(ctx, step)
		if err != nil {
			return extended, err
		}

		extended += res.Count
		switch {
		case res.More:
		// This pass has only completed an extension that was cut off. Another one adds the time since then, and only that is counted.
		case resumed:
			resumed, extended = false, 0

		default:
			return extended, nil
		}
	}
}

// Released counts the leases of a mount that end when the hold is released.
type Released struct {
	Namespace string // the path of the mount's namespace
	Mount     *lease.Mount
	AtTarget  bool // they have credentials at a target
	Leases    int  // the number of leases that end, or whose revocation goes on
	Anyway    int  // how many of those ExtendLeases would not save
	// Reconciles means that a comparison with the target will run by itself, and destroy the credentials that were issued after the
	// snapshot.
	Reconciles bool
}

// PreviewRelease returns the mounts at which the release of the hold would end or destroy something, sorted by path.
func (l *Lessor) PreviewRelease(ctx context.Context) ([]*Released, error) {
	byMount := map[string]*Released{}  // the counts of each mount, by UUID
	paths := map[string]string{"": ""} // the path of each namespace, by ID
	l.replica.Read(func(v *fsm.View) {
		for _, ns := range v.Namespaces() {
			paths[ns.ID] = ns.Path
		}

		// A restore that has kept the leases leaves no credential without one.
		leasesKept := v.RestoreHold() != nil && v.RestoreHold().LeasesKept
		v.EachMount(func(m *lease.Mount) {
			atTarget := l.router.HasTarget(m)
			byMount[m.ID] = &Released{Namespace: paths[m.Namespace], Mount: m, AtTarget: atTarget,
				Reconciles: atTarget && !leasesKept && !v.AwaitsReconcile(m.ID)}
		})
	})

	// The leases are counted in steps, so that commands do not wait for the whole walk.
	now := l.replica.Now()
	for ns := range paths {
		for from, more := "", true; more; {
			if err := ctx.Err(); err != nil {
				return nil, &lease.Error{Code: lease.Unavailable, Message: "the leases were not counted in time", Err: err}
			}
			l.replica.Read(func(v *fsm.View) { from, more = countReleased(v, byMount, ns, from, now) })
		}
	}

	// DestroysOrphans reads the mount's store, so it is asked here, outside of a view.
	var found []*Released
	for _, r := range byMount {
		r.Reconciles = r.Reconciles && (r.Mount.Config.ReconcileInterval > 0 || l.router.DestroysOrphans(r.Mount))
		if r.Leases > 0 || r.Reconciles {
			found = append(found, r)
		}
	}

	slices.SortFunc(found, func(a, b *Released) int { return cmp.Compare(a.Namespace+a.Mount.Path, b.Namespace+b.Mount.Path) })
	return found, nil
}

// countReleased adds up to releaseChunk leases of a namespace to byMount, beginning at the ID from. It returns the ID at which to go on,
// and whether there are more.
func countReleased(v *fsm.View, byMount map[string]*Released, ns, from string, now lease.Time) (next string, more bool) {
	// There may be no hold, or it may have been released since the last step.
	if v.RestoreHold() == nil {
		return "", false
	}

	visited := 0
	v.Ascend(ns, from, func(le *lease.Lease) bool {
		if visited++; visited > releaseChunk {
			next, more = le.ID, true
			return false
		}

		if ends, anyway := v.EndsAtRelease(le, now); ends && byMount[le.MountID] != nil {
			byMount[le.MountID].Leases++
			if anyway {
				byMount[le.MountID].Anyway++
			}
		}
		return true
	})
	return next, more
}
