package locks

import (
	"cmp"
	"iter"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/table"
	"github.com/leasehold/leasehold/internal/lease"
)

// Waiter is a request for a slot, or for a lease of a role with max_holders, which has no slots. It gets its lease only in its turn.
type Waiter struct {
	Name    string     // the name of the lock
	Ticket  uint64     // the sequence number of the command with which it first arrived; the lowest is served first
	Arrived lease.Time // when its last call arrived; may be 0 while it is away
	Until   lease.Time // the end of its wait, or of the time for which it may be away
	Away    bool       // no call waits for it: it is not in the queue, but a call that comes back for it gets its ticket
	Request *command.Acquire
	// Unattended means that its call is on the way to a new leader. Meanwhile it gets no slot, and neither do the waiters behind it.
	Unattended bool
	// FirstSeen is the arrival of the first of its earlier calls, 0 if this node knows of none. Snapshots do not have it, so nodes can
	// differ: it is only for display, and no decision may depend on it.
	FirstSeen lease.Time
}

// WaitingSince returns when the waiter joined the queue, for display: see FirstSeen.
func (w *Waiter) WaitingSince() lease.Time { return cmp.Or(w.FirstSeen, w.Arrived) }

// ID returns the ID of the lease that the waiter is to get.
func (w *Waiter) ID() string { return w.Request.GetGrant().GetId() }

// Key returns the hash that stands for the waiter's Idempotency-Key, "" if it has none.
func (w *Waiter) Key() string { return string(w.Request.GetGrant().GetIdempotency().GetKey()) }

// waiterBytes is the memory of a waiter with its request and its indexes, without what its caller has chosen.
const waiterBytes = 1024

// WaiterSize estimates the memory of the waiter with a request.
func WaiterSize(m *command.Acquire) int {
	g := m.GetGrant()
	return waiterBytes + len(g.GetId()) + len(g.GetData()) + len(m.GetInternal()) + table.MapBytes(g.GetLabels())
}

// Waiter returns a waiter by its ID, or nil.
func (t *Table) Waiter(id string) *Waiter {
	w, _ := t.waiters.Get(id)
	return w
}

// WaiterWithKey returns the waiter whose Key is key, or nil.
func (t *Table) WaiterWithKey(key []byte) *Waiter { return t.byKey[string(key)] }

// Waiters returns all waiters, by ID.
func (t *Table) Waiters() []*Waiter { return t.waiters.Values() }

// WaiterCount returns the number of all waiters, those that are away included.
func (t *Table) WaiterCount() int { return t.waiters.Len() }

// Queued returns the length of a lock's queue.
func (t *Table) Queued(name string) int { return t.queued[name] }

// Queue returns the waiters of a lock that are not away, in the order of their tickets. The table must not change meanwhile.
func (t *Table) Queue(name string) iter.Seq[*Waiter] {
	return func(yield func(*Waiter) bool) {
		t.queues.Ascend(&Waiter{Name: name}, func(w *Waiter) bool { return w.Name == name && yield(w) })
	}
}

// First returns the head of a lock's queue, or nil.
func (t *Table) First(name string) *Waiter {
	if t.queued[name] > 0 {
		for w := range t.Queue(name) {
			return w
		}
	}
	return nil
}

// DueWaiter returns a waiter whose time is over at now, or nil.
func (t *Table) DueWaiter(now lease.Time) *Waiter {
	if first, ok := t.waitersDue.Min(); ok && first.at <= now {
		return t.Waiter(first.key)
	}
	return nil
}

// AddWaiter stores a waiter whose ID, key and ticket no other has.
func (t *Table) AddWaiter(w *Waiter) {
	t.waiters.Set(w.ID(), w)
	t.waitersDue.Set(deadline{w.Until, w.ID()})
	t.countSealed(w, 1)
	t.usage.Add(w.Request.GetGrant().GetNamespace(), table.OfLeases, WaiterSize(w.Request))

	if key := w.Key(); key != "" {
		t.byKey[key] = w
	}
	if !w.Away {
		t.queues.Set(w)
		table.Count(t.queued, w.Name, 1)
	}
}

// RemoveWaiter removes a stored waiter.
func (t *Table) RemoveWaiter(w *Waiter) {
	t.waiters.Delete(w.ID())
	t.waitersDue.Delete(deadline{w.Until, w.ID()})
	t.countSealed(w, -1)
	t.usage.Add(w.Request.GetGrant().GetNamespace(), table.OfLeases, -WaiterSize(w.Request))

	delete(t.byKey, w.Key())
	if !w.Away {
		t.queues.Delete(w)
		table.Count(t.queued, w.Name, -1)
	}
}

// ChangeWaiter replaces a stored waiter by a changed copy.
func (t *Table) ChangeWaiter(w *Waiter, change func(*Waiter)) {
	next := *w
	change(&next)
	t.RemoveWaiter(w)
	t.AddWaiter(&next)
}
