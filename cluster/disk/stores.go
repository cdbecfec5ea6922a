package disk

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"github.com/leasehold/leasehold/internal/health"
)

const (
	// logName is the file, in the data directory, of the database with raft's log and stable store.
	logName = "raft.db"
	// logCacheEntries is the number of latest entries that are kept in memory, because replication and the state read what was just
	// written. It is small, since an entry may have 256 KiB.
	logCacheEntries = 16
	// SnapshotsKept is the number of snapshots that a node keeps. The older one is used if the newer one is damaged.
	SnapshotsKept = 2
	// boltLockWait is how long opening the database waits for another process to release it.
	boltLockWait = 3 * time.Second
	// dirMode makes a new data directory accessible to its owner only.
	dirMode = 0o700
)

// ErrInUse is the cause of the error of Open and Prepare when another process has the data directory open.
var ErrInUse = errors.New("another process uses it")

// Stores hold a node's data: raft's log, vote and snapshots, and the node's own records.
type Stores struct {
	Log       raft.LogStore
	Stable    raft.StableStore
	Snapshots raft.SnapshotStore
	Clock     File          // the last clock reading; if nil, none is kept
	Progress  File          // the node's Progress; if nil, it is not kept
	Identity  IdentityStore // if nil, Prepare keeps the identity in Stable

	dir       string        // the data directory; empty if the data is not on disk
	checked   bool          // Stable is a checkedStable already
	close     func() error  // closes the files; may be nil
	ballast   *ballast      // the reserved disk space; nil if the data is not on disk
	journaled *journaledLog // the log below all its wrappers; nil if the data is not on disk

	stall       *stallWatch // times the appends; set by Prepare
	log         *slog.Logger
	unrewritten error // the error of rewriteLog at the start, if any
	problems    *health.Problems
	minFree     uint64 // the operator's threshold for low space: see Config.MinFreeSpace

	// breaks lists where the log was not continuous at the start, in order: the last missing index of each gap, and the index of each
	// placeholder (repair.go).
	breaks  []uint64
	watched *watchedSnapshots // the same store as Snapshots; set by Prepare
	files   *snapshotFiles    // the store below it; nil if the data is not on disk

	// metrics makes the log's database report its metrics by go-metrics until ctx ends. It is nil if the data is not on disk.
	metrics func(ctx context.Context, interval time.Duration)
}

// Config holds the settings for Prepare.
type Config struct {
	Dir string // the data directory; if empty, the data is kept in memory
	// Stores, if set, are used in place of stores in Dir.
	Stores *Stores
	// WrapLog, if set, returns a log store in front of the real one.
	WrapLog func(raft.LogStore) raft.LogStore
	// Now measures how long appends take. It should stand still while the process is paused.
	Now func() time.Time
	Log *slog.Logger
	// Problems lists lasting failures of the disk. May be nil.
	Problems *health.Problems
	// MinFreeSpace is the number of free bytes below which the disk is reported as low. 0: it depends on the size of the disk.
	MinFreeSpace uint64
}

// Memory returns stores whose data is lost with the process.
func Memory() *Stores {
	mem := raft.NewInmemStore()
	return &Stores{Log: mem, Stable: mem, Snapshots: raft.NewInmemSnapshotStore(), Clock: new(memoryFile), Progress: new(memoryFile)}
}

// Open opens the stores below dir without what Prepare adds for a running node. It is for tests that inspect or damage a node's data.
func Open(dir string, log *slog.Logger) (*Stores, error) {
	s, err := openFiles(dir, log)
	if err != nil {
		return nil, err
	}
	s.addChecksums()
	return s, nil
}

// openFiles checks and opens the stores below dir. Every append is synced to disk before it returns. The cluster relies on that (S21), so
// it cannot be turned off.
func openFiles(dir string, log *slog.Logger) (*Stores, error) {
	if err := os.MkdirAll(dir, dirMode); err != nil {
		return nil, fmt.Errorf("make data directory: %w", err)
	}

	// Check the file before it is opened for writing, where a damaged page would end the process.
	path := filepath.Join(dir, logName)
	if err := probeLog(path); err != nil {
		return nil, err
	}
	breaks, err := checkContent(path)
	if err != nil {
		return nil, err
	}

	// The file can be replaced only before it is opened. A failure does not prevent the start: WatchProblems reports it.
	unrewritten := rewriteLog(path, log)
	bolt, err := openDatabase(path)
	if err != nil {
		return nil, err
	}

	snapshots, err := openSnapshots(dir, log)
	if err != nil {
		bolt.Close()
		return nil, fmt.Errorf("open snapshots in %s: %w", dir, err)
	}

	store := &fullDiskStore{BoltStore: bolt, ballast: newBallast(dir, ballastSize, log)}
	journaled, err := openJournaledLog(store, dir)
	if err != nil {
		bolt.Close()
		return nil, err
	}

	// If the disk hangs, closing gives up on the journal, and leaves the database open, because closing that would wait for the disk too.
	closeAll := func() error {
		snapshots.close()
		var write boundedWrite
		err := write.do(journaled.close)
		if write.pending() {
			return err
		}
		return errors.Join(err, bolt.Close())
	}

	return &Stores{Log: journaled, Stable: store, Snapshots: snapshots, Clock: newClockFile(dir), Progress: newNotesFile(dir),
		Identity: fullDiskIdentity{identityFileStore{dir}, store.ballast}, close: closeAll, ballast: store.ballast, journaled: journaled,
		metrics: bolt.RunMetrics, dir: dir, breaks: breaks, files: snapshots, unrewritten: unrewritten}, nil
}

// logPath returns the path of the log's database.
func (s *Stores) logPath() string { return filepath.Join(s.dir, logName) }

// openDatabase opens the log's database for writing, and creates it if it does not exist.
func openDatabase(path string) (*raftboltdb.BoltStore, error) {
	bolt, err := raftboltdb.New(raftboltdb.Options{
		Path: path,
		BoltOptions: &bbolt.Options{
			Timeout: boltLockWait,
			// The free list is rebuilt by a scan at open. Writing it with every commit would make commits slower as the list grows.
			NoFreelistSync: true,
			FreelistType:   bbolt.FreelistMapType,
		},
	})
	if errors.Is(err, bolterrors.ErrTimeout) {
		return nil, fmt.Errorf("open %s: %w", path, ErrInUse)
	}
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	return bolt, nil
}

// Prepare opens the configured stores for a node that is about to run. It adds checksums, the detection of stalls and the cache, and sets
// aside damaged snapshots.
func Prepare(cfg Config) (*Stores, error) {
	s := cfg.Stores
	switch {
	// The wrappers are added to a copy, so that the caller can use its stores for another start.
	case s != nil:
		copied := *s
		s = &copied
	case cfg.Dir == "":
		s = Memory()
	default:
		var err error
		if s, err = openFiles(cfg.Dir, cfg.Log); err != nil {
			return nil, err
		}
	}

	if s.Identity == nil {
		s.Identity = identityStableStore{s.Stable}
	}

	// An append passes through the cache, the stall watch, the checksums and the caller's wrapper, in that order.
	if cfg.WrapLog != nil {
		s.Log = cfg.WrapLog(s.Log)
	}
	s.addChecksums()
	s.stall = &stallWatch{LogStore: s.Log, now: cfg.Now}
	cache, err := raft.NewLogCache(logCacheEntries, s.stall)
	if err != nil {
		s.Close()
		return nil, fmt.Errorf("open log cache: %w", err)
	}
	s.Log = cache

	s.watched = &watchedSnapshots{SnapshotStore: s.Snapshots}
	s.Snapshots, s.log, s.problems = s.watched, cfg.Log, cfg.Problems
	s.minFree = cfg.MinFreeSpace

	if err := s.setAsideDamaged(); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// notFound is the text of the error by which every stable store reports a missing key. Raft compares this text.
const notFound = "not found"

// ownerKey is the key in the stable store for the ID of the member to which the data belongs.
var ownerKey = []byte("leasehold_node_id")

// CheckOwner returns an error if the data in dir belongs to another member than node. The votes and the membership in it belong to that
// member's ID, and under another ID the node would wait for ever.
func (s *Stores) CheckOwner(node, dir string) error {
	owner, err := s.Stable.Get(ownerKey)
	switch {
	case err != nil && err.Error() != notFound:
		return fmt.Errorf("read the data directory's identity: %w", err)
	case len(owner) == 0 || string(owner) == node:
		return nil
	}

	// If the identity names this node, the two files contradict each other, so the cause is damage and not a wrong node_id.
	if id, found, err := s.Identity.Load(); err == nil && found && id.Node == node {
		return damaged(s.logPath(), fmt.Sprintf("it belongs to node %q, but %s to %q", owner, identityFileName, node))
	}
	return fmt.Errorf("node_id: the data in %s belongs to node %q, not to %q: "+
		"use an empty directory, or that node_id if no other node has it",
		dir, owner, node)
}

// SetOwner records that the data belongs to node. It is to be called once the node is a member under that ID.
func (s *Stores) SetOwner(node string) error {
	if err := s.Stable.Set(ownerKey, []byte(node)); err != nil {
		return fmt.Errorf("write the data directory's identity: %w", err)
	}
	return nil
}

// Term returns raft's term as stored on disk, 0 if there is none.
func (s *Stores) Term() (uint64, error) {
	term, err := s.Stable.GetUint64(termKey)
	if err != nil && err.Error() != notFound {
		return 0, fmt.Errorf("read the term: %w", err)
	}
	return term, nil
}

// Full reports whether a write has found the disk full, and there has not been room for the ballast since.
func (s *Stores) Full() bool { return s.ballast.isFull() }

// ReportMetrics makes the log's store report metrics by go-metrics until ctx ends.
func (s *Stores) ReportMetrics(ctx context.Context, interval time.Duration) {
	if s.metrics != nil {
		s.metrics(ctx, interval)
	}
}

// Close closes the files.
func (s *Stores) Close() error {
	if s.close == nil {
		return nil
	}
	return s.close()
}
