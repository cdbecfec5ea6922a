package cluster_test

import (
	"errors"
	"log/slog"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/cluster/disk"
)

// errDied is the error of a disk whose process has been killed.
var errDied = errors.New("the process has died")

// death allows a number of durable steps on a disk, and none after them, unless the node has started to take part in the cluster
// before.
type death struct {
	mu   sync.Mutex // guards the fields below
	left int        // steps that are left; below 0: no limit
	run  string     // ID of the node's last start
}

func (d *death) step(write func() error) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.left == 0 {
		return errDied
	}
	d.left--
	return write()
}

// dyingStores returns the stores in dir for a process that is killed after a number of durable steps, unless it has started to
// take part in the cluster by then. died reports whether it was killed.
func dyingStores(dir string, log *slog.Logger, steps int) (s *disk.Stores, died func() bool, err error) {
	if s, err = disk.Open(dir, log); err != nil {
		return nil, nil, err
	}
	d := &death{left: steps}
	s.Log, s.Stable = dyingLog{s.Log, d}, dyingStable{s.Stable, d}
	s.Snapshots, s.Progress, s.Identity = dyingSnapshots{s.Snapshots, d}, dyingFile{s.Progress, d}, dyingIdentity{s.Identity, d}
	id, _, err := s.Identity.Load()
	d.run = id.StartID
	return s, func() bool {
		d.mu.Lock()
		defer d.mu.Unlock()
		return d.left == 0
	}, err
}

type dyingLog struct {
	raft.LogStore
	*death
}

func (l dyingLog) StoreLog(e *raft.Log) error { return l.StoreLogs([]*raft.Log{e}) }
func (l dyingLog) StoreLogs(e []*raft.Log) error {
	return l.step(func() error { return l.LogStore.StoreLogs(e) })
}
func (l dyingLog) DeleteRange(first, last uint64) error {
	return l.step(func() error { return l.LogStore.DeleteRange(first, last) })
}

type dyingStable struct {
	raft.StableStore
	*death
}

func (s dyingStable) Set(key, value []byte) error {
	return s.step(func() error { return s.StableStore.Set(key, value) })
}
func (s dyingStable) SetUint64(key []byte, value uint64) error {
	return s.step(func() error { return s.StableStore.SetUint64(key, value) })
}

type dyingSnapshots struct {
	raft.SnapshotStore
	*death
}

func (s dyingSnapshots) Create(
	version raft.SnapshotVersion, index, term uint64, c raft.Configuration, at uint64, t raft.Transport,
) (raft.SnapshotSink, error) {
	var sink raft.SnapshotSink
	err := s.step(func() (err error) {
		sink, err = s.SnapshotStore.Create(version, index, term, c, at, t)
		return err
	})
	return dyingSink{sink, s.death}, err
}

type dyingSink struct {
	raft.SnapshotSink
	*death
}

func (s dyingSink) Close() error  { return s.step(s.SnapshotSink.Close) }
func (s dyingSink) Cancel() error { return s.step(s.SnapshotSink.Cancel) }

type dyingFile struct {
	disk.File
	*death
}

func (n dyingFile) Save(text []byte, sync bool) error {
	return n.step(func() error { return n.File.Save(text, sync) })
}

type dyingIdentity struct {
	disk.IdentityStore
	*death
}

func (i dyingIdentity) Save(id disk.Identity) error {
	return i.step(func() error {
		if id.StartID != i.run { // the node starts: see admission.open
			i.left = -1
		}
		return i.IdentityStore.Save(id)
	})
}

// knowMore changes the data in dir as if the disk had been set back: the node has stopped for good, and more was committed than
// its log contains.
func knowMore(dir, node string) error {
	s, err := disk.Open(dir, slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	defer s.Close()
	id, _, err := s.Identity.Load()
	if err != nil {
		return err
	}
	id.Stopped = "a test says so"
	far := disk.Report{Disk: id.Disk, CountID: id.CountID, StartID: id.StartID, Starts: id.Starts + 1, Term: 1000, Index: 1_000_000}
	return errors.Join(s.Identity.Save(id),
		s.SaveProgress(disk.Progress{Committed: far.Index, Seen: map[string]disk.Report{node: far}}, true))
}
