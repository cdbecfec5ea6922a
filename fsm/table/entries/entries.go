// Package entries is the table of the sealed values that engines store, by mount and key. An entry that has expired is invisible,
// whether it has been removed or not. Such entries, and those of mounts that are gone, are removed in small steps.
package entries

import (
	"bytes"
	"cmp"
	"strings"
	"time"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/ordered"
	"github.com/leasehold/leasehold/fsm/table"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/seal"
)

// EntryForgetLimit is the maximum number of entries that Forget removes. It is more than one command can add, and small enough not
// to delay the log.
var EntryForgetLimit = 128

// entry is a stored value.
type entry struct {
	value   []byte     // sealed
	expires lease.Time // when it expires; 0 if it never does
	mark    string     // the seal.Mark of the value as it was written; empty unless it was re-encrypted since
}

func (e entry) expired(now lease.Time) bool { return e.expires != 0 && e.expires <= now }

// end is the time at which the entry with a key expires.
type end struct {
	at  lease.Time
	key string
}

// Table holds the entries of all mounts.
type Table struct {
	byKey      ordered.Map[string, entry] // by table.Key(mount UUID, key)
	ends       ordered.Tree[end]          // the entries that expire, by (time, key)
	leftBehind ordered.Set[string]        // UUIDs of removed mounts of which entries may be left
	sealed     *table.SealedCounts
	usage      *table.Usage
}

// New returns an empty table that counts its values in sealed, and their bytes in usage.
func New(sealed *table.SealedCounts, usage *table.Usage) Table {
	return Table{byKey: ordered.NewMap[string, entry](), leftBehind: ordered.NewSet[string](), sealed: sealed, usage: usage,
		ends: ordered.NewTree(func(a, b end) bool { return a.at < b.at || (a.at == b.at && a.key < b.key) })}
}

// Get returns a value, and the version that a caller must have seen in order to change it. Swap still accepts a version that was read
// before the value was re-encrypted.
func (t *Table) Get(mountID, key string, now lease.Time) (value, version []byte, ok bool) {
	switch e, ok := t.byKey.Get(table.Key(mountID, key)); {
	case !ok || e.expired(now):
		return nil, nil, false
	case e.mark != "":
		return e.value, []byte(e.mark), true
	default:
		return e.value, e.value, true
	}
}

// Put stores a value for its TTL, or for ever if it has none.
func (t *Table) Put(m *command.PutEntry, now lease.Time) *lease.Error {
	e, err := newEntry(m.Value, time.Duration(m.Ttl), now)
	if err == nil {
		t.put(table.Key(m.MountId, m.Key), e)
	}
	return err
}

// newEntry returns the entry for a value that lasts for ttl from now, or for ever if ttl is 0.
func newEntry(value []byte, ttl time.Duration, now lease.Time) (entry, *lease.Error) {
	switch {
	case ttl < 0:
		return entry{}, lease.Errorf(lease.Invalid, "the ttl of a value cannot be negative, got %s", ttl)
	case ttl == 0:
		return entry{value: value}, nil
	}
	return entry{value: value, expires: now.Add(ttl)}, nil
}

// Swap stores a value like Put, but only if the entry still has the version seen, which is empty for an entry that does not exist. So of
// all callers who saw the same version, only the first succeeds. An empty value deletes the entry.
func (t *Table) Swap(m *command.SwapEntry, seen []byte, now lease.Time) *lease.Error {
	e, err := newEntry(m.Value, time.Duration(m.Ttl), now)

	// An entry that has expired counts as missing.
	key := table.Key(m.MountId, m.Key)
	old, there := t.byKey.Get(key)
	if there && old.expired(now) {
		old, there = entry{}, false
	}

	// A value that was re-encrypted since the caller read it is recognized by the mark of its original.
	switch same := bytes.Equal(old.value, seen) || (old.mark != "" && seal.Mark(seen) == old.mark); {
	case err != nil:
		return err
	case there != (len(seen) > 0) || !same:
		return lease.ErrChanged
	case len(m.Value) == 0:
		t.remove(key)
	default:
		t.put(key, e)
	}
	return nil
}

// Delete removes an entry.
func (t *Table) Delete(mountID, key string) { t.remove(table.Key(mountID, key)) }

// Refresh replaces an entry by that of another table, if both have it.
func (t *Table) Refresh(from *Table, mountID, key string) {
	key = table.Key(mountID, key)
	_, there := t.byKey.Get(key)
	if newer, ok := from.byKey.Get(key); ok && there {
		t.put(key, newer)
	}
}

// put stores an entry under a key of byKey, and updates the indexes.
func (t *Table) put(key string, e entry) {
	if old, replaced := t.byKey.Set(key, e); replaced {
		t.unindex(key, old)
	}
	t.count(key, e, 1)
	if e.expires != 0 {
		t.ends.Set(end{e.expires, key})
	}
}

func (t *Table) remove(key string) {
	if old, there := t.byKey.Delete(key); there {
		t.unindex(key, old)
	}
}

// unindex takes an entry that was replaced or removed out of ends and out of the counts.
func (t *Table) unindex(key string, e entry) {
	t.count(key, e, -1)
	if e.expires != 0 {
		t.ends.Delete(end{e.expires, key})
	}
}

// count adds an entry to the counts of sealed values and of bytes if delta is 1, and takes it out if delta is -1.
func (t *Table) count(key string, e entry, delta int) {
	t.sealed.Add(e.value, delta)

	mountID, name, _ := strings.Cut(key, "\x00")
	t.usage.AddToMount(mountID, delta*Size(name, e.value))
}

// recordBytes is the memory of an entry without its name and its value.
const recordBytes = 192

// Size estimates the memory of a mount's entry.
func Size(name string, value []byte) int { return recordBytes + len(name) + len(value) }

// Keys calls fn with the keys of a mount that begin with prefix, sorted, from prefix+from on, while it returns true.
func (t *Table) Keys(mountID, prefix, from string, now lease.Time, fn func(key string) bool) {
	base := table.Key(mountID, prefix)
	t.byKey.Ascend(base+from, func(key string, e entry) bool {
		return strings.HasPrefix(key, base) && (e.expired(now) || fn(key[len(mountID)+1:]))
	})
}

// Level lists one level of a mount's keys below prefix, without the prefix. A name with keys below it ends in a slash. The result is
// sorted, begins behind after and has at most limit names; more reports whether there are others. Lower levels are skipped without a scan.
func (t *Table) Level(mountID, prefix, after string, limit int, now lease.Time) (keys []string, more bool) {
	base := table.Key(mountID, prefix)
	from, seek := base+after, true

	// take adds the name of a key. After a folder it ends the scan, and the next one begins behind all keys in that folder: '0' is the byte
	// after '/'.
	take := func(key string, e entry) bool {
		name, inside := strings.CutPrefix(key, base)
		if !inside || e.expired(now) {
			return inside
		}
		if slash := strings.IndexByte(name, '/'); slash >= 0 {
			from, seek = base+name[:slash]+"0", true
			name = name[:slash+1]
		}

		if name > after {
			if more = len(keys) >= limit; more {
				return false
			}
			keys = append(keys, name)
		}
		return !seek
	}

	for seek && !more {
		seek = false
		t.byKey.Ascend(from, take)
	}
	return keys, more
}

// HasMount reports whether a mount has entries, including expired ones.
func (t *Table) HasMount(id string) bool {
	for range table.Prefixed(t.byKey, table.Key(id, "")) {
		return true
	}
	return false
}

// DropMount makes Forget remove the entries of a mount.
func (t *Table) DropMount(id string) { t.leftBehind.Insert(id) }

// KeepMount undoes DropMount, for a new mount that has the UUID of a removed one.
func (t *Table) KeepMount(id string) { t.leftBehind.Delete(id) }

// Forget removes up to EntryForgetLimit entries: first those that have expired, then those whose mount is gone.
func (t *Table) Forget(now lease.Time) {
	limit := EntryForgetLimit
	for ; limit > 0; limit-- {
		first, ok := t.ends.Min()
		if !ok || first.at > now {
			break
		}
		t.remove(first.key)
	}

	for limit > 0 && t.leftBehind.Len() > 0 {
		mountID, _ := t.leftBehind.Min()
		limit -= t.forgetMount(mountID, limit)
	}
}

// forgetMount removes up to limit entries of a mount, and returns how many.
func (t *Table) forgetMount(id string, limit int) int {
	// The keys are collected first, because the map must not change while it is read.
	var keys []string
	table.Prefixed(t.byKey, table.Key(id, ""))(func(key string, _ entry) bool {
		keys = append(keys, key)
		return len(keys) < limit
	})

	for _, key := range keys {
		t.remove(key)
	}
	if !t.HasMount(id) {
		t.leftBehind.Delete(id)
	}
	return len(keys)
}

// EachSealed calls fn with the values from a position on, including expired ones, while it returns true.
func (t *Table) EachSealed(from table.Position, fn func(table.Position, table.SealedValue) bool) {
	t.byKey.Ascend(from.Key, func(key string, e entry) bool {
		mountID, name, _ := strings.Cut(key, "\x00")
		return fn(table.Position{Key: key}, table.SealedValue{Kind: table.SealedEntry, ID: mountID, Key: name, Value: e.value})
	})
}

// Reseal replaces a value if v is meant for it, and reports whether it did.
func (t *Table) Reseal(v *command.Resealed) bool {
	key := table.Key(v.Id, v.Key)
	e, ok := t.byKey.Get(key)
	if table.SealedKind(v.Kind) != table.SealedEntry || !ok || !table.Reseals(v, e.value) {
		return false
	}

	// The mark of the first value stays the version, however often the value is re-encrypted.
	t.put(key, entry{value: v.Value, expires: e.expires, mark: cmp.Or(e.mark, seal.Mark(e.value))})
	return true
}

// Freeze freezes the entries.
func (t *Table) Freeze() table.Frozen {
	return table.Freeze(t.byKey, func(key string, e entry) *command.Entry {
		return &command.Entry{Key: key, Value: e.value, Expires: int64(e.expires), Mark: []byte(e.mark)}
	})
}

// Load stores an entry from a snapshot. exists reports whether a mount is in the snapshot. The entries of one that is not were waiting for
// their removal, which Forget then continues.
func (t *Table) Load(m *command.Entry, exists func(mountID string) bool) {
	t.put(m.Key, entry{value: m.Value, expires: lease.Time(m.Expires), mark: string(m.Mark)})
	if mountID, _, ok := strings.Cut(m.Key, "\x00"); ok && !exists(mountID) {
		t.DropMount(mountID)
	}
}
