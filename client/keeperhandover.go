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
// before half of their TTLs has passed. So an outage of that length is never felt, whenever it begins. A credential that cannot live for
// two overlaps and a TTL has less of a reserve: an outage at the moment of its replacement may then shorten the overlap.

// A secret whose change is overdue is read again after a part of the time for which it has been, up to a limit.
const (
	overdueDivisor     = 10
	longestOverdueWait = 10 * time.Second
)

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

		// A look-up does not show that no rule allows the renewals, but the last credential does.
		if last := k.credential.state(); last.lifeOfNext() < last.limit.life {
			h.lifeIfRenewed = life
			life = h.renewer.ttl
		}
	}

	k.callbacks.call(func() { h.overlap, err = k.config.Handover(h.secret, life) })
	return err
}

// reviseOverlap asks the Handover again if the credential was renewed against expectation, as after a policy was corrected.
func (k *Keeper) reviseOverlap() {
	h := k.credential
	if h.lifeIfRenewed == 0 || !h.state().wasRenewed {
		return
	}

	var overlap time.Duration
	var err error
	k.callbacks.call(func() { overlap, err = k.config.Handover(h.secret, h.lifeIfRenewed) })
	h.lifeIfRenewed = 0
	if err != nil {
		k.report(err)
		return
	}
	h.overlap = overlap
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
	// The usual rules are left for a credential that is gone, or whose renewals fail.
	wait = k.untilReplacedEarly(credential)
	if credential.err != nil || !credential.final() {
		wait = min(wait, k.untilDue(credential, false))
	}
	tokenIsEnding := credential.limit.byToken && clockUntil(credential.limit.end) < rounding

	switch {
	case k.config.Login != nil:
		wait = min(wait, k.untilDue(token, false))

	// Open sessions outlast an outage, so without a Login only the server's word ends the Keeper, and not the token's expiry.
	case k.token.gone.Load():
		return 0, fmt.Errorf("the token is gone, and the credential with it: %w", token.err)

	// Another credential of this token would end at the same time. An attempt that is surely after it shows that the token is gone.
	case k.tokenUsedUp(), tokenIsEnding:
		wait = clockUntil(k.credential.end()) + rounding
	}
	return k.afterPause(wait), nil
}

// untilReplacedEarly returns the time until the credential must be replaced to leave the overlap before its limit, or be read again.
func (k *Keeper) untilReplacedEarly(s leaseState) time.Duration {
	l := s.latest()
	switch {
	case k.credential.renewer == nil:
		return clockUntil(k.credential.readAgain)
	case l.end.IsZero():
		return forever
	}

	// The overlap comes first. The reserve for an outage and the spread must not reach back into the overlap with the previous credential,
	// or there would be three at a time.
	overlap := min(k.credential.overlap, l.life/2)
	needed := overlap + s.fetchTime(k.loginTook+k.fetchTook)
	wanted := needed + s.ttl/2 + k.spreadOver(s.ttl/finalSpreadDivisor)
	allowed := l.life - overlap - rounding

	// However slow a fetch is, a new credential must not be due at once.
	most := l.life / 3 * 2

	// A short life leaves no room for the spread, except in a credential that overlaps with no previous one. Later ones keep its offset.
	if !k.credential.overlapsPrevious {
		allowed += k.spreadOver(most - allowed)
	}

	early := max(needed, min(wanted, allowed))
	return clockUntil(l.end) - min(early, most)
}

// hasNoLease reports whether a secret is neither a lease nor a token, as the password of a static role.
func hasNoLease(secret *Secret) bool {
	return secret != nil && secret.LeaseID == "" && secret.Auth == nil && secret.WrapInfo == nil
}

// holdWithoutLease plans when a secret without a lease, which was read at the given time, is read again.
func (k *Keeper) holdWithoutLease(secret *Secret, read time.Time) *held {
	h := &held{secret: secret, token: k.token}
	wait := cmp.Or(k.config.CheckInterval, DefaultCheckInterval)
	if wait < 0 {
		wait = forever
	}

	// A static role says when its password changes. It says 0 for as long as that is overdue, as while its database is down.
	number, _ := secret.Data["ttl"].(json.Number)
	switch seconds, err := number.Int64(); {
	case err != nil:
	case seconds > 0:
		wait = min(wait, time.Duration(seconds)*time.Second)
	default:
		h.overdueSince = read
		if k.credential != nil {
			h.overdueSince = cmp.Or(k.credential.overdueSince, read)
		}
		wait = min(wait, read.Sub(h.overdueSince)/overdueDivisor, longestOverdueWait)
	}

	h.readAgain = read.Add(wait)
	return h
}
