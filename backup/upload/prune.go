package upload

import (
	"context"
	"errors"
	"slices"

	"github.com/leasehold/leasehold/backup"
	"github.com/leasehold/leasehold/backup/bucket"
	"github.com/leasehold/leasehold/cluster/snapshot"
	"github.com/leasehold/leasehold/internal/lease"
)

// pruneAtOnce is the most backups that are deleted after one upload. It limits the headers that are read, because under an account that may
// not delete, the objects pile up without end.
const pruneAtOnce = 50

// prune removes this cluster's backups beyond Keep. The upload is good even if that fails, so a failure is only logged.
func (w *worker) prune(ctx context.Context, cluster Cluster) {
	switch err := w.removeSurplus(ctx, cluster); {
	case err == nil, ctx.Err() != nil:
	case !bucket.IsDenied(err):
		w.cfg.Log.Warn("old backups were not deleted", "err", err)
	// An account may be denied deletion on purpose, so that is logged only once in a leadership.
	case !w.denied:
		w.denied = true
		w.cfg.Log.Info("old backups stay in the store, because the account may not delete them", "err", err)
	}
}

// removeSurplus deletes the cluster's least needed backups until Keep are left, but at most pruneAtOnce.
func (w *worker) removeSurplus(ctx context.Context, cluster Cluster) error {
	entries, err := w.list(ctx, cluster)
	if err != nil || len(entries) <= w.cfg.Keep {
		return err
	}

	// The state is checked again before each deletion. If it has changed, the cluster may no longer be the one that should prune.
	own, err := w.newestOwn(ctx, cluster, entries)
	for err == nil && len(own) > w.cfg.Keep && w.cfg.Cluster() == cluster {
		taken := make([]lease.Time, len(own))
		for i, e := range own {
			taken[i] = lease.At(e.Taken)
		}

		i := snapshot.LeastNeeded(taken, w.cfg.Every)
		err = w.bucket.Delete(ctx, own[i].Key)
		own = slices.Delete(own, i, i+1)
	}
	return err
}

// newestOwn returns the newest objects whose headers say that this cluster wrote them, at most Keep plus pruneAtOnce, oldest first. Other
// objects do not count towards Keep, and are never pruned.
func (w *worker) newestOwn(ctx context.Context, cluster Cluster, entries []bucket.Entry) (own []bucket.Entry, err error) {
	// The cache is replaced by what this call has looked at, so that it forgets the objects that are gone.
	known := make(map[string]bool)
	defer func() { w.own = known }()

	for _, e := range slices.Backward(entries) {
		isOwn, seen := w.own[e.Key]
		if !seen {
			o, err := w.bucket.Header(ctx, e)

			// The refusal may be temporary, so it is not remembered.
			if bucket.IsUnreadable(err) {
				continue
			}

			// A damaged or archived object counts as somebody else's. Any other error ends the pruning.
			if _, damaged := errors.AsType[*backup.DamagedError](err); err != nil && !damaged && !bucket.IsArchived(err) {
				return nil, err
			}
			isOwn = err == nil && cluster.wrote(o.Header) && o.Index == e.Index
		}

		if known[e.Key] = isOwn; isOwn {
			own = append(own, e)
		}
		if len(own) == w.cfg.Keep+pruneAtOnce {
			break
		}
	}

	slices.Reverse(own)
	return own, nil
}
