package httpapi

import (
	"cmp"
	"errors"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/replica"
)

// This file has what the earlier attempts of a call mean for the present one: see finisher.

// progress returns what earlier attempts have committed, for an item those of its whole batch. It is nil for nearly all calls.
func (c *call) progress() *fsm.CallProgress {
	if c.continuation == nil {
		return nil
	}
	return c.continuation.earlier
}

// earlier returns what earlier attempts have done for a call or an item. The handler of a route that is finished must pass it on.
func (c *call) earlier() replica.Progress {
	k, item := c.continuation, uint32(0)
	if k == nil {
		return replica.Progress{}
	}
	if c.item != nil {
		item = uint32(c.item.index) + 1
	}
	return replica.Progress{Progress: k.earlier.Of(item), Continuable: true, Bearer: k.bearer, ArrivalSeq: k.arrivalSeq}
}

// committed reports whether an earlier attempt has done what the call asks for, or a part of a batch. Then the call only responds,
// whatever has become of its token since. The items of a batch decide each for itself.
func (c *call) committed() bool {
	return c.progress() != nil && (c.earlier().Done != nil || (c.item == nil && c.progress().HasItems()))
}

// earlierUse returns the call's token after the use that an earlier attempt has taken for it, or nil.
func (c *call) earlierUse() *lease.Token {
	if c.item != nil && c.item.hasBatchUse {
		return c.progress().Of(0).Used
	}
	return c.earlier().Used
}

// reauthenticate sets the token of a call that an earlier attempt has authenticated. Unless the call is committed, that token must not have
// ended, except through its last use.
func (a *authenticator) reauthenticate(c *call) error {
	hash, err := c.hashToken(a.barrier)
	if err != nil {
		return err
	}
	used, allowed := c.earlierUse(), c.committed()
	var home *fsm.Namespace
	a.state.Read(func(v *fsm.View) {
		stored := v.Token(hash)
		c.caller.token = cmp.Or(used, stored, c.goneToken(hash))
		home = v.Namespace(c.caller.token.Namespace)
		allowed = allowed || (home != nil && (v.TokenAlive(stored, c.basis.now) || c.isOnlySpent(v, stored)))
	})
	switch {
	case !allowed:
		c.caller.token = nil
		return lease.ErrDenied
	case home == nil:
		return errOutcomeUnknown
	}
	c.caller.tokenNS, c.caller.useTaken = namespace{home.ID, home.Path}, used != nil
	return nil
}

// goneToken stands for the token of a committed call that the state no longer has. It allows nothing, and is at home in the namespace
// that has served the call.
func (c *call) goneToken(hash string) *lease.Token {
	gone := &lease.Token{Hash: hash, Namespace: c.ns.id}
	switch earlier := c.earlier(); {
	case earlier.Done == nil:
	case earlier.Done.Token != nil && earlier.Done.Token.Hash == hash:
		return earlier.Done.Token
	case earlier.RevokedIn != nil:
		gone.Namespace = *earlier.RevokedIn
	case earlier.Done.Lease != nil:
		gone.Namespace = earlier.Done.Lease.Namespace
	}
	return gone
}

// isOnlySpent reports whether the call's token has ended because its last use was taken, and would be valid otherwise. stored is what
// the state has of it, or nil.
func (c *call) isOnlySpent(v *fsm.View, stored *lease.Token) bool {
	if parent := c.caller.token.Parent; parent != "" && !v.TokenAlive(v.Token(parent), c.basis.now) {
		return false
	}
	if c.progress().Spent || stored == nil {
		return c.progress().Spent
	}
	le := v.Lease(stored.LeaseID)
	return le != nil && le.Ending != nil && le.Ending.Cause == lease.CauseTokenSpent
}

// uncertainIfBegun turns an error that promises that nothing was done into an Uncertain one, if the call has done something.
func (c *call) uncertainIfBegun(err error) error {
	earlier := c.earlier()
	created, charged := c.committed() || earlier.LeaseID != "", c.earlierUse() != nil || len(earlier.Swapped) > 0
	if code := lease.CodeOf(err); (code == lease.Unavailable && (created || charged)) || (code == lease.Limited && created) {
		return &lease.Error{Code: lease.Uncertain, Message: errOutcomeUnknown.Message, Err: err}
	}
	if refusal, ok := errors.AsType[*lease.Error](err); ok && refusal.Code == lease.Unavailable && c.hadEffect() {
		cause, _, _ := strings.Cut(refusal.Message, ": ") // the rest says that nothing was done
		return &lease.Error{Code: lease.Uncertain, ErrorCode: refusal.ErrorCode, Err: err,
			Message: "the request was not finished (" + cause + "): it may have happened in part, or used up a token or a secret ID"}
	}
	return err
}

// hadEffect reports whether this attempt has changed something that its failure does not take back.
func (c *call) hadEffect() bool {
	rolledBack := c.route != nil && c.route.class == backend.Issue && !c.handler.undelivered
	return c.caller.useTaken || (c.handler.writes.Changed() && !rolledBack)
}

// discardEarlier ends what earlier attempts have created for a call that has failed for good, unless its client can ask for that with
// its key.
func (f *finisher) discardEarlier(c *call, err error) {
	_, interrupted := errors.AsType[*interruption](err)
	if c.progress() == nil || interrupted || c.w.Header()[headerNotLeader] != nil || !f.node.Ready() {
		return
	}
	if issues := c.route != nil && (c.route.class == backend.Issue || c.route.batch); issues && c.r.Header.Get(headerIdempotency) != "" {
		return
	}
	ids := []string{c.earlier().LeaseID}
	if c.item == nil {
		ids = c.progress().LeaseIDs()
	}
	// As a step, so that no later attempt hands out what was ended here. The call may have been refused before its own attempt began.
	attempt := &replica.Attempt{Call: c.continuation.id, Term: c.continuation.term}
	f.core.Lessor.Discard(attempt.Begin(c.ctx), ids)
}
