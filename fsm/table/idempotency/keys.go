// Package idempotency is the table of Idempotency-Keys, and of the callers that are creating credentials. A key belongs to the lease that
// its first call created. If that lease never became active, the key is free again when the lease is gone.
package idempotency

import (
	"time"

	"github.com/leasehold/leasehold/fsm/command"
	"github.com/leasehold/leasehold/fsm/ordered"
	"github.com/leasehold/leasehold/fsm/table"
	"github.com/leasehold/leasehold/internal/lease"
)

// idempotencyKept is how long a key is kept at most.
const idempotencyKept = 24 * time.Hour

// Limits of the two kinds of idempotency keys. Keys that are kept for a day were chosen by the client, and new ones are refused when
// there are too many. Short-lived keys are made by client libraries for their own retries, and those that end first are dropped
// to make room.
var (
	IdempotencyMax         = 100_000 // the most keys of each kind
	IdempotencyForgetLimit = 8       // the most keys of each kind that Forget removes; it follows every command
)

// idempotent is the record of an idempotency key.
type idempotent struct {
	key        string     // the hash of the client's key and its scope
	body       string     // the hash of the first request, which a repeat must match
	leaseID    string     // the lease that the first call created
	expires    lease.Time // when the key is free again
	attempt    uint32     // the number of the latest attempt; 0 if the client does not number them
	shortLived bool       // the client chose how long the key is kept; it may be dropped early to make room for newer keys
}

// Table holds the keys and the creators.
type Table struct {
	byKey              ordered.Map[string, *idempotent]
	chosen, shortLived ordered.Tree[*idempotent]    // the keys of each kind by (expires, key)
	creators           ordered.Map[string, creator] // by lease ID
}

// New returns an empty table.
func New() Table {
	less := func(a, b *idempotent) bool { return a.expires < b.expires || (a.expires == b.expires && a.key < b.key) }
	return Table{byKey: ordered.NewMap[string, *idempotent](), chosen: ordered.NewTree(less), shortLived: ordered.NewTree(less),
		creators: ordered.NewMap[string, creator]()}
}

// Attempt records a call with a key, and returns the ID of the lease that the first call created; "" if the key is new or missing.
func (t *Table) Attempt(k *command.Idempotency, now lease.Time) (leaseID string, err *lease.Error) {
	if len(k.GetKey()) == 0 {
		return "", nil
	}

	// A new key that is short-lived always gets room, at the cost of another one.
	first, known := t.byKey.Get(string(k.Key))
	shortLived := k.Ttl > 0
	if !known && !shortLived && t.chosen.Len() >= IdempotencyMax {
		refusal := lease.Errorf(lease.Limited, "too many Idempotency-Keys are remembered: repeat without one, or later")
		refusal.Hint = "send the header Idempotency-Key-TTL: 1h too: a key that is kept for less than a day is never refused"
		return "", refusal
	}
	if !known || first.expires <= now {
		return "", nil
	}

	if first.body != string(k.Body) {
		return "", lease.ErrKeyReused
	}

	// An earlier attempt that arrives late was given up by its client. It is refused, since it would only take away what the later one
	// was given.
	if t.Superseded(k, now) {
		return "", lease.ErrSuperseded
	}

	// Stored records are shared with snapshots, so the number of the attempt is changed in a copy.
	if k.Attempt > first.attempt {
		next := *first
		next.attempt = k.Attempt
		t.put(&next)
	}
	return first.leaseID, nil
}

// Superseded reports whether a later attempt with a key was recorded.
func (t *Table) Superseded(k *command.Idempotency, now lease.Time) bool {
	first, ok := t.byKey.Get(string(k.GetKey()))
	return ok && first.expires > now && k.Attempt != 0 && k.Attempt < first.attempt
}

// Remembers reports whether a key belongs to a lease at now.
func (t *Table) Remembers(k *command.Idempotency, now lease.Time) bool {
	first, ok := t.byKey.Get(string(k.GetKey()))
	return ok && first.expires > now
}

// Remember records that a key belongs to a new lease. It does nothing if k has no key.
func (t *Table) Remember(k *command.Idempotency, leaseID string, now lease.Time) {
	if len(k.GetKey()) == 0 {
		return
	}

	// The key may have expired without being forgotten yet.
	if old, ok := t.byKey.Get(string(k.Key)); ok {
		t.drop(old)
	}

	i := &idempotent{key: string(k.Key), body: string(k.Body), leaseID: leaseID, expires: now.Add(idempotencyKept), attempt: k.Attempt}
	if k.Ttl > 0 {
		i.shortLived = true
		i.expires = now.Add(min(time.Duration(k.Ttl), idempotencyKept))

		// If there are too many short-lived keys, the one that expires first makes room.
		if oldest, ok := t.shortLived.Min(); ok && t.shortLived.Len() >= IdempotencyMax {
			t.drop(oldest)
		}
	}
	t.put(i)
}

// Release frees a key if it belongs to the lease with this ID, and reports whether it did.
func (t *Table) Release(k *command.Idempotency, leaseID string) bool {
	first, ok := t.byKey.Get(string(k.GetKey()))
	if !ok || first.leaseID != leaseID {
		return false
	}

	t.drop(first)
	return true
}

// Forget removes some of the keys that have expired.
func (t *Table) Forget(now lease.Time) {
	for _, kind := range [...]ordered.Tree[*idempotent]{t.chosen, t.shortLived} {
		for range IdempotencyForgetLimit {
			oldest, ok := kind.Min()
			if !ok || oldest.expires > now {
				break
			}
			t.drop(oldest)
		}
	}
}

// kindOf returns the index by expiry to which a key belongs.
func (t *Table) kindOf(i *idempotent) ordered.Tree[*idempotent] {
	if i.shortLived {
		return t.shortLived
	}
	return t.chosen
}

func (t *Table) put(i *idempotent) {
	t.byKey.Set(i.key, i)
	t.kindOf(i).Set(i)
}

func (t *Table) drop(i *idempotent) {
	t.byKey.Delete(i.key)
	t.kindOf(i).Delete(i)
}

// Freeze freezes the keys.
func (t *Table) Freeze() table.Frozen {
	return table.Freeze(t.byKey, func(_ string, i *idempotent) *command.IdempotencyRecord {
		return &command.IdempotencyRecord{Key: []byte(i.key), Body: []byte(i.body), LeaseId: i.leaseID, Expires: int64(i.expires),
			Attempt: i.attempt, ShortLived: i.shortLived}
	})
}

// Load stores a key from a snapshot.
func (t *Table) Load(m *command.IdempotencyRecord) {
	t.put(&idempotent{key: string(m.Key), body: string(m.Body), leaseID: m.LeaseId, expires: lease.Time(m.Expires),
		attempt: m.Attempt, shortLived: m.ShortLived})
}
