package client

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/backoff"
)

// held is a credential or a token that a Keeper holds.
type held struct {
	secret      *Secret
	c           *Client  // used to revoke it
	renewer     *Renewer // nil if no expiry is known
	token       *held    // the token that it was issued to; nil for a token
	own         bool     // the Keeper must revoke it
	gone        bool     // it was revoked
	notReplaced bool     // it is a token that expires and is not replaced; the Keeper waits for no further events of it
	limitedUses bool     // it is a token with a limited number of uses

	onWarning func(string) // gets the warning of a successful revocation; may be nil
}

// done is closed when it cannot be renewed any longer; nil if that never happens.
func (h *held) done() <-chan struct{} {
	if h.renewer == nil || h.notReplaced {
		return nil
	}
	return h.renewer.done
}

// ended reports whether it cannot be renewed any longer.
func (h *held) ended() bool {
	select {
	case <-h.done():
		return true
	default:
		return false
	}
}

func (h *held) renewing() bool { return h.renewer != nil && h.renewer.done != nil && !h.ended() }

func (h *held) stop() {
	if h.renewing() {
		h.renewer.Stop()
	}
}

// ending reports whether renewals have stopped while it is still valid.
func (h *held) ending() bool { return h.ended() && errors.Is(h.renewer.err, ErrEnding) }

func (h *held) isToken() bool { return h.secret.LeaseID == "" }

// errRevoked is returned by look for a lease that is being revoked.
var errRevoked = errors.New("the lease was revoked")

// lookTimeout limits a look-up. A later one may succeed.
const lookTimeout = 10 * time.Second

// look returns an error if it is gone, and nil if it is valid or if that is not known.
func (h *held) look(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	if h.isToken() {
		_, err := h.c.WithToken(h.secret.Auth.ClientToken).LookupSelf(ctx)
		if finalRefusal(err) {
			return fmt.Errorf("the token is gone: %w", err)
		}
		return nil
	}
	found, err := h.c.LookupLease(ctx, h.secret.LeaseID)
	switch {
	case finalRefusal(err):
		return fmt.Errorf("the lease is gone: %w", err)
	case err == nil && (found.Data.TTL < 0 || found.Data.Status != "" && found.Data.Status != StatusActive):
		return errRevoked
	}
	return nil
}

// giveBack revokes it, and retries while the cluster fails, until ctx ends or it has expired. Its renewals must have
// stopped.
func (h *held) giveBack(ctx context.Context) error {
	if h.gone {
		return nil
	}
	if h.renewer == nil || h.renewer.ends().IsZero() {
		return h.revoke(ctx)
	}
	living, cancel := context.WithDeadline(ctx, h.renewer.ends())
	defer cancel()
	if living.Err() != nil {
		return ctx.Err()
	}
	err := h.revoke(living)
	if living.Err() != nil && ctx.Err() == nil {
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
		case finalRefusal(err), sleep(ctx, jitter(delays.Next())) != nil:
			return fmt.Errorf("give back %s: %w", h.name(), err)
		}
	}
}

// hedgeDelay is how long a revocation waits for its response before it is sent once more.
const hedgeDelay = 3 * time.Second

// revokeHedged sends further requests, at growing intervals, while the earlier ones stay open: behind a balancer, the client cannot
// tell a node that hangs from a slow target. It returns the first final result, or the last failure.
func (h *held) revokeHedged(ctx context.Context) error {
	if h.limitedUses || h.token != nil && h.token.limitedUses { // each request spends a use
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
	revoked, err := h.c.Revoke(ctx, h.secret.LeaseID, RevokeOptions{How: Waiting})
	if revoked.Warning != "" && h.onWarning != nil {
		h.onWarning(revoked.Warning)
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

// refused reports whether a token is no longer accepted.
func (h *held) refused(ctx context.Context) bool {
	_, err := h.c.lookUpSoon(ctx)
	return CodeOf(err) == Denied && finalRefusal(err)
}
