package fsm

import (
	"bytes"
	"strings"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/lease"
	"github.com/leasehold/leasehold/seal"
)

// SealChange is the last change of the static key, which encrypts the keyring. Immutable.
type SealChange struct {
	ID       uint64     // number of the command that started it
	DataKey  uint32     // version of the data key used since then
	Since    lease.Time // when it began
	Finished lease.Time // 0: still running
	Total    int        // number of values that had to be re-encrypted
	// Clear is the number of the command after which no value was left that was encrypted with an older data key; 0: there are
	// such values.
	Clear uint64
}

func (s *SealChange) record() *command.SealChange {
	if s == nil {
		return nil
	}
	return &command.SealChange{Id: s.ID, DataKey: s.DataKey, Since: int64(s.Since), Finished: int64(s.Finished), Total: int64(s.Total),
		Clear: s.Clear}
}

func sealChangeFromRecord(m *command.SealChange) *SealChange {
	if m == nil {
		return nil
	}
	return &SealChange{ID: m.Id, DataKey: m.DataKey, Since: lease.Time(m.Since), Finished: lease.Time(m.Finished), Total: int(m.Total),
		Clear: m.Clear}
}

// SealedKind is the kind of place where a sealed value is stored. The log contains these numbers.
type SealedKind uint32

const (
	SealedEntry    SealedKind = iota + 1 // an entry of a mount
	SealedAudit                          // the key of an audit device
	SealedInternal                       // the backend's data of a lease
	SealedData                           // the data that a lease was issued with
)

// SealedValue is a sealed value and its location.
type SealedValue struct {
	Kind    SealedKind
	ID, Key string // as in command.Resealed
	// Place is the UUID of an audit device, for which its key is sealed.
	Place string
	Value []byte
}

// sealedCounts counts the sealed values by the version of their data key. Values in an unknown format are not counted.
type sealedCounts struct {
	by       map[uint32]int
	dataKey  uint32 // values with an older data key are outdated
	outdated int
}

func newSealedCounts() sealedCounts { return sealedCounts{by: make(map[uint32]int)} }

func (s *sealedCounts) count(blob []byte, delta int) {
	version := seal.KeyVersion(blob)
	if version == 0 {
		return
	}
	if s.by[version] += delta; s.by[version] == 0 {
		delete(s.by, version)
	}
	if version < s.dataKey {
		s.outdated += delta
	}
}

func (s *sealedCounts) lease(l *lease.Lease, delta int) {
	s.count(l.Internal(), delta)
	s.count([]byte(l.Data), delta)
}

// move replaces old by l in the counts. Most changes of a lease do not affect its secrets.
func (s *sealedCounts) move(old, l *lease.Lease) {
	if !bytes.Equal(old.Internal(), l.Internal()) || old.Data != l.Data {
		s.lease(old, -1)
		s.lease(l, 1)
	}
}

// setChange makes all values count as outdated that are older than the data key of a change.
func (s *sealedCounts) setChange(change *SealChange) {
	s.dataKey, s.outdated = 0, 0
	if change == nil {
		return
	}
	s.dataKey = change.DataKey
	for version, n := range s.by {
		if version < s.dataKey {
			s.outdated += n
		}
	}
}

// noteClear records after each command whether values are left that must be re-encrypted. A command that was under way when the
// data key changed may still add one after all others were done.
func (c *core) noteClear() {
	change := c.cluster.SealChange
	if change == nil || (c.sealed.outdated == 0) == (change.Clear != 0) {
		return
	}
	next := *change
	next.Clear = 0
	if c.sealed.outdated == 0 {
		next.Clear = c.seq
	}
	c.cluster.SealChange = &next
}

func (c *core) applyUseSealKey(r *Result, m *command.UseSealKey) {
	switch {
	case !c.cluster.Initialized:
		r.Err = lease.ErrNotInitialized
	case len(m.Keyring) == 0 || m.DataKey == 0:
		r.Err = lease.Errorf(lease.Invalid, "a change of the seal key needs a keyring and the version of its data key")
	case !bytes.Equal(c.cluster.Keyring, m.Seen):
		r.Err = lease.Errorf(lease.Conflict, "the seal key was changed by another call at the same time: look at it, then try again")
	}
	if r.Err != nil {
		return
	}
	change := &SealChange{ID: c.seq, DataKey: m.DataKey, Since: c.now}
	c.sealed.setChange(change)
	change.Total = c.sealed.outdated
	c.cluster.Keyring, c.cluster.SealChange = m.Keyring, change
}

// applyReseal replaces values that have not changed since the proposer read them. Nothing else about them changes.
func (c *core) applyReseal(r *Result, m *command.Reseal) {
	for _, v := range m.Values {
		if seal.KeyVersion(v.Value) != 0 && c.reseal(v) {
			r.Count++
		}
	}
}

func (c *core) reseal(v *command.Resealed) bool {
	fits := func(blob []byte) bool {
		return len(v.Seen) > 0 && seal.Mark(blob) == string(v.Seen) && seal.KeyVersion(blob) < seal.KeyVersion(v.Value)
	}
	switch SealedKind(v.Kind) {
	case SealedEntry:
		key := entryKey(v.Id, v.Key)
		e, ok := c.entries.Get(key)
		if !ok || !fits(e.value) {
			return false
		}
		if e.mark == "" {
			e.mark = seal.Mark(e.value)
		}
		e.value = v.Value
		c.putEntry(key, e)
		return true
	case SealedAudit:
		d, ok := c.audits.Get(v.Id)
		if !ok || !fits(d.Key) {
			return false
		}
		next := *d
		next.Key = v.Value
		c.putAudit(&next)
		return true
	case SealedInternal, SealedData:
		rec := c.leases.Get(v.Id)
		if rec == nil {
			return false
		}
		next := *rec.Lease
		switch kind := SealedKind(v.Kind); {
		case kind == SealedData && fits([]byte(next.Data)):
			next.SetData(v.Value)
		case kind == SealedInternal && fits(next.Internal()):
			next.SetCredential(next.ExternalName(), v.Value)
		default:
			return false
		}
		c.replace(rec, &next)
		return true
	}
	return false
}

func (c *core) applyFinishSealKey(r *Result, m *command.FinishSealKey) {
	change := c.cluster.SealChange
	switch {
	case change == nil || change.ID != m.Change:
		r.Err = lease.Errorf(lease.Conflict, "the seal key was changed by another call at the same time: look at it, then try again")
	case c.sealed.outdated > 0:
		r.Err = lease.Errorf(lease.Conflict, "%d values are still to be sealed anew", c.sealed.outdated)
	case change.Finished == 0:
		next := *change
		next.Finished = c.now
		c.cluster.SealChange = &next
	}
}

// Outdated returns how many values must still be re-encrypted after the last change of the seal key.
func (v *View) Outdated() int { return v.c.sealed.outdated }

// SealedCursor is a position for EachOutdated. The zero value is the beginning.
type SealedCursor struct {
	leases  bool
	key, ns string
}

// EachOutdated calls fn with the values that must be re-encrypted, beginning at from, until fn returns false or limit records
// were examined. It returns where to continue, and whether the end was reached.
func (v *View) EachOutdated(from SealedCursor, limit int, fn func(SealedValue) bool) (next SealedCursor, end bool) {
	c, more := v.c, true
	outdated := func(s SealedValue) bool {
		version := seal.KeyVersion(s.Value)
		return version == 0 || version >= c.sealed.dataKey || fn(s)
	}
	step := func() bool { limit--; return more && limit >= 0 }
	if !from.leases {
		if from.key == "" {
			c.audits.Scan(func(path string, d *AuditDevice) bool {
				return outdated(SealedValue{Kind: SealedAudit, ID: path, Place: d.ID, Value: d.Key})
			})
		}
		stopped := false
		c.entries.Ascend(from.key, func(key string, e entry) bool {
			if !step() {
				from.key, stopped = key, true
				return false
			}
			mountID, name, _ := strings.Cut(key, "\x00")
			more = outdated(SealedValue{Kind: SealedEntry, ID: mountID, Key: name, Value: e.value})
			return true
		})
		if stopped {
			return from, false
		}
		from = SealedCursor{leases: true}
	}
	end = true
	c.tree.ascend(from.ns, from.key, func(l *lease.Lease) bool {
		if !step() {
			from.ns, from.key, end = l.Namespace, l.ID, false
			return false
		}
		more = outdated(SealedValue{Kind: SealedInternal, ID: l.ID, Value: l.Internal()})
		more = outdated(SealedValue{Kind: SealedData, ID: l.ID, Value: []byte(l.Data)}) && more
		return true
	})
	return from, end
}
