package backend

import (
	"errors"
	"time"
)

type permanentError struct{ err error }

func (e permanentError) Error() string { return e.err.Error() }
func (e permanentError) Unwrap() error { return e.err }

// Permanent marks an error of Destroy that quick retries would not resolve: the lease becomes irrevocable at once and is retried
// slowly.
func Permanent(err error) error { return permanentError{err} }

// IsPermanent reports whether err is marked by Permanent.
func IsPermanent(err error) bool {
	var p permanentError
	return errors.As(err, &p)
}

type waitingError struct{ err error }

func (e waitingError) Error() string { return e.err.Error() }
func (e waitingError) Unwrap() error { return e.err }

// Waiting marks an error of Destroy: the target works, but this object has to wait for something, such as a lock. The call is repeated
// with the usual pauses for as long as that takes: it neither makes the lease irrevocable nor counts against the target.
func Waiting(err error) error { return waitingError{err} }

// IsWaiting reports whether err is marked by Waiting.
func IsWaiting(err error) bool { return errors.As(err, new(waitingError)) }

type urgentError struct{ error }

func (e urgentError) Unwrap() error { return e.error }

// WaitingUrgently marks an error as Waiting does, for a credential that could not even be disabled. Since that credential still works, the
// pauses between the attempts stay short.
func WaitingUrgently(err error) error { return Waiting(urgentError{err}) }

// IsUrgent reports whether err is marked by WaitingUrgently.
func IsUrgent(err error) bool { return errors.As(err, new(urgentError)) }

// MaxThrottlePause limits the pause that a target can request with an error that is marked by Throttled.
const MaxThrottlePause = time.Minute

type throttledError struct{ err error }

func (e throttledError) Error() string { return e.err.Error() }
func (e throttledError) Unwrap() error { return e.err }

// Throttled marks an error of Destroy: the target gets more calls than it allows. All revocations at the endpoint pause briefly. If
// RetryAfter marks the error too, this revocation pauses for that long, up to MaxThrottlePause. The attempt does not bring the lease closer
// to being irrevocable. Unlike with Waiting, the response does not show that revocations work, since a gateway may throttle in front of a
// target that is down: the circuit breaker stays as it is.
func Throttled(err error) error { return throttledError{err} }

// IsThrottled reports whether err is marked by Throttled.
func IsThrottled(err error) bool { return errors.As(err, new(throttledError)) }

type refusalError struct{ err error }

func (e refusalError) Error() string { return e.err.Error() }
func (e refusalError) Unwrap() error { return e.err }

// Refusal marks the error of a target that works, but rejects this call, for example because a role's statement is wrong. It
// does not count as a failed call in the CallLog. It has no effect on the circuit breaker, which such errors of Destroy can still open.
func Refusal(err error) error { return refusalError{err} }

// IsRefusal reports whether err is marked by Refusal.
func IsRefusal(err error) bool { return errors.As(err, new(refusalError)) }

type unusableError struct{ err error }

func (e unusableError) Error() string { return e.err.Error() }
func (e unusableError) Unwrap() error { return e.err }

// Unusable marks an error that every call would get, such as the refusal of the engine's own account. It is used together with Permanent.
// Unlike other permanent errors, it counts against the target in the mount's status.
func Unusable(err error) error { return unusableError{err} }

// IsUnusable reports whether err is marked by Unusable.
func IsUnusable(err error) bool { return errors.As(err, new(unusableError)) }

type nothingCreatedError struct{ err error }

func (e nothingCreatedError) Error() string { return e.err.Error() }
func (e nothingCreatedError) Unwrap() error { return e.err }

// NothingCreated marks an error of Create after which it is certain that this call has left nothing at the target, because no
// request for it was sent.
func NothingCreated(err error) error { return nothingCreatedError{err} }

// IsNothingCreated reports whether err is marked by NothingCreated.
func IsNothingCreated(err error) bool { return errors.As(err, new(nothingCreatedError)) }

type staleError struct{ err error }

func (e staleError) Error() string { return e.err.Error() }
func (e staleError) Unwrap() error { return e.err }

// Stale marks an error of Destroy: the target refused the fencing index because it has seen a higher one.
func Stale(err error) error { return staleError{err} }

// IsStale reports whether err is marked by Stale.
func IsStale(err error) bool {
	var s staleError
	return errors.As(err, &s)
}

type retryAfterError struct {
	err   error
	after time.Duration
}

func (e retryAfterError) Error() string { return e.err.Error() }
func (e retryAfterError) Unwrap() error { return e.err }

// RetryAfter marks an error of Destroy with the pause that the target requested.
func RetryAfter(err error, after time.Duration) error { return retryAfterError{err, after} }

// RequestedPause returns the pause that the target requested, 0 if none.
func RequestedPause(err error) time.Duration {
	var r retryAfterError
	if errors.As(err, &r) {
		return r.after
	}
	return 0
}

// ErrRefused is wrapped by errors of Renew after which the lease is not renewable; the lease itself lives until its end.
var ErrRefused = errors.New("the target refuses further renewals")
