package client

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/sleep"
)

const (
	maxSpares         = 2
	shortestSpareWait = 500 * time.Millisecond
)

// sendsSpares reports whether a request is an issuance, a login or a look-up for which a holder waits, at a single address.
func (c *Client) sendsSpares(r request) bool {
	if c.spareAfter == 0 || len(c.nodes.bases) > 1 || c.limitedUses.Load() || r.once() {
		return false
	}
	return r.key != nil || r.path == "auth/token/lookup-self" || slices.Contains(strings.Split(r.path, "/"), "login")
}

// withSpares makes a call, and while that has no response, asks for a spare credential over new connections. The call itself goes on,
// since its target may only be slow. A spare has no idempotency key, with which it would replace the call's secret. The result is
// the first success, or else the call's error. Nobody learns the secrets of the others, which are rolled back or expire.
func (c *Client) withSpares(ctx context.Context, r request) (result *response, failure error) {
	plain := *c
	plain.spareAfter = 0
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	waiting, answered := context.WithCancel(ctx)
	var requests sync.WaitGroup
	var settle sync.Once
	send := func(c *Client, r request) error {
		a, err := c.do(ctx, r)
		if err == nil {
			settle.Do(func() { result = a })
			cancel()
		}
		return err
	}
	used, spare := c.connections.current(), r
	spare.key = nil
	requests.Go(func() {
		defer answered()
		failure = send(&plain, r)
	})
	for n := 0; n < maxSpares && sleep.For(waiting, c.spareAfter) == nil; n++ {
		c.connections.leave(used)
		used = c.connections.current()
		requests.Go(func() { _ = send(plain.noRetries(), spare) })
	}
	<-waiting.Done()
	defer time.AfterFunc(c.spareAfter, cancel).Stop() // a spare may have taken what the call was refused for, but may also hang
	requests.Wait()
	if result != nil {
		return result, nil
	}
	return nil, failure
}

// lookUpSoon is LookupSelf for a holder, which renews nothing meanwhile.
func (c *Client) lookUpSoon(ctx context.Context) (*Envelope[TokenLookup], error) {
	urgent := *c
	urgent.spareAfter = longestSilence
	return urgent.LookupSelf(ctx)
}

// spareAfter returns how long a replacement waits before it asks for a spare, so that one can arrive while the credential is valid.
func (k *Keeper) spareAfter() time.Duration {
	if k.credential == nil || k.config.FetchWaits {
		return 0
	}
	wait := 2 * longestSilence // after an outage the target may be slow, since all clients fetch at once
	if left := time.Until(k.credential.end()); k.credential.alive() {
		wait = max(left/(maxSpares+1), shortestSpareWait)
	}
	return max(wait, k.fetchTook*3/2)
}
