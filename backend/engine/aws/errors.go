package aws

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/outgoing"
	"github.com/leasehold/leasehold/internal/lease"
)

// maxCode is how many bytes of AWS's error code are kept.
const maxCode = 64

// The error codes of IAM and STS that are handled specially.
const (
	codeAbsent   = "NoSuchEntity"
	codeExists   = "EntityAlreadyExists"
	codeConflict = "DeleteConflict"
	codeLimit    = "LimitExceeded"
	// codeSignature is also the response to a signature for another region, or with a time that is off by more than some minutes.
	codeSignature = "SignatureDoesNotMatch"
)

// keyCodes mean that AWS does not accept the access key of a call. Shortly after a key was created or deleted, some of AWS's
// servers accept it and others do not.
var keyCodes = []string{"InvalidClientTokenId", "UnrecognizedClientException", "InvalidAccessKeyId", codeSignature, "AuthFailure"}

// signatureCodes are the codes whose messages quote the signed request. These messages are dropped.
var signatureCodes = []string{codeSignature, "IncompleteSignature"}

// requestCodes mean that AWS cannot fulfil the request, usually because of the role's settings.
var requestCodes = []string{codeAbsent, codeLimit, "MalformedPolicyDocument", "PackedPolicyTooLarge", "PolicyNotAttachable",
	"InvalidInput", "InvalidParameterValue", "ValidationError", "InvalidUserType", "RegionDisabledException"}

// failure is a failed call to AWS. Its text contains no secret, has one line and a limited length.
type failure struct {
	action string        // the call, such as "iam:CreateUser"
	code   string        // AWS's error code, or the SDK's UnknownError in its place; empty without a readable error response
	denied bool          // there is a code and the status is 4xx, so the call was not carried out
	text   string        // the text of the error: reason and detail together
	reason string        // the explanation for the caller of the API
	detail string        // the message of AWS or of the connection, for the log and a failed revocation (T24, malicious targets)
	pause  time.Duration // the pause that AWS has requested; 0 for none
	cause  error         // the error of the SDK

	status    int  // the HTTP status of the response; 0 if there was none
	throttled bool // the response asks the caller to slow down
}

func (f *failure) Error() string { return f.text }
func (f *failure) Unwrap() error { return f.cause }

// rejectsOnlyThisCall reports whether AWS works and accepts the mount's credentials, as when it denies one role or throttles.
func (f *failure) rejectsOnlyThisCall() bool {
	return f.denied && !slices.Contains(keyCodes, f.code) && !slices.Contains(signatureCodes, f.code) &&
		!strings.HasPrefix(f.code, "Expired")
}

// newFailure converts an error of the SDK, whose own texts are long and may quote secrets. The given secrets are removed from what it keeps
// of them.
func newFailure(action string, err error, secrets []string) *failure {
	f := &failure{action: action, cause: err, throttled: isThrottling(err)}
	if response := responseOf(err); response != nil {
		f.status, f.pause = response.StatusCode, askedPause(response)
	}

	var api smithy.APIError
	var send *smithyhttp.RequestSendError
	var profile config.SharedConfigProfileNotExistError
	var garbled *smithy.DeserializationError
	message := ""
	switch {
	case errors.As(err, &api):
		f.code = strings.ToValidUTF8(cut(backend.Scrub(api.ErrorCode(), secrets), maxCode), "")
		f.reason = fmt.Sprintf("AWS responded with %s to %s", f.code, action)
		f.denied = f.status >= 400 && f.status < 500
		message = api.ErrorMessage()
		if slices.Contains(signatureCodes, f.code) {
			message = ""
		}
	case f.throttled:
		f.reason = fmt.Sprintf("AWS, or a proxy in front of it, responded with status %d to %s", f.status, action)
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		f.reason = "AWS did not respond to " + action + " in time"
	// The text of this error has the address from the nodes' variables, and a tenant can look up a lease's error.
	case isProxyFailure(err):
		f.reason = "no connection to the nodes' proxy for " + action
	case errors.As(err, &profile):
		f.reason = "the AWS profile that the nodes' settings name does not exist"
	case errors.As(err, &send):
		f.reason, message = "no connection to AWS for "+action, withoutURL(send.Err).Error()
	case errors.As(err, &garbled):
		f.reason = "AWS's response to " + action + " is not understood"
	default:
		f.reason, message = action+" was not sent to AWS", err.Error()
	}

	f.detail = backend.Scrub(message, secrets)
	f.text = f.reason
	if f.detail != "" {
		f.text += ": " + f.detail
	}
	f.text = strings.ToValidUTF8(cut(f.text, backend.MaxErrorText), "")
	return f
}

// isProxyFailure reports whether the connection to the HTTP proxy has failed.
func isProxyFailure(err error) bool {
	failed, ok := errors.AsType[*net.OpError](err)
	return ok && failed.Op == "proxyconnect"
}

// explanation is a failure whose text is only its detail. It is the cause of a lease.Error that has the reason as its message, so that logs
// do not show the reason twice.
type explanation struct{ *failure }

func (e explanation) Error() string {
	if e.detail == "" {
		return "without an explanation"
	}
	return e.detail
}

func (e explanation) Unwrap() error { return e.failure }

// withoutURL returns the cause of an HTTP client's error, whose own text quotes the URL. Other errors are returned as they are.
func withoutURL(err error) error {
	var e *url.Error
	if errors.As(err, &e) {
		return e.Err
	}
	return err
}

// codeOf returns AWS's error code of a call, "" if there is none.
func codeOf(err error) string {
	var f *failure
	if errors.As(err, &f) {
		return f.code
	}
	return ""
}

// detailOf returns the message of AWS or of the connection about a call, "" if there is none.
func detailOf(err error) string {
	if f, ok := errors.AsType[*failure](err); ok {
		return f.detail
	}
	return ""
}

// denied reports whether AWS said that the call was not carried out.
func denied(err error) bool {
	var f *failure
	return errors.As(err, &f) && f.denied
}

// accessDenied reports whether AWS has refused a call for lack of permission.
func accessDenied(err error) bool { return strings.HasPrefix(codeOf(err), "AccessDenied") }

// absent reports whether AWS has responded that an object does not exist.
func absent(err error) bool { return codeOf(err) == codeAbsent }

// ignoreAbsent returns err, or nil if it says that the object does not exist.
func ignoreAbsent(err error) error {
	if absent(err) {
		return nil
	}
	return err
}

// ignoreRefusal returns err, or nil if AWS has rejected only this call, as for an object that is absent, invalid or forbidden. Throttling
// is returned, because the call would succeed later.
func ignoreRefusal(err error) error {
	if f, ok := errors.AsType[*failure](err); ok && f.rejectsOnlyThisCall() && !f.throttled {
		return nil
	}
	return err
}

// callerError converts a failure to the error for a caller of the API. Its message has a hint for the common causes, but not AWS's own
// message. Other errors are returned as they are.
func callerError(err error) error {
	var own *lease.Error
	var f *failure
	if errors.As(err, &own) || !errors.As(err, &f) {
		return err
	}

	// Neither a role that AWS cannot fulfil nor a single refused call means that AWS is down.
	e := &lease.Error{Code: lease.Upstream, Message: f.reason, Err: explanation{f}}
	if slices.Contains(requestCodes, f.code) {
		e.Code = lease.Invalid
	} else if f.rejectsOnlyThisCall() {
		e.Err = backend.Refusal(e.Err)
	}

	switch {
	case f.action == "sts:AssumeRole" && strings.Contains(f.detail, "role chaining"):
		e.Message += ": the request was signed with a role's own credentials, and AWS limits role chaining to " +
			"one hour: ask for a ttl of 1h, or give config/root the access key of a user"
	case f.action == "sts:AssumeRole" && strings.Contains(f.detail, "MaxSessionDuration"):
		e.Message += ": the ttl is longer than the role's maximum session duration at AWS: ask for less, or raise that"
	case f.code == codeLimit && f.action == "iam:CreateAccessKey":
		e.Message += ": the user has two access keys already: delete the one that is not in use"
	case f.code == codeSignature:
		e.Message += ": check the secret key and the region of config/root, and this node's clock"
	case slices.Contains(keyCodes, f.code):
		e.Message += ": it does not know the access key of config/root, at least in that region"
	case accessDenied(f):
		e.Message += ": the credentials of config/root are not allowed to do this"
	}
	return e
}

// destroyError marks the error of a destruction with what it says about the next attempt. It marks none as permanent, because permissions
// can be restored, limits raised and keys replaced.
func destroyError(err error) error {
	f, ok := errors.AsType[*failure](err)
	if !ok {
		return err
	}

	err = outgoing.MarkDestroyError(err, f.status, f.pause)
	if f.throttled {
		err = backend.Throttled(err)
	}
	if f.rejectsOnlyThisCall() {
		err = backend.Refusal(err)
	}
	return err
}
