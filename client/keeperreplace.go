package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/leasehold/leasehold/internal/sleep"
)

// This file replaces a Keeper's credential when keeping.go finds it due. The order leaves the program no gap:
//
//  1. Log in, if the token is due or would cut the new credential short. A credential cannot outlive the token that it was issued to.
//  2. Fetch the new credential, start its renewals, and hand it to the program.
//  3. Go on renewing the old credential for the overlap, while the program changes over.
//  4. Revoke the old credential, and then its token if that was replaced.

const (
	// checkIntervalDivisor gives the default time between checks as a part of the full TTL.
	checkIntervalDivisor = 20
	// overlapDivisor gives the overlap as a part of the old credential's full TTL, unless KeeperConfig.Overlap is more.
	overlapDivisor = 10
	// tokenReserveDivisor gives the part of StopTimeout that is reserved for revoking the token, up to hedgeDelay.
	tokenReserveDivisor = 5
)

// replace makes one attempt to get a new credential, and a new token if that is needed. It logs in at most once.
func (k *Keeper) replace(ctx context.Context) error {
	k.giveBackIfLost()

	canLogIn := k.config.Login != nil
	if canLogIn && (k.needsLogin() || k.wantsLogin()) {
		canLogIn = false
		if err := k.loginBeforeFetch(ctx); err != nil {
			return err
		}
	}

	h, err := k.fetch(ctx)

	// The fetch may show that a new token is needed after all.
	switch {
	case CodeOf(err) == Denied:
		// The token is checked even if no login can follow, because the next plan depends on whether it is gone.
		tokenGone := k.token.confirmGone(ctx)
		if tokenGone && canLogIn {
			if err := k.login(ctx); err != nil {
				return err
			}
			h, err = k.fetch(ctx)
		}

	case err == nil && canLogIn && k.cutShortByToken(h):
		// No look-up has shown the token's limit, and it leaves the new credential too little time. So that is revoked, and fetched again
		// with a new token. If the login fails, a short credential is better than none.
		if loginErr := k.login(ctx); loginErr == nil {
			k.retire(0, h)
			h, err = k.fetch(ctx)
		}
	}
	if err != nil {
		return err
	}

	if err := k.handOver(ctx, h); err != nil {
		k.retire(0, h)
		return err
	}

	k.changeOver(h)
	return nil
}

// fetch gets a new credential. Its Renewer is not started yet.
func (k *Keeper) fetch(ctx context.Context) (*held, error) {
	if k.key == nil {
		k.key = newLeaseKey(fetchKeyTTL)
	}

	c := k.token.c.withKey(k.key)
	begin := clockNow()
	c.spareAfter = k.spareAfter()

	var secret *Secret
	var err error
	k.callbacks.call(func() { secret, err = k.config.Fetch(ctx, c) })

	k.fetchDenied = deniedToValidToken(err)

	// A success, a final refusal or a conflict uses the idempotency key up. After any other failure the next attempt has the same key, so
	// that a lost response leaves no second credential.
	if err == nil || finalRefusal(err) || CodeOf(err) == Conflict {
		k.key = nil
	}
	if err != nil {
		return nil, fmt.Errorf("take a credential: %w", err)
	}

	// Each credential gets a random moment of its own for its replacement (see spreadOver).
	k.spread = rand.Float64()

	// Time in a queue says nothing about how long the next fetch takes.
	if !k.config.FetchWaits {
		k.fetchTook = clockSince(begin)
	}

	if k.config.Handover != nil && hasNoLease(secret) {
		return k.holdWithoutLease(secret, begin), nil
	}

	h := &held{secret: secret, token: k.token, own: true, overlap: k.config.Overlap, onWarning: k.config.OnWarning}
	h.renewer, err = k.newRenewer(k.token.c, secret, k.config.Increment)
	if err != nil {
		return nil, fmt.Errorf("take a credential: %w", err)
	}
	h.c = k.token.c.forSecret(secret)
	return h, nil
}

// newRenewer makes a Renewer that wakes the Keeper after each change, without starting it.
func (k *Keeper) newRenewer(c *Client, secret *Secret, increment time.Duration) (*Renewer, error) {
	r, err := c.newRenewer(secret, RenewerConfig{Increment: increment, OnError: k.config.OnError}, &k.callbacks)
	if err != nil {
		return nil, err
	}

	// The longest grace has the lease renewed while more than half of its TTL is left.
	if k.config.Handover != nil {
		r.overlap = forever
	}

	r.keeper.onChange = k.signal
	return r, nil
}

// watch starts to renew a credential, and to check regularly whether it was revoked.
func (k *Keeper) watch(h *held) {
	r := h.renewer
	if r == nil {
		return
	}

	r.overlap = max(r.overlap, h.overlap)
	r.keeper.token = h.token.renewer
	r.keeper.checkEvery = k.config.CheckInterval
	r.keeper.replaces = !k.config.NoReplace
	r.keeper.attended = k.observer != nil

	// If each request spends a use of the token, a slow fetch does not bring the renewals forward. There are then no target checks, and by
	// default no others.
	spendsUses := h.token.limitedUses || r.c.limitedUses.Load()
	if !spendsUses {
		r.keeper.fetchTook = k.loginTook + k.fetchTook
		if h.secret.Renewable && mountWithTarget(h.secret.LeaseID) != "" {
			r.keeper.targetChecked = &k.targetChecked
		}

		// In whole seconds, credentials with similar TTLs have the same interval, and their checks share a batch.
		defaultInterval := min(max(r.ttl/checkIntervalDivisor, checkPause), DefaultCheckInterval).Truncate(time.Second)
		r.keeper.checkEvery = cmp.Or(r.keeper.checkEvery, defaultInterval)
	}

	r.start(k.life)
}

// changeOver makes h the current credential. The old one stays valid for the overlap.
func (k *Keeper) changeOver(h *held) {
	k.watch(h)

	k.mu.Lock()
	old := k.credential
	k.credential = h
	k.failure = nil
	k.mu.Unlock()
	k.signal()

	// A credential that is replaced while it is still valid resets the pauses between attempts, and gets an overlap. If each new credential
	// is revoked at once, the pauses keep growing.
	var overlap time.Duration
	if old.alive() {
		k.attempts = 0
		h.overlapsPrevious = true
		overlap = old.overlap
		if k.config.Handover == nil {
			usualOverlap := min(old.state().ttl/overlapDivisor, clockUntil(old.end()))
			overlap = max(overlap, usualOverlap)
		}
	}

	// If the token was replaced too, the old one stays valid for as long as its credentials, which would otherwise end with it.
	if old.token == h.token {
		old.token.neededUntil = clockNow().Add(max(overlap, clockUntil(old.token.neededUntil)))
		k.retire(overlap, old)
	} else {
		k.retire(max(overlap, clockUntil(old.token.neededUntil)), old, old.token)
	}

	// Drop a credential that the program has not received, so that it gets only the newest, and the send cannot block.
	select {
	case <-k.changes:
	default:
	}
	k.changes <- h.secret
}

// retire revokes credentials and tokens after the overlap, or at Stop if that comes first. Their renewals go on until then.
func (k *Keeper) retire(overlap time.Duration, all ...*held) {
	k.retiring.Go(func() {
		sleep.For(k.life, overlap)

		if err := k.giveBack(time.Now(), all...); err != nil {
			k.report(err)
		}
	})
}

// giveBack stops the renewals of the given credentials and tokens, and revokes those that the Keeper has created, one after the other. It
// tries until StopTimeout after begin.
func (k *Keeper) giveBack(begin time.Time, all ...*held) error {
	var errs []error
	for _, h := range all {
		if h == nil {
			continue
		}

		// A credential whose target hangs must leave time to revoke its token.
		timeout := k.config.StopTimeout
		if h.token != nil && h.token.own {
			timeout -= min(timeout/tokenReserveDivisor, hedgeDelay)
		}

		// The revocation must also work after Stop, which ends k.life.
		ctx, cancel := context.WithDeadline(context.WithoutCancel(k.life), begin.Add(timeout))
		h.stop()
		err := h.giveBack(ctx)
		cancel()

		// A login's token that may not revoke itself is only a warning, unless a credential stays valid with it. OnError would be the wrong
		// callback, since it may be sending to the goroutine that waits in Stop.
		if h.token == nil && deniedToValidToken(err) && !h.hasLeftovers.Load() {
			if k.config.OnWarning != nil {
				k.config.OnWarning(err.Error())
			}
			continue
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
