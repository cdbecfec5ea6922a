package client

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/internal/attended"
)

// This file is for a Keeper whose credential a person uses (see package attended). Where another Keeper would end, at the beginning of the
// grace, this one gives a notice. Its renewals and checks go on until the lease has really ended.
//
// It also watches the tokens above its own, which take the lease with them when they expire. Somebody else may renew those at any moment,
// so their expiry only leads to a notice and to more frequent checks. The Keeper ends when the server refuses its token.

// ancestor is what the responses say about the first expiry among the tokens above that of a lease.
type ancestor struct {
	end time.Time     // zero if no such token is known to expire before the lease and its own token
	ttl time.Duration // the most that was ever left of it, which stands in for its TTL
}

// threat is a way in which the credential may end.
type threat struct {
	attended.Notice
	untilGrace      time.Duration
	untilLastChance time.Duration // see waking.go
}

// beginAttending tells the observer about the tokens above the Keeper's own.
func (k *Keeper) beginAttending(ctx context.Context) {
	if k.observer == nil {
		return
	}

	r := k.credential.renewer
	var hasChecks bool
	r.s.update(func(now time.Time) {
		if seconds := k.credential.secret.TokenExpiresIn; seconds != nil {
			r.noteTokenExpiry(now, now, max(time.Duration(*seconds)*time.Second, time.Millisecond))
		}
		hasChecks = r.keeper.checkEvery > 0
	})

	// A new lease tells only of an expiry within minutes, and a look-up shows a later one too. Without checks, it would spend a token's use.
	if hasChecks {
		r.lookUpAncestor(ctx)
	}

	ancestors := attended.Ancestors{Expire: k.token.belowExpiringToken}
	if a := k.credential.state().ancestor; !a.end.IsZero() {
		ancestors = attended.Ancestors{Expire: true, Left: a.ttl}
	}
	k.observer.Begin(ancestors)
}

// lookUpAncestor makes one short attempt to learn when the lease's tokens expire. If that fails, the regular checks make up for it.
func (r *Renewer) lookUpAncestor(ctx context.Context) {
	c := r.c.noRetries()
	c.timeout = longestSilence

	sent := clockNow()
	found, _ := r.readLookup(c.sendAlone(ctx, BatchItem{Operation: BatchLookup, LeaseID: r.leaseID}))
	if found == nil {
		return
	}

	r.s.update(func(now time.Time) {
		r.keeper.allowed = true
		r.noteTokenExpiry(now, sent, found.lookup.tokensLeft())
	})
}

// attend gives the observer the notice that is due, if any. It returns the time until it must be called again.
func (k *Keeper) attend() time.Duration {
	// Timers stand still during a suspension, and a short one wakes no Renewer. So the Keeper reads the clock regularly.
	wait := pulseInterval

	var nearest *threat
	for _, t := range k.threats() {
		switch {
		case t.untilGrace > 0:
			wait = min(wait, t.untilGrace)
		case nearest == nil || t.Left < nearest.Left:
			nearest = &t
		}
	}

	var notice attended.Notice
	if nearest != nil {
		// It is too late for a notice about what has ended, and too early while the first renewal after a sleep may still succeed.
		if nearest.Left <= 0 || nearest.untilLastChance > 0 {
			return wait
		}
		notice = nearest.Notice
	}

	if notice.Cause != k.announced {
		k.announced = notice.Cause
		k.observer.Notify(notice)
	}
	return wait
}

// threats returns the ends of the credential, of its token, and of a token above that if one is known.
func (k *Keeper) threats() (all []threat) {
	credential := k.credential.state()
	for _, s := range []leaseState{credential, k.tokenState(k.token)} {
		notice := attended.Notice{Cause: attended.NotRenewed, Left: clockUntil(s.end()), Failure: s.failure}
		if s.final() {
			notice = attended.Notice{Cause: attended.AtLimit, Left: notice.Left}
		}
		all = append(all, threat{Notice: notice, untilGrace: notice.Left - s.grace(0), untilLastChance: clockUntil(s.lastChance)})
	}

	// A short-lived token has a short grace, or else one that is renewed regularly would always be about to end.
	if a := credential.ancestor; !a.end.IsZero() {
		notice := attended.Notice{Cause: attended.AncestorExpires, Left: clockUntil(a.end)}
		grace := min(a.ttl, credential.ttl) / graceDivisor
		all = append(all, threat{Notice: notice, untilGrace: notice.Left - grace})
	}
	return all
}

// The scheduler's mutex is held in the methods below.

// noteTokenExpiry records that the lease's token, or one above it, had so much time left during a request. 0 means that they all outlast
// the lease.
func (r *Renewer) noteTokenExpiry(now, sent time.Time, left time.Duration) {
	if !r.keeper.attended {
		return
	}
	defer r.notify()

	// The response may describe the lease's own token as it was before a renewal, and then says nothing about the others.
	own := r.keeper.token
	if own != nil && sent.Before(own.responded) {
		return
	}

	// The expiry of the lease's own token is the concern of that token's Renewer.
	isOwnExpiry := own != nil && !now.Add(left+rounding).Before(own.end())
	if left == 0 || isOwnExpiry {
		r.ancestor.end = time.Time{}
		return
	}

	// An end that differs only by rounding is not taken over, so that a notice is not withdrawn and given again.
	if end := sent.Add(left); end.Sub(r.ancestor.end).Abs() > rounding+now.Sub(sent) {
		r.ancestor = ancestor{end: end, ttl: max(r.ancestor.ttl, left)}
	}

	// The checks come closer together toward that end, so that both a renewal of the token and its expiry are seen in time.
	due := now.Add(max(left/2, checkPause))
	if r.keeper.checkEvery > 0 && r.check.queued() && due.Before(r.check.due) {
		r.check.schedule(due)
	}
}

// tokensLeft returns the time until the lease ends with a token that is not renewed, and 0 if it expires before that.
func (l *LeaseLookup) tokensLeft() time.Duration {
	if l.EndTime == nil {
		return 0
	}

	// Both times are the server's, so this machine's clock does not matter.
	left := time.Duration(l.TTL)*time.Second - l.ExpireTime.Sub(*l.EndTime)
	return max(left, time.Millisecond)
}
