package dueindex

import (
	"slices"
	"time"

	"github.com/leasehold/leasehold/fsm/ordered"
	"github.com/leasehold/leasehold/internal/lease"
)

// Index holds leases by the time when they are due. New returns an empty one.
type Index struct {
	buckets map[int64]*Entry        // the first entry of each bucket's list, by the second in which its leases end
	seconds ordered.Set[int64]      // the keys of buckets, in order
	sets    [Forced + 1]setsByMount // by Place
	horizon int64                   // leases that end up to this second are put directly into the sets of ends
}

// item is an entry in a set, with its lease's due time.
type item struct {
	key lease.Time
	*Entry
}

// Entry is a lease with its position in the index. While it is in the index, only Replace may change Lease.
type Entry struct {
	Lease      *lease.Lease
	prev, next *Entry // the neighbours in its bucket; nil while it is in a set
}

// Neighbours counts the entries beside e in its bucket. It is called for its side effect: reading them brings them into the processor's
// cache.
func (e *Entry) Neighbours() (n int) {
	if e.prev != nil && e.prev.next == e {
		n++
	}
	if e.next != nil && e.next.prev == e {
		n++
	}
	return n
}

// Place is a kind of sorted set.
type Place uint8

const (
	Ends          Place = iota // stored as pending or active, and near or past their end
	FirstAttempts              // being revoked, and no attempt has failed yet
	Retries                    // being revoked, and an attempt has failed
	CleanUps                   // left by an issuance that did not finish, whether or not an attempt has failed
	Forced                     // being revoked by force, whatever the cause and the attempts so far
)

// drainAhead is how many seconds before its time a bucket is moved to the sets of ends, so that a second in which very many
// leases end is sorted before it begins.
const drainAhead = 1

// New returns the empty index.
func New() Index {
	x := Index{buckets: make(map[int64]*Entry), seconds: ordered.NewSet[int64]()}
	for place := Ends; place <= Forced; place++ {
		x.sets[place] = make(setsByMount)
	}
	return x
}

// less orders the items of a set by due time and ID.
func less(a, b item) bool {
	if a.key != b.key {
		return a.key < b.key
	}
	return a.Lease.ID < b.Lease.ID
}

// PlaceOf returns the kind of set to which a lease's status assigns it.
func PlaceOf(l *lease.Lease) Place {
	switch e := l.Ending; {
	case e == nil:
		return Ends
	case e.Force:
		return Forced
	case e.Cause.Unfinished():
		return CleanUps
	case e.Attempts > 0:
		return Retries
	}
	return FirstAttempts
}

// keyOf returns the key of a lease's set within its Place. Ending a lease calls no target, so the sets of Ends are by mount only.
func keyOf(l *lease.Lease) lease.Endpoint {
	if l.Ending == nil {
		return lease.Endpoint{MountID: l.MountID}
	}
	return l.Endpoint()
}

// Add puts e into the bucket or set for its lease's due time. A lease that is never due is not stored.
func (x *Index) Add(e *Entry) {
	due := e.Lease.Due()
	if due == 0 {
		return
	}

	// Only an end that is not near yet goes into a bucket.
	place := PlaceOf(e.Lease)
	second := due.Second()
	if place != Ends || second <= x.horizon {
		x.sets[place].add(keyOf(e.Lease), item{due, e})
		return
	}

	// The entry becomes the head of its bucket's list.
	head := x.buckets[second]
	if head == nil {
		x.seconds.Insert(second)
	} else {
		head.prev = e
		e.next = head
	}
	x.buckets[second] = e
}

// Replace gives e a new value of its lease, and moves it if necessary.
func (x *Index) Replace(e *Entry, l *lease.Lease) {
	if x.keepsPosition(e, l) {
		e.Lease = l
		return
	}

	x.Remove(e)
	e.Lease = l
	x.Add(e)
}

// keepsPosition reports whether e is still in the right position when its lease becomes l.
func (x *Index) keepsPosition(e *Entry, l *lease.Lease) bool {
	if PlaceOf(e.Lease) != PlaceOf(l) {
		return false
	}

	oldDue := e.Lease.Due()
	newDue := l.Due()
	if oldDue == newDue {
		return true
	}

	// A bucket has no order, so there the time may change within its second.
	sameSecond := newDue != 0 && oldDue.Second() == newDue.Second()
	return sameSecond && x.inBucket(e)
}

// Remove takes an entry that was added out of the index.
func (x *Index) Remove(e *Entry) {
	due := e.Lease.Due()
	if due == 0 {
		return
	}

	if x.inBucket(e) {
		x.unlink(e)
	} else {
		x.sets[PlaceOf(e.Lease)].remove(keyOf(e.Lease), item{due, e})
	}
}

// inBucket reports whether e is in a bucket: behind another entry, or as its head.
func (x *Index) inBucket(e *Entry) bool {
	return e.prev != nil || x.buckets[e.Lease.Due().Second()] == e
}

// position returns the item of a lease that is due at key and has an ID, for comparisons.
func position(key lease.Time, id string) item { return item{key, &Entry{Lease: &lease.Lease{ID: id}}} }

// unlink takes e out of its bucket, and deletes the bucket if that leaves it empty.
func (x *Index) unlink(e *Entry) {
	second := e.Lease.Due().Second()
	switch {
	case e.prev != nil:
		e.prev.next = e.next
	case e.next != nil:
		x.buckets[second] = e.next
	default:
		delete(x.buckets, second)
		x.seconds.Delete(second)
	}

	if e.next != nil {
		e.next.prev = e.prev
	}
	e.prev = nil
	e.next = nil
}

// Begin tells an empty index the current log time, so that Add puts leases that end by then, or just after, directly into the sets.
func (x *Index) Begin(now lease.Time) { x.horizon = now.Second() + drainAhead }

// Drain moves up to limit entries from buckets to the sets of ends. It takes the buckets up to drainAhead seconds after now.
func (x *Index) Drain(now lease.Time, limit int) {
	lastSecond := now.Second() + drainAhead
	for limit > 0 {
		second, ok := x.seconds.Min()
		if !ok || second > lastSecond {
			x.horizon = max(x.horizon, lastSecond)
			return
		}

		// The horizon moves first, so that Add puts the entries into their sets and not back into this bucket.
		x.horizon = max(x.horizon, second)
		for e := x.buckets[second]; e != nil && limit > 0; e = x.buckets[second] {
			x.unlink(e)
			x.Add(e)
			limit--
		}
	}
}

// Undrained reports whether Drain would have anything to move at now.
func (x *Index) Undrained(now lease.Time) bool {
	second, ok := x.seconds.Min()
	return ok && second <= now.Second()+drainAhead
}

// Next returns a lower bound of the next due time, 0 if nothing will ever be due. thawed returns when an attempt that is due at
// due may be made, 0 for never.
func (x *Index) Next(thawed func(mountID string, due lease.Time) lease.Time) lease.Time {
	var next lease.Time
	consider := func(at lease.Time) {
		if at != 0 && (next == 0 || at < next) {
			next = at
		}
	}

	// A bucket has no order, so the start of its second stands for all its leases.
	if second, ok := x.seconds.Min(); ok {
		consider(lease.Time(second * int64(time.Second)))
	}

	// No set is empty, so each has a first item.
	for _, s := range x.sets[Ends].all {
		first, _ := s.Min()
		consider(first.key)
	}
	for _, sets := range x.sets[FirstAttempts:] {
		for endpoint, s := range sets.all {
			first, _ := s.Min()
			consider(thawed(endpoint.MountID, first.key))
		}
	}
	return next
}

// Mounts returns the UUIDs of the mounts that have a lease that is due at now in a set of one of these places, sorted. It does not look at
// the buckets.
func (x *Index) Mounts(now lease.Time, places ...Place) []string {
	var ids []string
	for _, place := range places {
		for key, s := range x.sets[place].all {
			if e, ok := s.Min(); ok && e.key <= now {
				ids = append(ids, key.MountID)
			}
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// Endpoints returns the endpoints of a mount with leases that have a time for their next attempt, due or not, sorted.
func (x *Index) Endpoints(mountID string) []lease.Endpoint {
	var found []lease.Endpoint
	for _, sets := range x.sets[FirstAttempts:] {
		for _, s := range sets[mountID] {
			found = append(found, lease.Endpoint{MountID: mountID, Connection: s.connection})
		}
	}
	slices.SortFunc(found, lease.Endpoint.Compare)
	return slices.Compact(found)
}

// Scan calls fn with the leases of one set that are due at now, in order. It stops, and returns false, when fn does.
func (x *Index) Scan(place Place, key lease.Endpoint, now lease.Time, fn func(*lease.Lease) bool) bool {
	s := x.sets[place].get(key)
	if s == nil {
		return true
	}

	more := true
	s.Scan(func(e item) bool {
		if e.key > now {
			return false
		}
		more = fn(e.Lease)
		return more
	})
	return more
}

// Ascend calls fn with the leases of one set in order, due or not, while it returns true. It begins behind the position (from, after), at
// which no lease need exist.
func (x *Index) Ascend(place Place, key lease.Endpoint, from lease.Time, after string, fn func(*lease.Lease) bool) {
	s := x.sets[place].get(key)
	if s == nil {
		return
	}

	s.Ascend(position(from, after), func(e item) bool {
		// The tree's walk includes an item at the position itself, which has to be skipped.
		if e.key == from && e.Lease.ID == after {
			return true
		}
		return fn(e.Lease)
	})
}

// Descend calls fn with the leases of one set that are due at now, in reverse order.
func (x *Index) Descend(place Place, key lease.Endpoint, now lease.Time, fn func(*lease.Lease) bool) {
	s := x.sets[place].get(key)
	if s == nil {
		return
	}

	// The empty ID sorts first, so this position lies just behind all that is due.
	s.Descend(position(now+1, ""), func(e item) bool {
		if e.key > now {
			return true
		}
		return fn(e.Lease)
	})
}
