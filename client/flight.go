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

const (
	targetCallsPerBatch = 64               // a server runs so many at a time
	checkTimeout        = 10 * time.Second // a later check may succeed
)

// errSendAlone is the result of an item whose batch was refused. The caller did not ask for a batch, so that must not end its lease.
var errSendAlone = errors.New("the batch was refused")

// flight is one request, for one task or for a batch of them.
type flight struct {
	tasks []*task
	lane  lane
	sent  time.Time
	pause time.Duration // of the lane's throttle at that time

	node    int
	pool    *pool
	waiting int  // tasks that still want the result
	served  bool // its node has responded, and could reach the leader
	cancel  context.CancelFunc
	done    chan struct{}
}

type outcome struct {
	secret *Secret
	err    error
}

func (t *task) travelsAlone() bool {
	c := t.r.c
	return t.alone || t.r.leaseID == "" || c.limitedUses.Load() || c.shared.isRefused(c.token)
}

// split divides the tasks of a lane into requests.
func (s *scheduler) split(tasks []*task) (batches [][]*task) {
	type key struct {
		alone *task
		check bool
		role  string
	}
	for _, group := range groupBy(tasks, func(t *task) key {
		switch {
		case t.travelsAlone():
			return key{alone: t}
		case len(t.open) > 0 && len(t.open[0].tasks) > targetCallsPerBatch && !t.probe && mountWithTarget(t.r.leaseID) != "":
			return key{check: t.isCheck(), role: path.Dir(t.r.leaseID)} // it may be queued behind another role, whose target hangs
		}
		return key{check: t.isCheck()}
	}) {
		batches = slices.AppendSeq(batches, slices.Chunk(group, s.batchSize))
	}
	return batches
}

// send starts the request, and schedules the next attempt of its renewals. After a batch of credentials that is a look-up: most may
// have been renewed while one hangs, and a second renewal would double the load of a target that is only slow.
func (f *flight) send() {
	first := f.tasks[0]
	c := first.r.c.noRetries()
	hedged := !first.isCheck() && !c.limitedUses.Load()
	switch {
	case hedged:
		f.node = first.nextNode()
		c.onlyNode, c.timeout = c.nodes.bases[f.node], max(c.timeout, DefaultTimeout)
	case first.isCheck():
		c.timeout = checkTimeout
	default: // health checks spend no use, and find a frozen node within the timeout
		c.timeout = min(c.timeout, first.r.deadline(f.sent).Sub(f.sent))
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(first.r.ctx))
	f.cancel, f.done = cancel, make(chan struct{})
	f.waiting, f.pool = len(f.tasks), c.connections.current()
	items := make([]BatchItem, len(f.tasks))
	for i, t := range f.tasks {
		items[i] = BatchItem{Operation: f.lane.operation, LeaseID: t.r.leaseID}
		t.began, t.last, t.open = cmp.Or(t.began, f.sent), f, append(t.open, f)
		t.alone, t.probe = false, false
		if f.lane.operation == BatchRenew {
			items[i].Increment = wholeSeconds(t.r.config.Increment)
			t.probe = len(f.tasks) > 1 && (f.lane.mount != "" || f.sent.Before(t.r.s.crowdedUntil))
		}
		if hedged {
			t.schedule(t.r.nextAttempt(f.sent))
		}
	}
	s := first.r.s
	go func() {
		defer close(f.done)
		defer cancel()
		outcomes, err := f.exchange(ctx, c, items)
		s.update(func(now time.Time) { f.finish(now, outcomes, err) })
	}()
}

// nextNode chooses the node for an attempt. Behind one address, only a new connection can lead to another.
func (t *task) nextNode() int {
	c := t.r.c
	switch {
	case t.last == nil:
		return int(c.nodes.first.Load())
	case t.last.served:
		return t.last.node
	case slices.Contains(t.open, t.last):
		c.connections.leave(t.last.pool)
	}
	for step := range c.nodes.bases {
		node := (t.last.node + 1 + step) % len(c.nodes.bases)
		if node != t.last.node && !slices.ContainsFunc(t.open, func(f *flight) bool { return f.node == node }) {
			return node
		}
	}
	return (t.last.node + 1) % len(c.nodes.bases)
}

// exchange returns an outcome for each item, or the error of the whole batch.
func (f *flight) exchange(ctx context.Context, c *Client, items []BatchItem) ([]outcome, error) {
	if len(items) == 1 {
		return []outcome{c.sendAlone(ctx, items[0])}, nil
	}
	results, err := c.sendBatch(ctx, items)
	refusal, refused := errors.AsType[*Error](err)
	switch {
	case !refused || refusal.Code == TooLarge:
	case refusal.Code == Limited: // if that lasts, one item shows whether the rule is only for batches
		if f.pause > 0 && c.sendAlone(ctx, items[0]).err == nil {
			err = errSendAlone
		}
	case refusesBatches(err) || !repeatable(refusal.StatusCode):
		err = errSendAlone
	}
	outcomes := slices.Repeat([]outcome{{err: err}}, len(items))
	for i := range results {
		outcomes[i].secret, outcomes[i].err = results[i].secret()
	}
	return outcomes, err
}

func (c *Client) sendAlone(ctx context.Context, item BatchItem) (o outcome) {
	r := request{method: http.MethodPut, path: "sys/leases/" + item.Operation, body: item.alone()}
	if item.LeaseID == "" && item.Operation == BatchRenew {
		r.path, r.body = "auth/token/renew-self", TokenRequest{Increment: item.Increment}
	} else if item.LeaseID == "" {
		r = request{method: http.MethodGet, path: "auth/token/lookup-self"}
	}
	o.secret, o.err = call[map[string]any](ctx, c, r)
	return o
}

// finish gives the tasks that still wait their outcomes.
func (f *flight) finish(now time.Time, outcomes []outcome, batchErr error) {
	s, nodes := f.tasks[0].r.s, f.tasks[0].r.c.nodes
	f.served = slices.ContainsFunc(outcomes, func(o outcome) bool { return !nodeFailed(o.err) })
	var limits []error
	var unextended []*task
	progress := false
	for i, t := range f.tasks {
		at, o := slices.Index(t.open, f), outcomes[i]
		if at < 0 {
			continue
		}
		t.open = slices.Delete(t.open, at, at+1)
		if at > 0 && o.err == nil && !t.isCheck() { // it has overtaken another node
			nodes.first.Store(uint32(f.node))
		}
		switch {
		case CodeOf(batchErr) == TooLarge:
			s.batchSize = min(s.batchSize, (len(f.tasks)+1)/2)
			t.schedule(now)
		case batchErr == errSendAlone:
			t.alone = true
			t.schedule(now)
		case t.isCheck():
			t.r.checked(now, f, o)
		case f.lane.operation == BatchRenew:
			t.r.attempted(now, f, o)
		case t.r.probed(now, f, o):
			progress = true
		case t.last == f:
			unextended = append(unextended, t)
		}
		if CodeOf(o.err) == Limited {
			limits = append(limits, o.err)
		}
	}
	for _, t := range unextended {
		if t.probe = progress; !progress {
			t.schedule(now)
		}
	}
	if len(limits) > 0 {
		s.slowDown(now, f, len(limits), limits[0])
	}
}
