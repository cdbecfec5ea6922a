package client

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"
)

// renewTogether gives the members of a set their results.
func (c *Client) renewTogether(ctx context.Context, members []*renewal) {
	members = slices.DeleteFunc(members, (*renewal).isOver)
	if len(members) < 2 {
		sendAlone(members)
		return
	}
	sent := time.Now()
	results, err := c.sendRenewals(ctx, members)
	if CodeOf(err) == TooLarge {
		c.renewInHalves(ctx, members)
		return
	}
	if c.onlyBatchIsRefused(err, members) {
		sendAlone(members)
		return
	}
	if err != nil {
		results = slices.Repeat([]BatchResult{{err: err}}, len(members))
	}
	for i, r := range members {
		r.settle(sent, &results[i])
	}
}

func (c *Client) renewInHalves(ctx context.Context, members []*renewal) {
	var halves sync.WaitGroup
	for half := range slices.Chunk(members, (len(members)+1)/2) {
		halves.Go(func() { c.renewTogether(ctx, half) })
	}
	halves.Wait()
}

// sendAlone tells the members to send requests of their own.
func sendAlone(members []*renewal) {
	for _, r := range members {
		r.settle(time.Time{}, nil)
	}
}

// onlyBatchIsRefused reports whether single requests may succeed after this error of a batch. The callers did not ask for a batch, so its
// refusal must not end their leases. At a rate limit, one item is tried: if that meets it too, the others would only add to the load.
func (c *Client) onlyBatchIsRefused(err error, members []*renewal) bool {
	refusal, refused := errors.AsType[*Error](err)
	switch {
	case !refused || refusal.StatusCode >= http.StatusInternalServerError:
		return refusesBatches(err)
	case CodeOf(err) != Limited:
		return true
	}
	for _, r := range members {
		if !r.isOver() {
			tried := c.single(r.ctx, r.item)
			return r.ctx.Err() == nil && CodeOf(tried.Err()) != Limited
		}
	}
	return false
}

func (c *Client) sendRenewals(ctx context.Context, members []*renewal) ([]BatchResult, error) {
	var looking sync.WaitGroup
	defer looking.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if slices.ContainsFunc(members, func(r *renewal) bool { return mayHaveTarget(r.item.LeaseID) }) {
		looking.Go(func() { c.lookUpLate(ctx, slices.Clone(members)) })
	}
	return c.sendFor(ctx, members, func(r *renewal) BatchItem { return r.item })
}

// sendFor sends a batch with an item for each member.
func (c *Client) sendFor(ctx context.Context, members []*renewal, itemOf func(*renewal) BatchItem) ([]BatchResult, error) {
	sender := *c
	items := make([]BatchItem, len(members))
	for i, r := range members {
		items[i] = itemOf(r)
		if end, limited := r.ctx.Deadline(); limited && (sender.wantedBy.IsZero() || end.Before(sender.wantedBy)) {
			sender.wantedBy = end
		}
	}
	return sender.sendBatch(ctx, items)
}

// lookUpLate runs while a batch is under way. The batch responds only when its slowest target has, although the other leases may have
// been renewed long before. So each member is looked up once, between its lookFrom and its lookAt, or earlier if the batch would
// time out by then. A second renewal would double the load on a target that is merely slow.
func (c *Client) lookUpLate(ctx context.Context, members []*renewal) {
	latest := time.Now().Add(c.timeout / 3 * 2)
	for {
		members = slices.DeleteFunc(members, (*renewal).isOver)
		if len(members) == 0 {
			return
		}
		first := slices.MinFunc(members, func(a, b *renewal) int { return a.lookAt.Compare(b.lookAt) })
		wait := min(time.Until(first.lookAt), time.Until(latest))
		if sleep(ctx, max(wait, shortestSilence)) != nil {
			return
		}
		var due, later []*renewal
		for _, r := range members {
			if now := time.Now(); now.Before(r.lookFrom) && now.Before(latest) {
				later = append(later, r)
			} else {
				due = append(due, r)
			}
		}
		c.settleRenewed(ctx, due)
		members = later
	}
}

// settleRenewed looks the members' leases up, and settles those that have been extended.
func (c *Client) settleRenewed(ctx context.Context, members []*renewal) {
	sent := time.Now()
	lookUp := func(r *renewal) BatchItem { return BatchItem{Operation: BatchLookup, LeaseID: r.item.LeaseID} }
	results, _ := c.sendFor(ctx, members, lookUp) // the renewals may still get their response
	for i, result := range results {
		var found LeaseLookup
		if json.Unmarshal(result.Data, &found) != nil || !renewedWithin(&found, time.Since(members[i].began)) {
			continue
		}
		if found.TokenExpireTime != nil {
			found.TTL = found.TokenTTL
		}
		r, ends := members[i], sent.Add(time.Duration(found.TTL)*time.Second)
		if ends.Sub(r.ends) > shortenedFrom {
			r.settle(sent, &BatchResult{Status: http.StatusOK, LeaseID: r.item.LeaseID, Renewable: found.Renewable, LeaseDuration: found.TTL})
		}
	}
}

// renewedWithin reports whether a lease lives, and was renewed at most d before the lookup. It compares only the server's times.
func renewedWithin(found *LeaseLookup, d time.Duration) bool {
	if found.Status != "active" || found.LastRenewal == nil || found.ExpireTime == nil {
		return false
	}
	lookedUp := found.ExpireTime.Add(-time.Duration(found.TTL+1) * time.Second) // at the earliest: the TTL is rounded
	return lookedUp.Sub(*found.LastRenewal) <= d
}
