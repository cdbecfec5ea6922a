package disk

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/health"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/sleep"
)

const (
	clockInterval = 250 * time.Millisecond
	// clockTolerance is the maximum error of the reading that is left after a power cut, which may lose those that were not synced.
	clockTolerance = time.Second
	// clockSyncAge is the maximum age of that reading. A cold start does not trust one that is much older than the log.
	clockSyncAge = time.Minute
	// writeLimit is how long a node waits until a reading is written, including the last one when it stops.
	writeLimit = time.Second
	// writeSteps divides that wait, so that a pause of the process uses up only one step.
	writeSteps = 4
)

// ClockReading records what a node's wall clock showed at a log time. After all nodes were down, the next reading of the same
// clock shows how much time has passed, even if the clock is wrong.
type ClockReading struct{ LogTime, Wall lease.Time }

// At returns the log time, according to this reading, at which the clock shows wall.
func (r ClockReading) At(wall lease.Time) lease.Time { return r.LogTime.Add(wall.Sub(r.Wall)) }

// encode gives every reading the same length, so that overwriting one changes a single sector.
func (r ClockReading) encode() []byte {
	text := fmt.Sprintf("%020d %020d", int64(r.LogTime), int64(r.Wall))
	return fmt.Appendf(nil, "%s %08x\n", text, crc32.ChecksumIEEE([]byte(text)))
}

// decodeReading returns nil if text does not contain a complete reading, as on a damaged disk: no reading is better than a wrong
// one.
func decodeReading(text []byte) *ClockReading {
	var r ClockReading
	var sum uint32
	if _, err := fmt.Sscanf(string(text), "%d %d %x", (*int64)(&r.LogTime), (*int64)(&r.Wall), &sum); err != nil {
		return nil
	}
	if string(r.encode()) != string(text) || r.LogTime <= 0 {
		return nil
	}
	return &r
}

// File stores a few bytes beside the log.
type File interface {
	// Load returns what was saved last, or nothing.
	Load() ([]byte, error)
	// Save replaces the content. Without sync, the previous content may be back after a power cut.
	Save(reading []byte, sync bool) error
}

// overwrittenFile is a File on disk.
type overwrittenFile string

func newClockFile(dir string) File { return overwrittenFile(filepath.Join(dir, "clock")) }

// Load implements File.
func (f overwrittenFile) Load() ([]byte, error) {
	text, err := os.ReadFile(string(f))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return text, err
}

// Save implements File. It overwrites the old reading in place, since replacing a file by renaming would need a sync.
func (f overwrittenFile) Save(reading []byte, sync bool) (err error) {
	file, err := os.OpenFile(string(f), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	if _, err := file.WriteAt(reading, 0); err != nil || !sync {
		return err
	}
	return file.Sync()
}

// memoryFile is a File that is lost with the process.
type memoryFile struct {
	mu   sync.Mutex // guards reading
	text []byte
}

// Load implements File.
func (m *memoryFile) Load() ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.text, nil
}

// Save implements File.
func (m *memoryFile) Save(reading []byte, _ bool) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.text = reading
	return nil
}

// LoadClock returns the last reading of the clock from before the node was started, nil if there is none.
func (s *Stores) LoadClock(log *slog.Logger) (*ClockReading, error) {
	if s.Clock == nil {
		return nil, nil
	}
	text, err := s.Clock.Load()
	if err != nil {
		return nil, fmt.Errorf("read the stored clock reading: %w", err)
	}
	before := decodeReading(text)
	if before == nil && len(text) > 0 {
		log.Warn("the stored clock reading is unreadable and is ignored")
	}
	return before, nil
}

// clockWriter writes readings, one at a time.
type clockWriter struct {
	store  File
	synced *ClockReading // the last synced reading; nil: none yet
	write  boundedWrite
}

// syncDue reports whether the last synced reading is too old, or no longer right, for example because the clock was set.
func (c *clockWriter) syncDue(now ClockReading) bool {
	return c.synced == nil ||
		now.LogTime.Sub(c.synced.LogTime) > clockSyncAge ||
		now.LogTime.Sub(c.synced.At(now.Wall)).Abs() > clockTolerance
}

func (c *clockWriter) save(now ClockReading) error {
	sync := c.write.writing == nil && c.syncDue(now)
	if sync {
		c.synced = &now
	}
	err := c.write.do(func() error { return c.store.Save(now.encode(), sync) })
	if err != nil && c.write.writing == nil {
		c.synced = nil
	}
	return err
}

// KeepClock saves readings of this node's clock, when they are available, until ctx ends.
func (s *Stores) KeepClock(ctx context.Context, log *slog.Logger, read func() (now ClockReading, known bool)) {
	if s.Clock == nil {
		return
	}
	tick := time.NewTicker(clockInterval)
	defer tick.Stop()
	notes, failing := clockWriter{store: s.Clock}, false
	for running := true; running; {
		if sleep.UntilTick(ctx, tick) != nil {
			running = false // save a last reading, then end
		}
		now, known := read()
		if !known {
			continue
		}
		err := notes.save(now)
		if err != nil && !failing {
			log.Warn("the clock reading cannot be stored", "err", err)
		}
		s.problems.Report(health.DiskErrors, "clock reading", err)
		failing = err != nil
	}
}
