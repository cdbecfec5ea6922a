package disk

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
)

const (
	ballastSize  = 8 << 20     // bytes reserved on the disk
	ballastCheck = time.Second // the time between two checks of the free space
	// handOverPause is the time between two attempts of a leader with a full disk to transfer leadership. The other nodes may
	// have the same problem.
	handOverPause = 30 * time.Second
)

// ballast is a file that reserves disk space. When the disk is full, the file is deleted. This makes room for the few entries that a node
// needs in order to lead or follow: the first entries of a new leader, and those already under way. Node.Propose and Node.ProposeAll in
// package cluster refuse writes until the file could be created again (L11).
type ballast struct {
	path    string
	size    int // the size of the file, in bytes
	log     *slog.Logger
	kept    atomic.Bool           // the file exists, at its full size
	full    atomic.Bool           // a write has found the disk full, and the file has not been created again since
	ranFull chan struct{}         // cap 1: receives a token when full becomes true
	space   atomic.Pointer[space] // the space on the file system, as last measured; nil before that
}

// newBallast returns the ballast of a data directory. It does not create the file: reserve does.
func newBallast(dir string, size int, log *slog.Logger) *ballast {
	b := &ballast{path: filepath.Join(dir, "ballast"), size: size, log: log, ranFull: make(chan struct{}, 1)}
	info, err := os.Stat(b.path)
	b.kept.Store(err == nil && info.Size() == int64(size))
	return b
}

// isFull reports whether the disk was full, and has not had room for the file since. A nil ballast is never full.
func (b *ballast) isFull() bool { return b != nil && b.full.Load() }

// release deletes the file if err, the error of a write, means that the disk is full. It reports whether it has freed space, so that the
// write should be repeated.
func (b *ballast) release(err error) bool {
	if !errors.Is(err, syscall.ENOSPC) {
		return false
	}

	// Only the first write that finds the disk full logs that, and wakes KeepBallast.
	if !b.full.Swap(true) {
		b.log.Error("the disk is full: writes are refused until there is space", "path", b.path, "err", err)
		select {
		case b.ranFull <- struct{}{}:
		default:
		}
	}

	return b.kept.Swap(false) && os.Remove(b.path) == nil
}

// reserve creates the file if it does not exist. It requires free space for twice its size, since entries that are written in the
// meantime also need some.
func (b *ballast) reserve() error {
	if b.kept.Load() {
		return nil
	}

	left, err := spaceOf(filepath.Dir(b.path))
	if err != nil {
		return err
	}
	if left.free < 2*uint64(b.size) {
		return fmt.Errorf("%d bytes are free", left.free)
	}

	// After a failure the incomplete file is removed, since release would not free its space.
	if err := b.fill(); err != nil {
		return errors.Join(err, os.Remove(b.path))
	}

	b.kept.Store(true)
	if b.full.Swap(false) {
		b.log.Info("the disk has space again", "path", b.path)
	}
	return nil
}

// fill writes the file and syncs it. The content is random, so that a file system with compression really reserves the space.
func (b *ballast) fill() (err error) {
	f, err := os.OpenFile(b.path, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()

	chunk := make([]byte, 1<<20)
	for written := 0; written < b.size; written += len(chunk) {
		rand.Read(chunk) // never fails
		if _, err := f.Write(chunk[:min(len(chunk), b.size-written)]); err != nil {
			return err
		}
	}
	return f.Sync()
}

// fullDiskStore is raft's store on disk. If a write finds the disk full, it deletes the ballast and tries once more.
type fullDiskStore struct {
	*raftboltdb.BoltStore
	ballast *ballast
}

// retry calls write, and calls it again if it has failed on a full disk and deleting the ballast has freed space.
func (s *fullDiskStore) retry(write func() error) error {
	err := write()
	if err != nil && s.ballast.release(err) {
		err = write()
	}
	return err
}

// fullDiskIdentity is the store of the identity on the same disk. Like fullDiskStore, it deletes the ballast if a write needs the space.
type fullDiskIdentity struct {
	IdentityStore
	ballast *ballast
}

// Save implements IdentityStore.
func (s fullDiskIdentity) Save(id Identity) error {
	err := s.IdentityStore.Save(id)
	if err != nil && s.ballast.release(err) {
		err = s.IdentityStore.Save(id)
	}
	return err
}

// StoreLog implements raft.LogStore.
func (s *fullDiskStore) StoreLog(entry *raft.Log) error { return s.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore.
func (s *fullDiskStore) StoreLogs(entries []*raft.Log) error {
	return s.retry(func() error { return s.BoltStore.StoreLogs(entries) })
}

// DeleteRange implements raft.LogStore.
func (s *fullDiskStore) DeleteRange(from, to uint64) error {
	return s.retry(func() error { return s.BoltStore.DeleteRange(from, to) })
}

// Set implements raft.StableStore.
func (s *fullDiskStore) Set(key, value []byte) error {
	return s.retry(func() error { return s.BoltStore.Set(key, value) })
}

// SetUint64 implements raft.StableStore.
func (s *fullDiskStore) SetUint64(key []byte, value uint64) error {
	return s.retry(func() error { return s.BoltStore.SetUint64(key, value) })
}

// KeepBallast reserves disk space whenever possible, and measures the free space, until ctx ends. While the disk is full, it regularly
// calls handOver, which must try to transfer leadership if this node leads, and report whether it led.
func (s *Stores) KeepBallast(ctx context.Context, now func() time.Time, handOver func() bool) {
	b := s.ballast
	if b == nil {
		return
	}

	tick := time.NewTicker(ballastCheck)
	defer tick.Stop()

	var handedOver time.Time // when this node last tried to hand over during the present shortage
	warned := false
	for {
		// The warning is logged only once, and not for a full disk, which release has reported already.
		if err := b.reserve(); err != nil && !b.isFull() && !warned {
			warned = true
			b.log.Warn(fmt.Sprintf("no space could be reserved for when the disk is full: free at least %d MiB", 2*b.size>>20), "err", err)
		}

		s.inspect()

		// A leader with a full disk hands over at once when a shortage begins, and then only after each handOverPause.
		if !b.isFull() {
			handedOver = time.Time{}
		}
		if at := now(); b.isFull() && at.Sub(handedOver) > handOverPause && handOver() {
			handedOver = at
		}

		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		case <-b.ranFull:
		}
	}
}
