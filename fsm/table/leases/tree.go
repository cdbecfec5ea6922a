package leases

import (
	"encoding/binary"
	"math"
	"sort"
	"strings"

	"github.com/leasehold/leasehold/fsm/dueindex"
	"github.com/leasehold/leasehold/fsm/ordered"
	"github.com/leasehold/leasehold/internal/lease"
)

// sorted is a record with an abbreviated key, which nearly always suffices to compare two leases of one directory. Reading their IDs would
// cost three cache misses for each comparison.
type sorted struct {
	*Record
	directory uint32 // the number of the lease's directory; equal numbers mean equal directories, and 0 means that it has none
	name      uint32 // the first four bytes of the ID after its directory
}

// lessRecord orders by (namespace, ID).
func lessRecord(a, b sorted) bool {
	switch {
	case a.directory == b.directory && a.directory != 0 && a.name != b.name:
		return a.name < b.name
	case a.Lease.Namespace != b.Lease.Namespace:
		return a.Lease.Namespace < b.Lease.Namespace
	}
	return a.Lease.ID < b.Lease.ID
}

// directory is a namespace and a lease ID up to its last slash.
type directory struct{ namespace, path string }

// directories numbers the directories that were used lately. One that was forgotten gets a new number, which only costs time.
type directories struct {
	numbers map[directory]uint32
	last    uint32 // the highest number so far; no number is given out twice
}

// MaxDirectories is how many directories are remembered. When there are that many, all are forgotten.
var MaxDirectories = 1 << 13

// abbreviate returns r with its abbreviated key.
func (ds *directories) abbreviate(r *Record) sorted {
	id := r.Lease.ID
	cut := strings.LastIndexByte(id, '/') + 1
	var name [4]byte
	copy(name[:], id[cut:])
	return sorted{r, ds.number(directory{r.Lease.Namespace, id[:cut]}), binary.BigEndian.Uint32(name[:])}
}

// number returns the number of a directory, and gives it one if it has none. Once all numbers are used up, new directories get 0.
func (ds *directories) number(d directory) uint32 {
	if n, known := ds.numbers[d]; known || ds.last == math.MaxUint32 {
		return n
	}

	if ds.numbers == nil {
		ds.numbers = make(map[directory]uint32)
	}
	if len(ds.numbers) == MaxDirectories {
		clear(ds.numbers)
	}

	ds.last++
	ds.numbers[d] = ds.last
	return ds.last
}

// leaseTree has the leases in order of (namespace, ID). It contains their records, so a renewal, which is the most frequent change
// and changes neither, need not touch it.
type leaseTree struct {
	records     ordered.Tree[sorted]
	directories directories
	frozen      []*oldValues // one for each frozenLeases that may be in use
}

func (t *leaseTree) insert(r *Record) { t.records.Set(t.directories.abbreviate(r)) }
func (t *leaseTree) remove(r *Record) { t.records.Delete(t.directories.abbreviate(r)) }

// load inserts a record faster than insert does, if the records come in order.
func (t *leaseTree) load(r *Record) { t.records.Load(t.directories.abbreviate(r)) }

// recordAt returns a record that stands for the position (namespace, id) in searches of the tree.
func recordAt(namespace, id string) sorted {
	l := &lease.Lease{Source: &lease.Source{Namespace: namespace}, ID: id}
	return sorted{Record: &Record{Entry: dueindex.Entry{Lease: l}}}
}

// Ascend calls fn with the leases of all namespaces from (namespace, id) on, while it returns true.
func (t *Table) Ascend(namespace, id string, fn func(*lease.Lease) bool) {
	t.tree.records.Ascend(recordAt(namespace, id), func(r sorted) bool { return fn(r.Lease) })
}

// Within calls fn with the leases of a namespace whose IDs begin with prefix, from the ID from on, while it returns true.
func (t *Table) Within(namespace, prefix, from string, fn func(*lease.Lease) bool) {
	t.Scan(namespace, prefix, max(prefix, from), false, func(r *Record) bool { return fn(r.Lease) })
}

// Scan calls fn with the records of a namespace whose IDs begin with prefix, from an ID on or back from it, while it returns true.
func (t *Table) Scan(namespace, prefix, from string, back bool, fn func(*Record) bool) {
	ahead := readAhead{visit: func(r *Record) bool {
		return r.Lease.Namespace == namespace && strings.HasPrefix(r.Lease.ID, prefix) && fn(r)
	}}

	if back {
		t.tree.records.Descend(recordAt(namespace, from), ahead.add)
	} else {
		t.tree.records.Ascend(recordAt(namespace, from), ahead.add)
	}
	ahead.flush()
}

// Span is a range of ranks in the order of (namespace, ID). It includes From, but not To.
type Span struct{ From, To int }

// Below returns the ranks of a namespace's leases whose IDs begin with prefix, which is empty or ends with a slash.
func (t *Table) Below(namespace, prefix string) Span {
	// The range ends at the first key after it: the namespace followed by a NUL, or the prefix with '0', which follows '/' in ASCII.
	if prefix == "" {
		return Span{t.rank(namespace, ""), t.rank(namespace+"\x00", "")}
	}
	return Span{t.rank(namespace, prefix), t.rank(namespace, prefix[:len(prefix)-1]+"0")}
}

// CountPrefix returns the number of a namespace's leases at and below a path, which has no slash at its end. It needs no scan.
func (t *Table) CountPrefix(namespace, prefix string) (n int) {
	// The path may also be exactly the ID of a lease.
	if r := t.Get(prefix); r != nil && r.Lease.Namespace == namespace {
		n = 1
	}

	if prefix != "" {
		prefix += "/"
	}
	at := t.Below(namespace, prefix)
	return n + at.To - at.From
}

// rank returns how many leases are before (namespace, id) in the tree.
func (t *Table) rank(namespace, id string) int {
	return sort.Search(t.tree.records.Len(), func(i int) bool {
		l := t.Nth(i)
		if l.Namespace != namespace {
			return l.Namespace > namespace
		}
		return l.ID >= id
	})
}

// Nth returns the lease with the rank n: the one that has n leases before it in the order of (namespace, ID).
func (t *Table) Nth(n int) *lease.Lease {
	r, _ := t.tree.records.GetAt(n)
	return r.Lease
}

// HasTargets reports whether any lease has a credential at a target. It may have to look at all leases.
func (t *Table) HasTargets() (found bool) {
	t.Ascend("", "", func(l *lease.Lease) bool {
		found = l.Kind == lease.Target
		return !found
	})
	return found
}
