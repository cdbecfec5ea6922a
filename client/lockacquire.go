package client

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/sleep"
)

const (
	// longPoll is the longest that one call of Acquire or Observe waits at the server. Proxies often close a silent connection after 30 s.
	longPoll = 25 * time.Second
	// longPollMargin is how long after the end of its wait a call is given up, unless Config.AttemptTimeout is set. Behind a balancer,
	// nothing else shows that its node hangs.
	longPollMargin = 10 * time.Second
	// longestHold is more than a node holds a call while there is no leader, by default. A call that took longer has waited in the queue.
	longestHold = 5 * time.Second
	// leaveTimeout limits the calls with which an acquisition that was given up leaves the queue.
	leaveTimeout = time.Second
)

// lockRequest is the body of a call that acquires a slot. Durations are in Go's form.
type lockRequest struct {
	TTL    string            `json:"ttl,omitempty"`
	Limit  int               `json:"limit"`
	Wait   string            `json:"wait,omitempty"`
	Data   map[string]any    `json:"data,omitempty"`
	Labels map[string]string `json:"labels,omitempty"`
}

// acquisition is the series of calls that ask for one slot. They have one idempotency key, so that a repeat finds its position in the
// queue, or the lease whose response was lost, and does not wait behind it.
type acquisition struct {
	*Semaphore
	key     *leaseKey
	pending bool // a call with the key may have been granted, or may still wait
}

// errRepeat means that an acquisition has to ask again although nothing has failed.
var errRepeat = errors.New("the grant ended before it could be used")

// acquire asks for a slot until it has one or gives up. Each call waits at the server for up to wait. With a wait of 0, a lock that is held
// is an error, and failures are retried only as often as the Client says.
func (s *Semaphore) acquire(ctx context.Context, wait time.Duration) (*HeldLock, error) {
	if err := check(ctx, request{path: s.path}); err != nil {
		return nil, err
	}
	if s.limit < 1 || s.config.TTL < 0 || s.config.Grace < 0 {
		return nil, fmt.Errorf("acquire %s: the limit must be at least 1, and TTL and Grace must not be negative", s.path)
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}

	a := s.newAcquisition()
	waits := wait > 0
	failures := 0
	for {
		// Releases that have failed are repeated first, so that the caller does not wait behind itself.
		for _, id := range s.releases.takeFailed() {
			s.revoke(ctx, id)
		}

		begun := time.Now()
		held, err := a.attempt(ctx, spread(wait))
		if err == nil {
			return held, nil
		}

		// The cases in which the acquisition goes on set err to nil.
		retryable := worthRetry(ctx, err) || errors.Is(err, errRepeat)
		switch {
		case waits && errors.Is(err, ErrLockHeld):
			// Calls begin at least a second apart, so that there is no busy loop if the server did not wait.
			failures = 0
			err = sleep.For(ctx, time.Second-time.Since(begun))

		case waits && toldToRepeat(err) && (failures == 0 || time.Since(begun) > longestHold):
			// A node may have ended the wait because it is stopping. The call is repeated at once and without a report, to keep the place
			// in the queue. It counts as a failure, so that a call that fails again quickly is followed by a pause.
			failures = 1
			err = nil

		case retryable && (waits || failures < s.c.retries):
			if pauseErr := s.pause(ctx, failures, err); pauseErr == nil {
				err = nil
			}
			failures++
		}
		if err != nil {
			return nil, a.giveUp(ctx, err)
		}
	}
}

// spread shortens a wait by up to half, in the whole seconds in which the server counts. Otherwise waiters that arrived together would
// all repeat their calls together, again and again.
func spread(wait time.Duration) time.Duration {
	return wait - rand.N(wait/2+1).Truncate(time.Second)
}

// newAcquisition begins an acquisition. It takes over the key of one that was given up, if there is one, and so finds a lease that may have
// been granted to that.
func (s *Semaphore) newAcquisition() *acquisition {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.unanswered) == 0 {
		return &acquisition{Semaphore: s, key: newLeaseKey(keyTTL)}
	}

	key := s.unanswered[0]
	s.unanswered = s.unanswered[1:]
	return &acquisition{Semaphore: s, key: key, pending: true}
}

// attempt makes one call for the slot, and renews a grant of which too little may be left.
func (a *acquisition) attempt(ctx context.Context, wait time.Duration) (*HeldLock, error) {
	sent := readClock()
	granted, err := a.ask(ctx, wait)

	// An earlier call with this key was granted a lease that has ended since. Only a new key gets another.
	if keySpent(err) && a.key.attempts.Load() > 1 {
		a.key = newLeaseKey(keyTTL)
		return a.attempt(ctx, wait)
	}
	if err != nil {
		return nil, err
	}

	// If the server has replayed an earlier grant, the TTL in the response is only what is left of it. Such a grant is renewed before it is
	// used, and so is one whose response took half of its TTL.
	grant := granted.Data
	term := newTerm(sent, millis(grant.WaitedMS), millis(grant.TTLMS))
	replayed := a.key.attempts.Load() > 1 && grant.WaitedMS == 0
	halfTTL := term.ttl / 2

	if replayed || term.left() < halfTTL {
		term, err = a.renew(ctx, granted.LeaseID, halfTTL)
		if leaseGone(err) {
			a.key = newLeaseKey(keyTTL)
			a.pending = false

			// The lease that has ended may still block its slot, which a revocation frees.
			a.revoke(ctx, granted.LeaseID)
			return nil, fmt.Errorf("%w: %v", errRepeat, err)
		}
		if err != nil {
			return nil, err
		}
	}

	return a.hold(ctx, LockLease{ID: granted.LeaseID, FencingToken: grant.FencingToken, Slot: grant.Slot}, term), nil
}

// ask makes one call for the slot, without retries, and records in pending whether the key may now have a lease or a place in the queue.
func (a *acquisition) ask(ctx context.Context, wait time.Duration) (*Envelope[LockGrant], error) {
	body := lockRequest{Limit: a.limit, Data: a.config.Data, Labels: a.config.Labels}
	if a.config.TTL > 0 {
		body.TTL = fmt.Sprint(*wholeSeconds(a.config.TTL), "s")
	}
	if wait > 0 {
		body.Wait = wait.String()
	}

	granted, err := call[LockGrant](ctx, a.c.noRetries().waiting(wait),
		request{method: http.MethodPost, path: a.path, body: body, key: a.key})

	switch code := CodeOf(err); {
	case err == nil && (granted.LeaseID == "" || granted.Data.FencingToken == 0):
		// Another kind of engine has answered. Its lease protects nothing, and is not needed.
		if granted.LeaseID != "" {
			a.revoke(ctx, granted.LeaseID)
		}
		a.pending = false
		return nil, fmt.Errorf("acquire %s: %w", a.path, ErrNotALock)

	// Another kind of engine has refused the parameters of a lock.
	case unknownParameter(err):
		a.pending = false
		return nil, fmt.Errorf("acquire %s: %w: %w", a.path, ErrNotALock, err)

	// The server has confirmed that the key neither waits nor has a valid lease.
	case errors.Is(err, ErrLockHeld), keySpent(err):
		a.pending = false

	// The slot was granted, or despite the failure the call may have got the slot or a place in the queue. Other errors leave pending as
	// it is.
	case err == nil, code == Uncertain, code == Internal, code == Upstream, code == Unavailable && wait > 0 && responded(err):
		a.pending = true
	}
	return granted, err
}

// giveUp leaves the queue and releases a grant whose response was lost, so that nobody waits for it to run out. If the cluster does not
// respond, the next acquisition takes over the key. It returns the error for the caller.
func (a *acquisition) giveUp(ctx context.Context, cause error) error {
	if a.pending {
		leaving, cancel := context.WithTimeout(context.WithoutCancel(ctx), leaveTimeout)
		defer cancel()

		// A call with the same key and no wait ends the earlier wait, or returns the lease that was granted meanwhile.
		switch granted, err := a.ask(leaving, 0); {
		case err == nil:
			// The key is not used again: it would return this lease, which even a release that fails here may free later.
			a.pending = false
			a.revoke(leaving, granted.LeaseID)
		case errors.Is(err, ErrLockHeld) && ctx.Err() != nil:
			// This error says who holds the name, which the end of the context does not.
			cause = err
		}
	}

	if a.pending {
		a.mu.Lock()
		a.unanswered = append(a.unanswered, a.key)
		a.mu.Unlock()
	}

	if ctx.Err() != nil && !errors.Is(cause, ctx.Err()) {
		return fmt.Errorf("%w (gave up: %w)", cause, ctx.Err())
	}
	return cause
}

// keySpent reports whether the server refuses an idempotency key because its lease has ended.
func keySpent(err error) bool {
	refused, ok := errors.AsType[*Error](err)
	return ok && refused.Code == Conflict && !errors.Is(err, ErrLockHeld) && strings.Contains(refused.Reason(), keyHeader)
}

// unknownParameter reports whether the path of a call does not know one of its parameters.
func unknownParameter(err error) bool {
	refused, ok := errors.AsType[*Error](err)
	return ok && refused.ErrorCode == CodeParameterUnknown
}

// toldToRepeat reports whether a node has responded with an error that a failover causes, as when it ends a wait because it is stopping.
func toldToRepeat(err error) bool {
	refused, ok := errors.AsType[*Error](err)
	return ok && !refused.fromProxy() && nodeFailed(refused)
}

// responded reports whether err is a response, as opposed to the lack of one.
func responded(err error) bool {
	_, ok := errors.AsType[*Error](err)
	return ok
}

func millis(n int64) time.Duration { return time.Duration(n) * time.Millisecond }

// noRetries returns a copy of c that leaves retries to its caller.
func (c *Client) noRetries() *Client {
	other := *c
	other.retries = NoRetries
	return &other
}

// waiting returns a copy of c whose time limits allow for a wait at the server.
func (c *Client) waiting(wait time.Duration) *Client {
	other := *c
	other.timeout += wait

	// An attempt that waits always has a limit, or a node that hangs behind a balancer would go unnoticed for long.
	if other.attemptTimeout > 0 {
		other.attemptTimeout += wait
	} else if wait > 0 {
		other.attemptTimeout = wait + longPollMargin
	}
	other.longPoll = wait > 0
	return &other
}
