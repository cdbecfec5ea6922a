package fsm

import (
	"bufio"
	"bytes"
	"compress/flate"
	"io"

	"google.golang.org/protobuf/proto"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/table"
	"github.com/leasehold/leasehold/internal/feature"
	"github.com/leasehold/leasehold/internal/lease"
)

// foreignGap is how far the sequence number leaps when the snapshot of another cluster is restored. That cluster may have continued after
// the snapshot for an unknown time, and targets refuse fencing indexes lower than those that they have seen. The gap is enough for four
// months of 100,000 commands a second, and leaves room for millions of restores.
const foreignGap = 1 << 40

// staged holds the compressed parts, in order, of a snapshot that is being restored. They are replicated state, so that every
// node has them when the commit is applied, also a node that started from a snapshot.
type staged struct {
	restore string // the ID of the restore; "" if nothing is staged
	parts   [][]byte
}

// complete reports whether these are all the parts that a commit needs.
func (s staged) complete(m *command.CommitRestore) bool {
	return m.Restore != "" && s.restore == m.Restore && uint64(len(s.parts)) == m.Parts
}

// freeze returns a record for each part.
func (s *staged) freeze() table.Frozen {
	records := make([]proto.Message, len(s.parts))
	for i, part := range s.parts {
		records[i] = &command.StageRestore{Restore: s.restore, Part: uint64(i), Data: part}
	}
	return table.List(records...)
}

// load adds a part from a snapshot, which has the parts in order.
func (s *staged) load(m *command.StageRestore) {
	s.restore, s.parts = m.Restore, append(s.parts, m.Data)
}

// Pack writes the snapshot in the compressed form that StageRestore commands carry in parts.
func (sn *Snapshot) Pack(w io.Writer) error {
	packed, err := flate.NewWriter(w, flate.BestSpeed)
	if err != nil {
		return err
	}
	if err := sn.Write(packed); err != nil {
		return err
	}
	return packed.Close()
}

// baseline describes the state that a restore replaces. The restored state continues from its time, its numbers and its level, which must
// never go back.
type baseline struct {
	now               lease.Time
	index, seq, epoch uint64
	level             uint32
	cluster, lineage  string // the ID of the cluster, and that of its last restore
}

func (c *core) baseline() baseline {
	return baseline{c.now, c.index, c.seq, c.epoch, c.level, c.cluster.ID, c.lineage}
}

// checkReplace returns why this state, from a snapshot, cannot replace the one that g describes; nil if it can.
func (c *core) checkReplace(g baseline) *lease.Error {
	switch {
	case !c.cluster.Initialized:
		return lease.Errorf(lease.Invalid, "the snapshot is from an uninitialized cluster: there is nothing to restore")

	// Half of the range of sequence numbers is kept free, so that they cannot overflow.
	case max(c.seq, g.seq) > 1<<63:
		return lease.Errorf(lease.Invalid, "the snapshot's count of commands, %d, leaves no room", c.seq)
	}
	return nil
}

// MayReplace returns why a restore cannot replace current by the state of this snapshot, nil if it can.
func (s *State) MayReplace(current *State) error {
	current.mu.RLock()
	g := current.core.baseline()
	current.mu.RUnlock()

	s.mu.RLock()
	defer s.mu.RUnlock()
	if err := s.core.checkReplace(g); err != nil {
		return err
	}
	return nil
}

// rebase changes the header of a state from a snapshot so that it can follow g, and begins the RestoreHold. Log time does not go back
// (S10), and neither does the sequence number, from which fencing indexes, job IDs and the versions of policies are made (S14). The index
// continues that of raft.
func (c *core) rebase(g baseline, m *command.CommitRestore) *lease.Error {
	// The ID becomes the lineage, which must tell the restored state from both of the states that it is made from.
	if m.Restore == g.lineage || m.Restore == c.lineage {
		return lease.Errorf(lease.Conflict, "restore %q: the ID is not a new one", m.Restore)
	}
	if err := c.checkReplace(g); err != nil {
		return err
	}

	hold := &RestoreHold{Restore: m.Restore, Reason: m.Reason, SnapshotIndex: c.index, SnapshotNow: c.now}
	gap := uint64(1)
	if c.cluster.ID != g.cluster {
		gap, hold.Cluster = foreignGap, g.cluster
	}

	// The hold has taken the snapshot's own index and time, so these can move on now.
	c.now = max(c.now, g.now)
	c.seq = max(c.seq, g.seq) + gap
	c.index, c.epoch, c.level = g.index, g.epoch, max(c.level, g.level)

	hold.Since = c.now

	// If the snapshot was taken during a hold, the clusters that it was held for may still run.
	if c.restoreHold != nil {
		hold.SourceMembers = c.restoreHold.SourceMembers
	}

	c.restoreHold, c.lineage = hold, m.Restore

	// Whatever the snapshot says of its own last restore does not describe this one.
	c.provenance.keptLeases, c.provenance.lastRewind = false, ""
	return nil
}

// unpacked is the state that a CommitRestore creates from the staged parts.
type unpacked struct {
	restore string       // the ID of the restore
	on      baseline     // the state that core was rebased on
	core    *core        // the restored state; not usable if err is set
	kept    *keptLeases  // what core has of the running state's leases; nil if it has those of the snapshot
	err     *lease.Error // why the restore is refused
}

// unpack decodes the parts into a new state that is rebased on the given baseline. It does not change live, the running state, and reads it
// only inside of reading, which takes the state's lock unless the caller has it.
func (s staged) unpack(live *core, reading func(func()), on baseline, m *command.CommitRestore) *unpacked {
	parts := make([]io.Reader, len(s.parts))
	for i, p := range s.parts {
		parts[i] = bytes.NewReader(p)
	}

	u := &unpacked{restore: m.Restore, on: on, core: newCore(live.host)}
	err := u.load(bufio.NewReaderSize(flate.NewReader(io.MultiReader(parts...)), snapshotBuffer), live, reading, m)

	// A refusal is returned as it is. Any other error means that the parts are not a snapshot that this build can read.
	if err != nil && u.err == nil {
		u.err = lease.Errorf(lease.Invalid, "the snapshot cannot be read: %v", err)
	}
	return u
}

// load builds u.core from a snapshot. If the restore is refused, it also sets u.err.
func (u *unpacked) load(snapshot *bufio.Reader, live *core, reading func(func()), m *command.CommitRestore) error {
	c := u.core

	// The header is rebased before the other records are loaded, because their indexes depend on log time and the sequence number.
	var snapshotLevel uint32
	err := c.loadRecords(snapshot, func() error {
		snapshotLevel = c.level
		if m.KeepLeases {
			reading(func() { u.beginKeeping(live) })
		}
		if u.err == nil {
			u.err = c.rebase(u.on, m)
		}
		if u.err != nil {
			return u.err
		}
		return nil
	})
	if err != nil {
		return err
	}

	if u.kept != nil {
		reading(func() {
			if u.err = c.checkDestroyable(live); u.err == nil {
				u.kept.collect()
			}
		})
		if u.err != nil {
			return u.err
		}
		u.kept.load()
	}
	if err := c.finishLoading(); err != nil {
		return err
	}

	// The state has taken the running state's level, which may be higher.
	c.migrateFrom(snapshotLevel)
	return nil
}

// beginKeeping prepares a restore that keeps the leases of live, or refuses it. u.core has only the snapshot's header, as it was written.
func (u *unpacked) beginKeeping(live *core) {
	if why := u.core.whyRewinds(live); why != "" {
		u.err = lease.Errorf(lease.Conflict, "the leases cannot be kept, because %s", why)
		return
	}

	u.kept = &keptLeases{live: live, restored: u.core, snapshotSeq: u.core.seq}
	u.core.ignoreLiveRecords()
}

// unpackAhead decodes the staged snapshot before the lock is taken, if a CommitRestore is alone in its entry, as leaders always
// propose it. A large state takes seconds to decode, and reads should not wait for that.
func (s *State) unpackAhead(index uint64, now lease.Time, cmds []decoded) {
	s.unpacked = nil
	if len(cmds) != 1 {
		return
	}
	m, ok := cmds[0].cmd.(*command.CommitRestore)
	if !ok {
		return
	}

	s.mu.RLock()
	live, have, on := s.core, s.core.staged, s.core.baseline()
	s.mu.RUnlock()

	// This predicts the baseline that applyCommitRestore will see. If the prediction is wrong, the snapshot is decoded again there.
	on.index, on.now, on.seq = max(on.index, index), max(on.now, now, 1), on.seq+1
	if have.complete(m) && m.Epoch == on.epoch {
		// Only this goroutine applies commands, so the leases that it reads now are those that the commit finds.
		reading := func(fn func()) { s.Read(func(*View) { fn() }) }
		s.unpacked = have.unpack(live, reading, on, m)
	}
}

// applyStageRestore stores a part for CommitRestore.
func (c *core) applyStageRestore(r *Result, m *command.StageRestore) {
	switch {
	case m.Epoch != c.epoch:
		r.Err = lease.ErrStaleEpoch

	// An empty first part drops what is staged. The leader proposes it when it gives a restore up.
	case m.Part == 0 && len(m.Data) == 0:
		c.staged = staged{}

	case m.Restore == "" || len(m.Data) == 0:
		r.Err = lease.Errorf(lease.Invalid, "a part of a restore needs its ID and data")

	// A first part replaces the parts of any earlier restore.
	case m.Part == 0:
		c.staged = staged{restore: m.Restore, parts: [][]byte{m.Data}}

	case m.Restore != c.staged.restore || m.Part != uint64(len(c.staged.parts)):
		r.Err = lease.Errorf(lease.Conflict, "part %d of restore %q does not follow what is there", m.Part, m.Restore)

	default:
		c.staged.parts = append(c.staged.parts, m.Data)
	}
}

// applyCommitRestore replaces the state by the staged snapshot, from this entry on, on every node.
func (c *core) applyCommitRestore(r *Result, m *command.CommitRestore) {
	if m.Epoch != c.epoch {
		r.Err = lease.ErrStaleEpoch
		return
	}

	// The parts are used up by the commit, whether or not it succeeds.
	have, on, ready := c.staged, c.baseline(), c.host.unpacked
	c.staged, c.host.unpacked = staged{}, nil
	if !have.complete(m) {
		r.Err = lease.Errorf(lease.Conflict, "the parts of restore %q are not all there: nothing was restored", m.Restore)
		return
	}

	// Normally unpackAhead has already decoded the snapshot.
	if ready == nil || ready.restore != m.Restore || ready.on != on {
		ready = have.unpack(c, func(fn func()) { fn() }, on, m)
	}
	if r.Err = ready.err; r.Err != nil {
		return
	}

	// These checks and records need the snapshot's own members and identity, which the next step replaces.
	if c.level >= feature.Drills {
		if r.Err = ready.core.checkDrill(c, m.Drill); r.Err != nil {
			return
		}
		ready.core.noteProvenance(c, m)
	}

	ready.takeOver(c)

	// Any lease may have changed, so all that this node keeps or waits for has to be looked at again.
	c.host.calls.markLost()
	c.host.core = ready.core
	c.host.drill.Store(ready.core.provenance.drill)
	c.host.audits.Add(1)
	c.host.watch.all()
	c.host.wakeUp()
}

// takeOver gives the restored state what must not go back to the time of the snapshot, such as the records of the members. live is not used
// afterwards.
func (u *unpacked) takeOver(live *core) {
	was := u.core.provenance
	if u.kept != nil {
		u.kept.noteEnds()
	}

	for _, t := range u.core.recordTypes {
		if t.keep != nil {
			t.keep(live)
		}
	}

	if u.kept != nil {
		u.kept.finish(was)
	}
}
