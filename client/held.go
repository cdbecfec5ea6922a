package client

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/internal/backoff"
	"github.com/leasehold/leasehold/internal/sleep"
)

// held is a credential or a token that a Keeper holds.
type held struct {
	secret      *Secret
	c           *Client     // used to revoke it
	renewer     *Renewer    // nil if no expiry is known
	token       *held       // the token that it was issued to; nil for a token
	own         bool        // the Keeper must revoke it
	gone        atomic.Bool // it is a token that the server refuses
	explained   []error     // the refusals that checkToken has looked into
	limitedUses bool        // it is a token with a limited number of uses

	onWarning func(string) // gets the warning of a successful revocation; may be nil
}

var errTokenRefused = errors.New("it was refused")

func (h *held) state() (s leaseState) {
	if r := h.renewer; r != nil {
		r.s.update(func(time.Time) { s = r.leaseState })
	} else {
		s.sent, s.granted = time.Now(), forever
	}
	if s.err == nil && h.gone.Load() {
		s.err = errTokenRefused
	}
	return s
}

// revoked reports whether the lease is gone already, as opposed to one that only cannot be renewed.
func (s leaseState) revoked() bool {
	return errors.Is(s.err, errRevoked) || (CodeOf(s.err) == Invalid && !errors.Is(s.err, ErrEnding))
}

// end is when it expires, or its token does.
func (h *held) end() time.Time {
	end := h.state().end()
	if h.token != nil && h.token.end().Before(end) {
		return h.token.end()
	}
	return end
}

func (h *held) alive() bool {
	s := h.state()
	return !h.gone.Load() && !s.revoked() && time.Now().Before(s.end()) && (h.token == nil || h.token.alive())
}

func (h *held) stop() {
	if h.renewer != nil && h.renewer.done != nil {
		h.renewer.Stop()
	}
}

func (h *held) isToken() bool { return h.secret.LeaseID == "" }

// giveBack revokes it, and retries while the cluster fails, until ctx ends or it has expired. Its renewals must have stopped.
//
// What seems to have expired gets one attempt too. The response to a renewal may have been lost, somebody else may renew its token,
// and an orphan outlives the token that created it.
func (h *held) giveBack(ctx context.Context) error {
	if !h.own || h.gone.Load() || h.state().revoked() || (!h.isToken() && h.token.gone.Load()) {
		return nil
	}
	attempts, cancel := context.WithCancel(ctx)
	defer cancel()
	revoke, left := h.revoke, time.Until(h.state().end())
	if left <= 0 {
		revoke, left = (&held{secret: h.secret, c: h.c.noRetries(), onWarning: h.onWarning}).revokeOnce, hedgeDelay
	}
	defer time.AfterFunc(left, cancel).Stop() // a deadline would cast doubt on the connection
	err := revoke(attempts)
	if !time.Now().Before(h.state().end()) || (CodeOf(err) == Denied && !h.alive()) {
		return nil
	}
	return err
}

// revoke retries until ctx ends.
func (h *held) revoke(ctx context.Context) error {
	delays := backoff.New(firstWait, longestWait)
	for {
		err := h.revokeHedged(ctx)
		denied := CodeOf(err) == Denied
		switch {
		case err == nil, denied && h.isToken(): // it is gone already
			return nil
		case denied && h.token != nil && h.token.own: // it is revoked together with the token
			return nil
		case finalRefusal(err), sleep.For(ctx, jitter(delays.Next())) != nil:
			return fmt.Errorf("give back %s: %w", h.name(), err)
		}
	}
}

// hedgeDelay is how long a revocation waits for its response before it is sent once more.
const hedgeDelay = 3 * time.Second

// revokeHedged sends further requests, at growing intervals, while the earlier ones stay open: behind a balancer, the client cannot
// tell a node that hangs from a slow target. It returns the first final result, or the last failure.
func (h *held) revokeHedged(ctx context.Context) error {
	if h.limitedUses || (h.token != nil && h.token.limitedUses) { // each request spends a use
		return h.revokeOnce(ctx)
	}
	var attempts sync.WaitGroup
	defer attempts.Wait()
	returned := make(chan struct{})
	defer close(returned)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan error)
	send := func() {
		select {
		case results <- h.revokeOnce(ctx):
		case <-returned:
		}
	}
	used := h.c.connections.current()
	attempts.Go(send)
	for open, delay := 1, hedgeDelay; ; {
		select {
		case err := <-results:
			open--
			if err == nil || finalRefusal(err) || open == 0 {
				return err
			}
		case <-time.After(delay):
			open, delay = open+1, 2*delay
			h.c.connections.leave(used)
			used = h.c.connections.current()
			attempts.Go(send)
		}
	}
}

func (h *held) revokeOnce(ctx context.Context) error {
	if h.isToken() {
		return h.c.WithToken(h.secret.Auth.ClientToken).RevokeSelf(ctx)
	}
	revoked, err := h.c.revokeOwn(ctx, h.secret.LeaseID)
	if revoked.Warning != "" && h.onWarning != nil {
		h.onWarning(revoked.Warning)
	}

	// Under a rule for the token's own leases, this is the response if the lease is gone, as after a lost response.
	if errors.Is(err, ErrLeaseNotFound) {
		return nil
	}
	return err
}

// name identifies it in messages, without the token itself.
func (h *held) name() string {
	if h.isToken() {
		return "the token with the accessor " + h.secret.Auth.Accessor
	}
	return "the lease " + h.secret.LeaseID
}

// confirmGone asks the server, and reports whether a token is no longer accepted.
func (h *held) confirmGone(ctx context.Context) bool {
	if _, err := h.c.lookUpSoon(ctx); CodeOf(err) == Denied && finalRefusal(err) {
		h.gone.Store(true)
	}
	return h.gone.Load()
}
