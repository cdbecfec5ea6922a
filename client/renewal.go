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

// This file decides when a lease is renewed, and what follows from a response. Read it first to understand the client's timing.
//
// A Renewer renews one lease. A Keeper uses Renewers to keep a credential, and fetches a new one when that cannot be renewed any more.
//
// # The problem
//
// A lease must be renewed before it ends, although a node may hang, the cluster may be electing a leader, a target may be slow, and a
// rate limit may refuse the request. The client often cannot tell these apart: all it sees is that no response has come yet. If it waits
// too long, the lease is lost. If it sends too much, thousands of clients overload a cluster that is only slow. And if the lease cannot
// be saved, the program must learn that while its credential still works.
//
// # The time line of a renewal
//
// This is a lease with a TTL of 60 s whose renewals get no response. Each x is an attempt.
//
//	0 s                           30 s                 51 54    60 s
//	|-----------------------------x-x-x---x----x---x-x-xxx|-----|
//	sent                          first attempt        |  |     end
//	                                                   |  deadline = end - grace
//	                                                   end - notice
//
// The grace is the time that the program has left when it is told that the lease will end. The notice matters to a Keeper: it is the
// grace plus the time to fetch a replacement.
//
//  1. The TTL counts from when the last successful request was sent, since the server cannot have granted it earlier. Counted from the
//     response, a slow renewal would make the client rely on a lease that has expired (expiry.go). Only the first TTL counts from
//     later: from when the Renewer is made, as by KeepRenewed. Until the first renewal, the end and the deadline are therefore too late
//     by the age that the secret had then. The first attempt does allow for that age (Renewer.start).
//  2. By default, the first attempt comes after half of the TTL. Jitter and rounding only ever make it earlier (planRenewal).
//  3. When an attempt is sent, the next one is scheduled at once, and the request stays open. The next attempt goes to another node in
//     case this one hangs, and the open request still counts in case it is only slow (flight.go).
//  4. The gaps between attempts double, to spare a cluster in trouble. They shrink again toward the deadline, so that a cluster that
//     recovers at the last moment still gets a request (nextAttempt).
//  5. The first success cancels the other requests and begins a new time line (extend). A final refusal, as for a revoked lease, ends the
//     renewals at once.
//  6. At the deadline, a Renewer gives up with ErrEnding. The program has the grace, a tenth of the TTL, to stop or get another lease.
//
// A lease cannot be renewed beyond its max TTL. The client recognizes that by a TTL that is shorter than expected, and calls the lease
// final (expiry.renewed). It then renews only while enough time is left, and gives the lease up at the deadline.
//
// A Keeper replaces a credential instead of giving it up. If the lease is final, or the cluster responds but does not renew it, the
// Keeper starts before end - notice, so that the new credential is there by the deadline. If the cluster is merely unreachable, it waits
// for the end. Either way it does not give the renewals up at the deadline, but only at the end (keeping.go).
//
// A token with a limited number of uses changes the rules, since each request spends a use. It is renewed later, no further attempt is
// scheduled while a request is open, and the gaps do not shrink while the cluster responds with errors.
//
// # Where the rest is
//
//	expiry.go       what the responses say about the end of a lease; the grace and the notice
//	scheduler.go    one queue and one timer for all leases; which of them can share a batch
//	throttle.go     holds due requests back after a rate limit has refused some
//	flight.go       one request: its node, its timeout, and who gets its results
//	renewer.go      the goroutine of each lease, which calls the program's functions and watches the deadline
//	keepercheck.go  look-ups that find out whether a lease was revoked
//	keeperlost.go   renewals that find out whether the target has lost a credential
//	keeping.go      when a Keeper replaces a credential; keeperreplace.go says how
//	keeperlimit.go  what look-ups say about the max TTL; keeperhandover.go plans a long overlap by that
//	attending.go    notices in place of an early end, for a credential that a person uses
//	spares.go       further requests for a credential while the first has no response
//	waking.go       the clock, and what happens after a sleep
//	held.go         revokes what a Keeper no longer needs
//	lockheld.go     renews locks, which do not use the scheduler; hedge.go repeats their requests at a single address
//
// Callers of the methods of Renewer in this file hold the scheduler's mutex.

// With the defaults and a TTL of 1 h, the constants below and those in expiry.go give these times:
//
//	28 min 21 s   the earliest first attempt: 30 min, less 90 s of jitter, less a tick of 8.59 s (see scheduler.tick)
//	30 min        the latest first attempt; if it fails, further ones follow at gaps that grow to 1 min
//	51 min        the notice begins: the grace of 6 min, and 3 min to fetch a replacement
//	54 min        the deadline, at which a Renewer gives up
//	60 min        the end, at which a Keeper gives up the renewals

// These constants place the first attempt. A divisor of n stands for one nth.
const (
	// defaultRenewAfter is the share of the granted TTL after which a lease is renewed, unless Config.RenewAfter is set. A token with
	// limited uses waits longer, so that its uses last longer.
	defaultRenewAfter     = 0.5
	limitedUsesRenewAfter = 0.7

	// tenthsBeforeNotice limits the wait to so many tenths of the time until the notice begins.
	tenthsBeforeNotice = 9

	// lastRenewalDivisor gives the part of the full TTL in which no renewal is planned any more. It is a little more than the grace.
	lastRenewalDivisor = 8
	// confirmationDivisor gives the part of the full TTL that must be left at the renewal that confirms the max TTL. It is a little more
	// than the part above, so that this renewal is still planned.
	confirmationDivisor = 7

	// jitterDivisor and firstTickDivisor give the parts of the wait by which jitter and rounding to a tick may each shorten it.
	jitterDivisor    = 20
	firstTickDivisor = 12
)

// These constants space the further attempts.
const (
	// firstGapDivisor gives the first gap as a part of the full TTL. That gap is no longer than longestSilence.
	firstGapDivisor = 20

	// The gaps double up to longestRenewWait, or up to the part of the full TTL that longestGapDivisor gives if that is more.
	longestRenewWait  = 15 * time.Second
	longestGapDivisor = 60

	// closingGapDivisor limits a gap to a part of the time that remains for a renewal.
	closingGapDivisor = 3

	// retryTickDivisor gives the part of a gap by which rounding to a tick may shorten it.
	retryTickDivisor = 4
)

var (
	errEmptyResponse  = errors.New("the renewal returned an empty response")
	errRenewalTimeout = &noResponse{is: Uncertain, err: fmt.Errorf("renew: no response in time: %w", context.DeadlineExceeded)}
)

// planRenewal begins a new time line: it cancels the open attempts, forgets their failures, and schedules the first attempt if one is
// worthwhile. The wait counts from the time at which the last request was sent, so that a slow renewal leaves no less time for the next.
func (r *Renewer) planRenewal(from time.Time) {
	r.renewal.reset()
	r.failure = nil
	r.stuck = false

	// As the grants shrink toward the max TTL, the renewal would fall into the last part of the TTL, and is then not planned.
	wait := r.firstAttemptAfter()
	leavesEnoughTime := r.granted-wait > r.ttl/lastRenewalDivisor
	if !r.renewable || !leavesEnoughTime {
		return
	}

	// Renew a little early, at random, so that programs that started together drift apart.
	early := rand.N(wait/jitterDivisor + 1)
	due := from.Add(wait - early)

	// Renewals that are due at about the same time share a tick, and so one request.
	due = r.s.tick(due, wait/firstTickDivisor)
	r.renewal.schedule(due)
}

// firstAttemptAfter returns how much of the granted TTL passes before the first attempt, without jitter.
func (r *Renewer) firstAttemptAfter() time.Duration {
	share := defaultRenewAfter
	if r.c.limitedUses.Load() {
		share = limitedUsesRenewAfter
	}
	wait := time.Duration(cmp.Or(r.c.renewAfter, share) * float64(r.granted))

	switch {
	case !r.final():
		// Only a renewal reveals the max TTL, and a Keeper must learn of it while there is still time to replace the lease.
		untilNotice := r.granted - r.notice(r.overlap, r.keeper.fetchTook)
		wait = min(wait, untilNotice/10*tenthsBeforeNotice)

	case r.finalSince.Equal(r.responded):
		// The latest response was the first with a short TTL. One more renewal shows whether the lease has reached its max TTL, or the
		// role's TTL was only lowered.
		wait = min(wait, r.granted-r.ttl/confirmationDivisor)
	}
	return max(wait, 0)
}

// deadline returns the time by which a renewal must succeed. That is the end of the lease less the grace. Once that time has passed, a
// Keeper's deadline moves to the end itself: its program goes on using the credential until there is a replacement.
func (r *Renewer) deadline(now time.Time) time.Time {
	deadline := r.end().Add(-r.grace(r.overlap))

	hasKeeper := r.keeper.onChange != nil
	if hasKeeper && !now.Before(deadline) {
		deadline = r.end()
	}

	// After a sleep the deadline may have passed without any attempt, so the lease gets one more chance (waking.go).
	if r.lastChance.After(deadline) {
		return r.lastChance
	}
	return deadline
}

// nextAttempt returns the time of the attempt that follows one at now.
func (r *Renewer) nextAttempt(now time.Time) time.Time {
	// Waiting for as long as all attempts have taken so far doubles the gaps.
	longestGap := max(longestRenewWait, r.ttl/longestGapDivisor)
	doubled := min(now.Sub(r.renewal.began), longestGap)

	// A request is not repeated while its response can still be expected, judging by the last successful one.
	firstGap := min(r.ttl/firstGapDivisor, longestSilence)
	gap := max(doubled, firstGap, withMargin(r.took()))

	// The gaps shrink toward the last moment at which a renewal can be sent and still return in time, and grow again after it. They do
	// not if each attempt reaches the cluster, only to fail and spend a use of the token.
	wastesUses := r.stuck && r.c.limitedUses.Load()
	if !wastesUses {
		untilLastChance := r.deadline(now).Sub(now) - r.took()
		gap = min(gap, max(untilLastChance.Abs()/closingGapDivisor, firstWait))
	}

	gap = max(gap, shortestSilence)
	return r.s.tick(now.Add(gap), gap/retryTickDivisor)
}

// withMargin returns how long to wait for a response before it counts as late: one and a half times what the last one took.
func withMargin(took time.Duration) time.Duration { return took * 3 / 2 }

// handleRenewal acts on the result of an attempt to renew, which f has carried.
func (r *Renewer) handleRenewal(now time.Time, f *flight, result itemResult) {
	defer r.notify()

	// A success without a body says nothing about the new expiry, and counts as a failure.
	if result.err == nil && len(result.secret.Raw()) > 0 {
		g := grantOf(result.secret, f.sent, now)
		r.extend(r.renewed(g, r.config.Increment), result.secret)
		return
	}
	r.handleFailure(now, f, fmt.Errorf("renew: %w", cmp.Or(result.err, errEmptyResponse)))
}

// handleFailure records a failed attempt to renew, and decides whether and when another follows.
func (r *Renewer) handleFailure(now time.Time, f *flight, err error) {
	if saysLost(err) {
		err = fmt.Errorf("%w: %w", err, errLost)
	}

	t := &r.renewal
	r.failure = err
	r.stuck = !nodeFailed(err)
	t.failures++

	// An ordinary call of the Client tries every node before it waits, and repeats that round for each of its retries. The program is
	// told of a failure only when such a call would have returned it.
	attemptsPerRound := 1
	if canTryOtherNode(err) && !r.c.limitedUses.Load() {
		attemptsPerRound = len(r.c.nodes.bases)
	}
	attemptsPerCall := attemptsPerRound * (1 + max(r.c.retries, 0))
	if !worthRetry(r.ctx, err) || t.failures%attemptsPerCall == 0 {
		r.report(err)
	}

	// A Keeper's credential lives as long as its token does, also if no rule lets the token renew itself. If none lets it renew the
	// credential, a replacement would be refused in the same way, and so would the next.
	isKeepersToken := r.leaseID == "" && r.keeper.onChange != nil
	tokenLacksRule := (isKeepersToken || r.keeper.replaces) && deniedToValidToken(err)

	roundComplete := t.failures%attemptsPerRound == 0
	switch {
	case saysLost(err) && r.keeper.replaces:
		// Without a replacement the lease is kept until its end instead, because sessions that are open may still work.
		r.finishAsLost(err)

	case atLimit(err), tokenLacksRule:
		// The lease cannot be extended, but stays valid until its end. planRenewal cancels the other attempts and plans no new one.
		r.renewable = false
		r.finalSince = cmp.Or(r.finalSince, now)
		r.planRenewal(now)

	case finalRefusal(err):
		r.finish(err)

	case CodeOf(err) == Limited && len(t.open) == 0:
		// The renewal is due at once, and the throttle decides when it is really sent.
		t.schedule(now)

	case !roundComplete && t.last == f:
		// The latest attempt has failed at its node, and another node may work.
		t.schedule(now)

	case !t.queued():
		// Usually the next attempt was scheduled when this one was sent, but not for a token with limited uses.
		t.schedule(r.nextAttempt(now))
	}
}

// handleProbe acts on the result of a probe: a look-up of a lease whose batch of renewals has not responded yet (see flight.go). It reports
// whether the end of the lease has moved, which it usually has because the batch has renewed this lease.
func (r *Renewer) handleProbe(now time.Time, f *flight, result itemResult) (moved bool) {
	found, err := r.readLookup(result)
	if found == nil {
		// If look-ups are refused, only a request of its own gets this lease past another one that hangs in the same batch.
		r.renewal.alone = finalRefusal(err)
		return false
	}

	// Unless the lease now surely ends later than before, the batch has not renewed it yet.
	g := grantOf(found, f.sent, now)
	if !r.endsBefore(g) {
		return r.acceptIfShortened(g)
	}

	// The look-up stands in for the response to the renewal, so OnRenew expects a body. Encoding numbers and strings cannot fail.
	found.raw, _ = json.Marshal(found)

	// A look-up shows only what is left of the TTL, so a short one is no sign of the max TTL, and does not lower the full TTL.
	r.extend(expiry{grant: g, ttl: max(r.ttl, g.granted), finalSince: newExpiry(g).finalSince}, found)
	return true
}

// extend records a successful renewal, and plans the next one.
func (r *Renewer) extend(x expiry, secret *Secret) {
	r.expiry = x
	r.wasRenewed = true
	r.planRenewal(x.sent)

	if r.config.OnRenew != nil {
		r.calls = append(r.calls, func() { r.config.OnRenew(secret) })
	}
	r.notify()
}

// giveUpIfDue ends the renewals if the deadline has come. It returns the time until the deadline.
func (r *Renewer) giveUpIfDue(now time.Time) time.Duration {
	left := r.deadline(now).Sub(now)
	if left > 0 || r.err != nil {
		return left
	}

	// A lease that has simply reached its max TTL has no attempt under way, and no failure to report.
	if r.renewal.underWay() {
		r.failure = cmp.Or(r.failure, error(errRenewalTimeout))
		r.report(r.failure)
	}

	r.finish(r.ending())
	return left
}

// ending returns the error for a lease that is given up.
func (s leaseState) ending() error {
	if s.failure != nil {
		return fmt.Errorf("%w: %w", ErrEnding, s.failure)
	}
	return ErrEnding
}

// finish ends the renewals and checks for good.
func (r *Renewer) finish(err error) {
	r.err = err
	r.unschedule()
	r.notify()
}

// unschedule takes the renewal and the checks off the queue, and gives up their open requests.
func (r *Renewer) unschedule() {
	r.renewal.reset()
	r.check.reset()
	r.targetCheck.reset()
}

// report queues a call of OnError. The Renewer's goroutine makes it, since the program's code must not run under the scheduler's mutex.
func (r *Renewer) report(err error) {
	if r.config.OnError != nil {
		r.calls = append(r.calls, func() { r.config.OnError(err) })
	}
}

// notify wakes the Renewer's goroutine. It does not block: a signal that is still pending serves for this one too.
func (r *Renewer) notify() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}
