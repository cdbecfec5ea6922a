package disk

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"time"

	"github.com/leasehold/leasehold/internal/health"
	"github.com/leasehold/leasehold/internal/sleep"
)

// progressInterval is how often a node saves its progress if that has changed. This is not synced each time. Log entries also
// record how far the log is committed, and if the rest is lost in a power cut, the others know less, but nothing wrong.
const progressInterval = 250 * time.Millisecond

// Progress records how far a node knows the members' logs to be committed.
type Progress struct {
	Committed uint64            `json:"committed"`      // index up to which entries are
	Seen      map[string]Report `json:"seen,omitempty"` // by member
}

// LoadProgress returns what was saved before the node was started. If that is damaged, it returns the zero value.
func (s *Stores) LoadProgress() (Progress, error) {
	if s.Progress == nil {
		return Progress{}, nil
	}
	text, err := s.Progress.Load()
	if err != nil {
		return Progress{}, fmt.Errorf("read the members' recorded progress: %w", err)
	}
	var p Progress
	if json.Unmarshal(text, &p) != nil {
		return Progress{}, nil
	}
	return p, nil
}

// SaveProgress replaces the progress on disk. Without sync, the previous one may be back after a power cut.
func (s *Stores) SaveProgress(p Progress, sync bool) error {
	if s.Progress == nil {
		return nil
	}
	text, err := json.Marshal(p)
	if err != nil {
		return err
	}
	return s.Progress.Save(text, sync)
}

// KeepProgress saves the node's progress regularly until ctx ends.
func (s *Stores) KeepProgress(ctx context.Context, log *slog.Logger, current func() Progress) {
	if s.Progress == nil {
		return
	}
	tick := time.NewTicker(progressInterval)
	defer tick.Stop()
	var (
		write   boundedWrite
		last    Progress
		failing bool
	)
	for running := true; running; {
		if sleep.UntilTick(ctx, tick) != nil {
			running = false // save once more, with a sync, then end
		}
		now := current()
		if running && now.Committed == last.Committed && maps.Equal(now.Seen, last.Seen) {
			continue
		}
		err := write.do(func() error { return s.SaveProgress(now, !running) })
		if err != nil && !failing {
			log.Warn("the members' progress cannot be stored", "err", err)
		}
		s.problems.Report(health.DiskErrors, "progress", err)
		if failing = err != nil; !failing {
			last = now
		}
	}
}

// boundedWrite executes one small write at a time, and does not wait for long if the disk hangs.
type boundedWrite struct {
	writing chan error // nil: no write is outstanding
}

// do starts a write, unless an earlier one is still running, and waits a limited time for the one that is.
func (w *boundedWrite) do(write func() error) error {
	if w.writing == nil {
		done := make(chan error, 1)
		go func() { done <- write() }()
		w.writing = done
	}
	for range writeSteps {
		select {
		case err := <-w.writing:
			w.writing = nil
			return err
		case <-time.After(writeLimit / writeSteps):
		}
	}
	return errors.New("the disk does not finish the write")
}

// Report describes the state of a member's disk. None of its values ever goes back.
type Report struct {
	Disk    string `json:"disk"`
	CountID string `json:"count"`
	StartID string `json:"run"`
	Starts  uint64 `json:"starts"`
	Term    uint64 `json:"term"`  // raft's
	Index   uint64 `json:"index"` // of the last entry that is both stored and committed
}

// Behind reports whether a disk has lost something since it was seen. Starts and terms are compared within one count only: a new
// count begins when the cluster has accepted the loss.
func (d Report) Behind(seen Report) bool {
	earlierStart := d.Starts < seen.Starts || (d.Starts == seen.Starts && d.StartID != seen.StartID)
	return d.Index < seen.Index || (d.CountID == seen.CountID && (earlierStart || d.Term < seen.Term))
}
