package cluster

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/leasehold/leasehold/fsm"
)

// Raft makes a follower delete every entry that its leader does not have. This is right as long as no disk loses data, because
// then the deleted entries were never committed. But if the disks of a majority were set back, for example by restoring machines
// from older images, raft would delete the last good copy. So a node records how far its log was committed, and stops before any
// of that is deleted.
//
// Terms alone do not distinguish two histories, since both may have had a leader in the same term. But two leaders are very unlikely to
// have written their entries at the same nanosecond.

// errDiverged is the reason why a node stops that has committed entries which the cluster lacks.
var errDiverged = errors.New("the cluster has lost what this node had applied: nothing was deleted here. " +
	"Read \"When history went back\" in docs/operate/lost-majority.md, and choose which copy to keep")

// entryID identifies an entry, even among those of two histories.
type entryID struct {
	index, term uint64
	appended    int64 // when its leader wrote it, by that leader's clock, in nanoseconds since 1970; 0 if unknown
}

func idOf(e *raft.Log) entryID {
	id := entryID{index: e.Index, term: e.Term}
	if !e.AppendedAt.IsZero() {
		id.appended = e.AppendedAt.UnixNano()
	}
	return id
}

// differs reports whether two IDs certainly belong to different entries.
func (a entryID) differs(b entryID) bool {
	return a.term != b.term || (a.appended != 0 && b.appended != 0 && a.appended != b.appended)
}

// predecessor is information about earlier entries that a leader writes into each entry, in raft.Log.Extensions.
type predecessor struct {
	committed uint64 // index up to which entries were committed
	after     int64  // entryID.appended of the previous entry; 0 if unknown
}

// predecessorFormat is the first byte of an encoded predecessor. The two fields follow as varints.
const predecessorFormat = 1

func (d predecessor) encode() []byte {
	b := binary.AppendUvarint([]byte{predecessorFormat}, d.committed)
	return binary.AppendVarint(b, d.after)
}

// decodePredecessor decodes the extensions of an entry. It returns the zero value if there are none, if they are cut short, or if this
// build does not know their format.
func decodePredecessor(b []byte) (d predecessor) {
	if len(b) == 0 || b[0] != predecessorFormat {
		return d
	}

	committed, n := binary.Uvarint(b[1:])
	if n <= 0 {
		return d
	}

	after, m := binary.Varint(b[1+n:])
	if m <= 0 {
		return d
	}
	return predecessor{committed, after}
}

// history prevents raft from deleting entries that this node knows to be committed. It is safe for concurrent use.
type history struct {
	state  *fsm.State
	logs   raft.LogStore
	stop   func(error)               // stops the node for good
	before uint64                    // index up to which entries were committed, according to the disk at the start
	raft   atomic.Pointer[raft.Raft] // nil until raft has started

	mu   sync.Mutex // guards the fields below; never held during a write to disk
	last entryID    // the entry that was stored last; zero if it is not known
	snap entryID    // the last entry in the newest snapshot
}

// committed returns the index up to which this node knows entries to be committed.
func (h *history) committed() uint64 {
	if r := h.raft.Load(); r != nil {
		return max(h.before, r.CommitIndex())
	}
	return h.before
}

// entry returns the ID of the entry at an index of this node's log. An entry that cannot be read counts as not found.
func (h *history) entry(index uint64) (id entryID, found bool) {
	var e raft.Log
	if index == 0 || h.logs.GetLog(index, &e) != nil {
		return entryID{}, false
	}
	return idOf(&e), true
}

// diverged stops the node because its history differs from the cluster's at the given index at the latest, and returns the reason.
func (h *history) diverged(at uint64) error {
	err := fmt.Errorf("%w (the logs diverge at entry %d at the latest, and this node knows them to be committed up to entry %d)",
		errDiverged, at, h.committed())
	h.stop(err)
	return err
}

// contradicts reports whether an entry cannot belong to the history that ends with the snapshot's last entry. Terms never decrease along a
// log, so no entry up to that one can have a later term.
func contradicts(snap, e entryID) bool {
	return (e.index <= snap.index && e.term > snap.term) || (e.index == snap.index && e.term != snap.term)
}

// follow is called with the entries that are about to be stored. It records in each one how far the log was committed, and when the
// previous entry was appended, unless the leader has done so. It stops the node if the time that the leader has recorded differs from that
// in this node's log, or if the entry contradicts the snapshot.
func (h *history) follow(entries []*raft.Log) error {
	h.mu.Lock()
	last, snap := h.last, h.snap
	h.mu.Unlock()

	for _, e := range entries {
		// The previous entry is usually the one that was stored last, and need not be read from the log.
		if last.index != e.Index-1 {
			last, _ = h.entry(e.Index - 1)
		}

		id := idOf(e)
		after := decodePredecessor(e.Extensions).after
		switch {
		case after != 0 && last.appended != 0 && after != last.appended, contradicts(snap, id):
			return h.diverged(e.Index)
		// An entry without extensions is this node's own, or was stored by an early release.
		case len(e.Extensions) == 0:
			e.Extensions = predecessor{h.committed(), last.appended}.encode()
		}
		last = id
	}

	h.mu.Lock()
	h.last = last
	h.mu.Unlock()
	return nil
}

// repeated returns an error if a leader sends entries at the same indexes and with the same terms as other entries of this node:
// raft would not notice the difference. It also returns one if the entries contradict this node's snapshot: raft would refuse them
// for ever, because it cannot find the entries before the snapshot.
func (h *history) repeated(entries []*raft.Log) error {
	h.mu.Lock()
	last, snap := h.last.index, h.snap
	h.mu.Unlock()

	for _, e := range entries {
		if contradicts(snap, idOf(e)) {
			return h.diverged(e.Index)
		}

		// The remaining entries are beyond the end of this node's log, so there is nothing to compare them with.
		if last != 0 && e.Index > last {
			return nil
		}

		if own, found := h.entry(e.Index); found && own.term == e.Term && own.differs(idOf(e)) {
			return h.diverged(e.Index)
		}
	}
	return nil
}

// cut is called before the entries from first to last are deleted. If that would lose committed entries which the snapshot does not
// contain, it stops the node and returns an error.
func (h *history) cut(first, last uint64) error {
	// The entry that was stored last may be among those that are deleted, so it is forgotten.
	h.mu.Lock()
	snap := h.snap
	h.last = entryID{}
	h.mu.Unlock()

	// The snapshot contains the effects of all these entries.
	if last <= snap.index {
		return nil
	}

	// If the snapshot came from a leader, this log lacks its last entry, or has only a placeholder without a time. The entries before it
	// may then be uncommitted, and may be deleted.
	if at, found := h.entry(snap.index); !found || at.appended == 0 {
		first = max(first, snap.index+1)
	}

	if first <= h.committed() {
		return h.diverged(first)
	}
	return nil
}

// openHistory starts to protect what the disk knows to be committed. It returns an error if the node has stopped for good before.
func (n *Node) openHistory(recovered bool) error {
	if why := n.admission.now().Stopped; why != "" {
		return fmt.Errorf("this node stopped itself earlier and must not continue with its data: %s", why)
	}

	n.history = &history{state: n.cfg.State, logs: n.stores.Log, stop: n.stopForGood}
	n.disks = &diskReports{peers: n.peers, admission: n.admission, history: n.history, stores: n.stores}

	noted, err := n.stores.LoadProgress()
	if err != nil {
		return err
	}

	// A log that has lost committed entries makes the disk count as set back, unless an operator has just chosen it in a recovery.
	n.disks.seen.add(noted.Seen)
	lost, err := n.disks.start(noted.Committed)
	if err != nil || !lost || recovered {
		return err
	}

	n.log.Error("committed entries are missing from the end of this node's log: it does not vote until it has caught up",
		"committed", noted.Committed, "last", n.disks.started.Index)
	return n.admission.judge(false)
}

// stopForGood stops this node, and records that on its disk: it does not start again with this data, except for a recovery.
func (n *Node) stopForGood(why error) {
	if err := n.admission.stop(why.Error()); err != nil {
		n.log.Error("the permanent stop of this node cannot be recorded", "err", err)
	}
	n.adapter.stop(why)
}

// historyLog is raft's log, checked by history.
type historyLog struct {
	raft.LogStore
	*history
}

// StoreLog implements raft.LogStore.
func (l historyLog) StoreLog(e *raft.Log) error { return l.StoreLogs([]*raft.Log{e}) }

// StoreLogs implements raft.LogStore.
func (l historyLog) StoreLogs(entries []*raft.Log) error {
	if err := l.follow(entries); err != nil {
		return err
	}
	return l.LogStore.StoreLogs(entries)
}

// DeleteRange implements raft.LogStore.
func (l historyLog) DeleteRange(first, last uint64) error {
	if err := l.cut(first, last); err != nil {
		return err
	}
	return l.LogStore.DeleteRange(first, last)
}

// historySnapshots are raft's snapshots, checked by history.
type historySnapshots struct {
	raft.SnapshotStore
	*history
	// membership is called with the index of the membership that a snapshot contains.
	membership func(index uint64)
}

// Create implements raft.SnapshotStore. Raft calls it for this node's own snapshots, and for those that a leader sends.
func (s historySnapshots) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, trans raft.Transport) (raft.SnapshotSink, error) {
	at := entryID{index: index, term: term}
	s.mu.Lock()
	snap := s.snap
	s.mu.Unlock()

	// The snapshot is from another history if it ends at the same index as the newest one but in another term, or if this log has another
	// committed entry at its index.
	if own, found := s.entry(index); (index == snap.index && term != snap.term) ||
		(index > snap.index && index <= s.committed() && found && own.differs(at)) {
		return nil, s.diverged(index)
	}

	sink, err := s.SnapshotStore.Create(version, index, term, configuration, configurationIndex, trans)
	if err != nil {
		return nil, err
	}

	// The snapshot's leaderships arrive with its first bytes, and are then compared with those that the state has now.
	hs := &historySink{SnapshotSink: sink, store: s, at: at, membership: configurationIndex, checks: true, applied: s.state.Applied()}
	s.state.Read(func(v *fsm.View) { hs.ours = v.Leaderships() })
	return hs, nil
}

// historySink checks the beginning of a snapshot, which may come from a leader. The snapshot must belong to this node's own
// history.
type historySink struct {
	raft.SnapshotSink
	store      historySnapshots
	at         entryID          // the last entry that the snapshot contains
	membership uint64           // the index of the membership that it contains
	ours       []fsm.Leadership // the leaderships in this node's state when the snapshot began
	applied    uint64           // the index of that state
	checks     bool             // the snapshot's leaderships have not been read yet
	beginning  []byte           // what was written so far, while checks is set
	cancelled  bool             // Cancel was called, so Close does not make this the newest snapshot
}

// Write implements io.Writer.
func (s *historySink) Write(p []byte) (int, error) {
	// Collect the first bytes until they contain the snapshot's leaderships. If they cannot be decoded, the check ends too: such a
	// snapshot is refused when it is restored.
	if s.checks {
		s.beginning = append(s.beginning, p...)
		theirs, err := fsm.LeadershipsIn(s.beginning)
		if !errors.Is(err, io.ErrUnexpectedEOF) {
			s.checks, s.beginning = false, nil
		}
		if err == nil {
			if at := s.store.divergence(s.ours, s.applied, theirs, s.at.index); at != 0 {
				return 0, s.store.diverged(at)
			}
		}
	}
	return s.SnapshotSink.Write(p)
}

// divergence returns the index at which another history diverges from this node's, 0 if it does not. ours are the leaderships in
// this node's state at index applied, theirs those of the other state at index at.
func (h *history) divergence(ours []fsm.Leadership, applied uint64, theirs []fsm.Leadership, at uint64) uint64 {
	h.mu.Lock()
	snap := h.snap.index
	h.mu.Unlock()

	for _, l := range theirs {
		// The other state recorded this leadership at an index that this node has applied, so this node must have it too.
		if l.Recorded <= applied && lacks(ours, l) {
			return l.First
		}

		// Compare the leadership's first entry with this log, if that entry is committed here. Up to the snapshot, it is not known whether
		// the entries in the log were ever committed.
		if l.First <= snap || l.First > h.committed() {
			continue
		}
		if own, found := h.entry(l.First); found && own.differs(entryID{l.First, l.Term, l.Appended}) {
			return l.First
		}
	}

	// Likewise, the other state must have every leadership that this one recorded up to the other's index.
	for _, l := range ours {
		if l.Recorded <= at && lacks(theirs, l) {
			return l.First
		}
	}
	return 0
}

// compare stops this node if the leader's state, with these leaderships at index at, has another history. A node does this before
// it takes part in elections: it may have the later term, and would then win one against the cluster that has gone on without it.
func (h *history) compare(theirs []fsm.Leadership, at uint64) {
	// Only a ready leader sends its leaderships.
	if len(theirs) == 0 {
		return
	}

	applied := h.state.Applied()
	var ours []fsm.Leadership
	h.state.Read(func(v *fsm.View) { ours = v.Leaderships() })
	if part := h.divergence(ours, applied, theirs, at); part != 0 {
		_ = h.diverged(part)
	}
}

// lacks reports whether l is missing in the recorded leaderships of a state. A state keeps only the latest ones, so one that is older than
// all of a full list does not count as missing.
func lacks(list []fsm.Leadership, l fsm.Leadership) bool {
	forgotten := len(list) >= fsm.KeptLeaderships && l.First < list[0].First
	return !forgotten && !slices.Contains(list, l)
}

// Cancel implements raft.SnapshotSink.
func (s *historySink) Cancel() error {
	s.cancelled = true
	return s.SnapshotSink.Cancel()
}

// Close implements io.Closer. Unless the snapshot was canceled, it tells history about it.
func (s *historySink) Close() error {
	if err := s.SnapshotSink.Close(); err != nil || s.cancelled {
		return err
	}

	// The log may have been repaired for this snapshot, so the entry that was stored last is no longer known.
	s.store.mu.Lock()
	if s.at.index >= s.store.snap.index {
		s.store.snap = s.at
	}
	s.store.last = entryID{}
	s.store.mu.Unlock()

	s.store.membership(s.membership)
	return nil
}
