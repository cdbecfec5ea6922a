package client

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

// checkPause is the least time between two checks that the caller requests.
const checkPause = time.Second

// errRevoked is the result of a look-up for a lease that is being revoked.
var errRevoked = errors.New("the lease was revoked")

// keeperOptions are what a Keeper adds to a Renewer. The scheduler's mutex guards the last three fields.
type keeperOptions struct {
	onChange   func() // called after each change of the leaseState; nil without a Keeper
	fetchTook  time.Duration
	token      *Renewer      // of the token that the lease belongs to; may be nil
	checkEvery time.Duration // not positive: only on request
	allowed    bool          // a check has succeeded
	requested  time.Time     // of the latest check that the caller has asked for
}

// requestCheck schedules a check, unless one that the caller has asked for is still to come.
func (r *Renewer) requestCheck(now time.Time) {
	if r.err == nil && r.ctx.Err() == nil && !r.keeper.requested.After(now) {
		r.keeper.requested = now.Add(max(r.keeper.requested.Add(checkPause).Sub(now), 0))
		if r.check.position == 0 || r.check.due.After(r.keeper.requested) {
			r.check.schedule(r.keeper.requested)
		}
	}
}

// planCheck schedules the next regular check. Those with the same interval are due together.
func (r *Renewer) planCheck(now time.Time) {
	if every := r.keeper.checkEvery; every > 0 && r.check.position == 0 {
		r.check.schedule(now.Add(every - now.Sub(r.s.origin)%every))
	}
}

// checked takes the outcome of a check.
func (r *Renewer) checked(now time.Time, f *flight, o outcome) {
	found, err := r.readLookup(o)
	if CodeOf(err) == Denied && finalRefusal(err) { // the token is gone or may not look up the lease; renewals show which
		r.keeper.checkEvery = 0
		if r.keeper.allowed {
			r.denied = err
			r.notify()
		}
		if r.keeper.token != nil {
			r.keeper.token.doubt(now, err)
		}
	}
	r.keeper.allowed = r.keeper.allowed || err == nil
	r.planCheck(now)
	switch {
	case err == errRevoked, r.denied != nil && r.leaseID == "" && !r.renewable: // no renewal can tell more about such a token
		r.finish(errRevoked)
	case finalRefusal(err):
		r.doubt(now, err)
	case found != nil && !r.believeEarlier(grantOf(found, f.sent, now)) && len(r.renewal.open) > 1:
		r.stuck = true
		r.notify()
	}
}

// doubt takes a reason to assume that the lease is gone. A renewal shows whether it is, if there can be one.
func (r *Renewer) doubt(now time.Time, err error) {
	switch {
	case r.err != nil:
	case r.renewable:
		r.renewal.schedule(now)
	case CodeOf(err) != Denied:
		r.finish(fmt.Errorf("the lease is gone: %w", err))
	}
}

// believeEarlier reports whether a look-up shows that somebody has shortened the lease. One that was sent before the last renewal was
// answered may only show the time before that.
func (r *Renewer) believeEarlier(g grant) bool {
	if g.sent.Before(r.answered) || !g.endsBefore(r.grant) {
		return false
	}
	r.expiry = newExpiry(g)
	if r.renewal.began.IsZero() {
		r.planRenewal(g.sent)
	}
	r.notify()
	return true
}

// readLookup returns what a look-up says about the expiry, in the form of a renewal's response; nil if it says nothing.
func (r *Renewer) readLookup(o outcome) (*Secret, error) {
	var found struct{ Data LeaseLookup } // a token has these fields too
	if o.err != nil || json.Unmarshal(o.secret.Raw(), &found) != nil {
		return nil, o.err
	}
	l := &found.Data
	if l.TTL < 0 || (l.Status != "" && l.Status != StatusActive) {
		return nil, errRevoked
	}
	if l.ExpireTime == nil {
		return nil, nil
	}
	secret := &Secret{LeaseID: r.leaseID, Renewable: l.Renewable, LeaseDuration: l.TTL}
	if l.TokenExpireTime != nil {
		secret.TokenTTL = &l.TokenTTL
	}
	return secret, nil
}
