package aws

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"time"

	awssdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/leasehold/leasehold/backend/outgoing"
	"github.com/leasehold/leasehold/internal/backoff"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/internal/sleep"
)

// firstStepPause is the first pause before a throttled step of a deletion is repeated. It doubles up to maxRetryPause.
const firstStepPause = time.Second

// deletion is the progress of one attempt to delete a user. It decides whether a throttled call is repeated or ends the attempt.
//
// A deletion takes about seven calls, and the next attempt begins again with the first. If every throttled call ended its attempt, a low
// rate would be spent on first steps, and no user would ever be gone. So once AWS has served a call, the attempt waits and repeats each
// step for up to callTimeout. The first call is repeated only max_retries times. Then the attempt ends, which makes the leader slow
// down. It must not end sooner: a forced revocation has no second attempt, and a caller with sync=true gets the result of the first.
type deletion struct {
	retries   int      // how often the first call may still be repeated
	begun     bool     // at least one call of this attempt was not throttled
	throttled *failure // the error of the last call that was throttled and waited for; nil if none was
}

// newDeletion returns a deletion for a mount with this max_retries.
func newDeletion(maxRetries int) *deletion {
	if maxRetries < 0 {
		maxRetries = retry.DefaultMaxAttempts - 1
	}
	return &deletion{retries: maxRetries}
}

// step makes one call of a deletion, and repeats it while AWS throttles it, as far as deletion allows. If d is nil, it makes the call once.
func step[T any](ctx context.Context, d *deletion, call func() (T, error)) (T, error) {
	if d == nil {
		return call()
	}

	pauses := backoff.New(firstStepPause, maxRetryPause)
	for {
		out, err := call()
		f, failed := errors.AsType[*failure](err)
		switch {
		// If the time runs out in an attempt that was throttled, the pauses may have used it up. So the throttling is reported, although a
		// later call may also have hung.
		case failed && ctx.Err() != nil && d.throttled != nil:
			return out, d.throttled

		case !failed || !f.throttled:
			d.begun = true
			return out, err

		// Only the first call has a limited number of retries.
		case !d.begun && d.retries == 0:
			return out, err
		case !d.begun:
			d.retries--
		}

		// A longer pause could use up the attempt's time. If the attempt ends throttled, the leader waits for as long as AWS asks, up to
		// backend.MaxThrottlePause.
		d.throttled = f
		if sleep.For(ctx, max(min(f.pause, maxRetryPause), pauses.Next())) != nil {
			return out, err
		}
	}
}

// retryer returns the SDK's retryer for the calls of a deletion, which leaves throttling to step. The SDK would ignore Retry-After, and
// use up the quota of retries that issuances need. A nil deletion changes nothing.
func (d *deletion) retryer(usual awssdk.Retryer) awssdk.Retryer {
	if d == nil {
		return usual
	}
	return exceptThrottling{usual}
}

// exceptThrottling is a retryer of the SDK that does not retry throttled calls.
type exceptThrottling struct{ awssdk.Retryer }

func (r exceptThrottling) IsErrorRetryable(err error) bool {
	return !isThrottling(err) && r.Retryer.IsErrorRetryable(err)
}

// isThrottling reports whether an error of the SDK asks the caller to slow down. AWS says so with a code, a proxy with a status.
func isThrottling(err error) bool {
	if api, ok := errors.AsType[smithy.APIError](err); ok {
		if _, listed := retry.DefaultThrottleErrorCodes[api.ErrorCode()]; listed {
			return true
		}
	}

	response := responseOf(err)
	return response != nil && outgoing.Throttles(response.StatusCode, askedPause(response))
}

// responseOf returns the response that an error of the SDK is about, nil if there was none.
func responseOf(err error) *http.Response {
	if e, ok := errors.AsType[*smithyhttp.ResponseError](err); ok && e.Response != nil {
		return e.Response.Response
	}
	return nil
}

// askedPause returns the pause that a response requests, in the standard header or in that of AWS. It is limited, because the user
// exists as long as its destruction waits.
func askedPause(response *http.Response) time.Duration {
	pause := outgoing.RetryAfter(response.Header, time.Now())
	if milliseconds, err := strconv.ParseUint(response.Header.Get("X-Amz-Retry-After"), 10, 31); err == nil {
		pause = max(pause, time.Duration(milliseconds)*time.Millisecond)
	}
	return min(pause, lease.IrrevocableRetry)
}
