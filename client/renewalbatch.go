package client

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"
)

// renewTogether gives the members of a set their results. Each gets the retries of a single call, but in further batches, since a rate
// limit without a path counts a batch once. Those whose callers have left are not sent again.
func (c *Client) renewTogether(ctx context.Context, members []*renewal) {
	for attempt := 0; ; attempt++ {
		members = slices.DeleteFunc(members, func(r *renewal) bool { return r.ctx.Err() != nil })
		if len(members) < 2 {
			sendAlone(members)
			return
		}
		last := attempt >= c.retries
		err := c.sendRenewals(ctx, members)
		if c.onlyBatchIsRefused(ctx, err, members[0].item, last) {
			sendAlone(members)
			return
		}
		var again []*renewal
		for _, r := range members {
			if err := r.result.Err(); err != nil && !last && worthRetry(ctx, err) {
				again = append(again, r)
			} else {
				close(r.done)
			}
		}
		if len(again) == 0 || sleep(ctx, retryDelay(attempt, waitFor(again[0].result.Err()))) != nil {
			return // ctx ends when all have left
		}
		members = again
	}
}

// waitFor is requestedWait for an item. It has no Retry-After, so a rate limit counts as the shortest one.
func waitFor(err error) time.Duration {
	if CodeOf(err) == Limited {
		return max(requestedWait(err), time.Second)
	}
	return requestedWait(err)
}

// sendAlone tells the members to send requests of their own.
func sendAlone(members []*renewal) {
	for _, r := range members {
		r.result = nil
		close(r.done)
	}
}

// onlyBatchIsRefused reports whether single requests may succeed after this error of a batch. The callers did not ask for a batch, so its
// refusal must not end their leases. After the last attempt at a rate limit, one item is tried: if that meets it too, the others would
// only add to the load.
func (c *Client) onlyBatchIsRefused(ctx context.Context, err error, item BatchItem, last bool) bool {
	refusal, refused := errors.AsType[*Error](err)
	switch {
	case !refused || refusal.StatusCode >= http.StatusInternalServerError:
		return refusesBatches(err)
	case CodeOf(err) != Limited:
		return true
	case !last:
		return false
	}
	tried := c.single(ctx, item)
	return CodeOf(tried.Err()) != Limited
}

// sendRenewals makes one attempt at each node until one responds, and sets the members' results. It returns the error of the whole batch.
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
	if err != nil {
		results = slices.Repeat([]BatchResult{{err: err}}, len(members))
	}
	for i, r := range members {
		r.sent, r.result = sent, &results[i]
	}
	return err
}
