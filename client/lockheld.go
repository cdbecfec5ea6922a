package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/sleep"
)

const (
	// suspendCheck is how often a holder reads the clock, because timers stand still while the machine is suspended.
	suspendCheck = 250 * time.Millisecond
	// shortestRelease is how long a release is tried even after the deadline.
	shortestRelease = 2 * time.Second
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
	ctx     context.Context
	cancel  context.CancelCauseFunc
	release func() error

	mu      sync.Mutex // guards term and failure
	term    term
	failure error // of the last renewal, nil if that succeeded
}

// hold starts to renew a slot. Its context has the values of ctx.
func (s *Semaphore) hold(ctx context.Context, lease LockLease, first term) *HeldLock {
	h := &HeldLock{s: s, lease: lease, term: first}
	h.ctx, h.cancel = context.WithCancelCause(context.WithoutCancel(ctx))
	h.release = sync.OnceValue(h.revoke)
	go h.watchDeadline()
	go h.keepRenewed()
	return h
}

// Context ends when the lock is released or lost: at the latest LockConfig.Grace before Deadline, whatever the network and the
// cluster do. Its Err reads the clock, so it is also right immediately after the process was stopped or the machine suspended.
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

// Release ends the context and gives the slot to the next waiter, so call it only when the work has stopped. It retries through
// failures of the cluster until the deadline; after an error the slot is free when its lease runs out. Further calls return the
// result of the first.
func (h *HeldLock) Release() error { return h.release() }

func (h *HeldLock) revoke() error {
	h.checkDeadline()
	h.cancel(ErrLockReleased)
	h.s.releases.begin(h.lease.ID)
	limit := min(max(h.currentTerm().left(), shortestRelease), h.s.c.timeout)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(h.ctx), limit)
	defer cancel()
	err := (&held{secret: &Secret{LeaseID: h.lease.ID}, c: h.s.c.forLease(h.s.path, h.lease.ID)}).revoke(ctx)
	h.s.releases.end(h.lease.ID, err)
	return err
}

func (h *HeldLock) currentTerm() term {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.term
}

// checkDeadline ends the context if it is time, and otherwise returns how long it has left.
func (h *HeldLock) checkDeadline() time.Duration {
	h.mu.Lock()
	term, failure := h.term, h.failure
	h.mu.Unlock()
	left := term.left() - min(cmp.Or(h.s.config.Grace, term.ttl/10), term.ttl/3)
	switch {
	case left > 0:
	case failure != nil:
		h.cancel(fmt.Errorf("%w: it could not be renewed in time: %w", ErrLockLost, failure))
	default:
		h.cancel(fmt.Errorf("%w: it was not renewed in time: no node has responded, or this process was paused", ErrLockLost))
	}
	return left
}

// watchDeadline is apart from the renewals, so that nothing that holds them up can delay the end of the context.
func (h *HeldLock) watchDeadline() {
	for h.ctx.Err() == nil {
		sleep.For(h.ctx, min(h.checkDeadline(), suspendCheck)) // the loop checks the context
	}
}

// keepRenewed renews after a third of each term, which leaves more than half of it for the cluster to elect a leader.
func (h *HeldLock) keepRenewed() {
	defer h.cancel(ErrLockLost) // in case a function of the caller ends the goroutine
	for h.Err() == nil {
		term := h.currentTerm()
		if wait := term.left() - term.ttl*2/3; wait > 0 {
			sleep.For(h.ctx, min(wait, suspendCheck)) // the loop checks the context
			continue
		}
		next, err := h.renewInTime(term.ttl)
		if err != nil {
			h.cancel(fmt.Errorf("%w: %w", ErrLockLost, err))
		}
		if h.Err() != nil { // a response that comes too late does not bring the lock back
			return
		}
		h.mu.Lock()
		h.term, h.failure = next, nil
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
	var attempts sync.WaitGroup
	defer attempts.Wait()
	ctx, cancel := context.WithCancel(h.ctx)
	defer cancel()
	results := make(chan result)
	for {
		asked, used := h.s.c.nodes.now(), h.s.c.connections.current()
		var silent <-chan time.Time
		if len(h.s.c.nodes.bases) > 1 || h.s.c.limitedUses.Load() { // otherwise the call hedges by itself
			silent = time.After(max(ttl/8, shortestSilence))
		}
		attempts.Go(func() {
			term, err := h.s.renew(ctx, h.lease.ID, h.checkDeadline())
			select {
			case results <- result{term, err}:
			case <-ctx.Done():
			}
		})
		select {
		case <-ctx.Done():
			return term{}, ctx.Err()
		case <-silent:
			h.s.c.nodes.leave(asked)
			h.s.c.connections.leave(used)
		case r := <-results:
			if r.err == nil || finalRefusal(r.err) || errors.Is(r.err, ErrNotALock) || ctx.Err() != nil {
				return r.term, r.err
			}
			h.mu.Lock()
			h.failure = r.err
			h.mu.Unlock()
			h.s.report(r.err)
			if pause := max(ttl/25, shortestSilence/2); sleep.For(ctx, pause/2+rand.N(pause/2)) != nil {
				return term{}, ctx.Err()
			}
		}
	}
}

// renew renews a lock's lease once, for the TTL that it was acquired with. The response is needed within window.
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

// heldContext is a context that ends with a HeldLock. It does not rely on a timer having fired.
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
