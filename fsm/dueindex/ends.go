package dueindex

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/internal/lease"
)

// trimFactor limits the memory for one bucket: once it has yielded this many times the wanted number of leases, they are sorted and
// trimmed.
const trimFactor = 4

// EndsAfter returns up to limit leases that are stored as pending or active, in the order of (ExpireTime, ID). It begins behind the
// position (at, id), at which no lease need exist. Leases that never end are not in the index.
func (x *Index) EndsAfter(at lease.Time, id string, limit int) []*lease.Lease {
	return x.ends(at, id, math.MaxInt64, limit, false)
}

// EndsUntil is like EndsAfter, but leaves out the leases that end after until. It reads no bucket of a later second.
func (x *Index) EndsUntil(at lease.Time, id string, until lease.Time, limit int) []*lease.Lease {
	found := x.ends(at, id, until, limit, false)

	// The sets and the last bucket may have contributed leases beyond until.
	for i, l := range found {
		if l.ExpireTime > until {
			return found[:i]
		}
	}
	return found
}

// EndsBefore returns up to limit leases that are stored as pending or active and lie before the position (at, id), the latest first.
func (x *Index) EndsBefore(at lease.Time, id string, limit int) []*lease.Lease {
	return x.ends(at, id, 0, limit, true)
}

// ends returns up to limit leases beyond the position (at, id). In ascending order it reads no bucket after until.
func (x *Index) ends(at lease.Time, id string, until lease.Time, limit int, descending bool) []*lease.Lease {
	if limit <= 0 {
		return nil
	}

	order := func(a, b *lease.Lease) int {
		// The IDs are elsewhere in memory, so they are read only if they decide.
		n := cmp.Compare(a.ExpireTime, b.ExpireTime)
		if n == 0 {
			n = strings.Compare(a.ID, b.ID)
		}
		if descending {
			return -n
		}
		return n
	}

	// The first leases may be in the set of any mount or in the buckets, so each of those contributes its own first ones.
	from := &lease.Lease{ExpireTime: at, ID: id}
	found := x.endsInSets(from, limit, descending, order)

	inBuckets := 0
	visit := func(second int64) bool {
		if !descending && second > until.Second() {
			return false
		}

		// A bucket holds its leases in no order, so all of them are compared. Whenever too many have gathered, only the first limit
		// are kept, and none that comes after the last of those can matter any more.
		begin := len(found)
		var last *lease.Lease
		for e := x.buckets[second]; e != nil; e = e.next {
			if order(e.Lease, from) <= 0 || (last != nil && order(e.Lease, last) > 0) {
				continue
			}

			found = append(found, e.Lease)
			if len(found)-begin >= trimFactor*limit {
				slices.SortFunc(found[begin:], order)
				found = found[:begin+limit]
				last = found[len(found)-1]
			}
		}

		// The buckets are visited in order, so once they have yielded enough leases, the remaining ones cannot matter.
		inBuckets += len(found) - begin
		return inBuckets < limit
	}
	if descending {
		x.seconds.Descend(at.Second(), visit)
	} else {
		x.seconds.Ascend(at.Second(), visit)
	}

	slices.SortFunc(found, order)
	return found[:min(limit, len(found))]
}

// endsInSets returns up to limit leases beyond from out of each mount's set of ends. The result as a whole is not sorted.
func (x *Index) endsInSets(from *lease.Lease, limit int, descending bool, order func(a, b *lease.Lease) int) []*lease.Lease {
	var found []*lease.Lease
	pivot := position(from.ExpireTime, from.ID)
	for _, s := range x.sets[Ends].all {
		taken := 0
		take := func(e item) bool {
			if order(e.Lease, from) > 0 {
				found = append(found, e.Lease)
				taken++
			}
			return taken < limit
		}
		if descending {
			s.Descend(pivot, take)
		} else {
			s.Ascend(pivot, take)
		}
	}
	return found
}

// EachAttempt calls fn with the leases that have a time for their next attempt, due or not, in no particular order, until it returns
// false.
func (x *Index) EachAttempt(fn func(*lease.Lease) bool) {
	more := true
	for _, sets := range x.sets[FirstAttempts:] {
		for _, s := range sets.all {
			s.Scan(func(e item) bool {
				more = more && fn(e.Lease)
				return more
			})
		}
	}
}

// EachEnded calls fn with the leases that are past their end at now and still stored as pending or active, in no particular order, until
// it returns false.
func (x *Index) EachEnded(now lease.Time, fn func(*lease.Lease) bool) {
	more := true
	for _, s := range x.sets[Ends].all {
		s.Scan(func(e item) bool {
			if e.key > now {
				return false
			}
			more = more && fn(e.Lease)
			return more
		})
	}

	// Buckets are drained only as the log advances, and in steps, so they may hold such leases too.
	x.seconds.Scan(func(second int64) bool {
		if second > now.Second() {
			return false
		}

		for e := x.buckets[second]; e != nil && more; e = e.next {
			if e.Lease.Expired(now) {
				more = fn(e.Lease)
			}
		}
		return more
	})
}
