package httpapi

import (
	"context"
	"errors"
	"net/http"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/httpapi/hints"
	"github.com/leasehold/leasehold/httpapi/route"
	"github.com/leasehold/leasehold/internal/lease"
)

// statusOf maps error codes to HTTP statuses.
var statusOf = [...]int{
	lease.Invalid:     http.StatusBadRequest,
	lease.Denied:      http.StatusForbidden,
	lease.NotFound:    http.StatusNotFound,
	lease.Unsupported: http.StatusMethodNotAllowed,
	lease.Conflict:    http.StatusConflict,
	lease.TooLarge:    http.StatusRequestEntityTooLarge,
	lease.Limited:     http.StatusTooManyRequests,
	lease.Internal:    http.StatusInternalServerError,
	lease.Upstream:    http.StatusBadGateway,
	lease.Unavailable: http.StatusServiceUnavailable,
	lease.Uncertain:   http.StatusGatewayTimeout,
}

// These errors come from the HTTP layer itself.
var (
	errUnsupportedVerb = &lease.Error{Code: lease.Unsupported, Message: "unsupported operation"}
	errStarting        = &lease.Error{Code: lease.Unavailable,
		Message: "this node is still starting and does not have the cluster's state yet: try again in a few seconds"}
	errTooStale = &lease.Error{Code: lease.Unavailable,
		Message: "this node has not been up to date with a leader in the last 10s: its state is too old even for consistency=stale"}
	errLostLeadership = &lease.Error{Code: lease.Unavailable,
		Message: "this node stopped leading while it served the request: nothing was done, try again"}
	errOutcomeUnknown = &lease.Error{Code: lease.Uncertain,
		Message: "the leader was lost while it served the request: it may have happened, check before you retry"}
	errInternal = &lease.Error{Code: lease.Internal, Message: "internal error"}
)

var (
	errNotFound  = &route.StatusError{Status: http.StatusNotFound}
	errNoVerb    = &route.StatusError{Status: http.StatusMethodNotAllowed}
	errPatchType = &route.StatusError{Status: http.StatusUnsupportedMediaType}
	errTooNew    = &route.StatusError{Status: http.StatusPreconditionFailed,
		Text: "this node has not reached the index in X-Vault-Index yet: try again"}
)

// failure is an error in the form in which it is sent.
type failure struct {
	status  int
	texts   []string        // the response's list of errors
	code    lease.ErrorCode // for the header with the error code; "" if there is none
	subcode lease.Subcode   // for the header with the subcode; "" if there is none
	retry   bool            // nothing happened, or there were too many requests: retrying after a pause may help
}

// describeError converts any error to its response.
func describeError(err error) failure {
	var status *route.StatusError
	if errors.As(err, &status) {
		f := failure{status: status.Status}
		if status.Text != "" {
			f.texts = []string{status.Text}
		}
		return f
	}

	// Of the other errors, only a lease.Error has a message that is meant for the client.
	var e *lease.Error
	switch {
	case errors.As(err, &e):
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		e = &lease.Error{Code: lease.Uncertain, Message: "the request took too long: it may have happened, check before you retry"}
	default:
		e = errInternal
	}

	// An error with an unknown code gets the status 500.
	f := failure{status: http.StatusInternalServerError, code: e.ErrorCode, subcode: e.Subcode}
	if int(e.Code) < len(statusOf) && e.Code > 0 {
		f.status = statusOf[e.Code]
	}
	f.retry = e.Code == lease.Unavailable || e.Code == lease.Limited

	if text := e.Message; text != "" {
		if isMultiError(e) {
			text = "1 error occurred:\n\t* " + text + "\n\n"
		}
		f.texts = append(f.texts, text)
	}
	f.texts = append(f.texts, e.Details...)
	return f
}

// isMultiError reports whether Vault formats this error as a list with one entry: "1 error occurred: ...".
func isMultiError(e *lease.Error) bool {
	switch e.Code {
	case lease.Unsupported, lease.Internal:
		return true
	case lease.NotFound:
		return e.Message == route.ErrUnsupportedPath.Message
	case lease.Limited:
		return e.ErrorCode == lease.CodeLeaseQuotaExceeded
	case lease.Denied:
		// A refusal with details, such as what a valid token's policies lack, has that form. A bare one does not.
		return len(e.Details) > 0
	}
	return false
}

// isFault reports whether an error is a fault of the server and must be logged with its cause.
func isFault(err error) bool {
	var e *lease.Error
	if errors.As(err, &e) {
		return e.Code == lease.Internal
	}

	// An error of another type is unexpected, unless it is a route.StatusError or the end of the request's context.
	var status *route.StatusError
	return !errors.As(err, &status) && !errors.Is(err, context.Canceled) && !errors.Is(err, context.DeadlineExceeded)
}

// maxTargetMessage limits the logged text of a target's error, in bytes (T12).
const maxTargetMessage = 256

// targetMessage returns the log text for an error at a target, "" if err is not one. It includes the target's own text, which the response
// usually lacks (T24), truncated and on one line. The engines have already removed secrets.
func targetMessage(err error) string {
	var e *lease.Error
	if !errors.As(err, &e) {
		return ""
	}

	// An Invalid error with a cause is usually a refusal by a target. The few others are logged in the same way.
	fromTarget := e.Code == lease.Upstream || (e.Code == lease.Invalid && e.Err != nil)
	if !fromTarget {
		return ""
	}
	return hints.OneLine(e.Error(), maxTargetMessage)
}

// loginRefusal returns why a login failed, for the log, since a caller without a token must not learn it. It returns "" if the call is not
// part of a login, or if the error has no cause besides its message.
func (s *resource) loginRefusal(err error) string {
	partOfLogin := s.route != nil && (s.route.Class == backend.Login || s.route.Class == backend.Open)
	if !partOfLogin {
		return ""
	}

	var e *lease.Error
	if !errors.As(err, &e) || e.Err == nil {
		return ""
	}
	return hints.OneLine(e.Err.Error(), hints.MaxReason)
}
