package snapshot

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

// The name of a scheduled archive is <cluster>-<log time>-<raft index>.snap, so names sort by time.
const (
	fileTime   = "20060102T150405.000Z"
	fileSuffix = ".snap"
)

// scheduled is an archive that a schedule saved.
type scheduled struct {
	name  string
	taken lease.Time // the log time of the snapshot; a name has only whole milliseconds
	index uint64     // the raft index of its state
}

// fileOf returns the archive with this log time and raft index, with the name that the schedule gives it.
func (s *Schedule) fileOf(taken lease.Time, index uint64) scheduled {
	return scheduled{fmt.Sprintf("%s-%s-%d%s", s.cfg.Cluster, taken.Std().Format(fileTime), index, fileSuffix), taken, index}
}

// parse splits the name of an archive of this schedule. It rejects all other files, so that they are never touched.
func (s *Schedule) parse(name string) (scheduled, bool) {
	rest, ok := strings.CutPrefix(name, s.cfg.Cluster+"-")
	if !ok {
		return scheduled{}, false
	}
	if rest, ok = strings.CutSuffix(rest, fileSuffix); !ok {
		return scheduled{}, false
	}

	at, number, _ := strings.Cut(rest, "-")
	taken, err := time.Parse(fileTime, at)
	if err != nil {
		return scheduled{}, false
	}

	// The name is built again and compared, which rejects other spellings, such as an index with leading zeros.
	index, err := strconv.ParseUint(number, 10, 64)
	file := s.fileOf(lease.At(taken), index)
	return file, err == nil && file.name == name
}

// list returns the archives in the directory, of any cluster ID, oldest first. Log time never runs backwards, so a file from the
// future does not belong to this cluster's history and is left out.
func (s *Schedule) list() ([]scheduled, error) {
	entries, err := os.ReadDir(s.cfg.Dir)
	if err != nil {
		return nil, err
	}

	var files []scheduled
	now := s.cfg.Now()
	for _, e := range entries {
		if file, ok := s.parse(e.Name()); ok && e.Type().IsRegular() && file.taken <= now {
			files = append(files, file)
		}
	}
	slices.SortFunc(files, func(a, b scheduled) int {
		return cmp.Or(cmp.Compare(a.taken, b.taken), cmp.Compare(a.index, b.index))
	})

	s.catalog.forgetRemoved(files)
	return files, nil
}

// findNewest returns the newest archive of the present cluster and its origin, which is zero if there is none.
func (s *Schedule) findNewest(ctx context.Context, present fsm.Origin) (scheduled, fsm.Origin, error) {
	if present.ClusterID == "" || present.Drill {
		return scheduled{}, fsm.Origin{}, nil
	}

	// If the directory cannot be listed, there are no files, and the error is returned below.
	files, err := s.list()
	for _, file := range slices.Backward(files) {
		if origin := s.catalog.origin(ctx, file); sameCluster(origin, present) {
			return file, origin, nil
		}
	}
	return scheduled{}, fsm.Origin{}, cmp.Or(err, ctx.Err())
}

// LastFile looks in the directory for the file that a recovery would take: the newest that is not known to be of another cluster or of a
// drill. So it may be damaged. The path is "" if there is none.
func (s *Schedule) LastFile(ctx context.Context, present fsm.Origin) (File, error) {
	files, err := s.list()
	for _, file := range slices.Backward(files) {
		if origin := s.catalog.origin(ctx, file); origin.ClusterID == "" || sameCluster(origin, present) {
			return File{filepath.Join(s.cfg.Dir, file.name), file.taken}, ctx.Err()
		}
	}
	return File{}, err
}

// partialPrefix returns how the names of this node's unfinished files begin. The dot hides them, and "~" is the separator because no node's
// name contains it.
func (s *Schedule) partialPrefix() string { return "." + s.cfg.Cluster + "~" + s.cfg.Node + "~" }

// removeLeftovers removes unfinished files: all of this node, whose schedule is not writing an archive now, and those of other nodes that
// are too old to be still in progress.
func (s *Schedule) removeLeftovers() {
	// If the directory cannot be read, untilDue reports that afterwards.
	entries, err := os.ReadDir(s.cfg.Dir)
	if err != nil {
		return
	}

	for _, e := range entries {
		if !e.Type().IsRegular() || !strings.HasPrefix(e.Name(), "."+s.cfg.Cluster+"~") {
			continue
		}

		info, err := e.Info()
		if err != nil {
			continue
		}

		// A file that cannot be removed only takes space, and the next leadership tries again.
		if strings.HasPrefix(e.Name(), s.partialPrefix()) || s.cfg.Now().Sub(lease.At(info.ModTime())) > leftoverAge {
			_ = os.Remove(filepath.Join(s.cfg.Dir, e.Name()))
		}
	}
}
