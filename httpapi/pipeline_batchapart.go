package httpapi

import (
	"slices"
	"sync"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/internal/fair"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/keylock"
)

// This file runs the items of a batch that may wait for targets, and finds the memory for their wait.

const (
	maxApart     = 64      // items of one batch that wait for targets at the same time
	maxStray     = 16      // items that are faulty, or issue without a target, with which a batch may still be queued
	workerMemory = 8 << 10 // about how many bytes the goroutine of such an item takes, even while its target has no place for it

	// issuedMemory is about how many bytes an issuance adds, with its result and its lease. Without room for those, batches that were
	// admitted together would make the node refuse their own last items.
	issuedMemory = 2000
)

var (
	errTooManyBatches = lease.Errorf(lease.Limited, "too many batches at once: nothing was done, try again")
	errBatchTooSlow   = lease.Errorf(lease.Unavailable, "the batch ran out of time before this item: nothing was done, try again")
)

// waitingMemory returns about how many bytes a batch needs while it waits for targets, with so many admitted items, of which some issue.
func (b *batch) waitingMemory(items, issuing int) int64 {
	forItems := items*itemMemory + issuing*issuedMemory + min(items, maxApart)*workerMemory
	return int64(waiterMemory + len(b.call.body)*bodyFactor + forItems)
}

// setAsideEarly finds room for a batch whose items wait for targets, before any is admitted. It then takes little memory and needs
// no turn, so it can wait for the batches ahead of it. Other batches do not wait here, since that would delay their quick items.
func (h *batchHandlers) setAsideEarly(b *batch, texts [][]byte) error {
	owner, allWait := h.commonWaiter(b, texts)
	if !allWait {
		return nil
	}

	issuing := 0
	if owner.Kind == fair.Issuances {
		issuing = len(texts)
	}

	if b.hasRoom = h.pipeline.bodies.queueForRoom(b.call, owner, b.waitingMemory(len(texts), issuing)); !b.hasRoom {
		return errTooManyBatches
	}

	// The items are authorized at the batch's time, and its token may have expired during the wait.
	b.call.basis.now = h.pipeline.presentTime(b.call)
	return nil
}

// commonWaiter reports whether the items may wait for targets, and either all or none of them issue. If so, it returns whom to charge. It
// only looks at the items: nothing is counted, granted or recorded.
func (h *batchHandlers) commonWaiter(b *batch, texts [][]byte) (owner fair.Owner, allWait bool) {
	p := h.pipeline
	look := steps{(*call).readTarget, p.locate.resolve, p.findOwner, p.foreseeItem}

	var it batchItem
	var issuing, others, stray int // the items that wait and issue, that wait otherwise, and that lose nothing by a delay
	for i, text := range texts {
		it = batchItem{}
		it.begin(b, i, text)

		c := &it.call
		isValid := look.run(c) == nil && !c.isAnonymous()
		switch waits := isValid && p.targetCalls.waitsFor(c) != ""; {
		case waits && c.slots.issues:
			issuing++
		case waits:
			others++
		case !isValid || it.operation == client.BatchIssue:
			stray++
		default:
			return fair.Owner{}, false
		}

		if (issuing > 0 && others > 0) || stray > maxStray {
			return fair.Owner{}, false
		}
	}

	if owner = b.call.slots.owner; issuing > 0 {
		owner = owner.Issuing()
	}
	return owner, issuing+others > stray
}

// setAside ends the turn of a batch whose items are about to wait for targets, and charges it for the memory that it keeps meanwhile. If
// that does not fit, it refuses those items. It returns the ones that may wait.
func (h *batchHandlers) setAside(b *batch, parts []*batchPart, apart []*batchItem) []*batchItem {
	if b.hasRoom {
		return apart
	}

	items := 0
	for _, part := range parts {
		items += len(part.items)
	}
	whole, owner := b.call, b.call.slots.owner

	// Issuances have a budget of their own. If that is used up, the renewals and revocations of the same batch may still wait.
	issues := func(it *batchItem) bool { return it.call.slots.issues }
	if issuing := len(apart) - len(slices.DeleteFunc(slices.Clone(apart), issues)); issuing > 0 {
		if h.pipeline.bodies.setAside(whole, owner.Issuing(), b.waitingMemory(items, issuing)) {
			return apart
		}
		apart = refuseItems(apart, issues)
	}

	if len(apart) == 0 || h.pipeline.bodies.awaitAside(whole, owner, b.waitingMemory(items, 0)) {
		return apart
	}
	return refuseItems(apart, func(*batchItem) bool { return true })
}

// refuseItems refuses the items that match because too many others wait, and returns the rest.
func refuseItems(items []*batchItem, match func(*batchItem) bool) (rest []*batchItem) {
	for _, it := range items {
		if match(it) {
			it.err = errTooManyBatches
		} else {
			rest = append(rest, it)
		}
	}
	return rest
}

// runApart starts to carry out the items that may wait for targets. The function that it returns waits for them.
func (h *batchHandlers) runApart(items []*batchItem) (finish func()) {
	if len(items) == 0 {
		return func() {}
	}

	queue := make(chan *batchItem, len(items))
	for _, it := range items {
		queue <- it
	}

	var wg sync.WaitGroup
	for range min(len(items), maxApart) {
		wg.Go(func() { h.workOff(queue) })
	}
	return wg.Wait
}

// workOff carries out items until none is left. One whose target has no place for another call goes to the end of the queue, so that it
// holds up no item for another target. The next time, it waits for a place.
func (h *batchHandlers) workOff(queue chan *batchItem) {
	for {
		select {
		case it := <-queue:
			if done := h.takeTurn(it); !done {
				it.isPutOff = true
				queue <- it
			}
		default:
			return
		}
	}
}

// takeTurn carries out an item that may wait for a target, unless it has to be put off. Its place among the calls to targets is claimed
// only now, and not for all items at once.
func (h *batchHandlers) takeTurn(it *batchItem) (done bool) {
	p, c := h.pipeline, &it.call

	// The item runs on a goroutine of its own, where a panic would end the process.
	defer func() {
		if fault := recover(); fault != nil {
			p.logPanic(c, fault)
			it.response, it.err, done = response{}, errInternal, true
		}
		if done {
			c.end()
		}
	}()

	it.hasTurn = true
	if c.ctx.Err() != nil {
		it.err = errBatchTooSlow
	} else if it.err = (steps{p.targetCalls.admit, p.budget.admit}).run(c); it.err == nil {
		h.carryOut(it)
		return true
	}
	return it.err != keylock.ErrTooManyCalls || it.isPutOff
}
