package client

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/sleep"
)

// Errors of locks. errors.Is finds them in the error of a call, and in the cause of a HeldLock's context. ErrNotALock means that the path
// does not know the parameters of a lock, or that its response lacks a lock's fields.
var (
	ErrLockHeld     = errors.New("lock is held")          // others have every slot, or the slots are blocked
	ErrLockLost     = errors.New("the lock is lost")      // its lease has ended, or could not be renewed in time
	ErrLockReleased = errors.New("the lock was released") // Release was called
	ErrNotALock     = errors.New("the path is not below a mount of type lock")
)

// LockConfig configures a Lock, a Semaphore or an Election. The zero value suits most programs.
type LockConfig struct {
	// TTL is how long the lock outlasts a holder that has died; 0 is the default of the mount. A holder keeps its lock through an
	// outage of about half of it.
	TTL time.Duration

	// Grace is how long before its deadline a holder that cannot renew is told to stop. 0 is a tenth of the TTL; the most is a third.
	Grace time.Duration

	Data   map[string]any    // shown to everyone who may read the name, such as the holder's address
	Labels map[string]string // the labels of the lease, which are shown like Data

	// OnRenew is called after each renewal with the new deadline. OnError is called when an attempt to acquire or renew the lock has failed
	// and will be repeated. The next renewal waits for them; the end of the holder's context does not. They may call Release.
	OnRenew func(deadline time.Time)
	OnError func(error)
}

// Semaphore is a name that a limited number of callers may hold at once. They get it in the order of their arrival. It is safe for
// concurrent use; each acquisition needs a slot of its own, also within one process.
//
// Nothing stops a holder that was paused from going on after its deadline, unless the resource checks the fencing token.
// docs/use/locks.md shows how.
type Semaphore struct {
	c      *Client
	path   string // the path of the name, without slashes at its ends
	limit  int    // the number of slots
	config LockConfig

	releases releases // the releases that the cluster has not confirmed

	mu sync.Mutex // guards unanswered
	// unanswered has the keys of acquisitions that were given up and may have been granted. The next acquisitions take them over.
	unanswered []*leaseKey
}

// Lock is a Semaphore with one slot.
type Lock struct{ *Semaphore }

// Lock returns the lock at a path below a mount of type "lock", such as "locks/jobs/nightly". It sends nothing.
func (c *Client) Lock(path string, config LockConfig) *Lock {
	return &Lock{c.Semaphore(path, 1, config)}
}

// Semaphore returns the semaphore with limit slots at a path below a mount of type "lock". All its users must give the same limit.
// It sends nothing.
func (c *Client) Semaphore(path string, limit int, config LockConfig) *Semaphore {
	return &Semaphore{c: c.WithWrapTTL(0), path: strings.Trim(path, "/"), limit: limit, config: config}
}

// Acquire waits for a slot until ctx ends, also through failures of the cluster. ctx limits only the wait: the slot is held and
// renewed until Release, which the caller must call also after the lock was lost.
//
// If ctx ends, Acquire takes up to a second more to leave the queue.
func (s *Semaphore) Acquire(ctx context.Context) (*HeldLock, error) { return s.acquire(ctx, longPoll) }

// TryAcquire takes a slot like Acquire, but does not wait for one: it returns an error that is ErrLockHeld if no slot is free.
func (s *Semaphore) TryAcquire(ctx context.Context) (*HeldLock, error) { return s.acquire(ctx, 0) }

// Do waits for a slot, calls work, and releases the slot when work has returned or panicked. The context of work ends with ctx, and before
// the lease can expire. If the lock was lost before work returned, the error is ErrLockLost even if work reports none.
func (s *Semaphore) Do(ctx context.Context, work func(context.Context, *HeldLock) error) (err error) {
	held, err := s.Acquire(ctx)
	if err != nil {
		return err
	}

	defer func() {
		// The loss is checked before the release, and reported once even if work has returned it too.
		if lost := held.Err(); errors.Is(lost, ErrLockLost) && !errors.Is(err, ErrLockLost) {
			err = errors.Join(lost, err)
		}
		err = errors.Join(err, held.Release())
	}()

	// The context of work ends when the lock does, or when ctx does.
	both, cancel := context.WithCancelCause(held.ctx)
	defer cancel(nil)
	defer context.AfterFunc(ctx, func() { cancel(context.Cause(ctx)) })()
	return work(heldContext{both, held}, held)
}

// Resume takes back a slot that an earlier process held and has saved, if its lease is still valid. Otherwise the error is
// ErrLockLost. That process must have ended: the cluster cannot tell the two apart. Release needs the token that acquired the slot.
//
// Delete the saved lease before calling Release. A release that got no response may still arrive, and would free a resumed slot.
func (s *Semaphore) Resume(ctx context.Context, saved LockLease) (*HeldLock, error) {
	// The path may begin with a namespace, which a lease ID leaves out.
	if !strings.HasSuffix("/"+s.path, "/"+path.Dir(saved.ID)) {
		return nil, fmt.Errorf("resume %s: the lease %q belongs to another name", s.path, saved.ID)
	}
	if s.releases.unconfirmed(saved.ID) {
		return nil, fmt.Errorf("%w: its release was sent, and may still arrive", ErrLockLost)
	}

	// A renewal shows that the lease is still valid, and begins a term by this process's clock.
	for n := 0; ; n++ {
		term, err := s.renew(ctx, saved.ID, s.c.timeout/4)
		switch {
		case err == nil:
			return s.hold(ctx, saved, term), nil
		case leaseGone(err):
			return nil, fmt.Errorf("%w: %w", ErrLockLost, err)

		// A nil context has made the call fail, and would make worthRetry panic.
		case ctx == nil || !worthRetry(ctx, err) || s.pause(ctx, n, err) != nil:
			return nil, err
		}
	}
}

// State returns the holders and the number of waiters.
func (s *Semaphore) State(ctx context.Context) (*LockState, error) {
	state, err := s.c.ReadLock(ctx, s.path)
	if err != nil {
		return nil, err
	}
	return &state.Data, nil
}

// revoke tries once to release a lease. If that fails and may succeed later, the next acquisition repeats it.
func (s *Semaphore) revoke(ctx context.Context, leaseID string) {
	s.releases.begin(leaseID)
	_, err := s.c.forLease(s.path, leaseID).noRetries().revokeOwn(ctx, leaseID)
	s.releases.end(leaseID, err)
}

// pause reports failed attempt number n, and waits before the next one. Unless a rate limit asks for more, it waits at most a second,
// because a waiter keeps its position in the queue for only some seconds.
func (s *Semaphore) pause(ctx context.Context, n int, err error) error {
	s.report(err)

	var requested time.Duration
	if refused, ok := errors.AsType[*Error](err); ok && refused.Code == Limited {
		requested = refused.RetryAfter
	}
	return sleep.For(ctx, retryDelay(min(n, 2), requested))
}

// report passes a failure to OnError, if that is set.
func (s *Semaphore) report(err error) {
	if s.config.OnError != nil {
		s.config.OnError(err)
	}
}

// leaseGone reports whether the server says that a lock's lease will never be renewed again.
func leaseGone(err error) bool {
	return errors.Is(err, ErrLeaseNotFound) || errors.Is(err, ErrLeaseExpired) || atLimit(err)
}
