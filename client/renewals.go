package client

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

// longestJoin is how long a renewal waits at most for others to join it. A rate limit counts each item, and may block a client that
// sends the renewals of several seconds at once.
const longestJoin = 200 * time.Millisecond

// deadlineShare limits that wait to a part of the time until the renewal is given up.
const deadlineShare = 10

// renewals joins the renewals of all Renewers and Keepers that share connections, so that a process with many leases sends few
// requests. Their callers did not ask for a batch, so a renewal that is refused in one is sent again by itself.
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
	done    chan struct{}
}

// renewal is a member of a set.
type renewal struct {
	ctx  context.Context
	item BatchItem

	// These are written before the set is done, and read after.
	sent   time.Time
	result *BatchResult // nil if it has to be sent by itself
}

// mayHaveTarget reports whether a lease may be that of a credential. A batch responds only when its slowest item has, so one call
// that hangs at a target would end the other leases.
func mayHaveTarget(leaseID string) bool {
	return strings.Contains(leaseID, "/creds/") || strings.Contains(leaseID, "/sts/")
}

// joinRenewal is RenewLease, which may wait for others to join it. It also returns when the request was sent.
func (c *Client) joinRenewal(ctx context.Context, id string, increment, wait time.Duration) (secret *Secret, sent time.Time, err error) {
	wait = min(wait, longestJoin)
	if deadline, limited := ctx.Deadline(); limited {
		wait = min(wait, time.Until(deadline)/deadlineShare)
	}
	if wait > 0 && c.wrapTTL == "" && !mayHaveTarget(id) && !c.shared.isRefused(c.token) {
		r := &renewal{ctx: ctx, item: BatchItem{Operation: BatchRenew, LeaseID: id, Increment: wholeSeconds(increment)}}
		if err := c.awaitSet(r, wait); err != nil {
			return nil, time.Now(), err
		}
		if r.result != nil {
			secret, err = r.result.secret()
			return secret, r.sent, err
		}
	}
	sent = time.Now()
	secret, err = c.RenewLease(ctx, id, increment)
	return secret, sent, err
}

// awaitSet adds a renewal to a set that is sent after wait at the latest, and returns when the set is done.
func (c *Client) awaitSet(r *renewal, wait time.Duration) error {
	all, by := &c.shared.renewals, renewer{c.token, c.namespace}
	all.mu.Lock()
	set, due := all.sets[by], time.Now().Add(wait)
	if set == nil || len(set.members) == MaxBatch {
		ctx, cancel := context.WithCancel(context.WithoutCancel(r.ctx))
		set = &renewalSet{done: make(chan struct{}), due: due, timer: time.NewTimer(wait), cancel: cancel}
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
	all.mu.Unlock()
	defer all.leave(set, by)
	select {
	case <-r.ctx.Done():
		return &noResponse{is: Uncertain, err: r.ctx.Err()}
	case <-set.done:
		return nil
	}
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
	defer close(set.done)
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

// renewTogether gives the members their results. It retries as a single call does, but only for those that still wait, so that a
// stopped Renewer's lease is not extended unless its request was already under way.
func (c *Client) renewTogether(ctx context.Context, members []*renewal) {
	for attempt := 0; ; attempt++ {
		members = slices.DeleteFunc(members, func(r *renewal) bool { return r.ctx.Err() != nil })
		if len(members) < 2 {
			return
		}
		err := c.sendRenewals(ctx, members)
		refusal, refused := errors.AsType[*Error](err)
		if err == nil || refused && refusal.StatusCode < http.StatusInternalServerError {
			return
		}
		// The cluster is in trouble, and single requests would only add to it.
		if attempt >= c.retries || !worthRetry(ctx, err) || sleep(ctx, retryDelay(attempt, requestedWait(err))) != nil {
			for _, r := range members {
				r.result = &BatchResult{err: err}
			}
			return
		}
	}
}

// sendRenewals makes one attempt at each node until one responds, and gives results to the members that were renewed.
func (c *Client) sendRenewals(ctx context.Context, members []*renewal) error {
	once := *c
	once.retries = 0
	items, sent := make([]BatchItem, len(members)), time.Now()
	for i, r := range members {
		items[i] = r.item
		if end, limited := r.ctx.Deadline(); limited && (once.wantedBy.IsZero() || end.Before(once.wantedBy)) {
			once.wantedBy = end
		}
	}
	results, err := once.sendBatch(ctx, items)
	for i := range results {
		if results[i].Err() == nil {
			members[i].sent, members[i].result = sent, &results[i]
		}
	}
	return err
}
