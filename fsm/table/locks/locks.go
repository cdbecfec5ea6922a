// Package locks is the table of names that only so many leases may hold at a time, and of the requests that wait for them. A lock is
// stored by its path and not by its mount, because a slot can stay blocked after the mount is gone.
package locks

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"github.com/leasehold/leasehold/fsm/ordered"
	"github.com/leasehold/leasehold/fsm/table"
	"github.com/leasehold/leasehold/internal/lease"
)

// expiryGrace is how long after its end a slot waits for the removal of its lease. The removal normally frees it sooner, so that the end of
// one holder is recorded before the grant to the next. The limit is needed because expired leases stay stored during a restore hold.
const expiryGrace = time.Second

// Lock is a name with its slots. It is stored while it has slots, or waiters in its queue.
type Lock struct {
	Name    string     // the namespace's path and the path in it, joined by table.Key
	Limit   int        // the maximum number of holders
	Changed uint64     // the sequence number of the last command that changed who holds it
	Slots   []Slot     // sorted by number and fencing token
	RetryAt lease.Time // when the delay ends that keeps its first waiter from a grant; 0 if there is none
}

// Slot is a slot of a lock that is held or blocked.
type Slot struct {
	Number       int // from 0
	FencingToken uint64
	LeaseID      string        // the lease that holds or held it; "" in the copy that a moved mount took to its new path
	Owner        string        // hash of the token that can release it
	Until        lease.Time    // the highest end that its lease ever had
	Blocked      bool          // its lease is gone, but the holder may not know
	Waited       time.Duration // the time from the last call of its waiter to the grant
	Ticket       uint64        // the ticket that its waiter had
	Repeated     bool          // a second call has been given its lease
}

// due returns when the slot becomes free by time alone.
func (p *Slot) due() lease.Time {
	if p.Blocked {
		return p.Until
	}
	return p.Until.Add(expiryGrace)
}

// due returns the first time at which a slot of the lock becomes free or RetryAt is reached, 0 if there is none.
func (l *Lock) due() lease.Time {
	first := l.RetryAt
	for i := range l.Slots {
		if at := l.Slots[i].due(); first == 0 || at < first {
			first = at
		}
	}
	return first
}

// Without returns a copy of l without the slots for which drop is true.
func (l Lock) Without(drop func(Slot) bool) Lock {
	l.Slots = slices.DeleteFunc(slices.Clone(l.Slots), drop)
	return l
}

// WithoutDue returns a copy of l without the slots whose time is over at now.
func (l Lock) WithoutDue(now lease.Time) Lock {
	return l.Without(func(p Slot) bool { return p.due() <= now })
}

// With returns a copy of l that has the slot p. It replaces a slot with the same number and fencing token.
func (l Lock) With(p Slot) Lock {
	at, found := slices.BinarySearchFunc(l.Slots, p, func(a, b Slot) int {
		return cmp.Or(cmp.Compare(a.Number, b.Number), cmp.Compare(a.FencingToken, b.FencingToken))
	})

	rest := l.Slots[at:]
	if found {
		rest = rest[1:]
	}
	l.Slots = slices.Concat(l.Slots[:at], []Slot{p}, rest)
	return l
}

// FreeSlot returns the lowest number of a free slot.
func (l Lock) FreeSlot() (number int) {
	// The slots are sorted by number, so one pass finds the first gap.
	for _, p := range l.Slots {
		if p.Number == number {
			number++
		}
	}
	return number
}

// deadline is an item of an index by time.
type deadline struct {
	at  lease.Time
	key string // the name of a lock, or the ID of a waiter
}

func newDeadlines() ordered.Tree[deadline] {
	return ordered.NewTree(func(a, b deadline) bool { return a.at < b.at || (a.at == b.at && a.key < b.key) })
}

// Table holds the locks and their waiters.
type Table struct {
	sealed *table.SealedCounts // counts the sealed values of the waiters
	usage  *table.Usage        // counts their bytes
	common Common
	delays ordered.Map[string, lease.Time] // the times that Delay has recorded, by name or prefix

	byName        ordered.Map[string, Lock]
	byLease       map[string]string      // the name of a lock by the lease IDs of its slots
	due           ordered.Tree[deadline] // the locks by Lock.due
	held, blocked int                    // the numbers of held and of blocked slots

	waiters    ordered.Map[string, *Waiter] // by ID
	byKey      map[string]*Waiter           // by Waiter.Key, if they have one
	queues     ordered.Tree[*Waiter]        // those that are not away, by (Name, Ticket)
	queued     map[string]int               // the length of each lock's queue, by name
	waitersDue ordered.Tree[deadline]       // all waiters by Until

	touched []string // the names of locks whose waiters may be served now; empty between commands
}

// New returns an empty table that counts the sealed values of its waiters in sealed, and their bytes in usage.
func New(sealed *table.SealedCounts, usage *table.Usage) Table {
	return Table{
		sealed: sealed, byName: ordered.NewMap[string, Lock](), byLease: make(map[string]string), due: newDeadlines(),
		waiters: ordered.NewMap[string, *Waiter](), byKey: make(map[string]*Waiter), queued: make(map[string]int),
		queues:     ordered.NewTree(func(a, b *Waiter) bool { return a.Name < b.Name || (a.Name == b.Name && a.Ticket < b.Ticket) }),
		waitersDue: newDeadlines(), delays: ordered.NewMap[string, lease.Time](), usage: usage,
	}
}

// Get returns a lock. One that is not in use has only its name.
func (t *Table) Get(name string) Lock {
	l, _ := t.byName.Get(name)
	l.Name = name
	return l
}

// SlotOf returns the slot of a lease and its lock, and whether there is one. A blocked slot is found although its lease is gone.
func (t *Table) SlotOf(leaseID string) (Lock, Slot, bool) {
	name, ok := t.byLease[leaseID]
	if !ok {
		return Lock{}, Slot{}, false
	}
	l := t.Get(name)
	return l, l.Slots[slices.IndexFunc(l.Slots, func(p Slot) bool { return p.LeaseID == leaseID })], true
}

// Put stores a lock, or removes it if it has no slots and nobody in its queue.
func (t *Table) Put(l Lock) {
	if len(l.Slots) > 0 || t.queued[l.Name] > 0 {
		t.store(l)
	} else if old, was := t.byName.Delete(l.Name); was {
		t.index(old, Lock{Name: l.Name})
	}
}

// store stores a lock, even one that is not in use.
func (t *Table) store(l Lock) {
	old, _ := t.byName.Set(l.Name, l)
	t.index(old, l)
}

// index updates the indexes when a lock changes from old to next.
func (t *Table) index(old, next Lock) {
	if from, to := old.due(), next.due(); from != to {
		t.due.Delete(deadline{from, next.Name})
		if to != 0 {
			t.due.Set(deadline{to, next.Name})
		}
	}

	// A change usually concerns one slot, so the slots that both lists begin or end with are skipped.
	gone, added := old.Slots, next.Slots
	same := func(a, b *Slot) bool {
		return a.FencingToken == b.FencingToken && a.Blocked == b.Blocked && a.LeaseID == b.LeaseID
	}
	for len(gone) > 0 && len(added) > 0 && same(&gone[0], &added[0]) {
		gone, added = gone[1:], added[1:]
	}
	for len(gone) > 0 && len(added) > 0 && same(&gone[len(gone)-1], &added[len(added)-1]) {
		gone, added = gone[:len(gone)-1], added[:len(added)-1]
	}

	for _, p := range gone {
		delete(t.byLease, p.LeaseID)
		t.count(p, -1)
	}
	for _, p := range added {
		if p.LeaseID != "" {
			t.byLease[p.LeaseID] = next.Name
		}
		t.count(p, 1)
	}
}

// count adds delta to the number of held or of blocked slots, whichever p is.
func (t *Table) count(p Slot, delta int) {
	if p.Blocked {
		t.blocked += delta
	} else {
		t.held += delta
	}
}

// Counts returns the numbers of slots that are held and blocked, and of waiters that are not away.
func (t *Table) Counts() (held, blocked, waiting int) { return t.held, t.blocked, t.queues.Len() }

// From returns the locks from a name on, in order. The table must not change meanwhile.
func (t *Table) From(name string) iter.Seq[Lock] {
	return func(yield func(Lock) bool) {
		t.byName.Ascend(name, func(_ string, l Lock) bool { return yield(l) })
	}
}

// Touch notes that a lock may have room for a waiter, or may not be in use any more.
func (t *Table) Touch(name string) { t.touched = append(t.touched, name) }

// NextTouched returns the oldest name that was passed to Touch, and removes it from the list.
func (t *Table) NextTouched() (name string, ok bool) {
	if len(t.touched) == 0 {
		return "", false
	}
	name, t.touched = t.touched[0], t.touched[1:]
	return name, true
}

// DueLock returns the name of a lock that has a slot whose time is over at now, or whose RetryAt has come.
func (t *Table) DueLock(now lease.Time) (name string, ok bool) {
	first, ok := t.due.Min()
	return first.key, ok && first.at <= now
}

// NextDue returns the first time at which DueLock or DueWaiter has a result, 0 if there is none.
func (t *Table) NextDue() lease.Time {
	lock, _ := t.due.Min()
	waiter, ok := t.waitersDue.Min()
	if ok && (lock.at == 0 || waiter.at < lock.at) {
		return waiter.at
	}
	return lock.at
}
