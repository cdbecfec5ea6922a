package client

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/internal/backoff"
)

// This file is the loop of a Keeper, and decides when a credential is replaced. keeperreplace.go carries that out, and renewal.go has the
// time line of a lease, with its grace and its notice.
//
// The credential and its token each have a Renewer. The loop sleeps until one of the two is due for replacement, and plans anew whenever
// a Renewer reports a change. The token counts because a credential is revoked with the token that it was issued to. What is due when:
//
//	the renewals have ended, as after a revocation     at once
//	the lease is final: it has reached its max TTL     at the notice, or up to a fifth of the TTL earlier
//	the cluster responds, but does not renew it        at the notice, or up to a tenth of the TTL earlier
//	otherwise, even if the cluster is unreachable      at its end, which each renewal moves
//
// If no replacement is possible, because of NoReplace or because there is no Login for a new token, the Keeper ends with an error instead.
// It does so when the grace begins, so that the program has time to stop, or at once if the renewals have ended.
//
// There is one exception, without a Login and without NoReplace. A token that is not final may still be renewed, so its renewals get all
// of its time. If they fail until it expires, as in an outage, the Keeper ends at that expiry, and the program has no grace.
// A Keeper whose credential a person uses has no grace either (attending.go), nor has one with a Handover (keeperhandover.go).

// Limits of the waits between attempts to replace what a Keeper holds.
const (
	shortestReplaceWait = 500 * time.Millisecond
	firstReplaceWait    = time.Second
	longestReplaceWait  = 30 * time.Second

	// forgetAttemptsAfter is the time without an attempt after which the waits begin again with the first.
	forgetAttemptsAfter = 2 * longestReplaceWait
	// expiryPauseDivisor limits a wait to a part of the time until the credential's expiry, or since it.
	expiryPauseDivisor = 3
)

// These give the part of the full TTL over which replacements are spread, so that programs that have started together do not change over
// together. A lease that is stuck is spread less than one that is final, since a renewal may still succeed.
const (
	finalSpreadDivisor = 5
	stuckSpreadDivisor = 10
)

// begin gets a token, if there is a Login, and the first credential, and starts to renew both.
func (k *Keeper) begin(ctx context.Context) error {
	k.token = &held{c: k.c, secret: onlyToken(k.c.token)}
	usesClientToken := k.config.Login == nil && k.c.token != ""

	if k.config.Login != nil {
		if err := k.login(ctx); err != nil {
			return err
		}
	}

	// A fetch that waits in a queue may outlast the token, so the token's renewals start before it. With limited uses they pause until the
	// fetch is over, or they would spend the uses that the credential needs.
	if usesClientToken && k.config.FetchWaits {
		err := k.keepToken(ctx, k.token)
		if k.token.limitedUses {
			k.token.stop()
			defer k.token.renewer.start(k.life)
		}
		if err != nil {
			return err
		}
	}

	var err error
	k.credential, err = k.fetch(ctx)
	if err != nil {
		return err
	}

	// Without FetchWaits, the Client's own token is looked up and renewed only once there is a credential.
	if usesClientToken && !k.config.FetchWaits {
		if err := k.keepToken(ctx, k.token); err != nil {
			return err
		}
	}

	if err := k.handOver(ctx, k.credential); err != nil {
		return err
	}

	k.watch(k.credential)
	k.beginAttending(ctx)
	return nil
}

// run keeps a valid credential until Stop, or until it can be neither renewed nor replaced.
func (k *Keeper) run() {
	defer close(k.done)
	defer close(k.changes)

	for k.life.Err() == nil {
		// The channel is taken before the state is read, so that no change in between is missed.
		_, changed := k.current()
		k.checkToken(k.life)
		k.reviseOverlap()
		wait, endErr := k.plan()
		untilWarning := k.warnOfTokenEnd()

		wait = min(wait, untilWarning)
		if k.observer != nil && wait > 0 {
			wait = min(wait, k.attend())
		}
		if wait > 0 {
			select {
			case <-k.life.Done():
			case <-changed:
			case <-time.After(wait):
			}
			continue
		}

		// The credential is no longer renewed, but stays valid for the program until it expires or Stop revokes it.
		if endErr != nil {
			// A refusal may have come since the check above, and a person is told whether it means that their token is gone.
			if k.observer != nil {
				k.checkToken(k.life)
			}
			k.credential.stop()
			k.err = endErr
			return
		}
		k.attemptReplacement()
	}
}

// attemptReplacement makes one attempt to replace the credential, sets the pause before the next, and reports a failure.
func (k *Keeper) attemptReplacement() {
	if clockSince(k.lastAttempt) > forgetAttemptsAfter {
		k.attempts = 0
	}

	err := k.replace(k.life)
	k.lastAttempt = clockNow()
	k.pause = k.nextPause()
	k.attempts++

	// Whoever manages the token, such as an agent, may replace it late. That is worth no report until half of the grace has passed.
	token := k.token.state()
	tokenMayStillCome := err == errSameToken && clockUntil(token.end()) > token.grace(0)/2
	if err != nil && !tokenMayStillCome && k.life.Err() == nil {
		k.report(err)
	}
}

// plan returns the time until the Keeper must act. If endErr is nil, it then replaces the credential. Otherwise it ends with that error.
func (k *Keeper) plan() (wait time.Duration, endErr error) {
	// If the last attempt got a new token but no credential, the credential still depends on the old token.
	credential := k.credential.state()
	token := k.tokenState(k.credential.token)
	switch {
	case k.config.NoReplace:
		return k.planWithoutReplacement(credential, token)
	case k.config.Handover != nil:
		return k.planWithHandover(credential, token)
	}

	// Without a Login the token cannot be replaced, and neither can a credential that ends only because the token does.
	noLogin := k.config.Login == nil
	forCredential := k.untilDue(credential, noLogin && k.tokenUsedUp())
	forToken := k.untilDue(token, noLogin && token.final())

	tokenDueFirst := forToken <= max(forCredential, 0)
	if noLogin && (tokenDueFirst || k.tokenUsedUp()) {
		const text = "the token can no longer be renewed, and there is no login method to get another: %w"
		return min(forCredential, forToken), fmt.Errorf(text, cmp.Or(token.err, token.ending()))
	}

	return k.afterPause(min(forCredential, forToken)), nil
}

// afterPause returns the time until a replacement that is due after wait. It also waits for the pause after the last attempt.
func (k *Keeper) afterPause(wait time.Duration) time.Duration {
	return max(wait, k.pause-clockSince(k.lastAttempt))
}

// planWithoutReplacement is plan for NoReplace: the Keeper ends with the credential or with the token, whichever is due first.
func (k *Keeper) planWithoutReplacement(credential, token leaseState) (wait time.Duration, endErr error) {
	const irreplaceable = true
	forCredential := k.untilDue(credential, irreplaceable)
	forToken := k.untilDue(token, irreplaceable)

	// If the credential's own renewals have ended, that is the reason, even if the token is gone too.
	credentialDueFirst := token.err == nil && forCredential <= forToken
	switch {
	case credential.err != nil || credentialDueFirst:
		return forCredential, cmp.Or(credential.err, credential.ending())
	case token.err != nil:
		return 0, fmt.Errorf("the token is gone, and the credential with it: %w", token.err)
	default:
		return forToken, token.ending()
	}
}

// nextPause returns the least time between the attempt that has just ended and the next one.
func (k *Keeper) nextPause() time.Duration {
	pause := backoff.Delay(firstReplaceWait, longestReplaceWait, k.attempts)

	// An attempt matters most around the expiry: before it, it may prevent a gap, and after it the program is waiting. So the pauses
	// shrink toward the expiry and then grow again, however many attempts have failed.
	fromExpiry := clockUntil(k.credential.end()).Abs()
	pause = min(pause, max(fromExpiry/expiryPauseDivisor, shortestReplaceWait))

	// A pause must not reach into the overlap, since the old token may still fetch in time if the logins go on failing.
	if reserve := k.reserve(); reserve > 0 {
		pause = min(pause, max(reserve, shortestReplaceWait))
	}

	return jitter(pause)
}

// untilDue returns the time until a lease must be replaced or, if it is irreplaceable, given up.
func (k *Keeper) untilDue(s leaseState, irreplaceable bool) time.Duration {
	if s.err != nil {
		return 0
	}

	// After a sleep, the Renewer first gets its last chance to renew the lease (waking.go).
	wait := k.untilUsuallyDue(s, irreplaceable)
	if untilLastChance := clockUntil(s.lastChance); untilLastChance > 0 {
		return max(wait, untilLastChance)
	}
	return wait
}

// untilUsuallyDue returns the time until a lease is due by the table above. It is for a lease whose renewals go on, and does not allow for
// a sleep.
func (k *Keeper) untilUsuallyDue(s leaseState, irreplaceable bool) time.Duration {
	left := clockUntil(s.end())
	notice := s.notice(s.overlap, k.loginTook+k.fetchTook)

	switch {
	case irreplaceable && k.observer != nil:
		// A person needs no time to shut down, and gets a notice instead.
		return left

	case irreplaceable:
		return left - s.grace(s.overlap)

	case s.final():
		// The spread reaches back no further than to when the lease became final. Otherwise many programs would be overdue at once.
		knownInAdvance := max(s.end().Sub(s.finalSince)-notice, 0)
		return left - notice - k.spreadOver(min(knownInAdvance, s.ttl/finalSpreadDivisor))

	case s.stuck:
		return left - notice - k.spreadOver(s.ttl/stuckSpreadDivisor)

	default:
		// The renewals work, or the cluster is unreachable. An early fetch would not help in an outage, and if the outage ended during
		// the fetch, every client would replace a credential that can be renewed.
		return left
	}
}

// spreadOver returns this Keeper's random share of a period. It stays the same until the next fetch, so that all plans agree.
func (k *Keeper) spreadOver(period time.Duration) time.Duration {
	return time.Duration(k.spread * float64(period))
}

// current returns the credential, and a channel that is closed when anything about it changes.
func (k *Keeper) current() (*held, <-chan struct{}) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.credential, k.changed
}

// signal wakes all who wait on the channel from current.
func (k *Keeper) signal() {
	k.mu.Lock()
	defer k.mu.Unlock()
	close(k.changed)
	k.changed = make(chan struct{})
}

// report passes a failure to OnError, and keeps it for the error of Secret.
func (k *Keeper) report(err error) {
	k.mu.Lock()
	k.failure = err
	k.mu.Unlock()

	if k.config.OnError != nil {
		k.callbacks.call(func() { k.config.OnError(err) })
	}
}
