package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"
)

// This file decides when a lease is renewed, and what follows from a response. Callers hold the scheduler's mutex.

// longestRenewWait limits the time between two attempts, unless the TTL is long.
const longestRenewWait = 15 * time.Second

var (
	errEmptyResponse = errors.New("the renewal returned an empty response")
	errUnanswered    = &noResponse{is: Uncertain, err: fmt.Errorf("renew: no response in time: %w", context.DeadlineExceeded)}
)

// planRenewal schedules the first attempt. The wait counts from the last request, so that a slow renewal leaves no less time for the next.
func (r *Renewer) planRenewal(from time.Time) {
	r.renewal.reset()
	r.failure, r.stuck = nil, false
	share := 0.5
	if r.c.limitedUses.Load() {
		share = 0.7
	}
	wait := time.Duration(cmp.Or(r.c.renewAfter, share) * float64(r.granted))
	if !r.final() { // a Keeper must learn of the max TTL while it can still replace the lease
		wait = min(wait, (r.granted-r.notice(r.overlap, r.keeper.fetchTook))/10*9)
	} else if r.finalSince.Equal(r.answered) { // one more renewal shows whether it is the max TTL
		wait = min(wait, r.granted-r.ttl/7)
	}
	if wait = max(wait, 0); r.renewable && r.granted-wait > r.ttl/8 {
		r.renewal.schedule(r.s.tick(from.Add(wait-rand.N(wait/20+1)), wait/12))
	}
}

// deadline is when the holder needs the renewal. After that, a Keeper can still use it until the lease expires.
func (r *Renewer) deadline(now time.Time) time.Time {
	if deadline := r.end().Add(-r.grace(r.overlap)); r.keeper.onChange == nil || now.Before(deadline) {
		return deadline
	}
	return r.end()
}

// nextAttempt returns the time of the attempt after one at now. The gaps double, and shrink again toward the last moment at which
// a renewal can succeed, unless each of them spends a use of the token.
func (r *Renewer) nextAttempt(now time.Time) time.Time {
	backoff := min(now.Sub(r.renewal.began), max(longestRenewWait, r.ttl/60))
	gap := max(backoff, min(r.ttl/20, longestSilence), r.took()*3/2)
	if !r.stuck || !r.c.limitedUses.Load() {
		left := r.deadline(now).Sub(now) - r.took()
		gap = min(gap, max(left.Abs()/3, firstWait))
	}
	gap = max(gap, shortestSilence)
	return r.s.tick(now.Add(gap), gap/4)
}

// attempted takes the outcome of a renewal.
func (r *Renewer) attempted(now time.Time, f *flight, o outcome) {
	defer r.notify()
	if o.err == nil && len(o.secret.Raw()) > 0 {
		r.extend(r.renewed(grantOf(o.secret, f.sent, now), r.config.Increment), o.secret)
		return
	}
	t, err := &r.renewal, fmt.Errorf("renew: %w", cmp.Or(o.err, errEmptyResponse))
	r.failure, r.stuck = err, !nodeFailed(err)
	t.failures++
	round := 1 // the attempts that an ordinary call makes before it waits
	if canTryOtherNode(err) && !r.c.limitedUses.Load() {
		round = len(r.c.nodes.bases)
	}
	if !worthRetry(r.ctx, err) || t.failures%(round*(1+max(r.c.retries, 0))) == 0 {
		r.report(err)
	}
	switch {
	case atLimit(err):
		r.renewable, r.finalSince = false, cmp.Or(r.finalSince, now)
		r.planRenewal(now)
	case finalRefusal(err):
		r.finish(err)
	case CodeOf(err) == Limited && len(t.open) == 0: // the throttle decides
		t.schedule(now)
	case t.failures%round != 0 && t.last == f:
		t.schedule(now)
	case t.position == 0:
		t.schedule(r.nextAttempt(now))
	}
}

// probed takes the look-up of a lease whose batch has not responded, and reports whether that has renewed it.
func (r *Renewer) probed(now time.Time, f *flight, o outcome) bool {
	found, err := r.readLookup(o)
	if found == nil {
		r.renewal.alone = finalRefusal(err) // without look-ups, nothing else gets it past a lease that hangs
		return false
	}
	g := grantOf(found, f.sent, now)
	if !r.endsBefore(g) {
		return r.believeEarlier(g)
	}
	found.raw, _ = json.Marshal(found) // it has only numbers and strings
	r.extend(expiry{grant: g, ttl: max(r.ttl, g.granted), finalSince: newExpiry(g).finalSince}, found)
	return true
}

func (r *Renewer) extend(x expiry, secret *Secret) {
	r.expiry = x
	r.planRenewal(x.sent)
	if r.config.OnRenew != nil {
		r.calls = append(r.calls, func() { r.config.OnRenew(secret) })
	}
	r.notify()
}

// giveUpIfDue ends the renewals at the deadline, and returns the time until then.
func (r *Renewer) giveUpIfDue(now time.Time) time.Duration {
	left := r.deadline(now).Sub(now)
	if left <= 0 && r.err == nil {
		if !r.renewal.began.IsZero() {
			r.failure = cmp.Or(r.failure, error(errUnanswered))
			r.report(r.failure)
		}
		r.finish(r.ending())
	}
	return left
}

// ending is the error for a lease that is given up.
func (s leaseState) ending() error {
	if s.failure != nil {
		return fmt.Errorf("%w: %w", ErrEnding, s.failure)
	}
	return ErrEnding
}

func (r *Renewer) finish(err error) {
	r.err = err
	r.unschedule()
	r.notify()
}

func (r *Renewer) unschedule() {
	r.renewal.reset()
	r.check.reset()
}

func (r *Renewer) report(err error) {
	if r.config.OnError != nil {
		r.calls = append(r.calls, func() { r.config.OnError(err) })
	}
}

// notify wakes the Renewer's goroutine.
func (r *Renewer) notify() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}
