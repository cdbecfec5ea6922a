// Package table has what the tables of the state have in common. Each package below it is one table.
//
// A table keeps its records and its indexes in step, and refuses what would break its own invariants. It imports neither fsm nor
// another table, and knows no feature level: log time and sequence numbers are arguments, and the rules that span tables are in fsm.
// It has no lock. Stored values are immutable, so they stay valid after a change and can be shared with snapshots.
//
// For each of its record types a table has a method that freezes the records, and one that loads them. Indexes are not frozen, but rebuilt
// when a snapshot is read.
package table

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/ordered"
)

// Frozen holds the records of one type as they were at one point in time.
type Frozen struct {
	// Records yields the records, and may be used while the table changes. A record is valid until the next one is read.
	Records iter.Seq[proto.Message]
	// Release frees what the records hold, after which they must not be read. It may be nil.
	Release func()
}

// Freeze freezes a map by copy-on-write. Its values are converted when they are read.
func Freeze[K cmp.Ordered, V any, M proto.Message](m ordered.Map[K, V], record func(K, V) M) Frozen {
	m = ordered.CopyMap(m)
	return Frozen{Records: func(yield func(proto.Message) bool) {
		m.Scan(func(key K, v V) bool { return yield(record(key, v)) })
	}}
}

// List returns a Frozen for records that are already converted.
func List(records ...proto.Message) Frozen { return Frozen{Records: slices.Values(records)} }

// Clone returns a deep copy of a message.
func Clone[M proto.Message](m M) M { return proto.CloneOf(m) }

// Key joins the ID of a namespace or mount and a name with a NUL, which IDs never contain.
func Key(id, name string) string { return id + "\x00" + name }

// Prefixed returns the part of a map whose keys begin with prefix. The map must not change meanwhile.
func Prefixed[V any](m ordered.Map[string, V], prefix string) iter.Seq2[string, V] {
	return func(yield func(string, V) bool) {
		m.Ascend(prefix, func(key string, v V) bool { return strings.HasPrefix(key, prefix) && yield(key, v) })
	}
}

// Pairs converts a map for a record. The pairs are sorted, so that equal states give equal bytes.
func Pairs(m map[string]string) (pairs []*command.Pair) {
	if len(m) == 0 {
		return nil
	}
	for _, k := range slices.Sorted(maps.Keys(m)) {
		pairs = append(pairs, &command.Pair{Key: k, Value: m[k]})
	}
	return pairs
}

// FromPairs undoes Pairs.
func FromPairs(pairs []*command.Pair) map[string]string {
	if len(pairs) == 0 {
		return nil
	}
	m := make(map[string]string, len(pairs))
	for _, p := range pairs {
		m[p.Key] = p.Value
	}
	return m
}

// KeepSorted adds id to a sorted list if present is true, and removes it otherwise. It may change the list in place, and returns the
// result.
func KeepSorted[T cmp.Ordered](ids []T, id T, present bool) []T {
	switch at, found := slices.BinarySearch(ids, id); {
	case found == present:
		return ids
	case present:
		return slices.Insert(ids, at, id)
	default:
		return slices.Delete(ids, at, at+1)
	}
}

// Count adds delta to the count of a key and returns the sum. A key whose count reaches zero is deleted.
func Count[K comparable](counts map[K]int, key K, delta int) int {
	n := counts[key] + delta
	counts[key] = n
	if n == 0 {
		delete(counts, key)
	}
	return n
}
