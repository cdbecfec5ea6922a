package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/internal/backoff"
)

// Limits of the waits between attempts to replace what a Keeper holds.
const (
	firstReplaceWait   = time.Second
	longestReplaceWait = 30 * time.Second
	checkPause         = time.Second // between two checks that the caller requests
)

// final is an error after which retrying cannot help.
type final struct{ error }

func (f final) Unwrap() error { return f.error }

// begin gets a token, if there is a Login, and the first credential.
func (k *Keeper) begin(ctx context.Context) error {
	k.token = &held{c: k.c, secret: onlyToken(k.c.token)}
	var err error
	switch {
	case k.config.Login != nil:
		if err = k.login(ctx); err == nil {
			err = k.fetch(ctx)
		}
	case k.config.FetchWaits && k.c.token != "":
		err = k.fetchWhileRenewing(ctx)
	default:
		if err = k.fetch(ctx); err == nil && k.c.token != "" {
			err = k.keepToken(ctx, k.token)
		}
	}
	if err == nil {
		k.watch(k.credential)
	}
	return err
}

// fetchWhileRenewing gets the first credential while the Client's own token is renewed.
func (k *Keeper) fetchWhileRenewing(ctx context.Context) error {
	if err := k.keepToken(ctx, k.token); err != nil {
		return err
	}
	if k.token.limitedUses { // renewals in the queue would spend the uses that the credential needs
		k.token.stop()
		defer k.token.renewer.start(k.life)
	}
	return k.fetch(ctx)
}

// run keeps a valid credential until Stop, or until it can be neither renewed nor replaced.
func (k *Keeper) run() {
	defer close(k.done)
	defer close(k.changes)
	for {
		select {
		case <-k.life.Done():
			return
		case <-k.credential.done():
		case <-k.token.done():
			if k.token.ending() && (k.config.NoReplace || k.config.Login == nil && !k.token.renewer.unanswered) {
				k.endWithToken()
				continue
			}
		}
		if err := k.replace(k.life); err != nil {
			k.err = err
			return
		}
	}
}

// replace retries until credential and token are valid and renewed again. It returns an error if that is impossible.
func (k *Keeper) replace(ctx context.Context) error {
	k.checkRevoked(ctx)
	if k.config.NoReplace {
		if k.credential.ended() {
			return k.credential.renewer.err
		}
		return fmt.Errorf("the token is gone, and the credential with it: %w", k.token.renewer.err)
	}
	// The first attempt starts without a wait only if the last one was long ago, or if the credential is still valid
	// and the last attempt was not very recent.
	planned := k.credential.ending() || k.token.ending()
	if since := time.Since(k.last); since > 2*longestReplaceWait || (planned && since > firstReplaceWait) {
		k.attempts = 0
	}
	for old := k.credential; ; {
		if k.attempts > 0 {
			wait := backoff.Delay(firstReplaceWait, longestReplaceWait, k.attempts-1)
			if sleep(ctx, jitter(wait)) != nil {
				return nil
			}
		}
		k.attempts++
		err := k.attempt(ctx)
		k.last = time.Now()
		if err == nil {
			k.changeOver(old)
			return nil
		}
		if ctx.Err() != nil {
			return nil
		}
		if over, ok := errors.AsType[final](err); ok {
			return over.error
		}
		k.report(err)
	}
}

// changeOver starts to renew the new credential. The old one stays valid for a while.
func (k *Keeper) changeOver(old *held) {
	h := k.credential
	if !h.renewing() {
		k.watch(h)
	}
	if h == old {
		return
	}
	old.stop()
	overlap := old.renewer.grace()
	k.retire(old, overlap)
	if old.token != h.token {
		k.retire(old.token, overlap)
	}
	select {
	case <-k.changes: // drops a credential that was not received
	default:
	}
	k.changes <- h.secret
}

// checkRevoked finds out whether the credential is gone already, or only cannot be renewed.
func (k *Keeper) checkRevoked(ctx context.Context) {
	var err error
	if k.credential.ended() {
		err = k.credential.renewer.err
	}
	if (CodeOf(err) == Denied || k.token.ended() && !k.token.ending()) && k.token.refused(ctx) {
		k.token.gone = true
	}
	if k.token.gone || CodeOf(err) == Invalid && !errors.Is(err, ErrEnding) || errors.Is(err, errRevoked) {
		k.markRevoked()
	}
}

func (k *Keeper) markRevoked() {
	k.credential.gone = true
	k.mu.Lock()
	defer k.mu.Unlock()
	k.gone = true
}

// attempt makes one attempt to renew or replace the token and the credential. It first retries a renewal that had
// failed, so that not every client creates a new credential after an outage.
func (k *Keeper) attempt(ctx context.Context) error {
	switch {
	case k.token.gone, k.token.notReplaced, k.tokenUsedUp(), k.token.ended() && !k.token.renewer.revive(ctx):
		if err := k.loginAgain(ctx); err != nil {
			return err
		}
	case k.token.ended():
		k.token.renewer.start(k.life)
	}
	if k.credential.token == k.token && (!k.credential.ended() || k.credential.renewer.revive(ctx)) {
		return nil
	}
	if r := k.credential.renewer; k.credential.token == k.token && r.unreached != nil && r.left() > 0 {
		return r.unreached // if the outage ended during a fetch, that would replace a credential that can be renewed
	}
	err := k.fetch(ctx)
	if CodeOf(err) != Denied || !k.token.refused(ctx) {
		return err
	}
	k.token.gone = true
	k.markRevoked()
	if err := k.loginAgain(ctx); err != nil {
		return err
	}
	return k.fetch(ctx)
}

// fetch gets a new credential and makes it the current one.
func (k *Keeper) fetch(ctx context.Context) error {
	if k.key == nil {
		k.key = newLeaseKey(fetchKeyTTL)
	}
	var secret *Secret
	var err error
	c, begin := k.token.c.withKey(k.key), time.Now()
	c.spareAfter = k.spareAfter()
	k.callbacks.call(func() { secret, err = k.config.Fetch(ctx, c) })
	if err != nil {
		if finalRefusal(err) || CodeOf(err) == Conflict {
			k.key = nil
		}
		return fmt.Errorf("take a credential: %w", err)
	}
	k.key, k.fetchTook = nil, time.Since(begin)
	h := &held{secret: secret, c: k.token.c, token: k.token, own: true, onWarning: k.config.OnWarning}
	h.renewer, err = h.c.newRenewer(secret, RenewerConfig{Increment: k.config.Increment, OnError: k.config.OnError}, &k.callbacks)
	if err != nil {
		return fmt.Errorf("take a credential: %w", err)
	}
	h.c = h.c.forLease(secret.path, secret.LeaseID)
	h.renewer.ahead, h.renewer.taken = k.config.Overlap, func() { k.extend(h) }
	k.credential = h
	k.mu.Lock()
	defer k.mu.Unlock()
	k.secret, k.until, k.gone, k.failure = h.secret, h.renewer.ends(), false, nil
	close(k.changed)
	k.changed = make(chan struct{})
	return nil
}

// extend updates the expiry of a credential after a renewal.
func (k *Keeper) extend(h *held) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.secret == h.secret {
		k.until = h.renewer.ends()
	}
}

func (k *Keeper) report(err error) {
	k.mu.Lock()
	k.failure = err
	k.mu.Unlock()
	if k.config.OnError != nil {
		k.callbacks.call(func() { k.config.OnError(err) })
	}
}

// watch renews a credential, and checks regularly whether it was revoked.
func (k *Keeper) watch(h *held) {
	every := k.config.CheckInterval
	if every == 0 {
		every = DefaultCheckInterval
		if whole := h.renewer.longest; whole > 0 {
			every = min(every, max(whole/20, checkPause))
		}
		if h.token.limitedUses { // each look-up would consume a use of the token
			every = 0
		}
	}
	h.renewer.start(k.life)
	done := h.renewer.done
	k.others.Go(func() {
		for {
			var next <-chan time.Time
			if every > 0 {
				next = time.After(every)
			}
			select {
			case <-done:
				return
			case <-next:
			case <-k.checks:
			}
			err := h.look(k.life)
			if err != nil {
				h.renewer.doubt(err)
			}
			if CodeOf(err) == Denied { // the token is gone or may not look up the lease; from now on only renewals show a revocation
				if h.token.renewer != nil {
					h.token.renewer.doubt(err)
				}
				every = 0
			}
			_ = sleep(k.life, checkPause) // after Stop, done is closed as well
		}
	})
}

// retire stops the renewals of h, and revokes it after the overlap, or at Stop.
func (k *Keeper) retire(h *held, overlap time.Duration) {
	h.stop()
	if !h.own || h.gone {
		return
	}
	k.others.Go(func() {
		_ = sleep(k.life, overlap) // Stop ends the wait
		ctx, cancel := context.WithTimeout(context.WithoutCancel(k.life), k.config.StopTimeout)
		defer cancel()
		if err := h.giveBack(ctx); err != nil {
			k.report(err)
		}
	})
}

// giveBack revokes what is still held when the Keeper has stopped.
func (k *Keeper) giveBack() error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(k.life), k.config.StopTimeout)
	defer cancel()
	k.others.Wait()
	var errs []error
	for _, h := range []*held{k.credential, k.token} {
		if h == nil {
			continue
		}
		h.stop()
		if h.own {
			errs = append(errs, h.giveBack(ctx))
		}
	}
	return errors.Join(errs...)
}
