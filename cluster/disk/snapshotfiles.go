package disk

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/hclogger"
)

// Raft's store keeps a snapshot in <snapshotsName>/<ID>/<stateName>. Until it is complete, its directory has a suffix.
const (
	snapshotsName    = "snapshots"
	stateName        = "state.bin"
	unfinishedSuffix = ".tmp"
)

// writebackBytes is how much of a snapshot is handed to the disk at a time.
const writebackBytes = 1 << 20

// snapshotFiles is raft's store of snapshots, with files that go to disk while they are written. Otherwise the sync at the end writes
// gigabytes at once, the log's syncs wait behind it, and the leader loses its majority.
type snapshotFiles struct {
	raft.SnapshotStore
	dir string
}

// openSnapshots opens the snapshots of a data directory that no other process uses. It removes those that a crash left unfinished,
// which raft would keep for ever.
func openSnapshots(dir string, log *slog.Logger) (*snapshotFiles, error) {
	store, err := raft.NewFileSnapshotStoreWithLogger(dir, SnapshotsKept, hclogger.New(log, "snapshot"))
	if err != nil {
		return nil, err
	}
	s := &snapshotFiles{store, filepath.Join(dir, snapshotsName)}
	found, err := os.ReadDir(s.dir)
	if err != nil {
		return nil, err
	}
	for _, f := range found {
		if !f.IsDir() || !strings.HasSuffix(f.Name(), unfinishedSuffix) {
			continue
		}
		if err := os.RemoveAll(filepath.Join(s.dir, f.Name())); err != nil {
			log.Warn("an unfinished snapshot cannot be removed", "err", err)
		}
	}
	return s, nil
}

// Create implements raft.SnapshotStore.
func (s *snapshotFiles) Create(version raft.SnapshotVersion, index, term uint64,
	configuration raft.Configuration, configurationIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(version, index, term, configuration, configurationIndex, trans)
	if err != nil {
		return nil, err
	}
	return &writebackSink{SnapshotSink: sink, path: filepath.Join(s.dir, sink.ID()+unfinishedSuffix, stateName)}, nil
}

type writebackSink struct {
	raft.SnapshotSink
	path    string
	pending int // bytes since the last writeback
}

// Write implements io.Writer.
func (s *writebackSink) Write(b []byte) (int, error) {
	n, err := s.SnapshotSink.Write(b)
	if s.pending += n; err != nil || s.pending < writebackBytes {
		return n, err
	}
	s.pending = 0
	file, err := os.Open(s.path)
	if err != nil {
		return n, fmt.Errorf("write the snapshot to disk: %w", err)
	}
	beginWriteback(file) // if that fails, raft's own sync reports it
	return n, file.Close()
}
