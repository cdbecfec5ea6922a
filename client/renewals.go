package client

import (
	"context"
	"path"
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

// lastChanceShare is the part of a credential's time for which it no longer relies on its batch. An earlier second request would double
// the load on a target that is merely slow.
const lastChanceShare = 5

// renewals joins the renewals of all Renewers and Keepers that share connections, so that a process with many leases sends few
// requests. Each set has one token, namespace and role.
type renewals struct {
	mu   sync.Mutex // guards sets, and the fields of each
	sets map[renewer]*renewalSet
}

type renewer struct{ token, namespace, role string }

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

	// These are written before done is closed, and read after.
	sent   time.Time
	result *BatchResult // nil if it has to be sent by itself
}

// roleOf returns the path of the role that has created a lease's credential, "" if it has none. A batch responds only when its slowest
// target has, so leases at different targets must not share one.
func roleOf(leaseID string) string {
	if !strings.Contains(leaseID, "/creds/") && !strings.Contains(leaseID, "/sts/") {
		return ""
	}
	return path.Dir(leaseID)
}

// joinWait returns how long the renewal of a lease with so much time left may wait for others.
func joinWait(leaseID string, left time.Duration) time.Duration {
	wait := min(left/joinShare, longestJoin)
	if roleOf(leaseID) == "" {
		wait = max(wait, min(left/briefJoinShare, briefJoin))
	}
	return wait
}

// joinRenewal is RenewLease, which may wait for others to join it. It also returns when the request was sent.
func (c *Client) joinRenewal(ctx context.Context, id string, increment, wait time.Duration) (*Secret, time.Time, error) {
	alone := func(ctx context.Context) (*Secret, time.Time, error) {
		sent := time.Now()
		secret, err := c.RenewLease(ctx, id, increment)
		return secret, sent, err
	}
	var lastChance <-chan time.Time
	if deadline, limited := ctx.Deadline(); limited {
		left := time.Until(deadline)
		wait = min(wait, left/deadlineShare)
		if roleOf(id) != "" {
			lastChance = time.After(left - left/lastChanceShare)
		}
	}
	if wait <= 0 || c.wrapTTL != "" || c.shared.isRefused(c.token) {
		return alone(ctx)
	}
	item := BatchItem{Operation: BatchRenew, LeaseID: id, Increment: wholeSeconds(increment)}
	r := &renewal{ctx: ctx, item: item, done: make(chan struct{})}
	leave := c.join(r, wait)
	defer leave()
	for {
		select {
		case <-ctx.Done():
			return nil, time.Now(), &noResponse{is: Uncertain, err: ctx.Err()}
		case <-lastChance: // another item of the batch may hang at the target
			ctx, cancel := r.untilRenewed()
			secret, sent, err := alone(ctx)
			cancel()
			if err == nil {
				return secret, sent, nil
			}
		case <-r.done:
			if r.result == nil {
				return alone(ctx)
			}
			secret, err := r.result.secret()
			return secret, r.sent, err
		}
	}
}

// untilRenewed returns the renewal's context, which also ends when its batch has renewed the lease.
func (r *renewal) untilRenewed() (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(r.ctx)
	go func() {
		select {
		case <-ctx.Done():
		case <-r.done:
			if r.result != nil && r.result.Err() == nil {
				cancel()
			}
		}
	}()
	return ctx, cancel
}

// join adds a renewal to a set that is sent after wait at the latest.
func (c *Client) join(r *renewal, wait time.Duration) (leave func()) {
	all, by := &c.shared.renewals, renewer{c.token, c.namespace, roleOf(r.item.LeaseID)}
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
