package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// prune removes this cluster's archives beyond Keep, except during a hold, in which the operator may still want another one.
// Those of other clusters may be all that is left of them, so they stay, and so do files that cannot be read.
func (s *Schedule) prune(ctx context.Context) error {
	present := s.cfg.Origin()
	if present.Held {
		return nil
	}
	files, err := s.list()
	if err != nil || len(files) <= s.cfg.Keep {
		return err
	}
	files = slices.DeleteFunc(files, func(file scheduled) bool { return !sameCluster(s.catalog.origin(ctx, file), present) })
	var failures []error
	for len(files) > s.cfg.Keep && ctx.Err() == nil && s.cfg.Origin() == present { // a slow disk may outlast a restore
		i := s.leastNeeded(ctx, files)
		if err := os.Remove(filepath.Join(s.cfg.Dir, files[i].name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			failures = append(failures, fmt.Errorf("remove an old snapshot: %w", err))
		}
		files = slices.Delete(files, i, i+1)
	}
	return errors.Join(failures...)
}

// leastNeeded returns the index of the first archive that was saved during a hold, else of the first whose neighbours are less than a
// period apart, else of the oldest. So neither a long hold nor a series of requested archives displaces those of earlier periods.
func (s *Schedule) leastNeeded(ctx context.Context, files []scheduled) int {
	for i, file := range files[:len(files)-1] {
		if s.catalog.origin(ctx, file).Held {
			return i
		}
	}
	for i := 1; i < len(files)-1; i++ {
		if files[i+1].taken.Sub(files[i-1].taken) < s.cfg.Every {
			return i
		}
	}
	return 0
}
