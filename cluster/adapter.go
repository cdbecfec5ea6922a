package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
)

// adapter connects the state to raft, which calls it from a single goroutine.
type adapter struct {
	state   *fsm.State
	clock   *logClock
	awake   func() time.Time // see awake.Clock
	fatal   func(error)
	closing <-chan struct{} // closed when the node stops
	// applied is Config.Applied.
	applied func(index uint64, results []fsm.Result)
	memory  func() Memory // may be nil
	// understood is the highest feature level that this build supports.
	understood uint32
	level      atomic.Uint32 // the cluster's, for readers that must not wait while the state is locked
	membership membershipIndex
	writes     snapshotWrites
	busySince  atomic.Pointer[time.Time] // nil: no entry or snapshot is being applied

	mu     sync.Mutex // guards broken
	broken error      // why no more entries may be applied

	timesMu sync.Mutex // guards times
	times   [keptTimes]applyTime
}

// membershipIndex is the index of the latest membership that was applied. Raft's own future returns 0 for it.
type membershipIndex struct{ atomic.Uint64 }

// raise must not be called by several goroutines at the same time.
func (m *membershipIndex) raise(index uint64) { m.Store(max(m.Load(), index)) }

// keptTimes is the number of latest entries for which the times of their application are kept, for traces. It is more than this
// node has outstanding as the leader.
const keptTimes = 16

// applyTime records when an entry was applied.
type applyTime struct {
	index        uint64
	begun, ended time.Time
}

func (a *adapter) noteTime(index uint64, begun time.Time) {
	at := applyTime{index, begun, a.clock.mono()}
	a.timesMu.Lock()
	defer a.timesMu.Unlock()
	a.times[index%keptTimes] = at
}

// appliedAt returns when an entry was applied, if that was recently.
func (a *adapter) appliedAt(index uint64) (begun, ended time.Time, known bool) {
	a.timesMu.Lock()
	defer a.timesMu.Unlock()
	at := a.times[index%keptTimes]
	return at.begun, at.ended, at.index == index
}

// errStopped is the result of all entries after one that this node could not apply.
var errStopped = errors.New("the node stopped applying entries")

// Apply implements raft.FSM. It returns a []fsm.Result, or an error if the node must stop. Skipping an entry that others applied
// would make the state diverge, so nothing is applied after an error: reads time out, and Fatal ends the process (S19).
func (a *adapter) Apply(entry *raft.Log) any {
	if err := a.stopped(); err != nil {
		return fmt.Errorf("%w: %w", errStopped, err)
	}
	begun, busy := a.clock.mono(), a.awake()
	a.busySince.Store(&busy)
	defer a.busySince.Store(nil)
	results, err := a.state.Apply(entry.Index, entry.Data)
	a.noteTime(entry.Index, begun)
	if err != nil {
		err = fmt.Errorf("apply entry %d: %w", entry.Index, err)
		a.stop(err)
		return err
	}
	if len(results) > 0 {
		a.clock.applied(results[0].Now)
	}
	if err := a.checkLevel(); err != nil {
		a.stop(err)
		return err
	}
	if a.applied != nil {
		a.applied(entry.Index, results)
	}
	return results
}

// checkLevel notes the cluster's level, and returns an error if the other members may propose commands that this build does not
// understand. The node should stop before such a command is in the log, not when it reaches it.
func (a *adapter) checkLevel() error {
	var level uint32
	a.state.Read(func(v *fsm.View) { level = v.FeatureLevel() })
	a.level.Store(level)
	if level > a.understood {
		return tooOld(level, a.understood)
	}
	return nil
}

// StoreConfiguration implements raft.ConfigurationStore. It advances the state's index past changes of membership, because a read
// index may be the index of such a change.
func (a *adapter) StoreConfiguration(index uint64, _ raft.Configuration) {
	if a.stopped() == nil {
		a.membership.raise(index)
		a.state.Advance(index)
	}
}

// Snapshot implements raft.FSM.
func (a *adapter) Snapshot() (raft.FSMSnapshot, error) {
	if err := a.stopped(); err != nil {
		return nil, fmt.Errorf("%w: %w", errStopped, err)
	}
	return stateSnapshot{a.state.Snapshot(), newPacer(a.clock.mono), a.closing, &a.writes}, nil
}

// Restore implements raft.FSM. Raft calls it at the start, and whenever a leader sends a snapshot.
func (a *adapter) Restore(r io.ReadCloser) error {
	defer r.Close()
	begun := a.awake()
	a.busySince.Store(&begun)
	defer a.busySince.Store(nil)
	dropped := a.dropStateIfMemoryIsLow()
	if err := a.state.Restore(r); err != nil {
		err = fmt.Errorf("restore snapshot: %w", err)
		if dropped {
			a.stop(err) // the log does not continue an empty state
		}
		return err
	}
	var now lease.Time
	a.state.Read(func(v *fsm.View) {
		now = v.Now()
		a.writes.saved.Store(v.Seq())
	})
	a.clock.applied(now)
	if err := a.checkLevel(); err != nil {
		a.stop(err)
		return err
	}
	return nil
}

// outstanding returns how long the current entry or snapshot has taken so far, 0 if there is none.
func (a *adapter) outstanding() time.Duration {
	if begun := a.busySince.Load(); begun != nil {
		return a.awake().Sub(*begun)
	}
	return 0
}

// dropStateIfMemoryIsLow drops the state if the node has no memory for a second one, and reports whether it did. Until a snapshot is
// restored, the node then answers like one that has just joined.
func (a *adapter) dropStateIfMemoryIsLow() (dropped bool) {
	if a.memory == nil || a.state.Applied() == 0 || !a.memory().reaches(twoStatesShare) {
		return false
	}
	var empty bytes.Buffer
	if fsm.New().Snapshot().Write(&empty) != nil || a.state.Restore(&empty) != nil {
		return false
	}
	runtime.GC()
	return true
}

func (a *adapter) stop(err error) {
	a.mu.Lock()
	a.broken = err
	a.mu.Unlock()
	a.fatal(err)
}

func (a *adapter) stopped() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.broken
}

// stateSnapshot is a frozen state that raft writes while further entries are applied.
type stateSnapshot struct {
	state   *fsm.Snapshot
	pacer   *pacer
	closing <-chan struct{}
	writes  *snapshotWrites
}

// fewProcessors is the number of processors up to which a snapshot is paced. With more, it can have one for itself.
const fewProcessors = 2

// Persist implements raft.FSMSnapshot.
func (s stateSnapshot) Persist(sink raft.SnapshotSink) error {
	s.writes.running.Store(true)
	defer s.writes.running.Store(false)
	var to io.Writer = abandoningWriter{sink, s.writes}
	if runtime.GOMAXPROCS(0) <= fewProcessors {
		to = pacedWriter{to, s.pacer, s.closing}
	}
	if err := s.state.Write(to); err != nil {
		return errors.Join(fmt.Errorf("write snapshot: %w", err), sink.Cancel())
	}
	if err := sink.Close(); err != nil {
		return err
	}
	s.writes.saved.Store(s.state.Seq())
	return nil
}

// Release implements raft.FSMSnapshot.
func (s stateSnapshot) Release() { s.state.Release() }
