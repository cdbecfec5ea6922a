package client

import (
	"errors"
	"fmt"
	"time"
)

// This file deals with a credential that its target has lost, as a database does in a restore. The lease is still active then, so a look-up
// shows nothing. Only a renewal reaches the target, and the next regular one may be far away. So a refused login leads to a target check:
// a single renewal that is not repeated, and whose failure changes nothing, since the target may merely be down.

// targetCheckPause is the least time between two target checks of a Keeper. A target that refuses logins for another reason would otherwise
// get a renewal for each of them.
const targetCheckPause = 30 * time.Second

// errLost means that the lease is active, but its credential no longer exists.
var errLost = errors.New("the credential is gone from its target")

// requestTargetCheck schedules a target check, unless one is queued or under way.
func (r *Renewer) requestTargetCheck(now time.Time) {
	t := &r.targetCheck
	ended := r.err != nil || r.ctx.Err() != nil
	if ended || r.keeper.targetChecked == nil || t.queued() || len(t.open) > 0 {
		return
	}

	// The look-up goes first: a revocation is the more likely cause, and the target need not be called for that.
	wait := max(r.keeper.targetChecked.Add(targetCheckPause).Sub(now), checkPause)
	t.schedule(now.Add(wait))
}

// handleTargetCheck acts on the result of a target check. Only the server's word counts as proof of a loss: a target may also refuse to
// renew a credential that still works.
func (r *Renewer) handleTargetCheck(now time.Time, f *flight, result itemResult) {
	*r.keeper.targetChecked = now
	renewed := result.err == nil && len(result.secret.Raw()) > 0
	refusedForGood := CodeOf(result.err) == Invalid && finalRefusal(result.err)

	switch {
	case saysLost(result.err):
		err := fmt.Errorf("renew: %w: %w", result.err, errLost)
		r.report(err)
		r.finishAsLost(err)

	// These mean the same as after a regular renewal. Any other failure may pass, and is ignored.
	case renewed, refusedForGood:
		r.handleRenewal(now, f, result)
	}
}

// finishAsLost ends the renewals of a lease whose credential is gone, so that the Keeper replaces it.
func (r *Renewer) finishAsLost(err error) {
	r.lost = true
	r.finish(err)
}

// saysLost reports whether the server has refused a renewal because the target no longer has the credential.
func saysLost(err error) bool {
	refused, ok := errors.AsType[*Error](err)
	return ok && refused.Subcode == SubcodeCredentialGone
}

// giveBackIfLost revokes the lease of a lost credential before its replacement is fetched, which may need its place in max_holders or in a
// quota. A failure is not reported, since changeOver then tries again.
func (k *Keeper) giveBackIfLost() {
	if h := k.credential; h.state().lost && k.giveBack(time.Now(), h) == nil {
		h.gone.Store(true)
	}
}
