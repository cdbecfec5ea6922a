package disk

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/hclogger"
)

// Raft's store keeps a snapshot in <snapshotsName>/<ID>/. Until it is complete, its directory has a suffix.
const (
	snapshotsName    = "snapshots"
	stateName        = "state.bin" // the state, in the directory of a snapshot
	metaName         = "meta.json" // the snapshot's metadata, with the checksum of the state
	unfinishedSuffix = ".tmp"
	setAsideName     = "snapshot.damaged" // in the data directory: the last snapshot that was found damaged
)

// BeforeRestoreName is the directory, in the data directory, for the states that restores have replaced.
const BeforeRestoreName = "before-restore"

// writebackBytes is the number of bytes of a snapshot after which the system is asked to write them to disk.
const writebackBytes = 1 << 20

// snapshotFiles is raft's store of snapshots, with two changes. First, a snapshot goes to disk while it is written. Otherwise the sync at
// the end would write gigabytes at once, the log's syncs would wait behind it, and the leader would lose its majority. Second, meta.json
// gets a checksum. Raft's store would trust that file when it lists and removes snapshots, so both are done here.
type snapshotFiles struct {
	store *raft.FileSnapshotStore
	dir   string // the directory with the snapshots
	log   *slog.Logger

	mu      sync.Mutex       // guards the fields below
	damaged map[string]error // why a snapshot could not be opened, by its ID
	ready   *openedSnapshot  // the snapshot that verify has opened, for the next Open; may be nil
}

// openSnapshots opens the snapshots of a data directory that no other process uses. It removes those that a crash left unfinished,
// which raft would keep for ever.
func openSnapshots(dir string, log *slog.Logger) (*snapshotFiles, error) {
	// Raft's store is told to keep any number of snapshots, because prune removes them.
	store, err := raft.NewFileSnapshotStoreWithLogger(dir, math.MaxInt, hclogger.New(log, "snapshot"))
	if err != nil {
		return nil, err
	}

	s := &snapshotFiles{store: store, dir: filepath.Join(dir, snapshotsName), log: log, damaged: make(map[string]error)}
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

// SnapshotSize returns the size in bytes of the newest snapshot in a data directory, 0 if there is none. The directory need not be open.
func SnapshotSize(dir string) uint64 {
	if dir == "" {
		return 0
	}

	// The error is ignored, because the node reports it when it opens the directory.
	list, _ := (&snapshotFiles{dir: filepath.Join(dir, snapshotsName)}).List()
	if len(list) == 0 {
		return 0
	}
	return uint64(list[0].Size)
}

// List implements raft.SnapshotStore. It returns the newest snapshot first. It includes damaged snapshots, so that an older one is not
// mistaken for the newest.
func (s *snapshotFiles) List() ([]*raft.SnapshotMeta, error) {
	found, err := os.ReadDir(s.dir)
	if err != nil {
		return nil, fmt.Errorf("list snapshots: %w", err)
	}

	var list []*raft.SnapshotMeta
	for _, f := range found {
		if meta, _ := s.readMeta(f.Name()); meta != nil && f.IsDir() {
			list = append(list, meta)
		}
	}

	slices.SortFunc(list, func(a, b *raft.SnapshotMeta) int {
		return cmp.Or(cmp.Compare(b.Term, a.Term), cmp.Compare(b.Index, a.Index), cmp.Compare(b.ID, a.ID))
	})
	return list, nil
}

// readMeta returns the metadata of a snapshot. If meta.json is damaged, it returns an error together with the term and the index from the
// ID. If id is not the ID of a snapshot, it returns nil and an error.
func (s *snapshotFiles) readMeta(id string) (*raft.SnapshotMeta, error) {
	// An ID consists of the term, the index and the time of creation. Formatting them again rejects names with a suffix.
	const format = "%d-%d-%d"
	named, created := raft.SnapshotMeta{ID: id}, int64(0)
	_, err := fmt.Sscanf(id, format, &named.Term, &named.Index, &created)
	if err != nil || fmt.Sprintf(format, named.Term, named.Index, created) != id {
		return nil, fmt.Errorf("%q is not a snapshot", id)
	}

	var meta raft.SnapshotMeta
	text, err := os.ReadFile(filepath.Join(s.dir, id, metaName))
	if err := cmp.Or(err, verifyJSON(text), json.Unmarshal(text, &meta)); err != nil {
		return &named, fmt.Errorf("%s: %w", metaName, err)
	}
	if meta.ID != id || meta.Term != named.Term || meta.Index != named.Index {
		return &named, fmt.Errorf("%s belongs to another snapshot", metaName)
	}
	return &meta, nil
}

// Open implements raft.SnapshotStore. It first reads the whole snapshot to verify it, unless verify has just done so. A snapshot that has
// failed once is refused at once, with the same error.
func (s *snapshotFiles) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	s.mu.Lock()
	ready, err := s.ready, s.damaged[id]
	s.ready = nil
	s.mu.Unlock()

	// The snapshot that verify has opened serves only this call. If another one is asked for, it is closed.
	if ready != nil && ready.meta.ID == id {
		return ready.meta, ready.ReadCloser, nil
	}
	if ready != nil {
		ready.Close()
	}

	if err != nil {
		return nil, nil, err
	}

	// Raft's store verifies the checksum of the state, and readMeta that of meta.json.
	if _, err = s.readMeta(id); err == nil {
		meta, content, openErr := s.store.Open(id)
		if openErr == nil {
			return meta, content, nil
		}
		err = fmt.Errorf("%s: %w", stateName, openErr)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.damaged[id] = err
	return nil, nil, err
}

// verify returns an error if a snapshot is damaged. Otherwise it keeps the snapshot open, so that the next Open need not verify it again.
func (s *snapshotFiles) verify(id string) error {
	meta, content, err := s.Open(id)
	if err != nil {
		return err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.ready = &openedSnapshot{content, meta}
	return nil
}

// close closes a snapshot that was verified and not used.
func (s *snapshotFiles) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ready != nil {
		s.ready.Close()
		s.ready = nil
	}
}

// setAsidePath returns the place in the data directory to which setAside moves a snapshot.
func (s *snapshotFiles) setAsidePath() string {
	return filepath.Join(filepath.Dir(s.dir), setAsideName)
}

// setAside moves a damaged snapshot to where an operator can look at it, in place of the last one that was set aside. The caller must be
// sure that the node does not need its content.
func (s *snapshotFiles) setAside(id string, why error) error {
	from, to := filepath.Join(s.dir, id), s.setAsidePath()
	if err := os.RemoveAll(to); err != nil {
		return err
	}

	// If the directory of the snapshots is a mount of its own, the snapshot has to be copied.
	err := os.Rename(from, to)
	if errors.Is(err, syscall.EXDEV) {
		if err := errors.Join(os.Mkdir(to, 0o700), os.CopyFS(to, os.DirFS(from))); err != nil {
			s.log.Warn("only a part of a damaged snapshot can be kept", "snapshot", from, "err", err)
		}
		err = discard(from)
	}
	if err != nil {
		return err
	}

	s.log.Warn("a damaged snapshot was set aside: test the disk", "snapshot", from, "moved_to", to, "err", why)
	return nil
}

// discard removes a snapshot. It renames it first, so that whatever a crash leaves of it counts as unfinished, and is removed at the start.
func discard(path string) error {
	return errors.Join(os.Rename(path, path+unfinishedSuffix), os.RemoveAll(path+unfinishedSuffix))
}

// prune is called when a new snapshot is complete. It keeps the newest SnapshotsKept intact snapshots, removes the other intact ones, and
// sets aside the damaged ones that the new one replaces.
func (s *snapshotFiles) prune(newID string) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	list, err := s.List()
	if err != nil {
		return err
	}

	// The list has the newest snapshot first, so replaced is true for the new one and for all that are older.
	made, unreadable := s.readMeta(newID)
	kept, replaced := 0, false
	for _, meta := range list {
		replaced = replaced || meta.ID == newID
		_, why := s.readMeta(meta.ID)
		switch why = cmp.Or(why, s.damaged[meta.ID]); {
		// If the new snapshot itself is damaged, raft must get an error. Otherwise it would delete the entries that the snapshot replaces.
		case why != nil && meta.ID == newID:
			return errors.Join(err, fmt.Errorf("read snapshot %s: %w", newID, why))

		// This is an earlier snapshot of the same entry, whose name sorts as the later one because the wall clock went back. A start would
		// prefer it to the new one, which may be that of a recovery and have other members.
		case !replaced && unreadable == nil && meta.Term == made.Term && meta.Index == made.Index:
			err = errors.Join(err, discard(filepath.Join(s.dir, meta.ID)))

		case why != nil && replaced:
			err = errors.Join(err, s.setAside(meta.ID, why))
			delete(s.damaged, meta.ID)

		// A damaged snapshot that is newer than the new one stays, since nothing replaces it.
		case why != nil:
		case kept < SnapshotsKept:
			kept++

		default:
			err = errors.Join(err, discard(filepath.Join(s.dir, meta.ID)))
		}
	}
	return err
}

// Create implements raft.SnapshotStore.
func (s *snapshotFiles) Create(version raft.SnapshotVersion, index, term uint64,
	configuration raft.Configuration, configurationIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	// Raft names a snapshot by its term, its index and the millisecond. After a change of the seal key, a node takes two snapshots at the
	// same index, and on a fast disk both would get the same name.
	time.Sleep(time.Millisecond)

	sink, err := s.store.Create(version, index, term, configuration, configurationIndex, trans)
	if err != nil {
		return nil, err
	}
	return &fileSink{SnapshotSink: sink, files: s, dir: filepath.Join(s.dir, sink.ID())}, nil
}

// fileSink is a snapshot that is being written.
type fileSink struct {
	raft.SnapshotSink
	files   *snapshotFiles
	dir     string // the snapshot's directory once it is complete
	pending int    // the bytes that were written since the last writeback
	ended   bool   // Close or Cancel was called; raft closes a sink again after Persist has closed it
}

// Write implements io.Writer.
func (s *fileSink) Write(b []byte) (int, error) {
	n, err := s.SnapshotSink.Write(b)
	if s.pending += n; err != nil || s.pending < writebackBytes {
		return n, err
	}

	// Raft's sink does not expose its file, so the file is opened again. If the writeback fails, raft's own sync still writes the data.
	s.pending = 0
	file, err := os.Open(filepath.Join(s.dir+unfinishedSuffix, stateName))
	if err != nil {
		return n, fmt.Errorf("write the snapshot to disk: %w", err)
	}
	beginWriteback(file)
	return n, file.Close()
}

// Cancel implements raft.SnapshotSink. It also removes the files itself, because raft leaves them behind if it cannot finish writing them,
// as on a full disk.
func (s *fileSink) Cancel() error {
	s.ended = true
	return errors.Join(s.SnapshotSink.Cancel(), os.RemoveAll(s.dir+unfinishedSuffix))
}

// Close implements io.Closer. It completes the snapshot, adds the checksum to its meta.json, and prunes the other snapshots. A crash may
// leave the snapshot without that checksum, like one of an earlier release.
func (s *fileSink) Close() error {
	if s.ended {
		return nil
	}
	s.ended = true

	if err := s.SnapshotSink.Close(); err != nil {
		return err
	}

	path := filepath.Join(s.dir, metaName)
	text, err := os.ReadFile(path)
	if err == nil {
		err = replaceFile(path, withJSONChecksum(text))
	}
	// A failure is only logged. The snapshot is complete and will be found from now on, so raft has to use it even without the checksum.
	if err != nil {
		s.files.log.Warn("a snapshot has no checksum", "path", path, "err", err)
	}

	return s.files.prune(s.ID())
}
