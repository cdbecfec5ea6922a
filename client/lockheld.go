package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/sleep"
)

// This file keeps a lock. Once its lease ends, somebody else may get the lock, so the program must have been told to stop before that,
// whatever the network does. This is the time line of a term (lockterm.go) with a TTL of 30 s:
//
//	0 s               9.1 s                             26.1  29.1 30 s
//	|-----------------x---------------------------------|-----|-|
//	sent              first attempt to renew            |     | the TTL ends
//	                                                    |     Deadline = TTL - margin for the clocks
//	                                                    the context ends = Deadline - grace
//
// Two goroutines share the work. keepRenewed renews, and may be held up by the network or by the program's functions. watchDeadline only
// reads the clock, and ends the context in time. A lock that is lost stays lost, even if a renewal succeeds afterwards.

const (
	// suspendCheck is how often a holder reads the clock, because timers stand still while the machine is suspended.
	suspendCheck = 250 * time.Millisecond
	// shortestRelease is how long a release is tried even after the deadline.
	shortestRelease = 2 * time.Second
)

// These give parts of a lock's TTL.
const (
	lockGraceDivisor        = 10 // the default grace
	longestLockGraceDivisor = 3  // the most that LockConfig.Grace can make of it
	lockSilenceDivisor      = 8  // the wait for a response before the next node is asked
	lockRetryDivisor        = 25 // the pause after a failed renewal
)

// LockLease identifies a slot that is held. A program that saves it can Resume after a restart.
type LockLease struct {
	ID           string `json:"lease_id"`
	FencingToken uint64 `json:"fencing_token"`
	Slot         int    `json:"slot"`
}

// HeldLock is a slot in a Lock, a Semaphore or an Election. It is renewed until it is released or lost, and never after that. The
// Client's token must stay valid meanwhile; KeepTokenRenewed renews it. A HeldLock is safe for concurrent use.
type HeldLock struct {
	s       *Semaphore
	lease   LockLease
	ctx     context.Context // ends when the lock is released or lost; its cause says which
	cancel  context.CancelCauseFunc
	release func() error // calls revoke once, and remembers its result

	mu      sync.Mutex // guards term and failure
	term    term       // the term of the grant, or of the last renewal
	failure error      // the error of the last renewal; nil if that succeeded
}

// hold returns the HeldLock for a slot, and starts to renew it. Its context has the values of ctx.
func (s *Semaphore) hold(ctx context.Context, lease LockLease, first term) *HeldLock {
	h := &HeldLock{s: s, lease: lease, term: first}
	h.ctx, h.cancel = context.WithCancelCause(context.WithoutCancel(ctx))
	h.release = sync.OnceValue(h.revoke)

	go h.watchDeadline()
	go h.keepRenewed()
	return h
}

// Context returns a context that ends when the lock is released or lost: at the latest when the grace before Deadline begins (see
// LockConfig.Grace), whatever the network and the cluster do. Its Err reads the clock, so it is also right immediately after the process
// was stopped or the machine suspended.
func (h *HeldLock) Context() context.Context { return heldContext{h.ctx, h} }

// Err returns nil while the lock is held, then ErrLockReleased or an error that is ErrLockLost.
func (h *HeldLock) Err() error {
	h.checkDeadline()
	return context.Cause(h.ctx)
}

// FencingToken is greater than that of every earlier grant of the name. Send it with each read and write, and let the resource refuse
// a token lower than one that it has seen for the same Slot.
func (h *HeldLock) FencingToken() uint64 { return h.lease.FencingToken }

// Slot returns the slot's number, from 0 to the limit minus one.
func (h *HeldLock) Slot() int { return h.lease.Slot }

// Lease returns what Resume needs.
func (h *HeldLock) Lease() LockLease { return h.lease }

// Deadline is the time until which nobody else gets the slot, unless it is released or an operator breaks the lock. Each renewal
// moves it.
func (h *HeldLock) Deadline() time.Time {
	now := time.Now()
	return now.Add(h.currentTerm().left())
}

// Release ends the context and gives the slot to the next waiter, so call it only when the work has stopped. It retries through failures of
// the cluster until the deadline, but for at least two seconds and at most for the Client's timeout. After an error the slot is free when
// its lease runs out. Further calls return the result of the first.
func (h *HeldLock) Release() error { return h.release() }

// revoke ends the context and revokes the lease. Release calls it once.
func (h *HeldLock) revoke() error {
	// The first cause of a context stays, so a lock that has run out already is reported as lost, not as released.
	h.checkDeadline()
	h.cancel(ErrLockReleased)
	h.s.releases.begin(h.lease.ID)

	// Trying for longer than the term gains little, since the lease expires at about that time.
	timeout := min(max(h.currentTerm().left(), shortestRelease), h.s.c.timeout)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(h.ctx), timeout)
	defer cancel()

	lease := &held{secret: &Secret{LeaseID: h.lease.ID}, c: h.s.c.forLease(h.s.path, h.lease.ID)}
	err := lease.revoke(ctx)
	h.s.releases.end(h.lease.ID, err)
	return err
}

func (h *HeldLock) currentTerm() term {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.term
}

// checkDeadline ends the context if the grace has begun. It returns the time until then.
func (h *HeldLock) checkDeadline() time.Duration {
	h.mu.Lock()
	term := h.term
	failure := h.failure
	h.mu.Unlock()

	grace := min(cmp.Or(h.s.config.Grace, term.ttl/lockGraceDivisor), term.ttl/longestLockGraceDivisor)
	left := term.left() - grace

	switch {
	case left > 0:
	case failure != nil:
		h.cancel(fmt.Errorf("%w: it could not be renewed in time: %w", ErrLockLost, failure))
	default:
		h.cancel(fmt.Errorf("%w: it was not renewed in time: no node has responded, or this process was paused", ErrLockLost))
	}
	return left
}

// watchDeadline ends the context in time. It runs apart from the renewals, so that nothing that holds them up can delay that.
func (h *HeldLock) watchDeadline() {
	for h.ctx.Err() == nil {
		left := h.checkDeadline()
		sleep.For(h.ctx, min(left, suspendCheck))
	}
}

// keepRenewed renews the lock until it is released or lost.
func (h *HeldLock) keepRenewed() {
	// A function of the program may end this goroutine with runtime.Goexit, and nothing would renew the lock then.
	defer h.cancel(ErrLockLost)

	for h.Err() == nil {
		// Renewing after a third of the term leaves the rest of it, less the grace, for the cluster to elect a leader.
		term := h.currentTerm()
		leftAtRenewal := term.ttl * 2 / 3
		if wait := term.left() - leftAtRenewal; wait > 0 {
			sleep.For(h.ctx, min(wait, suspendCheck))
			continue
		}

		next, err := h.renewInTime(term.ttl)
		if err != nil {
			h.cancel(fmt.Errorf("%w: %w", ErrLockLost, err))
		}

		// Err still judges by the old term, so a response that comes too late does not bring the lock back.
		if h.Err() != nil {
			return
		}

		h.mu.Lock()
		h.term = next
		h.failure = nil
		h.mu.Unlock()

		if h.s.config.OnRenew != nil {
			h.s.config.OnRenew(h.Deadline())
		}
	}
}

// renewInTime sends renewals until one succeeds, the refusal is final, or the context ends. A renewal without a response stays open
// while the next node is asked: the node may hang, or the cluster may only be slow.
func (h *HeldLock) renewInTime(ttl time.Duration) (term, error) {
	type result struct {
		term term
		err  error
	}
	results := make(chan result)

	var attempts sync.WaitGroup
	defer attempts.Wait()
	ctx, cancel := context.WithCancel(h.ctx)
	defer cancel()

	c := h.s.c
	for {
		node := c.nodes.now()
		used := c.connections.current()

		// At a single address the call repeats its request by itself (hedge.go), unless the token's uses are limited. This loop then only
		// waits for the result.
		var silent <-chan time.Time
		callHedges := len(c.nodes.bases) <= 1 && !c.limitedUses.Load()
		if !callHedges {
			silent = time.After(max(ttl/lockSilenceDivisor, shortestSilence))
		}

		attempts.Go(func() {
			// The response is needed before the grace begins.
			window := h.checkDeadline()
			term, err := h.s.renew(ctx, h.lease.ID, window)
			select {
			case results <- result{term, err}:
			case <-ctx.Done():
			}
		})

		select {
		case <-ctx.Done():
			return term{}, ctx.Err()

		case <-silent:
			// The request stays open, and the next one goes to the next node over a new connection.
			c.nodes.leave(node)
			c.connections.leave(used)

		case r := <-results:
			final := r.err == nil || finalRefusal(r.err) || errors.Is(r.err, ErrNotALock)
			if final || ctx.Err() != nil {
				return r.term, r.err
			}

			h.noteFailure(r.err)
			pause := max(ttl/lockRetryDivisor, shortestSilence/2)
			if sleep.For(ctx, jitter(pause)) != nil {
				return term{}, ctx.Err()
			}
		}
	}
}

// noteFailure reports a failed renewal, and keeps its error as the cause in case the lock is lost.
func (h *HeldLock) noteFailure(err error) {
	h.mu.Lock()
	h.failure = err
	h.mu.Unlock()

	h.s.report(err)
}

// renew renews a lock's lease once, for the TTL that it was acquired with. window is the time within which the response is needed. It is no
// timeout, but paces the hedges at a single address (hedge.go).
func (s *Semaphore) renew(ctx context.Context, id string, window time.Duration) (term, error) {
	c := s.c.forLease(s.path, id).noRetries()
	c.lockWindow = window

	sent := readClock()
	renewed, err := call[LockGrant](ctx, c, request{
		method: http.MethodPut, path: "sys/leases/renew", body: LeaseRequest{LeaseID: id},
	})
	switch {
	case err != nil:
		return term{}, fmt.Errorf("renew: %w", err)
	case renewed.Data.TTLMS <= 0:
		return term{}, fmt.Errorf("renew: the response has no ttl_ms: %w", ErrNotALock)
	}
	return newTerm(sent, 0, millis(renewed.Data.TTLMS)), nil
}

// heldContext is a context that ends with a HeldLock. Done and Err read the clock first, so it does not rely on a timer having fired.
type heldContext struct {
	context.Context
	held *HeldLock
}

func (c heldContext) Done() <-chan struct{} {
	c.held.checkDeadline()
	return c.Context.Done()
}

func (c heldContext) Err() error {
	c.held.checkDeadline()
	return c.Context.Err()
}
