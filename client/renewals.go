package client

import (
	"context"
	"errors"
	"net/http"
	"path"
	"strings"
	"sync"
	"time"
)

// longestJoin is how long a renewal waits at most for others to join it.
const longestJoin = 5 * time.Second

// deadlineShare limits that wait to a part of the time until the renewal is given up.
const deadlineShare = 10

// renewals joins the renewals of all Renewers and Keepers that share connections, so that a process with many leases sends few
// requests. Each set has one token, namespace and role.
type renewals struct {
	mu   sync.Mutex // guards sets, and the items and the due time of each
	sets map[renewer]*renewalSet
}

type renewer struct{ token, namespace, role string }

// roleOf returns the path of the role that has created a lease's credential, "" if it has none. A batch responds only when its slowest
// target has, so leases at different targets must not share one.
func roleOf(leaseID string) string {
	if !strings.Contains(leaseID, "/creds/") && !strings.Contains(leaseID, "/sts/") {
		return ""
	}
	return path.Dir(leaseID)
}

// renewalSet is a batch that is being collected, and then sent.
type renewalSet struct {
	items   []BatchItem
	waiting int // callers that still want the result
	ctx     context.Context
	cancel  context.CancelFunc
	due     time.Time   // the earliest end of a member's wait
	timer   *time.Timer // fires then
	done    chan struct{}
	sent    time.Time
	results []BatchResult // these are written before done is closed, and read after
	only    *Secret       // the result if nobody has joined
	err     error
}

// joinRenewal is RenewLease, which may wait for others to join it. It also returns when the request was sent.
func (c *Client) joinRenewal(ctx context.Context, id string, increment, wait time.Duration) (secret *Secret, sent time.Time, err error) {
	wait = min(wait, longestJoin)
	if deadline, limited := ctx.Deadline(); limited {
		wait = min(wait, time.Until(deadline)/deadlineShare)
	}
	if wait <= 0 || c.wrapTTL != "" {
		sent = time.Now()
		secret, err = c.RenewLease(ctx, id, increment)
		return secret, sent, err
	}
	all, by := &c.shared.renewals, renewer{c.token, c.namespace, roleOf(id)}
	all.mu.Lock()
	set, due := all.sets[by], time.Now().Add(wait)
	if set == nil || len(set.items) == MaxBatch {
		set = &renewalSet{done: make(chan struct{}), due: due, timer: time.NewTimer(wait)}
		set.ctx, set.cancel = context.WithCancel(context.WithoutCancel(ctx))
		if all.sets == nil {
			all.sets = make(map[renewer]*renewalSet)
		}
		all.sets[by] = set
		go c.sendRenewals(set, by)
	} else if due.Before(set.due) {
		set.due = due
		set.timer.Reset(wait)
	}
	n := len(set.items)
	set.items = append(set.items, BatchItem{Operation: BatchRenew, LeaseID: id, Increment: wholeSeconds(increment)})
	set.waiting++
	all.mu.Unlock()
	defer all.leave(set, by)
	select {
	case <-ctx.Done():
		return nil, time.Now(), &noResponse{is: Uncertain, err: ctx.Err()}
	case <-set.done:
	}
	if set.err != nil || set.only != nil {
		return set.only, set.sent, set.err
	}
	secret, err = set.results[n].secret()
	return secret, set.sent, err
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
	defer close(set.done)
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
