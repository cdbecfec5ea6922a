package client

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"strconv"
	"time"

	"github.com/leasehold/leasehold/internal/backoff"
)

// Limits of the waits between attempts.
const (
	firstWait         = 250 * time.Millisecond
	longestWait       = 4 * time.Second
	longestRetryAfter = 30 * time.Second // the longest Retry-After that is honored
)

// lastAttemptMargin is how much longer a renewal's last attempt at a rate limit may take than the one before.
const lastAttemptMargin = 100 * time.Millisecond

// repeatable reports whether a response with this status is worth a retry. All these statuses mean that the cluster
// is at fault, not the request. 501 is not one of them, because the server will never support the request.
func repeatable(status int) bool {
	switch status {
	case http.StatusPreconditionFailed, http.StatusTooManyRequests:
		return true
	case http.StatusNotImplemented:
		return false
	}
	return status >= http.StatusInternalServerError
}

// nodeFailed reports whether an error is one that a failover causes.
func nodeFailed(err error) bool {
	if refused, ok := errors.AsType[*Error](err); ok {
		return refused.Code == Unavailable || refused.Code == Uncertain
	}
	return CodeOf(err) != 0
}

// jitter makes half of a delay random, so that clients that failed together do not retry together.
func jitter(delay time.Duration) time.Duration { return delay/2 + rand.N(delay/2) }

// retryDelay is the wait before retry number n, counted from 0.
func retryDelay(n int, requested time.Duration) time.Duration {
	wait := jitter(backoff.Delay(firstWait, longestWait, n))
	if requested > 0 {
		requested = min(requested, longestRetryAfter)
		return requested + rand.N(requested/4+1)
	}
	return wait
}

// delayAfter is the wait before retry number n, after an attempt that began at sent and failed with err.
//
// The attempts of a renewal at a rate limit begin a second apart, also as items of a batch, which have no Retry-After. That second is
// rounded up, so if the lease would be given up before the response, a last attempt comes earlier.
func (c *Client) delayAfter(ctx context.Context, n int, sent time.Time, err error) time.Duration {
	requested := requestedWait(err)
	if window := c.hedgeWindow(ctx); window > 0 && nodeFailed(err) { // the next request may reach another node
		return min(retryDelay(n, requested), hedgeInterval(window))
	}
	if !c.forRenewer || CodeOf(err) != Limited || requested > time.Second {
		return retryDelay(n, requested)
	}
	took := time.Since(sent)
	delay := max(retryDelay(n, time.Second)-took, 0)
	if deadline, limited := ctx.Deadline(); limited {
		if last := time.Until(deadline) - took - lastAttemptMargin; last > 0 {
			return min(delay, last)
		}
	}
	return delay
}

// retryAfter parses a Retry-After header in either of its forms; 0 if there is none.
func retryAfter(header http.Header) time.Duration {
	value := header.Get("Retry-After")
	if seconds, err := strconv.ParseInt(value, 10, 32); err == nil && seconds > 0 {
		return time.Duration(seconds) * time.Second
	}
	if at, err := http.ParseTime(value); err == nil {
		return max(time.Until(at), 0)
	}
	return 0
}

// sleep waits for d, or until ctx ends, in which case it returns the context's error.
func sleep(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-timer.C:
		return nil
	}
}
