package client

import (
	"context"
	"strings"
	"sync"
	"time"
)

// These limit how long a renewal waits for others to join it.
const (
	joinShare     = 50 // the usual wait is this part of the lease's remaining time
	longestJoin   = 5 * time.Second
	deadlineShare = 10 // it is at most this part of the time until the renewal is given up

	// Short leases without a target wait for a larger part, since they make the most renewals. That wait stays brief, because a rate limit
	// may count the items of a batch as a burst.
	briefJoinShare = 15
	briefJoin      = 200 * time.Millisecond
)

// renewals joins the renewals of all Renewers and Keepers that share connections, so that a process with many leases sends few
// requests. Each set has one token and namespace: a rate limit without a path counts a batch once, and programs depend on that.
type renewals struct {
	mu   sync.Mutex // guards sets, and the fields of each
	sets map[renewer]*renewalSet
}

type renewer struct{ token, namespace string }

// renewalSet is a batch that is being collected, and then sent.
type renewalSet struct {
	members []*renewal
	waiting int // members that still want the result
	cancel  context.CancelFunc
	due     time.Time   // the earliest end of a member's wait
	timer   *time.Timer // fires then
}

// renewal is a member of a set.
type renewal struct {
	ctx  context.Context
	item BatchItem
	done chan struct{}

	began            time.Time
	ends             time.Time // when the lease expires without it
	lookFrom, lookAt time.Time // see lookUpLate
	settled          bool      // done is closed

	// These are written before done is closed, and read after.
	sent   time.Time
	result *BatchResult // nil if it has to be sent by itself
}

// mayHaveTarget reports whether a lease may be that of a credential, whose renewal waits for its target.
func mayHaveTarget(leaseID string) bool {
	return strings.Contains(leaseID, "/creds/") || strings.Contains(leaseID, "/sts/")
}

// joinWait returns how long the renewal of a lease with so much time left may wait for others.
func joinWait(leaseID string, left time.Duration) time.Duration {
	wait := min(left/joinShare, longestJoin)
	if !mayHaveTarget(leaseID) {
		wait = max(wait, min(left/briefJoinShare, briefJoin))
	}
	return wait
}

// joinRenewal is RenewLease for a lease that expires at ends, and may wait for others to join it. It also returns when the request was
// sent. An item that fails gets the retries of a single call, each in the next batch that is sent anyway.
func (c *Client) joinRenewal(ctx context.Context, id string, increment time.Duration, ends time.Time) (*Secret, time.Time, error) {
	item := BatchItem{Operation: BatchRenew, LeaseID: id, Increment: wholeSeconds(increment)}
	for attempt := 0; ; attempt++ {
		result, sent := c.renewInBatch(ctx, item, ends)
		if result == nil {
			sent = time.Now()
			secret, err := c.RenewLease(ctx, id, increment)
			return secret, sent, err
		}
		secret, err := result.secret()
		if !repeatable(result.Status) || attempt >= c.retries || sleep(ctx, c.delayAfter(ctx, attempt, sent, err)) != nil {
			return secret, sent, err
		}
	}
}

// renewInBatch returns nil if the item has to be sent by itself, and a result without a status if the whole batch has failed.
func (c *Client) renewInBatch(ctx context.Context, item BatchItem, ends time.Time) (result *BatchResult, sent time.Time) {
	deadline, limited := ctx.Deadline()
	if !limited {
		deadline = ends
	}
	left := time.Until(deadline)
	wait := min(joinWait(item.LeaseID, time.Until(ends)), left/deadlineShare)
	if wait <= 0 || c.wrapTTL != "" || c.shared.isRefused(c.token) {
		return nil, time.Time{}
	}
	r := &renewal{
		ctx: ctx, item: item, done: make(chan struct{}),
		began: time.Now(), ends: ends, lookFrom: deadline.Add(-left / 2), lookAt: deadline.Add(-left / 3),
	}
	leave := c.join(r, wait)
	defer leave()
	select {
	case <-ctx.Done():
		return &BatchResult{err: &noResponse{is: Uncertain, err: ctx.Err()}}, time.Now()
	case <-r.done:
		return r.result, r.sent
	}
}

// settle ends the renewal's wait.
func (r *renewal) settle(sent time.Time, result *BatchResult) {
	if !r.settled {
		r.sent, r.result, r.settled = sent, result, true
		close(r.done)
	}
}

// isOver reports whether the renewal has its result, or its caller has left.
func (r *renewal) isOver() bool { return r.settled || r.ctx.Err() != nil }

// join adds a renewal to a set that is sent after wait at the latest.
func (c *Client) join(r *renewal, wait time.Duration) (leave func()) {
	all, by := &c.shared.renewals, renewer{c.token, c.namespace}
	all.mu.Lock()
	defer all.mu.Unlock()
	set, due := all.sets[by], time.Now().Add(wait)
	if set == nil || len(set.members) == MaxBatch {
		ctx, cancel := context.WithCancel(context.WithoutCancel(r.ctx))
		set = &renewalSet{due: due, timer: time.NewTimer(wait), cancel: cancel}
		if all.sets == nil {
			all.sets = make(map[renewer]*renewalSet)
		}
		all.sets[by] = set
		go c.sendWhenDue(ctx, set, by)
	} else if due.Before(set.due) {
		set.due = due
		set.timer.Reset(wait)
	}
	set.members = append(set.members, r)
	set.waiting++
	return func() { all.leave(set, by) }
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

func (c *Client) sendWhenDue(ctx context.Context, set *renewalSet, by renewer) {
	select {
	case <-set.timer.C:
	case <-ctx.Done():
		return
	}
	all := &c.shared.renewals
	all.mu.Lock()
	all.close(set, by)
	members := set.members
	all.mu.Unlock()
	c.renewTogether(ctx, members)
}
