package client

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/backoff"
)

// Limits of the waits between attempts.
const (
	firstWait         = 250 * time.Millisecond // before the first retry; it doubles with each further one
	longestWait       = 4 * time.Second
	longestRetryAfter = 30 * time.Second // a longer Retry-After is cut to this
)

// repeatable reports whether a response with this status is worth a retry: the request is right, but the node is behind, a rate limit was
// reached, or the cluster has failed. 501 is not such a status, because the server will never support the request.
func repeatable(status int) bool {
	switch status {
	case http.StatusPreconditionFailed, http.StatusTooManyRequests:
		return true
	case http.StatusNotImplemented:
		return false
	}
	return status >= http.StatusInternalServerError
}

// nodeFailed reports whether an error is one that a failover causes: there was no response, or one that says that the node cannot serve.
func nodeFailed(err error) bool {
	if refused, ok := errors.AsType[*Error](err); ok {
		// An error without the server's messages comes from a proxy. It counts too, unless it is the proxy's rate limit.
		return refused.Code == Unavailable || refused.Code == Uncertain || (refused.Errors == nil && refused.Code != Limited)
	}
	return CodeOf(err) != 0
}

// atLimit reports whether the server says that the lease cannot be extended beyond its current expiry.
func atLimit(err error) bool {
	return notRenewable(err) || hasCode(err, CodeMaxTTLReached, ErrPastMaxTTL.Error())
}

// notRenewable reports whether the server says that the lease is not renewable.
func notRenewable(err error) bool {
	return hasCode(err, CodeLeaseNotRenewable, ErrNotRenewable.Error())
}

// finalRefusal reports whether a request was refused in a way that retrying cannot change.
func finalRefusal(err error) bool {
	refused, ok := errors.AsType[*Error](err)
	if !ok {
		return errors.Is(err, errEmptyResponse) || errors.Is(err, ErrPath)
	}

	// A response without the server's messages comes from a proxy, and says nothing about the request.
	if refused.Errors == nil {
		return false
	}

	switch refused.Code {
	case Invalid:
		// A renewal that has failed at the target is reported as a bad request, as in Vault, although a retry may succeed.
		return !hasCode(err, CodeRenewalFailed, "failed to renew entry")
	case Denied, NotFound, Unsupported, TooLarge:
		return true
	}
	return false
}

// hasCode reports whether err is the server's error with the given code. If the server sends no codes, its message must contain text.
func hasCode(err error, code ErrorCode, text string) bool {
	refused, ok := errors.AsType[*Error](err)
	return ok && (refused.ErrorCode == code || (refused.ErrorCode == "" && strings.Contains(refused.Reason(), text)))
}

// jitter makes half of a delay random, so that clients that failed together do not retry together.
func jitter(delay time.Duration) time.Duration { return delay/2 + rand.N(delay/2) }

// retryDelay returns the wait before retry number n, counted from 0. requested is the wait that the server has asked for, or 0.
func retryDelay(n int, requested time.Duration) time.Duration {
	wait := jitter(backoff.Delay(firstWait, longestWait, n))

	// Here the jitter only lengthens the wait, since the server would refuse an earlier request.
	if requested > 0 {
		requested = min(requested, longestRetryAfter)
		return requested + rand.N(requested/4+1)
	}
	return wait
}

// delayAfter returns the wait before retry number n, after an attempt that failed with err.
func (c *Client) delayAfter(ctx context.Context, n int, err error) time.Duration {
	delay := retryDelay(n, requestedWait(err))

	// The renewal of a lock waits no longer than between two hedges, since the next request may reach another node.
	if window := c.hedgeWindow(ctx); window > 0 && nodeFailed(err) {
		return min(delay, hedgeInterval(window))
	}
	return delay
}

// retryAfter returns the wait in a Retry-After header, which has seconds or a date; 0 if there is none.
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
