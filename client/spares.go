package client

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leasehold/leasehold/internal/sleep"
)

// A Keeper that replaces a credential cannot wait long for a node that hangs. With several addresses, health checks find such a node.
// Behind a single address they do not, since a balancer may pass them to another node. So the Keeper sends further requests over new
// connections, and uses whichever credential arrives first. These requests are called spares.

const (
	maxSpares         = 2
	shortestSpareWait = 500 * time.Millisecond // the least wait before a spare

	// spareWaitAfterExpiry is the wait before a spare once the old credential is no longer valid. It is long, because after an outage all
	// clients fetch at once, and the target may be slow.
	spareWaitAfterExpiry = 2 * longestSilence
)

// sendsSpares reports whether a request gets spares. It must be an issuance, a login or a token's look-up for which a Keeper or a Renewer
// waits, at a single address. A token with limited uses gets none, and neither does a request that must not be repeated.
func (c *Client) sendsSpares(r request) bool {
	if c.spareAfter == 0 || len(c.nodes.bases) > 1 || c.limitedUses.Load() || r.once() {
		return false
	}

	// Any read or write at a secrets engine has a key, and so counts as an issuance.
	isIssuance := r.key != nil
	return isIssuance || r.path == "auth/token/lookup-self" || slices.Contains(strings.Split(r.path, "/"), "login")
}

// withSpares makes a call, and sends spares while that has no response. The call itself goes on, since its target may only be slow. The
// result is the first success, or else the call's error. Nobody learns the secrets of the other requests, which are rolled back or expire.
func (c *Client) withSpares(ctx context.Context, r request) (result *response, failure error) {
	// The requests are made by a copy of the Client that sends no spares itself.
	plain := *c
	plain.spareAfter = 0

	// With the call's idempotency key, a spare would count as a repetition, and replace the secret that the call is about to return.
	spare := r
	spare.key = nil

	// The first success ends ctx, and with it all other requests. callPending also ends when the call itself fails.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	callPending, callReturned := context.WithCancel(ctx)

	var requests sync.WaitGroup
	var firstSuccess sync.Once
	send := func(c *Client, r request) error {
		resp, err := c.do(ctx, r)
		if err == nil {
			firstSuccess.Do(func() { result = resp })
			cancel()
		}
		return err
	}

	used := c.connections.current()
	requests.Go(func() {
		defer callReturned()
		failure = send(&plain, r)
	})

	for range maxSpares {
		if sleep.For(callPending, c.spareAfter) != nil {
			break
		}

		// Only a new connection can lead to another node behind the address.
		c.connections.leave(used)
		used = c.connections.current()
		requests.Go(func() { _ = send(plain.noRetries(), spare) })
	}
	<-callPending.Done()

	// If the call has failed, a spare may be the reason: it may have taken what the call was then refused. So the spares get some more
	// time, but not without limit, since they may hang.
	lastWait := time.AfterFunc(c.spareAfter, cancel)
	defer lastWait.Stop()
	requests.Wait()

	if result != nil {
		return result, nil
	}
	return nil, failure
}

// lookUpSoon looks the Client's token up like LookupSelf, but with spares. It is for a caller that cannot wait long for a node that hangs.
func (c *Client) lookUpSoon(ctx context.Context) (*Envelope[TokenLookup], error) {
	urgent := *c
	urgent.spareAfter = longestSilence
	return urgent.LookupSelf(ctx)
}

// lookUpForRenewal returns the Secret of the Client's own token, for a Renewer.
//
// The token's namespace is not known, and the server finds it if a request names none. Only if that is refused is the Client's own
// namespace tried: a rule may allow the call there, and a gateway may admit no request without one.
func (c *Client) lookUpForRenewal(ctx context.Context) (*Secret, error) {
	namespace := ""
	found, err := c.WithNamespace(namespace).lookUpSoon(ctx)
	if slices.Contains([]Code{Denied, NotFound, Invalid}, CodeOf(err)) && c.namespace != "" {
		namespace = c.namespace
		found, err = c.lookUpSoon(ctx)
	}
	if err != nil {
		return nil, err
	}

	// The renewals go to the namespace in which the look-up has worked.
	secret := lookedUp(c.token, &found.Data)
	secret.issuer = &namespace
	return secret, nil
}

// spareAfter returns how long a login or a fetch waits before each spare; 0 if it gets none.
func (k *Keeper) spareAfter() time.Duration {
	// Before the first fetch, no credential is about to expire. A fetch that waits in a queue is expected to be slow.
	if k.credential == nil || k.config.FetchWaits {
		return 0
	}

	// The call and its spares share the time that is left, so that the last one can still arrive while the credential is valid.
	wait := spareWaitAfterExpiry
	left := clockUntil(k.credential.end())
	if k.credential.alive() {
		wait = max(left/(maxSpares+1), shortestSpareWait)
	}

	// No spare is sent while the response can still be expected, judging by the last fetch.
	return max(wait, withMargin(k.fetchTook))
}
