package dueindex

import (
	"slices"

	"github.com/leasehold/leasehold/fsm/ordered"
	"github.com/leasehold/leasehold/lease"
)

// Index is the ordered set of leases. New returns an empty one.
type Index struct {
	buckets map[int64]*Entry           // heads of intrusive lists, by second
	seconds ordered.Set[int64]         // the keys of buckets, in order
	sets    [Forced + 1]map[string]set // by Place and mount UUID
	horizon int64                      // leases that end up to this second are put directly into the sets of ends
}

type set = ordered.Tree[*Entry]

// Entry is a lease with its position in the index. Update must be called after every change of Lease.
type Entry struct {
	Lease *lease.Lease

	place      Place
	key        lease.Time
	prev, next *Entry // in a bucket
}

// Place is the part of the index that contains an entry.
type Place uint8

const (
	nowhere  Place = iota
	inBucket       // key is the second
	Ends           // past their end, but not ended yet; from here on key is the exact time
	Attempts       // being revoked, and not by force
	Forced         // being revoked by force
)

// drainAhead is how many seconds before its time a bucket is moved to the sets of ends, so that a second in which very many
// leases end is sorted before it begins.
const drainAhead = 1

// New returns the empty index.
func New() Index {
	x := Index{buckets: make(map[int64]*Entry), seconds: ordered.NewSet[int64]()}
	for place := Ends; place <= Forced; place++ {
		x.sets[place] = make(map[string]set)
	}
	return x
}

func less(a, b *Entry) bool {
	if a.key != b.key {
		return a.key < b.key
	}
	return a.Lease.ID < b.Lease.ID
}

// placeOf returns the set to which a lease's status assigns an entry.
func placeOf(l *lease.Lease) Place {
	switch e := l.Ending; {
	case e == nil:
		return Ends
	case e.Force:
		return Forced
	}
	return Attempts
}

// Update puts e where its lease's due time requires it.
func (x *Index) Update(e *Entry) {
	due, place := e.Lease.Due(), placeOf(e.Lease)
	switch {
	case e.place == place && e.key == due:
		return
	case e.place == inBucket && place == Ends && due != 0 && due.Second() == int64(e.key):
		return
	}
	x.Remove(e)
	x.put(e, due, place)
}

func (x *Index) put(e *Entry, due lease.Time, place Place) {
	second := due.Second()
	switch {
	case due == 0:
		return
	case place != Ends || second <= x.horizon:
		e.place, e.key = place, due
		s := x.sets[place][e.Lease.MountID]
		if s == nil {
			s = ordered.NewTree(less)
			x.sets[place][e.Lease.MountID] = s
		}
		s.Set(e)
		return
	}
	e.place, e.key = inBucket, lease.Time(second)
	head := x.buckets[second]
	if head == nil {
		x.seconds.Insert(second)
	} else {
		head.prev = e
		e.next = head
	}
	x.buckets[second] = e
}

// Remove takes e out of the index.
func (x *Index) Remove(e *Entry) {
	switch e.place {
	case nowhere:
	case inBucket:
		x.unlink(e)
	default:
		s := x.sets[e.place][e.Lease.MountID]
		s.Delete(e)
		if s.Len() == 0 {
			delete(x.sets[e.place], e.Lease.MountID)
		}
	}
	e.place, e.key = nowhere, 0
}

func (x *Index) unlink(e *Entry) {
	second := int64(e.key)
	if e.prev != nil {
		e.prev.next = e.next
	} else if e.next != nil {
		x.buckets[second] = e.next
	} else {
		delete(x.buckets, second)
		x.seconds.Delete(second)
	}
	if e.next != nil {
		e.next.prev = e.prev
	}
	e.prev, e.next = nil, nil
}

// Begin sets the time before the first entry is added: leases that end before it need no bucket.
func (x *Index) Begin(now lease.Time) { x.horizon = now.Second() + drainAhead }

// Drain moves up to limit entries out of buckets whose time has come at now.
func (x *Index) Drain(now lease.Time, limit int) {
	target := now.Second() + drainAhead
	for limit > 0 {
		second, ok := x.seconds.Min()
		if !ok || second > target {
			x.horizon = max(x.horizon, target)
			return
		}
		x.horizon = max(x.horizon, second)
		for e := x.buckets[second]; e != nil && limit > 0; e = x.buckets[second] {
			x.unlink(e)
			e.place, e.key = nowhere, 0
			x.put(e, e.Lease.Due(), placeOf(e.Lease))
			limit--
		}
	}
}

// Undrained reports whether a bucket that should be sorted at now is not.
func (x *Index) Undrained(now lease.Time) bool {
	second, ok := x.seconds.Min()
	return ok && second <= now.Second()+drainAhead
}

// Next returns a lower bound of the next due time, 0 if nothing will ever be due. thawed returns when an attempt that is due at
// due may be made, 0 for never.
func (x *Index) Next(thawed func(mountID string, due lease.Time) lease.Time) lease.Time {
	var first lease.Time
	sooner := func(at lease.Time) {
		if at != 0 && (first == 0 || at < first) {
			first = at
		}
	}
	if second, ok := x.seconds.Min(); ok {
		sooner(lease.Time(second * 1e9))
	}
	for _, s := range x.sets[Ends] {
		e, _ := s.Min() // the sets are never empty
		sooner(e.key)
	}
	for _, sets := range x.sets[Attempts:] {
		for id, s := range sets {
			e, _ := s.Min()
			sooner(thawed(id, e.key))
		}
	}
	return first
}

// Mounts returns the mounts with something due at now in one of these places, sorted.
func (x *Index) Mounts(now lease.Time, places ...Place) []string {
	var ids []string
	for _, place := range places {
		for id, s := range x.sets[place] {
			if e, ok := s.Min(); ok && e.key <= now {
				ids = append(ids, id)
			}
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// Scan calls fn with the leases of one place of a mount, in order, up to the first that is not due at now. It returns false if fn
// did.
func (x *Index) Scan(place Place, mountID string, now lease.Time, fn func(*lease.Lease) bool) bool {
	more := true
	if s := x.sets[place][mountID]; s != nil {
		s.Scan(func(e *Entry) bool {
			if e.key > now {
				return false
			}
			more = fn(e.Lease)
			return more
		})
	}
	return more
}

// Ascend calls fn with the leases of one place of a mount in order, due or not. It begins after the position of a lease that is
// due at from and has the ID after; that lease need not exist.
func (x *Index) Ascend(place Place, mountID string, from lease.Time, after string, fn func(*lease.Lease) bool) {
	if s := x.sets[place][mountID]; s != nil {
		s.Ascend(&Entry{key: from, Lease: &lease.Lease{ID: after}}, func(e *Entry) bool {
			return e.key == from && e.Lease.ID == after || fn(e.Lease)
		})
	}
}

// Descend calls fn with the leases of one place of a mount that are due at now, in reverse order.
func (x *Index) Descend(place Place, mountID string, now lease.Time, fn func(*lease.Lease) bool) {
	if s := x.sets[place][mountID]; s != nil {
		s.Descend(&Entry{key: now + 1, Lease: &lease.Lease{}}, func(e *Entry) bool { return e.key > now || fn(e.Lease) })
	}
}
