package sim

import (
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	clusterdisk "github.com/leasehold/leasehold/cluster/disk"
)

// disk is the storage of one life of a node, in virtual time. Like the real stores, it answers when a write is synced. A power
// cut may lose the other writes. The next life gets a copy, so that nobody sees what a dead life still writes.
type disk struct {
	latency    time.Duration // the longest time of a sync
	broken     func()        // called when the vote cannot be stored: raft then panics
	installing func()        // called when a snapshot arrives from a leader
	// lies makes the disk answer before it has synced. This is a planted bug.
	lies bool
	// forgets makes the disk keep the first clock reading for ever. This is a planted bug.
	forgets bool

	mu       sync.Mutex // guards the fields below
	rng      *rand.Rand
	logs     map[uint64]*raft.Log
	kv       map[string][]byte
	identity clusterdisk.Identity // zero: none
	snaps    []snapshot           // newest first
	clock    [2][]byte            // the clock reading that was saved last, and the one that was synced last
	notes    [2][]byte            // the same for the node's notes
	pending  []*pending
	unsure   []func(*disk) // with lies only: undoes the writes that were acknowledged but not synced
	stalled  chan struct{} // if not nil, writes wait until it is closed
	failing  bool          // syncs fail
	full     bool
	// These make one read in three fail, the next append, or the next append after the end of the log was deleted.
	failsReads, failsAppend, failsOverwrite bool
	storing                                 func(*raft.Log) // if not nil, it is called before an entry is stored
	serial                                  int
}

type snapshot struct {
	meta raft.SnapshotMeta
	data []byte
	sum  uint32 // the checksum of data when it was written
}

// pending is a write that is not synced yet.
type pending struct{ apply func(*disk) }

var errSync = errors.New("sync: input/output error")

func newDisk(rng *rand.Rand) *disk {
	return &disk{latency: 2 * time.Millisecond, rng: rng, logs: make(map[uint64]*raft.Log), kv: make(map[string][]byte)}
}

// fork returns a source of random numbers for another disk, which has a lock of its own. The caller holds the lock.
func (d *disk) fork() *rand.Rand { return rand.New(rand.NewPCG(d.rng.Uint64(), 0)) }

// stores returns the disk in the form that the cluster package uses.
func (d *disk) stores() *clusterdisk.Stores {
	return &clusterdisk.Stores{Log: d, Stable: d, Snapshots: snapStore{d}, Clock: clockStore{d}, Progress: notesStore{d},
		Identity: identityStore{d}}
}

// identityStore is the file with the identity of the data.
type identityStore struct{ d *disk }

// Load implements clusterdisk.IdentityStore.
func (s identityStore) Load() (clusterdisk.Identity, bool, error) {
	s.d.mu.Lock()
	defer s.d.mu.Unlock()
	return s.d.identity, s.d.identity != clusterdisk.Identity{}, nil
}

// Save implements clusterdisk.IdentityStore.
func (s identityStore) Save(id clusterdisk.Identity) error {
	return s.d.write(func(to *disk) { to.identity = id })
}

// notesStore is the file with the node's notes.
type notesStore struct{ d *disk }

// Load implements clusterdisk.File.
func (s notesStore) Load() ([]byte, error) {
	s.d.mu.Lock()
	defer s.d.mu.Unlock()
	return s.d.notes[0], nil
}

// Save implements clusterdisk.File.
func (s notesStore) Save(notes []byte, sync bool) error {
	if sync {
		return s.d.write(func(to *disk) { to.notes = [2][]byte{notes, notes} })
	}
	s.d.mu.Lock()
	defer s.d.mu.Unlock()
	s.d.notes[0] = notes
	return nil
}

// clockStore is the file with the clock reading.
type clockStore struct{ d *disk }

// Load implements clusterdisk.File.
func (s clockStore) Load() ([]byte, error) {
	s.d.mu.Lock()
	defer s.d.mu.Unlock()
	return s.d.clock[0], nil
}

// Save implements clusterdisk.File.
func (s clockStore) Save(reading []byte, sync bool) error {
	if s.d.keepsReading() {
		return nil
	}
	if !sync {
		s.d.mu.Lock()
		defer s.d.mu.Unlock()
		s.d.clock[0] = reading
		return nil
	}
	return s.d.write(func(to *disk) { to.clock = [2][]byte{reading, reading} })
}

func (d *disk) keepsReading() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.forgets && d.clock[1] != nil
}

// after returns the disk of the next life. Each write that was not synced is randomly kept or lost.
func (d *disk) after() *disk {
	d.mu.Lock()
	defer d.mu.Unlock()

	next := newDisk(d.fork())
	next.lies, next.forgets = d.lies, d.forgets
	next.logs, next.kv, next.snaps = maps.Clone(d.logs), maps.Clone(d.kv), slices.Clone(d.snaps)
	next.serial, next.identity = d.serial, d.identity
	next.clock = [2][]byte{d.clock[d.rng.IntN(2)], d.clock[1]}
	next.notes = [2][]byte{d.notes[d.rng.IntN(2)], d.notes[1]}

	for _, undo := range slices.Backward(d.unsure) {
		undo(next)
	}
	for _, p := range d.pending {
		if d.rng.IntN(2) == 0 {
			p.apply(next)
		}
	}

	if d.stalled != nil {
		close(d.stalled)
		d.stalled = nil
	}
	return next
}

// write waits for the disk and then applies a write.
func (d *disk) write(apply func(*disk)) error {
	p := &pending{apply}
	d.mu.Lock()
	d.pending = append(d.pending, p)
	stalled := d.stalled
	wait := time.Duration(d.rng.Int64N(int64(d.latency)))
	d.mu.Unlock()

	if stalled != nil {
		<-stalled
	}
	time.Sleep(wait)

	d.mu.Lock()
	defer d.mu.Unlock()
	d.pending = slices.DeleteFunc(d.pending, func(q *pending) bool { return q == p })
	switch {
	case d.full:
		return syscall.ENOSPC
	case d.failing:
		return errSync
	}
	apply(d)
	return nil
}

// heal ends the disk's faults.
func (d *disk) heal() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.failing, d.full, d.failsReads, d.failsAppend, d.failsOverwrite = false, false, false, false, false
	if d.stalled != nil {
		close(d.stalled)
		d.stalled = nil
	}
}

func (d *disk) fault(change func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	change()
}

// FirstIndex implements raft.LogStore.
func (d *disk) FirstIndex() (uint64, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	var first uint64
	for i := range d.logs {
		if first == 0 || i < first {
			first = i
		}
	}
	return first, nil
}

// LastIndex implements raft.LogStore.
func (d *disk) LastIndex() (uint64, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.last(), nil
}

// last returns the last index. The caller holds the lock.
func (d *disk) last() (last uint64) {
	for i := range d.logs {
		last = max(last, i)
	}
	return last
}

// GetLog implements raft.LogStore.
func (d *disk) GetLog(index uint64, out *raft.Log) error {
	d.mu.Lock()
	l, fails := d.logs[index], d.failsReads && d.rng.IntN(3) == 0
	d.mu.Unlock()
	if fails {
		return syscall.EIO
	}
	if l == nil {
		return raft.ErrLogNotFound
	}
	*out = *l
	return nil
}

// StoreLog implements raft.LogStore.
func (d *disk) StoreLog(l *raft.Log) error { return d.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore.
func (d *disk) StoreLogs(logs []*raft.Log) error {
	d.mu.Lock()
	storing, fails := d.storing, d.failsAppend
	d.failsAppend = false
	d.mu.Unlock()
	if fails {
		return syscall.EIO
	}

	kept := make([]*raft.Log, len(logs))
	for i, l := range logs {
		if storing != nil {
			storing(l)
		}
		c := *l
		kept[i] = &c
	}

	apply := func(to *disk) {
		for _, l := range kept {
			to.logs[l.Index] = l
		}
	}
	if d.lies {
		return d.lie(apply, func(to *disk) {
			for _, l := range kept {
				delete(to.logs, l.Index)
			}
		})
	}
	return d.write(apply)
}

// lie answers at once and syncs fifty writes later.
func (d *disk) lie(apply, undo func(*disk)) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	apply(d)
	d.unsure = append(d.unsure, undo)
	if len(d.unsure) > 50 {
		d.unsure = d.unsure[1:]
	}
	return nil
}

// DeleteRange implements raft.LogStore.
func (d *disk) DeleteRange(low, high uint64) error {
	d.fault(func() {
		if d.failsOverwrite && high >= d.last() {
			d.failsOverwrite, d.failsAppend = false, true
		}
	})
	return d.write(func(to *disk) {
		for i := low; i <= high; i++ {
			delete(to.logs, i)
		}
	})
}

// Set implements raft.StableStore.
func (d *disk) Set(key, value []byte) error {
	err := d.write(func(to *disk) { to.kv[string(key)] = append([]byte(nil), value...) })
	if err != nil {
		d.broken() // raft panics here, which ends the process
	}
	return nil
}

var errNotFound = errors.New("not found") // raft compares the text

// Get implements raft.StableStore.
func (d *disk) Get(key []byte) ([]byte, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	v, ok := d.kv[string(key)]
	if !ok {
		return nil, errNotFound
	}
	return v, nil
}

// SetUint64 implements raft.StableStore.
func (d *disk) SetUint64(key []byte, v uint64) error {
	return d.Set(key, strconv.AppendUint(nil, v, 10))
}

// GetUint64 implements raft.StableStore.
func (d *disk) GetUint64(key []byte) (uint64, error) {
	v, err := d.Get(key)
	if err != nil {
		return 0, nil
	}
	return strconv.ParseUint(string(v), 10, 64)
}
