package client

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/internal/backoff"
)

// longestJoin is how long a renewal waits at most for others to join it.
const longestJoin = 5 * time.Second

// batchShare is the part of its time for which a renewal relies on its batch alone.
const batchShare = 5

// renewals joins the renewals of all Renewers and Keepers that share connections, so that a process with many leases sends few
// requests. Each set has one token and namespace, and one mount, so that a slow target does not hold up the leases of others.
type renewals struct {
	mu   sync.Mutex // guards sets, and the items and the due time of each
	sets map[renewer]*renewalSet
}

type renewer struct{ token, namespace, mount string }

// renewalSet is a batch that is being collected, and then sent.
type renewalSet struct {
	items    []BatchItem
	waiting  int // callers that still want the result
	ctx      context.Context
	cancel   context.CancelFunc
	due      time.Time       // the earliest end of a member's wait
	timer    *time.Timer     // fires then
	isBatch  atomic.Bool     // it was sent with several members
	answered context.Context // ends when the fields below are set
	sent     time.Time
	results  []BatchResult
	only     *Secret // the result if nobody has joined
	err      error
}

// joinRenewal is RenewLease, which may wait for others to join it. It also returns when the request was sent.
func (c *Client) joinRenewal(ctx context.Context, id string, increment, wait time.Duration) (secret *Secret, sent time.Time, err error) {
	deadline, _ := ctx.Deadline() // without one, it does not wait
	patience := time.Until(deadline) / batchShare
	wait = min(wait, longestJoin, patience/2)
	if wait <= 0 || c.wrapTTL != "" {
		sent = time.Now()
		secret, err = c.RenewLease(ctx, id, increment)
		return secret, sent, err
	}
	mount, _, _ := strings.Cut(id, "/") // or only its first segment
	all, by := &c.shared.renewals, renewer{c.token, c.namespace, mount}
	all.mu.Lock()
	set, due := all.sets[by], time.Now().Add(wait)
	if set == nil || len(set.items) == MaxBatch {
		answered, finish := context.WithCancel(context.Background())
		set = &renewalSet{answered: answered, due: due, timer: time.NewTimer(wait)}
		set.ctx, set.cancel = context.WithCancel(context.WithoutCancel(ctx))
		if all.sets == nil {
			all.sets = make(map[renewer]*renewalSet)
		}
		all.sets[by] = set
		go func() {
			defer finish()
			c.sendRenewals(set, by)
		}()
	} else if due.Before(set.due) {
		set.due = due
		set.timer.Reset(wait)
	}
	n := len(set.items)
	set.items = append(set.items, BatchItem{Operation: BatchRenew, LeaseID: id, Increment: wholeSeconds(increment)})
	set.waiting++
	all.mu.Unlock()
	defer all.leave(set, by)
	if secret, sent, err = c.awaitSet(ctx, set, id, increment, patience); secret != nil || err != nil {
		return secret, sent, err
	}
	select {
	case <-ctx.Done():
		return nil, time.Now(), &noResponse{is: Uncertain, err: ctx.Err()}
	case <-set.answered.Done():
	}
	if set.err != nil || set.only != nil {
		return set.only, set.sent, set.err
	}
	secret, err = set.results[n].secret()
	return secret, set.sent, err
}

// awaitSet waits for a set. A batch responds only when its slowest target has, so after patience the lease is also renewed by itself,
// with retries. It returns the success or the final refusal of that, and neither if the set responds first.
func (c *Client) awaitSet(ctx context.Context, set *renewalSet, id string, increment, patience time.Duration) (*Secret, time.Time, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(set.answered, cancel)()
	delays := backoff.New(firstRenewWait, longestRenewWait)
	for pause := patience; sleep(ctx, pause) == nil; pause = jitter(delays.Next()) {
		if !set.isBatch.Load() {
			continue
		}
		sent := time.Now()
		if secret, err := c.RenewLease(ctx, id, increment); err == nil || ctx.Err() == nil && finalRefusal(err) {
			return secret, sent, err
		}
	}
	return nil, time.Time{}, nil
}

// leave gives a set up when nobody waits for it any longer.
func (r *renewals) leave(set *renewalSet, by renewer) {
	r.mu.Lock()
	defer r.mu.Unlock()
	set.waiting--
	if set.waiting > 0 {
		return
	}
	set.cancel()
	r.close(set, by)
}

// close makes later renewals join another set. The caller holds mu.
func (r *renewals) close(set *renewalSet, by renewer) {
	if r.sets[by] == set {
		delete(r.sets, by)
	}
}

// sendRenewals sends a set when it is due.
func (c *Client) sendRenewals(set *renewalSet, by renewer) {
	select {
	case <-set.timer.C:
	case <-set.ctx.Done():
		set.err = set.ctx.Err()
	}
	all := &c.shared.renewals
	set.sent = time.Now()
	all.mu.Lock()
	all.close(set, by)
	items := set.items
	all.mu.Unlock()
	switch {
	case set.err != nil: // everyone has left
	case len(items) == 1:
		set.only, set.err = c.RenewLease(set.ctx, items[0].LeaseID, time.Duration(*items[0].Increment)*time.Second)
	default:
		set.isBatch.Store(true)
		set.results, set.err = c.renewTogether(set.ctx, items)
	}
}

// renewTogether is Batch for renewals. Their callers did not ask for a batch, so a refusal of the batch must not end their leases: then
// they are sent one by one. If the first of them meets a rate limit too, the others would only add to the load.
func (c *Client) renewTogether(ctx context.Context, items []BatchItem) ([]BatchResult, error) {
	results, err := c.Batch(ctx, items)
	refusal, refused := errors.AsType[*Error](err)
	if !refused || refusal.StatusCode >= http.StatusInternalServerError {
		return results, err
	}
	first := c.single(ctx, items[len(results)])
	if CodeOf(first.Err()) == Limited {
		return nil, first.Err()
	}
	results = append(results, first)
	return append(results, c.oneByOne(ctx, items[len(results):])...), nil
}
