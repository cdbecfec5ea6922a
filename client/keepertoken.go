package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// errSameToken means that Login has returned the token that is ending. Whoever manages that may still replace it in time.
var errSameToken = errors.New("the token is about to end, and Login has no new one yet")

const (
	// freshLogin is the time after a login in which another is not expected to bring other policies.
	freshLogin = 5 * time.Minute
	// youngTokenDivisor gives the part of a credential's life that is not worth another login.
	youngTokenDivisor = 10
	// loginWaitDivisor gives the part of a credential's remaining time for which a login that is only wanted may take.
	loginWaitDivisor = 20
)

// tokenState returns the state of a token, adjusted for planning its replacement.
func (k *Keeper) tokenState(token *held) leaseState {
	s := token.state()

	// The grace and the notice follow from the TTL. The program needs no more of them for a long-lived token than for its credential.
	s.ttl = min(s.ttl, k.credential.state().ttl)

	// A token is stuck if the cluster responds but does not renew it. Without a Login nothing can replace it, so its renewals get all the
	// time that is left.
	s.stuck = s.stuck && k.config.Login != nil

	// The credential ends with its token, so a token at its max TTL must be replaced early enough to leave the overlap.
	if s.final() {
		s.overlap = k.credential.overlap
	}
	return s
}

// tokenUsedUp reports whether the credential is ending because the current token cannot live longer, so that another credential
// of that token would end at the same time.
func (k *Keeper) tokenUsedUp() bool {
	s := k.credential.state()
	atTokensEnd := s.byToken && s.final() && !s.revoked() && !s.lost

	// With a Handover, a credential whose renewals still work is replaced only because of its limit.
	dueByTokensLimit := k.config.Handover != nil && s.latest().byToken && s.err == nil && !s.stuck && clockNow().Before(s.end())
	return k.credential.token == k.token && (atTokensEnd || dueByTokensLimit)
}

// needsLogin reports whether the next fetch needs a new token: the current one is due, or cannot give a credential that lasts longer.
func (k *Keeper) needsLogin() bool {
	return k.tokenUsedUp() || k.untilDue(k.tokenState(k.token), false) <= 0
}

// wantsLogin reports whether a new token would serve the next fetch better than the current one, which still works.
func (k *Keeper) wantsLogin() bool {
	// A token keeps the policies that it was made with.
	age := clockSince(k.token.loggedIn)
	if k.fetchDenied && age > freshLogin {
		return true
	}

	// The next credential and the current token are taken to live as long as the last credential and its token.
	s := k.credential.state()
	life, tokenLife := s.lifeOfNext(), s.limit.tokenEnd.Sub(k.credential.token.loggedIn)
	return !s.limit.tokenEnd.IsZero() && age > max(tokenLife-life, life/youngTokenDivisor)
}

// loginBeforeFetch logs in. If that fails, it still returns nil if the current token should be used.
func (k *Keeper) loginBeforeFetch(ctx context.Context) error {
	// A login that is only wanted must not keep the program waiting for its credential.
	limited := ctx
	if !k.needsLogin() {
		var cancel context.CancelFunc
		limited, cancel = context.WithTimeout(ctx, max(hedgeDelay, withMargin(k.loginTook), k.Remaining()/loginWaitDivisor))
		defer cancel()
	}

	err := k.login(limited)
	if err == nil || !k.fallsBack(err) {
		return err
	}

	if err != errSameToken && ctx.Err() == nil {
		k.report(err)
	}
	return nil
}

// fallsBack reports whether the current token should fetch the next credential, after a login has failed with err.
func (k *Keeper) fallsBack(err error) bool {
	switch {
	case !k.token.alive(), k.tokenUsedUp():
		return false
	case !k.credential.alive():
		return true

	// After an outage a login works too, so it is tried again for as long as that leaves the overlap.
	case (CodeOf(err) == Unavailable || CodeOf(err) == Uncertain) && k.reserve() > 0:
		return false
	}

	// If only the token is due, another credential of it would gain nothing.
	s := k.credential.state()
	return k.untilDue(s, false) <= 0 || (k.config.Handover != nil && k.untilReplacedEarly(s) <= 0)
}

// reserve returns how long the replacement can wait and still leave the overlap, or 0. Only a Handover plans for that.
func (k *Keeper) reserve() time.Duration {
	s := k.credential.state()
	if k.config.Handover == nil || s.err != nil || s.stuck {
		return 0
	}

	needed := k.credential.overlap + s.fetchTime(k.loginTook+k.fetchTook)
	return max(clockUntil(s.latest().end), needed) - needed
}

// cutShortByToken reports whether the old token leaves a new credential too little time to be worth a change.
func (k *Keeper) cutShortByToken(h *held) bool {
	// A credential of a new token is accepted in any case, since another login would gain nothing.
	s := h.state()
	if h.token != k.credential.token || !s.byToken {
		return false
	}

	shortestUseful := max(k.credential.state().ttl/2, 2*k.credential.overlap)
	return s.ttl < shortestUseful
}

// checkToken finds out whether a request was refused because the token is gone, and the credential with it.
func (k *Keeper) checkToken(ctx context.Context) {
	h := k.credential

	// A 403 may have ended the renewals of the token or those of the credential, or refused a check. Each is looked into only once.
	for _, err := range []error{h.token.state().err, h.state().err, h.state().denied} {
		if CodeOf(err) != Denied || h.token.gone.Load() || slices.Contains(h.explained, err) {
			continue
		}

		h.explained = append(h.explained, err)
		if h.token.confirmGone(ctx) {
			k.signal()
		}
	}
}

// warnOfTokenEnd reports once that a token which is not replaced is about to end. It returns the time until that is due.
func (k *Keeper) warnOfTokenEnd() time.Duration {
	s := k.token.state()
	willBeReplaced := k.config.Login != nil && !k.config.NoReplace
	if k.warned || !s.final() || s.err != nil || willBeReplaced || k.observer != nil {
		return forever
	}

	if wait := clockUntil(s.end()) - s.grace(0); wait > 0 {
		return wait
	}

	k.warned = true
	k.report(fmt.Errorf("the token can no longer be renewed, and the credential ends with it: %w", ErrEnding))
	return forever
}

// login gets a new token, starts its renewals, and makes it the current one. The previous token is revoked later, together with the
// credential that was issued to it.
func (k *Keeper) login(ctx context.Context) error {
	c := k.c.WithToken("")
	begin := clockNow()
	c.spareAfter = k.spareAfter()

	var secret *Secret
	var err error
	k.callbacks.call(func() { secret, err = k.config.Login(ctx, c) })
	if err == nil && (secret == nil || secret.Auth == nil || secret.Auth.ClientToken == "") {
		err = errors.New("the response contains no token")
	}
	if err != nil {
		return fmt.Errorf("get a token: %w", err)
	}

	// Login may read a token that is managed elsewhere and has not been replaced yet. Its renewals are running already.
	sameToken := k.credential != nil && secret.Auth.ClientToken == k.token.c.token
	if sameToken && k.token.state().err == nil {
		return errSameToken
	}

	// A bare token, without an accessor or a TTL, is managed elsewhere and must not be revoked.
	token := &held{secret: secret, c: k.c.WithToken(secret.Auth.ClientToken)}
	token.own = secret.Auth.Accessor != "" || secret.Auth.LeaseDuration > 0
	if err := k.keepToken(ctx, token); err != nil {
		return err
	}

	// A token from an earlier attempt that never got a credential would otherwise be left behind.
	if k.credential != nil && k.credential.token != k.token {
		k.retire(0, k.token)
	}
	k.token = token
	token.loggedIn = clockNow()
	k.loginTook = clockSince(begin)

	k.mu.Lock()
	defer k.mu.Unlock()
	k.c = token.c
	return nil
}

// failoverRetries is the number of retries whose waits add up to about 4 to 8 s, which outlasts the loss of a node.
const failoverRetries = 5

// keepToken starts to renew a token. The TTL of a token that is managed elsewhere must be looked up.
func (k *Keeper) keepToken(ctx context.Context, token *held) error {
	secret := token.secret
	token.limitedUses = secret.Auth.NumUses > 0

	if !token.own {
		// Once the Keeper has a credential, a failed look-up could cost it that credential, so the look-up must outlast a failover.
		patient := *token.c
		if k.credential != nil {
			patient.retries = max(patient.retries, failoverRetries)
		}

		// A token whose look-up is denied is used all the same. Without a Renewer it is taken to last forever.
		found, err := patient.lookUpForRenewal(ctx)
		if CodeOf(err) == Denied {
			k.report(fmt.Errorf("the token is not renewed, because it is not allowed to look itself up: %w", err))
			return nil
		}
		if err != nil {
			return fmt.Errorf("look up the token: %w", err)
		}

		secret = found
		token.limitedUses = found.Auth.NumUses > 0
		token.belowExpiringToken = found.belowExpiringToken
	}

	var err error
	token.renewer, err = k.newRenewer(token.c, secret, 0)
	if err != nil {
		return err
	}

	token.renewer.start(k.life)
	return nil
}

// onlyToken returns the Secret of a token about which nothing else is known.
func onlyToken(token string) *Secret { return &Secret{Auth: &Auth{ClientToken: token}} }

// lookedUp returns the Secret of a token as a look-up describes it.
func lookedUp(token string, found *TokenLookup) *Secret {
	secret := onlyToken(token)
	secret.Auth.LeaseDuration = found.TTL
	secret.Auth.Renewable = found.Renewable
	secret.Auth.NumUses = found.NumUses
	secret.belowExpiringToken = !found.Orphan && found.LimitedBy == LimitToken

	// In its last second a token shows a TTL of 0, which would mean that it never expires.
	if found.ExpireTime != nil {
		secret.Auth.LeaseDuration = max(found.TTL, 1)
	}
	return secret
}
