package client

import (
	"context"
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

// lastAttemptLead is the time that a renewal's last attempt at a rate limit has for its response.
const lastAttemptLead = 100 * time.Millisecond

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

// delayAfter is the wait before retry number n of a call that failed with err.
//
// A renewal at a rate limit waits for a second at least, also as an item of a batch, which has no Retry-After. That second is rounded up,
// so if the lease would be given up by then, a last attempt comes earlier.
func (c *Client) delayAfter(ctx context.Context, n int, err error) time.Duration {
	requested := requestedWait(err)
	if !c.forRenewer || CodeOf(err) != Limited || requested > time.Second {
		return retryDelay(n, requested)
	}
	delay := retryDelay(n, time.Second)
	if deadline, limited := ctx.Deadline(); limited && time.Until(deadline) > lastAttemptLead {
		return min(delay, time.Until(deadline)-lastAttemptLead)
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
