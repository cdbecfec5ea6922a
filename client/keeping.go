package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/leasehold/leasehold/internal/backoff"
	"github.com/leasehold/leasehold/internal/sleep"
)

// Limits of the waits between attempts to replace what a Keeper holds.
const (
	shortestReplaceWait = 500 * time.Millisecond
	firstReplaceWait    = time.Second
	longestReplaceWait  = 30 * time.Second
)

// begin gets a token, if there is a Login, and the first credential.
func (k *Keeper) begin(ctx context.Context) error {
	k.token = &held{c: k.c, secret: onlyToken(k.c.token)}
	var err error
	switch {
	case k.config.Login != nil:
		err = k.login(ctx)
	case k.config.FetchWaits && k.c.token != "":
		err = k.keepToken(ctx, k.token)
		if k.token.limitedUses { // renewals in the queue would spend the uses that the credential needs
			k.token.stop()
			defer k.token.renewer.start(k.life)
		}
	}
	if err == nil {
		k.credential, err = k.fetch(ctx)
	}
	if err == nil && k.config.Login == nil && !k.config.FetchWaits && k.c.token != "" {
		err = k.keepToken(ctx, k.token)
	}
	if err == nil {
		k.watch(k.credential)
	}
	return err
}

// run keeps a valid credential until Stop, or until it can be neither renewed nor replaced.
func (k *Keeper) run() {
	defer close(k.done)
	defer close(k.changes)
	for k.life.Err() == nil {
		_, changed := k.current()
		k.checkToken(k.life)
		wait, end := k.plan()
		if wait = min(wait, k.warnOfTokenEnd()); wait > 0 {
			select {
			case <-k.life.Done():
			case <-changed:
			case <-time.After(wait):
			}
			continue
		}
		if end != nil {
			k.credential.stop()
			k.err = end
			return
		}
		if time.Since(k.last) > 2*longestReplaceWait {
			k.attempts = 0
		}
		err := k.replace(k.life)
		k.last, k.pause = time.Now(), k.nextPause()
		k.attempts++
		token := k.token.state()
		expected := err == errSameToken && time.Until(token.end()) > token.grace(0)/2
		if err != nil && !expected && k.life.Err() == nil {
			k.report(err)
		}
	}
}

// plan returns the time until the credential is replaced, or until the Keeper ends with an error.
func (k *Keeper) plan() (wait time.Duration, end error) {
	credential, token := k.credential.state(), k.tokenState()
	wait = k.untilDue(credential, k.config.NoReplace || (k.config.Login == nil && k.tokenUsedUp()))
	forToken := k.untilDue(token, k.config.NoReplace || (k.config.Login == nil && token.final()))
	switch {
	case k.config.NoReplace && (credential.err != nil || (token.err == nil && wait <= forToken)):
		return wait, cmp.Or(credential.err, credential.ending())
	case k.config.NoReplace && token.err != nil:
		return 0, fmt.Errorf("the token is gone, and the credential with it: %w", token.err)
	case k.config.NoReplace:
		return forToken, token.ending()
	case k.config.Login == nil && (forToken <= max(wait, 0) || k.tokenUsedUp()):
		const text = "the token can no longer be renewed, and there is no login method to get another: %w"
		return min(wait, forToken), fmt.Errorf(text, cmp.Or(token.err, token.ending()))
	case k.credential.token != k.token: // the login has succeeded, but not the fetch
		wait = 0
	}
	return max(min(wait, forToken), k.pause-time.Since(k.last)), nil
}

// nextPause returns the least time between the attempt that has just ended and the next one.
func (k *Keeper) nextPause() time.Duration {
	pause := backoff.Delay(firstReplaceWait, longestReplaceWait, k.attempts)

	// An attempt matters most around the expiry: before it, it may prevent a gap, and after it the program is waiting. So the pauses
	// shrink toward the expiry and then grow again, however many attempts have failed.
	fromExpiry := time.Until(k.credential.end()).Abs()
	pause = min(pause, max(fromExpiry/3, shortestReplaceWait))

	return jitter(pause)
}

// untilDue returns the time until a lease must be replaced or, if it is the last one, given up. Replacements are spread, so that
// replicas that have started together do not change over together.
func (k *Keeper) untilDue(s leaseState, last bool) time.Duration {
	left, notice := time.Until(s.end()), s.notice(s.overlap, k.loginTook+k.fetchTook)
	switch {
	case s.err != nil:
		return 0
	case last:
		return left - s.grace(s.overlap)
	case s.final():
		available := min(max(s.end().Sub(s.finalSince)-notice, 0), s.ttl/5)
		return left - notice - time.Duration(k.spread*float64(available))
	case s.stuck: // it is spread less, since a renewal may still succeed
		return left - notice - time.Duration(k.spread*float64(s.ttl/10))
	default: // if an outage ended during a fetch, every client would replace a credential that can be renewed
		return left
	}
}

// replace makes one attempt to get a new credential, and a new token if that is needed.
func (k *Keeper) replace(ctx context.Context) error {
	canLogIn := k.config.Login != nil
	if canLogIn && k.needsLogin() {
		canLogIn = false
		if err := k.login(ctx); err != nil && !k.tokenStillServes() {
			return err
		}
	}
	h, err := k.fetch(ctx)
	switch {
	case CodeOf(err) == Denied && k.token.confirmGone(ctx) && canLogIn:
		if err = k.login(ctx); err == nil {
			h, err = k.fetch(ctx)
		}
	case err == nil && canLogIn && k.cutShortByToken(h) && k.login(ctx) == nil:
		k.retire(0, h)
		h, err = k.fetch(ctx)
	}
	if err == nil {
		k.changeOver(h)
	}
	return err
}

// fetch gets a new credential.
func (k *Keeper) fetch(ctx context.Context) (*held, error) {
	if k.key == nil {
		k.key = newLeaseKey(fetchKeyTTL)
	}
	var secret *Secret
	var err error
	c, begin := k.token.c.withKey(k.key), time.Now()
	c.spareAfter = k.spareAfter()
	k.callbacks.call(func() { secret, err = k.config.Fetch(ctx, c) })
	if err == nil || finalRefusal(err) || CodeOf(err) == Conflict {
		k.key = nil
	}
	if err != nil {
		return nil, fmt.Errorf("take a credential: %w", err)
	}
	if k.spread = rand.Float64(); !k.config.FetchWaits {
		k.fetchTook = time.Since(begin)
	}
	h := &held{secret: secret, token: k.token, own: true, onWarning: k.config.OnWarning}
	if h.renewer, err = k.newRenewer(k.token.c, secret, k.config.Increment); err != nil {
		return nil, fmt.Errorf("take a credential: %w", err)
	}
	h.c = k.token.c.forLease(secret.path, secret.LeaseID)
	return h, nil
}

func (k *Keeper) newRenewer(c *Client, secret *Secret, increment time.Duration) (*Renewer, error) {
	r, err := c.newRenewer(secret, RenewerConfig{Increment: increment, OnError: k.config.OnError}, &k.callbacks)
	if err == nil {
		r.keeper.onChange = k.signal
	}
	return r, err
}

// watch renews a credential, and checks regularly whether it was revoked.
func (k *Keeper) watch(h *held) {
	o := &h.renewer.keeper
	h.renewer.overlap, o.token, o.checkEvery = k.config.Overlap, h.token.renewer, k.config.CheckInterval
	if !h.token.limitedUses && !h.renewer.c.limitedUses.Load() { // each request would spend a use of the token
		o.fetchTook = k.loginTook + k.fetchTook
		o.checkEvery = cmp.Or(o.checkEvery, min(max(h.renewer.ttl/20, checkPause), DefaultCheckInterval).Truncate(time.Second))
	}
	h.renewer.start(k.life)
}

// changeOver makes h the current credential. The old one stays valid for the overlap.
func (k *Keeper) changeOver(h *held) {
	k.watch(h)
	k.mu.Lock()
	old := k.credential
	k.credential, k.failure = h, nil
	k.mu.Unlock()
	k.signal()
	var overlap time.Duration
	if old.alive() {
		k.attempts, overlap = 0, max(min(old.state().ttl/10, time.Until(old.end())), k.config.Overlap)
	}
	if old.token == h.token {
		k.retire(overlap, old)
	} else {
		k.retire(overlap, old, old.token)
	}
	select {
	case <-k.changes: // drops a credential that was not received
	default:
	}
	k.changes <- h.secret
}

// current returns the credential, and a channel that is closed when anything about it changes.
func (k *Keeper) current() (*held, <-chan struct{}) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.credential, k.changed
}

func (k *Keeper) signal() {
	k.mu.Lock()
	defer k.mu.Unlock()
	close(k.changed)
	k.changed = make(chan struct{})
}

func (k *Keeper) report(err error) {
	k.mu.Lock()
	k.failure = err
	k.mu.Unlock()
	if k.config.OnError != nil {
		k.callbacks.call(func() { k.config.OnError(err) })
	}
}

// retire revokes after the overlap, or at Stop. Renewals go on until then.
func (k *Keeper) retire(overlap time.Duration, all ...*held) {
	k.others.Go(func() {
		sleep.For(k.life, overlap) // Stop ends the wait
		if err := k.giveBack(time.Now(), all...); err != nil {
			k.report(err)
		}
	})
}

// giveBack revokes what the Keeper has created, until StopTimeout after begin. A target that hangs must leave time for the token.
func (k *Keeper) giveBack(begin time.Time, all ...*held) error {
	var errs []error
	for _, h := range all {
		if h == nil {
			continue
		}
		timeout := k.config.StopTimeout
		if h.token != nil && h.token.own {
			timeout -= min(timeout/5, hedgeDelay)
		}
		ctx, cancel := context.WithDeadline(context.WithoutCancel(k.life), begin.Add(timeout))
		h.stop()
		errs = append(errs, h.giveBack(ctx))
		cancel()
	}
	return errors.Join(errs...)
}
