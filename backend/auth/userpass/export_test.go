package userpass

import (
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/internal/lease"
)

// NewCheap makes the auth method with another cost than the product's, so that tests can make many real comparisons.
func NewCheap(cost, parallel int) *Backend { return newBackend(cost, parallel) }

// CountWork returns a counter of the work of comparisons, in rounds of bcrypt, and the highest number of concurrent comparisons.
func CountWork(b *Backend) (rounds, most *atomic.Int64) {
	rounds, most = new(atomic.Int64), new(atomic.Int64)
	var running atomic.Int64
	real := b.compare
	b.compare = func(hash, password []byte) error {
		defer running.Add(-1)
		for n := running.Add(1); ; {
			old := most.Load()
			if n <= old || most.CompareAndSwap(old, n) {
				break
			}
		}
		rounds.Add(1 << costOf(string(hash)))
		return real(hash, password)
	}
	return rounds, most
}

// BeforeCompare calls f before each comparison.
func BeforeCompare(b *Backend, f func()) {
	real := b.compare
	b.compare = func(hash, password []byte) error {
		f()
		return real(hash, password)
	}
}

// TakeTime makes each comparison succeed after a sleep, which lasts usual at a cost of 10 and doubles with each further one.
func TakeTime(b *Backend, usual time.Duration) {
	b.compare = func(hash, _ []byte) error {
		time.Sleep(usual << costOf(string(hash)) >> 10)
		return nil
	}
}

// BeforeFirstCompare calls f before the first comparison. Comparisons within f are not delayed.
func BeforeFirstCompare(b *Backend, f func()) {
	var done atomic.Bool
	BeforeCompare(b, func() {
		if done.CompareAndSwap(false, true) {
			f()
		}
	})
}

// Parts of the package for tests.
const (
	Slots     = slots
	SlotNames = slotNames
	SlotKeys  = slotKeys
)

var (
	CostOf = costOf
	Dummy  = dummy
	NameID = nameID
)

// Slot is a slot with its lock-out rule.
type Slot struct {
	slot
	rule lockout
}

// NewSlot makes an empty slot.
func NewSlot(threshold int, duration, reset time.Duration) *Slot {
	return &Slot{rule: lockout{threshold: threshold, duration: duration, counterReset: reset}}
}

// Fail counts a failure unless the name is locked, and reports whether it is.
func (s *Slot) Fail(name string, now lease.Time) (locked bool) {
	s.expire(s.rule, now)
	if s.Locked(name, now) {
		return true
	}
	s.fail(s.rule, name, now)
	return false
}

// Locked reports whether a name is locked.
func (s *Slot) Locked(name string, now lease.Time) bool {
	i := s.indexOf(name)
	return i >= 0 && s.rule.locks(s.Names[i], now)
}

// Len returns the number of names in the slot.
func (s *Slot) Len() int { return len(s.Names) }
