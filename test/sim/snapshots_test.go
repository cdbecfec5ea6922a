package sim

import (
	"bytes"
	"errors"
	"hash/crc32"
	"io"
	"slices"
	"strconv"
	"syscall"

	"github.com/hashicorp/raft"
)

// snapStore is the snapshots on the disk.
type snapStore struct{ d *disk }

// Create implements raft.SnapshotStore.
func (s snapStore) Create(
	version raft.SnapshotVersion, index, term uint64, c raft.Configuration, ci uint64, _ raft.Transport,
) (raft.SnapshotSink, error) {
	s.d.mu.Lock()
	defer s.d.mu.Unlock()
	if s.d.full {
		return nil, syscall.ENOSPC
	}
	if last := s.d.last(); index > last && (len(s.d.snaps) == 0 || index > s.d.snaps[0].meta.Index) && s.d.installing != nil {
		s.d.installing() // a node's own snapshot is never ahead of its log
	}
	s.d.serial++
	return &sink{d: s.d, meta: raft.SnapshotMeta{
		Version: version, ID: strconv.Itoa(s.d.serial), Index: index, Term: term, Configuration: c, ConfigurationIndex: ci,
	}}, nil
}

// List implements raft.SnapshotStore.
func (s snapStore) List() ([]*raft.SnapshotMeta, error) {
	s.d.mu.Lock()
	defer s.d.mu.Unlock()
	var list []*raft.SnapshotMeta
	for _, sn := range s.d.snaps {
		meta := sn.meta
		list = append(list, &meta)
	}
	return list, nil
}

// Open implements raft.SnapshotStore.
func (s snapStore) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	s.d.mu.Lock()
	defer s.d.mu.Unlock()
	for _, sn := range s.d.snaps {
		if sn.meta.ID == id && sn.sum != crc32.ChecksumIEEE(sn.data) {
			return nil, nil, errors.New("CRC mismatch") // as raft's files do
		} else if sn.meta.ID == id {
			meta := sn.meta
			return &meta, io.NopCloser(bytes.NewReader(sn.data)), nil
		}
	}
	return nil, nil, errNotFound
}

// sink is a snapshot that is being written. It appears as a whole or not at all.
type sink struct {
	d    *disk
	meta raft.SnapshotMeta
	buf  bytes.Buffer
	done bool
}

// Write implements io.Writer.
func (s *sink) Write(p []byte) (int, error) { return s.buf.Write(p) }

// Close implements io.Closer.
func (s *sink) Close() error {
	if s.done {
		return nil
	}
	s.done = true
	s.meta.Size = int64(s.buf.Len())
	sn := snapshot{meta: s.meta, data: s.buf.Bytes(), sum: crc32.ChecksumIEEE(s.buf.Bytes())}
	return s.d.write(func(to *disk) {
		to.snaps = append([]snapshot{sn}, to.snaps...)
		slices.SortStableFunc(to.snaps, func(a, b snapshot) int {
			if a.meta.Term != b.meta.Term {
				return int(b.meta.Term) - int(a.meta.Term)
			}
			return int(b.meta.Index) - int(a.meta.Index)
		})
		to.snaps = to.snaps[:min(len(to.snaps), 2)]
	})
}

// ID implements raft.SnapshotSink.
func (s *sink) ID() string { return s.meta.ID }

// Cancel implements raft.SnapshotSink.
func (s *sink) Cancel() error {
	s.done = true
	return nil
}
