package fair

import (
	"sync/atomic"
	"time"
)

// lookInterval is how often a request that waits checks whether the pool has room again.
const lookInterval = 250 * time.Millisecond

// keptShare divides the size of a pool to give what each of its limits keeps whatever the others hold: once as its size, and once as its
// reserve.
const keptShare = 8

// Pool is one amount of a resource that several limits draw on, each for another purpose. A limit that is alone may have all of it, up to
// its own size. Beside others it has what they leave, but never nothing. So each purpose keeps a reserve, and a request that holds a share
// of one limit can wait for another. It is safe for concurrent use.
type Pool struct {
	size func() int64
	used atomic.Int64 // by all its limits
}

// NewPool returns a pool whose size may change at any time. Its limits call size whenever they decide, so that must be quick.
func NewPool(size func() int64) *Pool { return &Pool{size: size} }

// Used returns how much all its limits hold.
func (p *Pool) Used() int64 { return p.used.Load() }

// followsPool reports whether a limit's size depends on a pool.
func (l *Limit) followsPool() bool { return l.cfg.Pool != nil && l.cfg.Keeps < l.cfg.Size }

// refit sets the size and the reserve of a limit to what its pool has for it now.
func (l *Limit) refit() {
	if !l.followsPool() {
		return
	}

	pool := l.cfg.Pool
	whole := pool.size()
	kept := max(whole/keptShare, 1)
	heldByOthers := pool.Used() - l.used - l.reserved

	l.size = min(l.cfg.Size, max(whole-heldByOthers, kept, l.cfg.Keeps))

	// A reserve that is in use does not shrink, or those who came first would have all of it.
	if reserve := min(l.cfg.Reserve, max(kept, l.cfg.Keeps)); reserve > l.reserve || l.reserved == 0 {
		l.reserve = reserve
	}
}
