package client

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"time"
)

// This file is for a Keeper with a Handover, whose program takes long to change over, as a connection pool does that reads a file.
//
// Such a Keeper plans by the limit of its credential (keeperlimit.go). With a TTL of 1 h, a max TTL of 24 h and an overlap of 70 min:
//
//	0 h                  22 h 17 min      23 h 27 min            24 h
//	|------ ... ---------|----------------|----------------------|
//	issued               replaced         revoked                limit
//	                     '--- overlap ----'-- half of the TTL ---'
//
// The half of the TTL is for an outage at the moment of the replacement. For the same reason, the credential and its token are renewed
// before half of their TTLs has passed. So an outage of that length is never felt, whenever it begins.

// handOver passes a new credential to the Handover, if there is one, and adopts the overlap that it returns.
func (k *Keeper) handOver(ctx context.Context, h *held) (err error) {
	if k.config.Handover == nil {
		return nil
	}

	var life time.Duration
	if h.renewer != nil {
		if life, err = k.lookUpLife(ctx, h); err != nil {
			return err
		}
	}

	var overlap time.Duration
	k.callbacks.call(func() { overlap, err = k.config.Handover(h.secret, life) })
	if err != nil {
		return err
	}

	k.overlap = overlap
	return nil
}

// lookUpLife returns how long a new credential can live. If the server does not say, that is its TTL. Its Renewer is not started yet.
func (k *Keeper) lookUpLife(ctx context.Context, h *held) (time.Duration, error) {
	r := h.renewer
	if h.token.limitedUses || r.c.limitedUses.Load() {
		return r.ttl, nil
	}

	// A program may be waiting for a replacement, so that gets one short attempt.
	isFirst := h == k.credential
	c := r.c
	if !isFirst {
		c = c.noRetries()
		c.timeout = longestSilence
	}

	sent := clockNow()
	found, err := r.readLookup(c.sendAlone(ctx, BatchItem{Operation: BatchLookup, LeaseID: r.leaseID}))
	switch {
	case found != nil:
		r.limit = limitOf(found.lookup, sent)
	case err == nil, CodeOf(err) == Denied:
	case isFirst:
		return 0, fmt.Errorf("look up the new credential: %w", err)
	default:
		// The next check finds the limit. Until then, the credential is taken to be like the last one.
		return cmp.Or(k.credential.state().limit.life, r.ttl), nil
	}
	return cmp.Or(r.limit.life, r.ttl), nil
}

// planWithHandover is plan for a Keeper with a Handover.
func (k *Keeper) planWithHandover(credential, token leaseState) (wait time.Duration, endErr error) {
	wait = min(k.untilDue(credential, false), k.untilReplacedEarly(credential))

	switch {
	case k.config.Login != nil:
		wait = min(wait, k.untilDue(token, false))
		if k.credential.token != k.token {
			wait = 0
		}

	// Open sessions outlast an outage, so without a Login only the server's word ends the Keeper, and not the token's expiry.
	case k.token.gone.Load():
		return 0, fmt.Errorf("the token is gone, and the credential with it: %w", token.err)

	// Another credential of this token would end at the same time. The attempt at the end shows that the token is gone.
	case k.tokenUsedUp() && k.credential.alive():
		wait = clockUntil(k.credential.end())
	}

	restOfPause := k.pause - clockSince(k.lastAttempt)
	return max(wait, restOfPause), nil
}

// untilReplacedEarly returns the time until the credential must be replaced to leave the overlap before its limit, or be read again.
func (k *Keeper) untilReplacedEarly(s leaseState) time.Duration {
	switch {
	case k.credential.renewer == nil:
		return clockUntil(k.credential.readAgain)
	case s.limit.end.IsZero():
		return forever
	}

	// The overlap comes first. The reserve for an outage and the spread get what it leaves of the second half of the life, so that there
	// are two credentials at a time, and not more.
	halfLife := s.limit.life / 2
	needed := min(k.overlap, halfLife) + s.fetchTime(k.loginTook+k.fetchTook)
	wanted := needed + s.ttl/2 + k.spreadOver(s.ttl/finalSpreadDivisor)
	early := max(needed, min(wanted, halfLife))

	// However slow a fetch is, a new credential must not be due at once.
	return clockUntil(s.limit.end) - min(early, s.limit.life/3*2)
}

// hasNoLease reports whether a secret is neither a lease nor a token, as the password of a static role.
func hasNoLease(secret *Secret) bool {
	return secret != nil && secret.LeaseID == "" && secret.Auth == nil && secret.WrapInfo == nil
}

// untilReadAgain returns how long a secret without a lease is used before it is fetched again.
func (k *Keeper) untilReadAgain(secret *Secret) time.Duration {
	wait := cmp.Or(k.config.CheckInterval, DefaultCheckInterval)
	if wait < 0 {
		wait = forever
	}

	// A static role says when its password changes.
	number, _ := secret.Data["ttl"].(json.Number)
	if seconds, err := number.Int64(); err == nil {
		wait = min(wait, time.Duration(seconds)*time.Second)
	}
	return wait
}
