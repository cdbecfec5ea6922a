package httpapi

import (
	"errors"
	"strings"

	"github.com/leasehold/leasehold/fsm"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/replica"
)

// The functions in this file tell an attempt what the earlier attempts of its call have done: see finisher.

// progress returns what earlier attempts have committed, for an item those of its whole batch. It is nil for nearly all calls.
func (c *call) progress() *fsm.CallProgress {
	if c.continuation == nil {
		return nil
	}
	return c.continuation.earlier
}

// earlier returns what earlier attempts have done for a call or an item. The handler of a route that is continued after a failover must
// pass it to its operation.
func (c *call) earlier() replica.Progress {
	cont := c.continuation
	if cont == nil {
		return replica.Progress{}
	}

	// The log counts items from 1. The number 0 stands for the call itself.
	item := uint32(0)
	if c.item != nil {
		item = uint32(c.item.index) + 1
	}
	return replica.Progress{Progress: cont.earlier.Of(item), Continuable: true, Bearer: cont.bearer, ArrivalSeq: cont.arrivalSeq}
}

// routeChanged reports whether the path of a continued call leads to another route than in its earlier attempts.
func (c *call) routeChanged() bool {
	if c.progress() == nil || c.item != nil || c.route == nil {
		return false
	}
	return c.route.name() != c.progress().Route
}

// committed reports whether an earlier attempt has done what the call asks for, or a part of a batch. Then that result is delivered, even
// if the call's token has ended since. Each item of a batch has its own result.
func (c *call) committed() bool {
	if c.progress() == nil {
		return false
	}
	if c.earlier().Done != nil {
		return true
	}
	return c.item == nil && c.progress().HasItems()
}

// earlierUse returns the call's token after the use that an earlier attempt has taken for it, or nil.
func (c *call) earlierUse() *lease.Token {
	// The use that such an item got was taken by its batch, and so is recorded for the call itself.
	if c.item != nil && c.item.hasBatchUse {
		return c.progress().Of(0).Used
	}
	return c.earlier().Used
}

// uncertainIfBegun turns an error that promises that nothing was done into an Uncertain one, if the call has done something.
func (c *call) uncertainIfBegun(err error) error {
	// An earlier attempt may have created something, or used up a use of a token or a secret ID.
	earlier := c.earlier()
	created := c.committed() || earlier.LeaseID != ""
	charged := c.earlierUse() != nil || len(earlier.Swapped) > 0

	// Unavailable promises that nothing at all was done, and Limited that nothing was created.
	code := lease.CodeOf(err)
	untrueUnavailable := code == lease.Unavailable && (created || charged)
	untrueLimited := code == lease.Limited && created
	if untrueUnavailable || untrueLimited {
		return &lease.Error{Code: lease.Uncertain, Message: errOutcomeUnknown.Message, Err: err}
	}

	// The present attempt may have done something too. The message keeps the cause and loses the rest, which says that nothing was done.
	refusal, ok := errors.AsType[*lease.Error](err)
	if ok && refusal.Code == lease.Unavailable && c.hadEffect() {
		cause, _, _ := strings.Cut(refusal.Message, ": ")
		return &lease.Error{Code: lease.Uncertain, ErrorCode: refusal.ErrorCode, Err: err,
			Message: "the request was not finished (" + cause + "): it may have happened in part, or used up a token or a secret ID"}
	}
	return err
}

// hadEffect reports whether this attempt has changed something that its failure does not take back.
func (c *call) hadEffect() bool {
	// An issuance that fails takes back its own writes. That does not hold if only the wrapping of its response has failed.
	rolledBack := c.issuesLease() && !c.handler.undelivered
	return c.caller.useTaken || (c.handler.writes.Changed() && !rolledBack)
}

// discardEarlier ends what earlier attempts have created for a call that has failed for good.
func (f *finisher) discardEarlier(c *call, err error) {
	if c.progress() == nil {
		return
	}

	// Another attempt may follow these failures. And only the leader can end a lease.
	_, interrupted := errors.AsType[*interruption](err)
	if interrupted || c.w.Header()[headerNotLeader] != nil || !f.node.Ready() {
		return
	}

	// A client with an Idempotency-Key can still ask for its leases.
	mayIssue := c.issuesLease() || c.isBatch()
	if mayIssue && c.r.Header.Get(headerIdempotency) != "" {
		return
	}

	// An item ends only its own lease. A request ends all of its leases, those of its items included.
	ids := []string{c.earlier().LeaseID}
	if c.item == nil {
		ids = c.progress().LeaseIDs()
	}

	// The leases are ended by a step of the call, so that no later attempt hands them out. That needs a new Attempt, because the
	// call may have been refused before its own attempt began.
	attempt := &replica.Attempt{Call: c.continuation.id, Term: c.continuation.term}
	f.core.Lessor.Discard(attempt.Begin(c.ctx), ids)
}
