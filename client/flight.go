package client

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"path"
	"slices"
	"time"
)

// This file sends the requests of the scheduler, and hands their results to the tasks. renewal.go has the overview.
//
// Batches save requests, but a batch responds only when its slowest item has. One credential whose target hangs must not cost the other
// leases of its batch. So if a batch of credentials has no response, the attempts alternate:
//
//  1. The next attempt is a probe: it looks the leases up, which needs no target. Those that the batch has renewed meanwhile are done.
//  2. If the probe has found any, the target is making progress, and the next attempt for the rest is a probe again.
//  3. If it has found none, the rest are renewed again at once, and the attempt after that is a probe.
//
// Renewing again without a probe would double the load of a target that is only slow, and would wait for the same hanging lease.
//
// The scheduler's mutex is held in all of this file, except in the goroutine of a request while exchange and sendAlone do the I/O.

const (
	// targetCallsPerBatch is how many items of a batch a server works on at a time. Further items wait for those.
	targetCallsPerBatch = 64
	// checkTimeout limits a check, which shows whether a lease was revoked or its credential is lost. Giving up costs little, since a later
	// check may succeed.
	checkTimeout = 10 * time.Second
)

// errSendAlone is the result of an item whose batch was refused. The program did not ask for a batch, so the refusal must not end its
// lease. The item is sent again in a request of its own.
var errSendAlone = errors.New("the batch was refused")

// flight is one request, for one task or for a batch of them.
type flight struct {
	tasks []*task // the tasks, in the order of the request's items
	lane  lane    // the lane of all of them, which has the operation
	sent  time.Time
	pause time.Duration // the pause of the lane's throttle when it was sent; 0 if there was none

	node    int                // the index of the node that a hedged request went to
	pool    *pool              // the connections that it went over
	waiting int                // the number of tasks that have not abandoned it; at 0 it is canceled
	served  bool               // its node has responded, and could reach the leader
	cancel  context.CancelFunc // ends the request
	done    chan struct{}      // closed when the request has ended, and its results are handed out
}

// itemResult is what a request has returned for one task: the response to a renewal or a look-up, or an error.
type itemResult struct {
	secret *Secret
	err    error
}

// needsOwnRequest reports whether the task stays out of batches. That is so if it is marked as alone, if it is about a token and not a
// lease, if its token has limited uses, or if a batch with its token was refused recently.
func (t *task) needsOwnRequest() bool {
	c := t.r.c
	return t.alone || t.r.leaseID == "" || c.limitedUses.Load() || c.shared.isRefused(c.token)
}

// mayWaitBehindOthers reports whether the task is about to renew a credential again, after a batch that has not responded and that was
// too large for the server to begin all items at once. Its item may never have begun, because the target of another role hangs.
func (t *task) mayWaitBehindOthers() bool {
	inLargeBatch := len(t.open) > 0 && len(t.open[0].tasks) > targetCallsPerBatch
	return inLargeBatch && !t.probe && mountWithTarget(t.r.leaseID) != ""
}

// split divides the tasks of a lane into requests.
func (s *scheduler) split(tasks []*task) (batches [][]*task) {
	// Tasks with the same key may share a request. Checks and probes are both look-ups, but send treats them differently.
	type key struct {
		alone *task // the task itself, if it must share with no other
		check bool
		role  string // the directory of the lease ID, if the task must not share with other roles
	}
	keyOf := func(t *task) key {
		switch {
		case t.needsOwnRequest():
			return key{alone: t}
		case t.mayWaitBehindOthers():
			return key{check: t.isCheck(), role: path.Dir(t.r.leaseID)}
		}
		return key{check: t.isCheck()}
	}

	for _, group := range groupBy(tasks, keyOf) {
		batches = slices.AppendSeq(batches, slices.Chunk(group, s.batchSize))
	}
	return batches
}

// send starts the request, and schedules the next attempt of its renewals.
func (f *flight) send() {
	first := f.tasks[0]
	s := first.r.s

	// The scheduler makes the retries itself. A request is hedged if the next attempt does not wait for its response.
	c := first.r.c.noRetries()
	hedged := !first.isCheck() && !c.limitedUses.Load()
	switch {
	case hedged:
		// Later attempts try the other nodes, so this one can stay at its node and wait for long.
		f.node = first.nextNode()
		c.onlyNode = c.nodes.bases[f.node]
		c.timeout = max(c.timeout, DefaultTimeout)

	case first.isCheck():
		c.timeout = checkTimeout

	default:
		// A second request would spend another use of the token. Health checks spend none, so they find a frozen node instead. The less
		// time a call has, the sooner Client.watch checks the node, so the timeout is cut to the lease's deadline.
		c.timeout = min(c.timeout, first.r.deadline(f.sent).Sub(f.sent))
	}

	// The request serves all its tasks, so it must outlive the Renewer of the first. task.reset cancels it.
	ctx, cancel := context.WithCancel(context.WithoutCancel(first.r.ctx))
	f.cancel = cancel
	f.done = make(chan struct{})
	f.waiting = len(f.tasks)
	f.pool = c.connections.current()

	items := make([]BatchItem, len(f.tasks))
	for i, t := range f.tasks {
		items[i] = f.itemFor(t)
		t.noteSent(f)
		if hedged {
			t.schedule(t.r.nextAttempt(f.sent))
		}
	}

	go func() {
		defer close(f.done)
		defer cancel()

		results, err := f.exchange(ctx, c, items)
		s.update(func(now time.Time) { f.finish(now, results, err) })
	}()
}

// itemFor returns what the request asks for one of its tasks.
func (f *flight) itemFor(t *task) BatchItem {
	item := BatchItem{Operation: f.lane.operation, LeaseID: t.r.leaseID}
	if f.lane.operation == BatchRenew {
		item.Increment = wholeSeconds(t.r.config.Increment)
	}
	return item
}

// noteSent records that f carries an attempt of the task.
func (t *task) noteSent(f *flight) {
	t.began = cmp.Or(t.began, f.sent)
	t.last = f
	t.open = append(t.open, f)
	t.alone = false

	// A probe follows a batch of renewals that may wait for a target. While the mounts share their batches, any batch may.
	renewsBatch := f.lane.operation == BatchRenew && len(f.tasks) > 1
	mayWaitForTarget := f.lane.mount != "" || f.sent.Before(t.r.s.mountsShareUntil)
	t.probe = renewsBatch && mayWaitForTarget
}

// nextNode chooses the node for an attempt, and changes to new connections if the last attempt has no response.
func (t *task) nextNode() int {
	c := t.r.c
	switch {
	case t.last == nil:
		return int(c.nodes.first.Load())

	case t.last.served:
		// Whatever went wrong, the node was not at fault.
		return t.last.node

	case slices.Contains(t.open, t.last):
		// The node may hang. If its address is that of a balancer, only a new connection can lead to another node.
		c.connections.leave(t.last.pool)
	}

	// Prefer the next node at which the task has no request open.
	for step := range c.nodes.bases {
		node := (t.last.node + 1 + step) % len(c.nodes.bases)
		if node != t.last.node && !t.hasRequestAt(node) {
			return node
		}
	}
	return (t.last.node + 1) % len(c.nodes.bases)
}

func (t *task) hasRequestAt(node int) bool {
	return slices.ContainsFunc(t.open, func(f *flight) bool { return f.node == node })
}

// exchange sends the items and returns a result for each. If a batch fails as a whole, its error is returned, and is each result too.
func (f *flight) exchange(ctx context.Context, c *Client, items []BatchItem) ([]itemResult, error) {
	if len(items) == 1 {
		return []itemResult{c.sendAlone(ctx, items[0])}, nil
	}

	responses, err := c.sendBatch(ctx, items)
	refusal, refused := errors.AsType[*Error](err)
	switch {
	case !refused || refusal.Code == TooLarge:
		// The batch has succeeded, or single requests would not help. A batch that is too large is halved in finish.

	case refusal.Code == Limited:
		// If the lane was throttled already, the rate limit may be one for batches only. A single item shows whether it is.
		if f.pause > 0 {
			trial := c.sendAlone(ctx, items[0])
			if trial.err == nil {
				err = errSendAlone
			}
		}

	case refusesBatches(err) || !repeatable(refusal.StatusCode):
		err = errSendAlone
	}

	// There are responses only if the batch has succeeded. Otherwise each item keeps the batch's error.
	results := slices.Repeat([]itemResult{{err: err}}, len(items))
	for i := range responses {
		results[i].secret, results[i].err = responses[i].secret()
	}
	return results, err
}

// sendAlone sends an item as a request of its own. An item without a lease ID is about the Client's token.
func (c *Client) sendAlone(ctx context.Context, item BatchItem) itemResult {
	var r request
	switch {
	case item.LeaseID != "":
		r = request{method: http.MethodPut, path: "sys/leases/" + item.Operation, body: item.alone()}
	case item.Operation == BatchRenew:
		r = request{method: http.MethodPut, path: "auth/token/renew-self", body: TokenRequest{Increment: item.Increment}}
	default:
		r = request{method: http.MethodGet, path: "auth/token/lookup-self"}
	}

	secret, err := call[map[string]any](ctx, c, r)
	return itemResult{secret: secret, err: err}
}

// finish hands the results to the tasks that still wait for them. batchErr is the error of a batch that has failed as a whole.
func (f *flight) finish(now time.Time, results []itemResult, batchErr error) {
	s := f.tasks[0].r.s
	nodes := f.tasks[0].r.c.nodes
	f.served = slices.ContainsFunc(results, func(result itemResult) bool { return !nodeFailed(result.err) })

	var rateLimited []error
	var notYetRenewed []*task
	probeFoundProgress := false
	for i, t := range f.tasks {
		result := results[i]

		// A task that another request has renewed, or that has ended, no longer lists this one.
		at := slices.Index(t.open, f)
		if at < 0 {
			continue
		}
		t.open = slices.Delete(t.open, at, at+1)

		// A node that has responded while an earlier request is still open is the better one to try first, for all calls.
		overtookEarlier := at > 0 && result.err == nil
		if overtookEarlier && !t.isCheck() {
			nodes.first.Store(uint32(f.node))
		}

		switch {
		case CodeOf(batchErr) == TooLarge:
			s.batchSize = min(s.batchSize, (len(f.tasks)+1)/2)
			t.schedule(now)
		case batchErr == errSendAlone:
			t.alone = true
			t.schedule(now)
		case t == &t.r.targetCheck:
			t.r.handleTargetCheck(now, f, result)
		case t.isCheck():
			t.r.handleCheck(now, f, result)
		case f.lane.operation == BatchRenew:
			t.r.handleRenewal(now, f, result)
		default:
			// What is left is a probe. Only the task's latest attempt decides what follows.
			moved := t.r.handleProbe(now, f, result)
			if moved {
				probeFoundProgress = true
			} else if t.last == f {
				notYetRenewed = append(notYetRenewed, t)
			}
		}

		if CodeOf(result.err) == Limited {
			rateLimited = append(rateLimited, result.err)
		}
	}

	// While the target makes progress with the open batch, the remaining leases are only probed again. Otherwise they are renewed again.
	for _, t := range notYetRenewed {
		t.probe = probeFoundProgress
		if !probeFoundProgress {
			t.schedule(now)
		}
	}

	if len(rateLimited) > 0 {
		s.slowDown(now, f, len(rateLimited), rateLimited[0])
	}
}
