package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/awake"
	"github.com/leasehold/leasehold/internal/durable"
	"github.com/leasehold/leasehold/internal/lease"
)

const (
	scheduleRetry = time.Minute    // the wait after a failure, unless the schedule's period is shorter
	originCheck   = time.Second    // the time between checks whether the cluster was initialized, restored or released
	surveyEvery   = time.Minute    // the time between two listings of the directory for Newest
	leftoverAge   = 24 * time.Hour // age at which another node's unfinished file is removed
	dirMode       = 0o700
)

// ScheduleConfig configures a Schedule. All fields except Budget must be set, unless only Prepare is called.
type ScheduleConfig struct {
	Dir   string        // the directory of the archives; may be shared with other nodes and other clusters
	Every time.Duration // interval between two archives, in log time
	Keep  int           // number of this cluster's archives to keep; leastNeeded chooses those to remove
	// Budget is the room for the archives in bytes, 0 for no limit. It lowers Keep, but not below minKept.
	Budget int64
	// Cluster is the cluster's name, with which the names of the files begin. Node is this node's ID, which keeps the unfinished files of
	// several nodes apart.
	Cluster, Node string

	// Take writes one archive of the current state and returns the raft index of that state.
	Take   func(w io.Writer) (index uint64, err error)
	Origin func() fsm.Origin // returns the origin of the current state
	Now    func() lease.Time // returns the log time
	Log    *slog.Logger
}

// Schedule periodically saves archives to a directory. Its Run is a duty of the leader, so only one node does it at a time. The next leader
// continues from the newest file that it finds in its own directory, which may or may not be shared. Only archives with the cluster's
// present ID count towards Keep and are removed.
//
// A file gets its final name only when it is synced to disk and was read back. Only callers of SaveNow wait for the schedule: a failure to
// save is logged, counted in Stats and retried within a minute, and a write that hangs is abandoned when the leadership ends. Safe for
// concurrent use.
type Schedule struct {
	cfg     ScheduleConfig
	catalog catalog
	worker  Worker
	wake    chan struct{} // tells the worker that an archive was requested

	mu        sync.Mutex // guards the fields below
	stats     ScheduleStats
	requested *request // the request that the next attempt serves; nil if no archive is requested
	condition condition
}

// request is the outcome of the next attempt to save an archive, for all who wait for it.
type request struct {
	done chan struct{} // closed when the attempt is over
	err  error         // the error of the attempt; set before done is closed
}

// ScheduleStats counts what this node's schedule has done since the node started.
type ScheduleStats struct {
	Taken, Failed uint64 // the number of archives that were saved, and of attempts that have failed
	// Last is the log time of the newest archive that this node saved, 0 if there is none. LastError is the error of the
	// last attempt, "" if it succeeded.
	Last      lease.Time
	LastError string
}

// NewSchedule returns a schedule. It does not touch the directory.
func NewSchedule(cfg ScheduleConfig) *Schedule {
	return &Schedule{
		cfg: cfg, catalog: catalog{dir: cfg.Dir, entries: make(map[string]catalogEntry)},
		worker: NewWorker(), wake: make(chan struct{}, 1),
	}
}

// Prepare creates the directory if necessary, and returns an error if archives cannot be written to it. Failing then returns
// that error too, until Survey finds the directory writable.
func (s *Schedule) Prepare() error {
	err := s.probe()
	s.note(func(c *condition) { c.unwritable = err })
	return err
}

// probe creates the directory if necessary, and writes and removes a small file in it.
func (s *Schedule) probe() error {
	if err := os.MkdirAll(s.cfg.Dir, dirMode); err != nil {
		return err
	}

	name, err := s.writeFile(func(w io.Writer) error {
		_, err := io.WriteString(w, "probe")
		return err
	})
	if err != nil {
		return err
	}
	return os.Remove(name)
}

// Stats returns the counters.
func (s *Schedule) Stats() ScheduleStats {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stats
}

// SaveNow requests an archive of the present state, whether one is due or not, and waits for the attempt until ctx ends. If that fails, its
// error is returned, and the schedule repeats it like any other. On a node that does not lead, the request waits for the node's next
// leadership.
func (s *Schedule) SaveNow(ctx context.Context) error {
	// The send never blocks: a wake-up that is already pending serves this request too.
	s.mu.Lock()
	r := s.request()
	select {
	case s.wake <- struct{}{}:
	default:
	}
	s.mu.Unlock()

	select {
	case <-r.done:
		return r.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// request returns the open request, or makes one. The caller holds mu.
func (s *Schedule) request() *request {
	if s.requested == nil {
		s.requested = &request{done: make(chan struct{})}
	}
	return s.requested
}

// saveIfDue saves an archive if one is requested or due, and otherwise returns the time until the next.
func (s *Schedule) saveIfDue(ctx context.Context, present fsm.Origin) (wait time.Duration, err error) {
	// Take over the open request, because a later caller needs a later state. A pending wake-up is for this request, and would cut short
	// the pause after a failure.
	s.mu.Lock()
	r := s.requested
	s.requested = nil
	select {
	case <-s.wake:
	default:
	}
	s.mu.Unlock()

	if r == nil {
		if wait, err = s.untilDue(ctx, present); err != nil || wait > 0 {
			return wait, err
		}
		return 0, s.save(ctx)
	}

	// If a requested attempt fails, the request is opened again, so that the attempt is repeated even if no archive is due.
	if r.err = s.save(ctx); r.err != nil {
		s.mu.Lock()
		s.request()
		s.mu.Unlock()
	}
	close(r.done)
	return 0, r.err
}

// Run saves archives until ctx ends, and then returns soon even if the disk hangs.
func (s *Schedule) Run(ctx context.Context) error {
	if s.worker.Run(ctx, s.work) {
		s.cfg.Log.Error("writing a scheduled snapshot hangs and is abandoned", "dir", s.cfg.Dir)
	}

	// A node that no longer leads does not report its last failure, because the next leader takes over.
	s.note(func(c *condition) { c.failure = nil })
	return ctx.Err()
}

// work saves an archive whenever one is due, until ctx ends.
func (s *Schedule) work(ctx context.Context) {
	s.removeLeftovers()
	for ctx.Err() == nil {
		present := s.cfg.Origin()
		// Nothing is saved before the cluster is initialized, nor in a drill. A drill's archives never count, so one would always be due.
		if present.ClusterID == "" || present.Drill {
			s.pause(ctx, s.cfg.Every, present, nil)
			continue
		}

		// Failing reports an attempt that takes too long or has failed. One that the end of the leadership has cut short is no failure.
		s.note(func(c *condition) { c.attempt = new(awake.Start(ctx)) })
		wait, err := s.saveIfDue(ctx, present)
		s.note(func(c *condition) {
			c.attempt, c.failure = nil, nil
			if ctx.Err() == nil {
				c.failure = err
			}
		})

		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			s.failed(err)
			wait = min(scheduleRetry, s.cfg.Every)
		}
		s.pause(ctx, wait, present, s.wake)
	}
}

// pause returns after wait, or earlier if ctx ends, wake receives or the state's origin is no longer the given one. It also watches log
// time, which jumps when an operator confirms an outage.
func (s *Schedule) pause(ctx context.Context, wait time.Duration, origin fsm.Origin, wake <-chan struct{}) {
	over, check := time.After(wait), time.NewTicker(originCheck)
	defer check.Stop()

	for begun := s.cfg.Now(); s.cfg.Origin() == origin && s.cfg.Now().Sub(begun) < wait; {
		select {
		case <-check.C:
		case <-over:
			return
		case <-wake:
			return
		case <-ctx.Done():
			return
		}
	}
}

// untilDue returns how long to wait before the next archive. One is due at once if the cluster has none, or if the newest is from before
// the release of a restore. The file itself tells that, so it also holds for the next leader and after a restart.
func (s *Schedule) untilDue(ctx context.Context, present fsm.Origin) (time.Duration, error) {
	file, origin, err := s.findNewest(ctx, present)
	if !sameCluster(origin, present) || (!present.Held && origin != present) {
		return 0, err
	}
	return s.cfg.Every - s.cfg.Now().Sub(file.taken), nil
}

// failed counts and logs an attempt that has failed.
func (s *Schedule) failed(err error) {
	s.mu.Lock()
	s.stats.Failed++
	s.stats.LastError = err.Error()
	failed := s.stats.Failed
	s.mu.Unlock()

	s.cfg.Log.Error("the scheduled snapshot was not saved", "dir", s.cfg.Dir, "err", err, "failed_since_start", failed)
}

// save writes an archive, renames it to its final name and prunes the directory.
func (s *Schedule) save(ctx context.Context) error {
	var index uint64
	taken := s.cfg.Now()
	partial, err := s.writeFile(func(w io.Writer) (err error) {
		index, err = s.cfg.Take(contextWriter{ctx, w})
		return err
	})
	if err != nil {
		return err
	}

	// The file is read back before it gets its name, so that a damaged archive never counts as a backup.
	entry, err := inspectFile(ctx, partial)
	if err != nil {
		return errors.Join(fmt.Errorf("read the snapshot back: %w", err), os.Remove(partial))
	}

	file := s.fileOf(taken, index)
	if err := os.Rename(partial, filepath.Join(s.cfg.Dir, file.name)); err != nil {
		return errors.Join(err, os.Remove(partial))
	}
	if err := durable.SyncDir(s.cfg.Dir); err != nil {
		return err
	}

	s.catalog.add(file, entry)
	s.mu.Lock()
	s.stats.Taken++
	s.stats.Last, s.stats.LastError = taken, ""
	s.mu.Unlock()
	s.cfg.Log.Info("scheduled snapshot saved", "file", filepath.Join(s.cfg.Dir, file.name), "index", index)

	return s.prune(ctx)
}

// CreateTemp creates a temporary file in the directory, which the caller must remove. It is named like an unfinished archive, so
// removeLeftovers removes it if this node dies before that, or begins to lead meanwhile.
func (s *Schedule) CreateTemp() (*os.File, error) {
	return os.CreateTemp(s.cfg.Dir, s.partialPrefix()+"*")
}

// writeFile writes an unfinished file, syncs it and returns its path. After an error no file is left.
func (s *Schedule) writeFile(write func(io.Writer) error) (name string, err error) {
	return writeTemp(s.cfg.Dir, s.partialPrefix()+"*", write)
}

// writeTemp creates a file in dir that is named by pattern, as for os.CreateTemp. It fills and syncs the file, and returns its path. After
// an error it removes the file.
func writeTemp(dir, pattern string, write func(io.Writer) error) (name string, err error) {
	file, err := os.CreateTemp(dir, pattern)
	if err != nil {
		return "", err
	}

	if err = write(file); err == nil {
		err = file.Sync()
	}
	if err = errors.Join(err, file.Close()); err != nil {
		return "", errors.Join(err, os.Remove(file.Name()))
	}
	return file.Name(), nil
}

// contextWriter is a writer that fails once its context has ended.
type contextWriter struct {
	ctx context.Context
	w   io.Writer
}

// Write implements io.Writer.
func (u contextWriter) Write(p []byte) (int, error) {
	if err := u.ctx.Err(); err != nil {
		return 0, err
	}
	return u.w.Write(p)
}
