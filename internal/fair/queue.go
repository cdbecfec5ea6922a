package fair

import (
	"cmp"
	"context"
	"slices"
	"time"
)

// waiter is a request that waits for its share.
type waiter struct {
	share   *Share
	amount  int64
	granted chan struct{} // closed when share holds the amount
}

// Acquire waits until owner can have an amount. It returns the error of ctx if that ends first. The limit does not bound the number of
// requests that wait: each has a connection, and a deadline.
func (l *Limit) Acquire(ctx context.Context, owner Owner, amount int64) (*Share, error) {
	l.mu.Lock()
	l.refit()
	s := l.newShare(owner)
	if len(l.waiting) == 0 && l.fits(amount) && l.mayGrow(s.part) {
		l.charge(s, amount, 0)
		l.mu.Unlock()
		return s, nil
	}

	w := &waiter{share: s, amount: amount, granted: make(chan struct{})}
	l.enqueue(w)
	l.serve()
	l.mu.Unlock()

	if l.await(ctx, w) {
		return s, nil
	}

	// The share may have been granted meanwhile. In both cases its release lets the next request have its turn.
	l.mu.Lock()
	l.dequeue(w)
	l.mu.Unlock()
	s.Release()
	return nil, ctx.Err()
}

// await reports whether a waiter gets its share before ctx ends.
func (l *Limit) await(ctx context.Context, w *waiter) bool {
	// Nothing tells a limit that its pool has more again, so its waiters look.
	var look <-chan time.Time
	if l.followsPool() {
		look = time.Tick(lookInterval)
	}

	for {
		select {
		case <-w.granted:
			return true
		case <-ctx.Done():
			return false
		case <-look:
			l.mu.Lock()
			l.serve()
			l.mu.Unlock()
		}
	}
}

// enqueue puts a waiter at the end of its part's queue. A part or an account that did not wait yet goes to the end of its queue too.
func (l *Limit) enqueue(w *waiter) {
	p, a := w.share.part, w.share.part.account
	if len(a.waiting) == 0 {
		l.waiting = append(l.waiting, a)
	}
	if len(p.waiting) == 0 {
		a.waiting = append(a.waiting, p)
	}
	p.waiting = append(p.waiting, w)
}

// dequeue undoes enqueue. It does nothing for a waiter that is not in the queue.
func (l *Limit) dequeue(w *waiter) {
	p, a := w.share.part, w.share.part.account
	p.waiting = without(p.waiting, w)
	if len(p.waiting) == 0 {
		a.waiting = without(a.waiting, p)
	}
	if len(a.waiting) == 0 {
		l.waiting = without(l.waiting, a)
	}
}

// serve grants shares to waiters for as long as the rules allow.
func (l *Limit) serve() {
	if len(l.waiting) == 0 {
		return
	}
	l.refit()

	// What is idle is kept for the request whose turn it is, even if it is not enough yet. Otherwise small requests would starve it.
	for a := l.nextAccount(); a != nil; a = l.nextAccount() {
		w := a.next()
		if !l.fits(w.amount) {
			break
		}
		l.charge(w.share, w.amount, 0)
		l.grant(w)
	}

	// The reserve takes nothing from that request, so the next one of any account may have it. A grant changes the queue, so the search
	// begins anew after each.
	for {
		i := slices.IndexFunc(l.waiting, func(a *account) bool {
			room := l.reserveFor(a)
			return room > 0 && a.next().amount <= room && l.mayGrow(leastOf(a.waiting))
		})
		if i < 0 {
			return
		}

		w := l.waiting[i].next()
		l.charge(w.share, 0, w.amount)
		l.grant(w)
	}
}

// grant wakes a waiter whose share has been charged. Its part and its account have had their turn, and go behind their equals.
func (l *Limit) grant(w *waiter) {
	p, a := w.share.part, w.share.part.account
	l.dequeue(w)
	if len(p.waiting) > 0 {
		a.waiting = append(without(a.waiting, p), p)
	}
	if len(a.waiting) > 0 {
		l.waiting = append(without(l.waiting, a), a)
	}
	close(w.granted)
}

// next returns the waiter whose turn it is within an account that waits.
func (a *account) next() *waiter { return leastOf(a.waiting).waiting[0] }

// nextAccount returns the account whose turn it is: the first of those that hold least, and have a waiting part that may grow. It returns
// nil if there is none.
func (l *Limit) nextAccount() (least *account) {
	for _, a := range l.waiting {
		if (least == nil || a.held < least.held) && l.mayGrow(leastOf(a.waiting)) {
			least = a
		}
	}
	return least
}

// leastOf returns the first of the parts that hold least.
func leastOf(queue []*part) *part {
	return slices.MinFunc(queue, func(a, b *part) int { return cmp.Compare(a.held, b.held) })
}

// without removes an element from a queue, if it is there.
func without[T comparable](queue []T, element T) []T {
	switch i := slices.Index(queue, element); i {
	case -1:
		return queue
	case 0:
		// This is the usual case, and must not move a long queue.
		clear(queue[:1])
		return queue[1:]
	default:
		return slices.Delete(queue, i, i+1)
	}
}
