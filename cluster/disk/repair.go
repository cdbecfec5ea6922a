package disk

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/hashicorp/raft"
)

// repairingSnapshots repairs a log whose entry at the index of a new snapshot has the term of another leader. This happens to a
// leader that was cut off and returns with entries that were never committed. It gets a snapshot, and then the entries after it.
// But it refuses those as long as its own entry at the snapshot's index has the wrong term, so the leader would send the snapshot
// again, for ever (hashicorp/raft issue 697, L9). The snapshot contains what was committed at that index, so the entry itself is
// not needed any more, and is replaced by an empty one with the right term.
//
// The number of uncommitted entries on such a node is limited: the proposer has two entries outstanding, far fewer than are kept
// before a snapshot. So raft's compaction never removes the repaired entry.
type repairingSnapshots struct {
	raft.SnapshotStore
	logs raft.LogStore
	log  *slog.Logger
}

// Create implements raft.SnapshotStore.
func (m *repairingSnapshots) Create(version raft.SnapshotVersion, index, term uint64,
	configuration raft.Configuration, configurationIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	sink, err := m.SnapshotStore.Create(version, index, term, configuration, configurationIndex, trans)
	if err != nil {
		return nil, err
	}
	return &repairingSink{SnapshotSink: sink, store: m, index: index, term: term}, nil
}

type repairingSink struct {
	raft.SnapshotSink
	store       *repairingSnapshots
	index, term uint64
	cancelled   bool
}

// Cancel implements raft.SnapshotSink.
func (s *repairingSink) Cancel() error {
	s.cancelled = true
	return s.SnapshotSink.Cancel()
}

// Close implements io.Closer. The snapshot is on disk before the log is changed. If the node crashes between the two, repairNewest
// completes the repair.
func (s *repairingSink) Close() error {
	if err := s.SnapshotSink.Close(); err != nil || s.cancelled {
		return err
	}
	return repairLog(s.store.logs, s.index, s.term, s.store.log)
}

// repairNewest repairs the log for the newest snapshot. It must run before raft reads either.
func repairNewest(snapshots raft.SnapshotStore, logs raft.LogStore, log *slog.Logger) error {
	list, err := snapshots.List()
	if err != nil {
		return fmt.Errorf("list snapshots: %w", err)
	}
	if len(list) == 0 {
		return nil
	}
	return repairLog(logs, list[0].Index, list[0].Term, log)
}

// repairLog overwrites the entry at index if it exists and has another term. There may be a gap in the log: a node that received a
// snapshot keeps the end of its old log, and the entries after the snapshot follow after the gap.
func repairLog(logs raft.LogStore, index, term uint64, log *slog.Logger) error {
	first, err := logs.FirstIndex()
	if err != nil {
		return fmt.Errorf("read first index of the log: %w", err)
	}
	last, err := logs.LastIndex()
	if err != nil {
		return fmt.Errorf("read last index of the log: %w", err)
	}
	if first == 0 || index < first || index > last {
		return nil
	}
	var entry raft.Log
	switch err := logs.GetLog(index, &entry); {
	case errors.Is(err, raft.ErrLogNotFound):
		return nil
	case err != nil:
		return fmt.Errorf("read entry %d of the log: %w", index, err)
	}
	if entry.Term == term {
		return nil
	}
	log.Warn("repairing the log: its entry at the snapshot's index was never committed",
		"index", index, "term", entry.Term, "snapshot_term", term)
	if err := logs.StoreLog(&raft.Log{Index: index, Term: term, Type: raft.LogNoop}); err != nil {
		return fmt.Errorf("repair entry %d of the log: %w", index, err)
	}
	return nil
}
