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

// held is a credential or a token that a Keeper holds. A HeldLock uses one too, to revoke its lease.
type held struct {
	secret  *Secret
	c       *Client  // the Client with which it is revoked
	renewer *Renewer // renews it; nil if no expiry is known
	token   *held    // the token that a credential was issued to; nil for the Keeper's tokens themselves

	own         bool        // the Keeper has created it, and must revoke it
	gone        atomic.Bool // the server refuses the token (confirmGone), or the lease was revoked (giveBackIfLost)
	explained   []error     // the refusals that checkToken has looked into
	limitedUses bool        // it is a token with a limited number of uses

	// Only the goroutine that runs the Keeper uses these.
	overlap      time.Duration // how long a credential stays valid after it was replaced
	loggedIn     time.Time     // when Login has returned a token
	neededUntil  time.Time     // when the last overlap of a token's credentials ends
	readAgain    time.Time     // when a secret without a lease, which has no Renewer, is fetched again
	overdueSince time.Time     // since when such a secret has been due to change; zero if it is not

	// overlapsPrevious is set for a credential that has replaced one which was still valid.
	overlapsPrevious bool

	// lifeIfRenewed is the life of a credential whose Handover was told only its TTL, because no renewal was expected; otherwise 0.
	lifeIfRenewed time.Duration

	// belowExpiringToken is set for a token whose look-up has shown that a token above it limits its life.
	belowExpiringToken bool

	// hasLeftovers is set for a token whose revocation must end a credential that could not be revoked by itself.
	hasLeftovers atomic.Bool

	onWarning func(string) // gets the warning of a successful revocation; may be nil
}

// errTokenRefused is the error in the state of a token that is gone.
var errTokenRefused = errors.New("it was refused")

// state returns a copy of what the Renewer knows. Without a Renewer, the lease is taken to last forever.
func (h *held) state() (s leaseState) {
	if r := h.renewer; r != nil {
		r.s.update(func(time.Time) { s = r.leaseState })
	} else {
		s.sent = clockNow()
		s.granted = forever
	}

	if s.err == nil && h.gone.Load() {
		s.err = errTokenRefused
	}
	return s
}

// revoked reports whether the lease is gone already, as opposed to one that only cannot be renewed.
func (s leaseState) revoked() bool {
	// The server refuses to renew an unknown lease with the code Invalid. If the error is also ErrEnding, that code only comes from the
	// last failure before the deadline, and does not show that the lease is gone. Nor does it if only the credential is lost.
	unknownToServer := CodeOf(s.err) == Invalid && !errors.Is(s.err, ErrEnding) && !s.lost
	return errors.Is(s.err, errRevoked) || unknownToServer
}

// end returns when the lease expires, or its token if that is earlier.
func (h *held) end() time.Time {
	end := h.state().end()
	if h.token != nil && h.token.end().Before(end) {
		return h.token.end()
	}
	return end
}

// alive reports whether the lease and its token are still valid, as far as the client knows.
func (h *held) alive() bool {
	s := h.state()
	valid := !h.gone.Load() && !s.revoked() && !s.lost && clockNow().Before(s.end())
	return valid && (h.token == nil || h.token.alive())
}

// stop ends the renewals, if they were started.
func (h *held) stop() {
	if h.renewer != nil && h.renewer.done != nil {
		h.renewer.Stop()
	}
}

// isToken reports whether the secret is a token, which has no lease ID.
func (h *held) isToken() bool { return h.secret.LeaseID == "" }

// endsWithOwnToken reports whether h is a credential that ends when the Keeper revokes its token. An orphan token does not.
func (h *held) endsWithOwnToken() bool {
	orphan := h.isToken() && h.secret.Auth != nil && h.secret.Auth.Orphan
	return h.token != nil && h.token.own && !orphan
}

// knownGone reports whether the server has shown that the lease is gone, or the token that it was issued to. A credential that is itself a
// token may be an orphan, so its creator's end does not count.
func (h *held) knownGone() bool {
	if h.gone.Load() || h.state().revoked() {
		return true
	}
	return !h.isToken() && h.token.gone.Load()
}

// giveBack revokes the lease if the Keeper has created it and it may still exist. It retries while the cluster fails, until ctx ends or the
// lease has expired. The lease's renewals must have stopped.
func (h *held) giveBack(ctx context.Context) error {
	if !h.own || h.knownGone() {
		return nil
	}

	// What seems to have expired still gets one short attempt. The response to a renewal may have been lost, somebody else may renew its
	// token, and an orphan token outlives the token that created it.
	revoke := h.revoke
	timeout := clockUntil(h.state().end())
	if timeout <= 0 {
		withoutRetries := &held{secret: h.secret, c: h.c.noRetries(), onWarning: h.onWarning}
		revoke = withoutRetries.revokeOnce
		timeout = hedgeDelay
	}

	// A timer cancels the context, because the Client takes an exceeded deadline for a sign of a bad connection, and would replace it.
	attempts, cancel := context.WithCancel(ctx)
	defer cancel()
	timer := time.AfterFunc(timeout, cancel)
	defer timer.Stop()

	err := revoke(attempts)

	// A failure does not matter if the lease has ended anyway, by itself or with its token. But a credential that is a token revokes
	// itself, so its refusal for the lack of a rule proves that it is valid, as an orphan is after the end of its creator.
	expired := !clockNow().Before(h.state().end())
	provenValid := h.isToken() && deniedToValidToken(err)
	endedWithToken := CodeOf(err) == Denied && !h.alive() && !provenValid
	if expired || endedWithToken {
		return nil
	}
	return err
}

// revoke revokes the lease, and retries until the refusal is final or ctx ends.
func (h *held) revoke(ctx context.Context) error {
	delays := backoff.New(firstWait, longestWait)
	for {
		err := h.revokeHedged(ctx)
		if err == nil {
			return nil
		}

		// A token that the server no longer accepts is gone already.
		if h.isToken() && refusesToken(err) {
			return nil
		}

		if CodeOf(err) == Denied && h.endsWithOwnToken() {
			h.token.hasLeftovers.Store(true)
			return nil
		}

		if finalRefusal(err) {
			return h.revocationError(err)
		}
		if sleep.For(ctx, jitter(delays.Next())) != nil {
			return h.revocationError(err)
		}
	}
}

func (h *held) revocationError(err error) error {
	return fmt.Errorf("give back %s: %w", h.name(), err)
}

// hedgeDelay is how long a revocation waits for its response before it is sent for the second time. giveBack also uses it as the time that
// one attempt needs.
const hedgeDelay = 3 * time.Second

// revokeHedged sends a revocation, and sends it again at growing intervals while the earlier requests stay open: behind a balancer, the
// client cannot tell a node that hangs from a slow target. It returns the first success or final refusal, or else the last failure.
func (h *held) revokeHedged(ctx context.Context) error {
	// Further requests would spend the token's remaining uses.
	spendsUses := h.limitedUses || (h.token != nil && h.token.limitedUses)
	if spendsUses {
		return h.revokeOnce(ctx)
	}

	// On return, the open requests are canceled, told that nobody receives their results, and awaited, in that order.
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
	open := 1
	delay := hedgeDelay

	for {
		select {
		case err := <-results:
			open--
			if err == nil || finalRefusal(err) || open == 0 {
				return err
			}

		case <-time.After(delay):
			// Only a new connection can lead to another node behind a balancer.
			h.c.connections.leave(used)
			used = h.c.connections.current()
			attempts.Go(send)
			open++
			delay *= 2
		}
	}
}

// revokeOnce makes one call to revoke the lease or token. For a lease, it waits until the credential is destroyed.
func (h *held) revokeOnce(ctx context.Context) error {
	if h.isToken() {
		return h.c.forSecret(h.secret).RevokeSelf(ctx)
	}

	revoked, err := h.c.revokeOwn(ctx, h.secret.LeaseID)
	if revoked.Warning != "" && h.onWarning != nil {
		h.onWarning(revoked.Warning)
	}

	// A rule for the token's own leases reports a lease that is gone as not found, as happens after a lost response.
	if errors.Is(err, ErrLeaseNotFound) {
		return nil
	}
	return err
}

// name identifies the lease or token in messages, without the token itself.
func (h *held) name() string {
	if h.isToken() {
		return "the token with the accessor " + h.secret.Auth.Accessor
	}
	return "the lease " + h.secret.LeaseID
}

// confirmGone looks a token up, and reports whether the server no longer accepts it. It records that in gone.
func (h *held) confirmGone(ctx context.Context) bool {
	if _, err := h.c.lookUpSoon(ctx); refusesToken(err) {
		h.gone.Store(true)
	}
	return h.gone.Load()
}

// refusesToken reports whether err shows that the server does not accept the token. A proxy's 403 says nothing about the token, and neither
// does one for the lack of a rule.
func refusesToken(err error) bool {
	return CodeOf(err) == Denied && finalRefusal(err) && !deniedToValidToken(err)
}

// deniedToValidToken reports whether a 403 is for the lack of a rule, as in a namespace below the token's. The server gives its reason
// only to a token that it accepts.
func deniedToValidToken(err error) bool {
	refused, ok := errors.AsType[*Error](err)
	return ok && refused.Code == Denied && len(refused.Errors) > 1
}
