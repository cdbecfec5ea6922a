package client

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

// checkPause is the least time between two checks that the caller requests, and the shortest default interval of the regular ones.
const checkPause = time.Second

// errRevoked means that a look-up has shown that the lease or the token has ended.
var errRevoked = errors.New("the lease was revoked")

// keeperOptions are what a Keeper adds to a Renewer. The scheduler's mutex guards the last three fields.
type keeperOptions struct {
	onChange  func()        // called after each change of the leaseState; nil without a Keeper
	fetchTook time.Duration // how long the last login and fetch took together
	token     *Renewer      // the Renewer of the token that the lease belongs to; may be nil
	replaces  bool          // the lease is that of a credential which the Keeper can replace
	attended  bool          // the lease is that of a credential which a person uses

	// targetChecked points to the Keeper's field of that name. It is nil if the lease gets no target checks.
	targetChecked *time.Time

	checkEvery time.Duration // the time between regular checks; if it is not positive, there are checks only on request
	allowed    bool          // a check has succeeded, so the token was allowed to look the lease up
	requested  time.Time     // when the latest check that the caller has asked for is or was due
}

// requestCheck schedules a check, unless one that the caller has asked for is still to come.
func (r *Renewer) requestCheck(now time.Time) {
	ended := r.err != nil || r.ctx.Err() != nil
	if ended || r.keeper.requested.After(now) {
		return
	}

	wait := max(r.keeper.requested.Add(checkPause).Sub(now), 0)
	r.keeper.requested = now.Add(wait)

	// A regular check that comes sooner serves the request too.
	if !r.check.queued() || r.check.due.After(r.keeper.requested) {
		r.check.schedule(r.keeper.requested)
	}
}

// planCheck schedules the next regular check.
func (r *Renewer) planCheck(now time.Time) {
	// A check that is queued already, such as a requested one, plans the next when it returns.
	every := r.keeper.checkEvery
	if every <= 0 || r.check.queued() {
		return
	}

	// Intervals count from the scheduler's origin, so that checks with the same interval are due together and share a batch.
	intoInterval := now.Sub(r.s.origin) % every
	r.check.schedule(now.Add(every - intoInterval))
}

// handleCheck acts on the result of a check: a look-up that shows whether the lease was revoked or shortened.
func (r *Renewer) handleCheck(now time.Time, f *flight, result itemResult) {
	found, err := r.readLookup(result)

	// A 403 from the server ends the regular checks, so it is handled before the next one is planned.
	if CodeOf(err) == Denied && finalRefusal(err) {
		r.handleDeniedCheck(now, err)
	}
	if err == nil {
		r.keeper.allowed = true
	}
	r.planCheck(now)

	// A token that could look itself up and now cannot is taken for revoked, unless it is renewable: then a renewal shows whether it is.
	unrenewableTokenDenied := r.denied != nil && r.leaseID == "" && !r.renewable

	switch {
	case err == errRevoked, unrenewableTokenDenied:
		r.finish(errRevoked)

	case finalRefusal(err):
		r.verifyByRenewal(now, err)

	case found != nil:
		r.noteTokenExpiry(now, f.sent, found.lookup.tokensLeft())
		r.noteLimit(limitOf(found.lookup, f.sent))

		// If the cluster responds to a look-up while several renewals have no response, it is not down: the renewal itself hangs.
		shortened := r.acceptIfShortened(grantOf(found, f.sent, now))
		if !shortened && len(r.renewal.open) > 1 {
			r.stuck = true
			r.notify()
		}
	}
}

// handleDeniedCheck ends the regular checks after one was denied. Either the token is gone, or it may not look up the lease. Renewing the
// token shows which.
func (r *Renewer) handleDeniedCheck(now time.Time, err error) {
	r.keeper.checkEvery = 0

	// If earlier checks were allowed, something has changed. The Keeper then asks the server whether the token is gone (checkToken).
	if r.keeper.allowed {
		r.denied = err
		r.notify()
	}
	if r.keeper.token != nil {
		r.keeper.token.verifyByRenewal(now, err)
	}
}

// verifyByRenewal acts on a refusal which suggests that the lease is gone. A renewal shows whether it is. If there can be none, the
// refusal is believed, unless it may be for lack of permission.
func (r *Renewer) verifyByRenewal(now time.Time, err error) {
	switch {
	case r.err != nil:
	case r.renewable:
		r.renewal.schedule(now)
	case CodeOf(err) != Denied:
		r.finish(fmt.Errorf("the lease is gone: %w", err))
	}
}

// acceptIfShortened adopts the result of a look-up if it shows that somebody has shortened the lease, and reports whether it does.
func (r *Renewer) acceptIfShortened(g grant) bool {
	// A look-up that was sent before the last renewal returned may show the lease as it was before that renewal.
	mayBeStale := g.sent.Before(r.responded)
	if mayBeStale || !g.endsBefore(r.grant) {
		return false
	}

	// If attempts to renew are under way, they go on: planning anew would cancel them.
	r.expiry = newExpiry(g)
	if !r.renewal.underWay() {
		r.planRenewal(g.sent)
	}

	r.notify()
	return true
}

// readLookup returns what a look-up says about the expiry, in the form of a renewal's response. The Secret is nil if the response cannot be
// decoded or the lease never expires. The error is that of the look-up, or errRevoked if the lease has ended.
func (r *Renewer) readLookup(result itemResult) (*Secret, error) {
	if result.err != nil {
		return nil, result.err
	}

	// The look-up of a token has the TTL, the expiry and renewable under the same names as that of a lease.
	var found struct{ Data LeaseLookup }
	if err := json.Unmarshal(result.secret.Raw(), &found); err != nil {
		return nil, nil
	}

	// The status is empty in the look-up of a token.
	l := &found.Data
	inactive := l.Status != "" && l.Status != StatusActive
	if l.TTL < 0 || inactive {
		return nil, errRevoked
	}
	if l.ExpireTime == nil {
		return nil, nil
	}

	secret := &Secret{LeaseID: r.leaseID, Renewable: l.Renewable, LeaseDuration: l.TTL, lookup: l}
	if l.TokenExpireTime != nil {
		secret.TokenTTL = &l.TokenTTL
	}
	return secret, nil
}
