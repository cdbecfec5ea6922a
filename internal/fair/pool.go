package fair

import "sync/atomic"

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

// refit sets the size and the reserve of a limit to what its pool has for it now. Nothing tells a limit that its pool has more again. That
// is not needed, because a request waits only while others hold shares of the same limit, whose end has it look again.
func (l *Limit) refit() {
	pool := l.cfg.Pool
	if pool == nil || l.cfg.KeepsSize {
		return
	}

	whole := pool.size()
	kept := max(whole/keptShare, 1)
	heldByOthers := pool.Used() - l.used - l.reserved

	l.size = min(l.cfg.Size, max(whole-heldByOthers, kept))

	// A reserve that is in use does not shrink, or those who came first would have all of it.
	if reserve := min(l.cfg.Reserve, kept); reserve > l.reserve || l.reserved == 0 {
		l.reserve = reserve
	}
}
