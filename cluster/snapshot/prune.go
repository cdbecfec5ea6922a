package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/leasehold/leasehold/internal/lease"
)

// prune removes this cluster's archives beyond the number that toKeep allows. It does nothing during a hold, in which the operator may
// still want to restore another one. The archives of other clusters may be all that is left of them, so they stay, and so do files that
// cannot be read.
func (s *Schedule) prune(ctx context.Context) error {
	present := s.cfg.Origin()
	if present.Held {
		return nil
	}

	// The origins are looked up only if there are too many files, because that may mean reading each of them.
	files, err := s.list()
	keep := s.toKeep(files)
	if err != nil || len(files) <= keep {
		return err
	}

	files = slices.DeleteFunc(files, func(file scheduled) bool { return !sameCluster(s.catalog.origin(ctx, file), present) })

	// The origin is checked before each removal, because on a slow disk pruning may outlast a restore.
	var failures []error
	for len(files) > keep && ctx.Err() == nil && s.cfg.Origin() == present {
		i := s.leastNeeded(ctx, files)
		if err := os.Remove(filepath.Join(s.cfg.Dir, files[i].name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			failures = append(failures, fmt.Errorf("remove an old snapshot: %w", err))
		}
		files = slices.Delete(files, i, i+1)
	}
	return errors.Join(failures...)
}

// minKept is the number of archives below which Budget does not lower Keep.
const minKept = 30

// toKeep returns how many archives to keep: Keep, or as many of the newest files as fit into Budget if those are fewer. Budget does not
// lower the number below minKept. All of files count towards it, whichever cluster they belong to.
func (s *Schedule) toKeep(files []scheduled) int {
	var size int64
	for i, file := range slices.Backward(files) {
		if info, err := os.Stat(filepath.Join(s.cfg.Dir, file.name)); err == nil {
			size += info.Size()
		}

		// The file that exceeds the budget does not fit, but all newer ones do.
		if fitting := len(files) - 1 - i; s.cfg.Budget > 0 && size > s.cfg.Budget {
			return min(s.cfg.Keep, max(minKept, fitting))
		}
	}
	return s.cfg.Keep
}

// leastNeeded returns the index of the archive to remove next. It prefers the oldest that was saved during a hold, unless that is the
// newest of all, so that a long hold does not displace the archives of earlier periods. Otherwise LeastNeeded decides.
func (s *Schedule) leastNeeded(ctx context.Context, files []scheduled) int {
	taken := make([]lease.Time, len(files))
	for i, file := range files {
		if i < len(files)-1 && s.catalog.origin(ctx, file).Held {
			return i
		}
		taken[i] = file.taken
	}
	return LeastNeeded(taken, s.cfg.Every)
}

// LeastNeeded returns the index of the archive to remove next, given their times in ascending order. That is the first whose two neighbours
// are less than a period apart, or else the oldest. So a burst of requested archives is thinned out before the oldest is removed.
func LeastNeeded(taken []lease.Time, period time.Duration) int {
	for i := 1; i < len(taken)-1; i++ {
		if taken[i+1].Sub(taken[i-1]) < period {
			return i
		}
	}
	return 0
}
