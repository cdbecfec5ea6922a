package disk

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
)

// checkedLog is a log that adds a checksum to each entry that it stores, and verifies it in each entry that it reads. The checksum
// is a part of the entry, so it travels from the leader to all other members.
type checkedLog struct {
	raft.LogStore
	path string // the path of the database, for error messages
}

// StoreLog implements raft.LogStore.
func (l checkedLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs implements raft.LogStore.
func (l checkedLog) StoreLogs(entries []*raft.Log) error {
	for _, e := range entries {
		setChecksum(e)
	}
	return l.LogStore.StoreLogs(entries)
}

// GetLog implements raft.LogStore. An entry that an earlier release stored without a checksum gets one here, so that no entry is sent to
// another node without one.
func (l checkedLog) GetLog(index uint64, entry *raft.Log) error {
	// The entry is cleared first, because the decoder would keep the old values of the fields that a damaged entry lacks.
	*entry = raft.Log{}
	switch err := l.LogStore.GetLog(index, entry); {
	// Raft compares this error with ==, so it must not be wrapped.
	case errors.Is(err, raft.ErrLogNotFound):
		return raft.ErrLogNotFound
	case err != nil:
		return damaged(l.path, fmt.Sprintf("entry %d: %v", index, err))
	}

	switch err := verifyStored(index, entry); {
	case errors.Is(err, ErrNoChecksum):
		setChecksum(entry)
	case err != nil:
		return damaged(l.path, err)
	}
	return nil
}

// verifyStored returns an error unless an entry has the index at which it was found, and the checksum of its content.
func verifyStored(index uint64, entry *raft.Log) error {
	if entry.Index != index {
		return fmt.Errorf("entry %d claims to be entry %d", index, entry.Index)
	}
	return VerifyEntry(entry)
}

// checkedStable is a stable store that appends a checksum to each value, and verifies it when the value is read.
type checkedStable struct {
	raft.StableStore
	path string // the path of the database, for error messages
}

// Set implements raft.StableStore.
func (s checkedStable) Set(key, value []byte) error {
	return s.StableStore.Set(key, withTrailer(value, valueSum(key, value)))
}

// Get implements raft.StableStore.
func (s checkedStable) Get(key []byte) ([]byte, error) {
	stored, err := s.StableStore.Get(key)
	if err != nil {
		return nil, err
	}

	value, err := verifyValue(key, stored)
	if err != nil {
		return nil, damaged(s.path, err)
	}
	return value, nil
}

// SetUint64 implements raft.StableStore.
func (s checkedStable) SetUint64(key []byte, value uint64) error {
	return s.Set(key, binary.BigEndian.AppendUint64(nil, value))
}

// GetUint64 implements raft.StableStore.
func (s checkedStable) GetUint64(key []byte) (uint64, error) {
	value, err := s.Get(key)
	if err != nil {
		return 0, err
	}

	if len(value) != 8 {
		return 0, damaged(s.path, fmt.Sprintf("the value %q is not a number", key))
	}
	return binary.BigEndian.Uint64(value), nil
}

// addChecksums puts the checks in front of the log and the stable store.
func (s *Stores) addChecksums() {
	s.Log = checkedLog{s.Log, s.logPath()}

	// Wrap the stable store only once. An entry has one checksum however often it is set, but a value would get a second one.
	if !s.checked {
		s.Stable, s.checked = checkedStable{s.Stable, s.logPath()}, true
	}
}
