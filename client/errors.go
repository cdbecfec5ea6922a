package client

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
)

// Code classifies an Error by what the caller can do about it.
type Code uint8

// The codes, in the order of the server's own table.
const (
	Invalid     Code = iota + 1 // the request is wrong: correct it
	Denied                      // no valid token, or not allowed
	NotFound                    // no such path, mount, policy, job
	Unsupported                 // the path exists, but does not support the method
	Conflict                    // the resource is in use, or has changed in the meantime
	TooLarge                    // over a size limit
	Limited                     // over a rate limit or quota: wait
	Internal                    // a bug, or a failure inside an engine
	Upstream                    // the system behind the engine, such as a database, has failed
	Unavailable                 // nothing was changed: retry
	Uncertain                   // it may have been carried out: check first
)

// String returns the name of the code in lower case, such as "not found".
func (c Code) String() string {
	names := [...]string{
		"unknown", "invalid", "denied", "not found", "unsupported", "conflict", "too large",
		"limited", "internal", "upstream", "unavailable", "uncertain",
	}
	if int(c) < len(names) {
		return names[c]
	}
	return names[0]
}

// Error is a response that refuses a request or reports its failure.
type Error struct {
	StatusCode int           // the HTTP status of the response
	Code       Code          // the class of the error
	Method     string        // the HTTP method of the request
	URL        string        // the URL of the request; of its query, which may hold a secret, only list and version
	Errors     []string      // the server's messages; empty if it sent none
	RetryAfter time.Duration // how long the server asks the client to wait; 0 if it does not say
	Body       string        // the start of the body, if that is not in the server's usual form
	Left       *Secret       // what a 404 still says about something deleted, or nil; a read returns that as its result instead
	RequestID  string        // identifies the request in the nodes' logs and audit devices; "" if the server sent none
	ErrorCode  ErrorCode     // identifies the specific error; "" if the server sent none
	Subcode    Subcode       // identifies a special case of ErrorCode; "" if the server sent none
	Hint       string        // the server's advice on what to do, for people; "" if it sent none

	partial []byte // the whole body, if it has data beside the errors
}

// Error returns the reason, followed by the request and its status. The server's own messages come first, because readers look for them.
func (e *Error) Error() string {
	request := ""
	if e.RequestID != "" {
		request = ", request " + e.RequestID
	}
	return fmt.Sprintf("%s (%s %s: status %d%s)", e.Reason(), e.Method, e.URL, e.StatusCode, request)
}

// Errors that programs can handle. errors.Is finds them in the error of a call; Vault and OpenBao send the same
// messages.
var (
	ErrLeaseNotFound = errors.New("lease not found")                               // it is gone, or belongs to another token
	ErrLeaseExpired  = errors.New("lease expired")                                 // its secret is being revoked
	ErrNotRenewable  = errors.New("lease is not renewable")                        // it cannot be extended
	ErrPastMaxTTL    = errors.New("past the max TTL, cannot renew")                // it has reached its max TTL
	ErrDenied        = errors.New("permission denied")                             // any error of code Denied
	ErrTokenNotFound = errors.New("token not found")                               // the token that the call refers to
	ErrPathInUse     = errors.New("path is already in use")                        // by an engine or an auth method
	ErrUnwrapped     = errors.New("wrapping token is not valid or does not exist") // used before, expired, or never created
)

// errorTexts has the texts in the server's messages by which Is recognizes an error. ErrDenied is recognized by its code instead.
var errorTexts = []struct {
	err  error
	text string
}{
	{ErrLeaseNotFound, ErrLeaseNotFound.Error()}, {ErrLeaseNotFound, "invalid lease"}, {ErrLeaseExpired, ErrLeaseExpired.Error()},
	{ErrNotRenewable, ErrNotRenewable.Error()}, {ErrPastMaxTTL, ErrPastMaxTTL.Error()}, {ErrTokenNotFound, ErrTokenNotFound.Error()},
	{ErrTokenNotFound, "bad token"}, {ErrPathInUse, ErrPathInUse.Error()}, {ErrUnwrapped, ErrUnwrapped.Error()},
	{ErrLockHeld, ErrLockHeld.Error()},
}

// Is reports whether the server's message means target, or whether target is ErrDenied and the code is Denied.
func (e *Error) Is(target error) bool {
	for _, s := range errorTexts {
		if target == s.err && strings.Contains(e.Reason(), s.text) {
			return true
		}
	}
	return target == ErrDenied && e.Code == Denied
}

// Reason returns the server's message, or the meaning of the status if there is none.
func (e *Error) Reason() string {
	switch {
	case len(e.Errors) > 0:
		return strings.Join(e.Errors, "; ")
	case e.Body != "":
		return e.Body
	}
	if text := http.StatusText(e.StatusCode); text != "" {
		return strings.ToLower(text)
	}
	return "unknown error"
}

// fromProxy reports whether a proxy says that it got no response from a node. That is a 502, 503 or 504 with neither the messages nor the
// request ID that a node would have sent.
func (e *Error) fromProxy() bool {
	return e.Errors == nil && e.RequestID == "" && e.StatusCode >= http.StatusBadGateway && e.StatusCode <= http.StatusGatewayTimeout
}

// aboutNode reports whether a node says that it cannot serve at all, as opposed to failing at one request or one target. The Client then
// changes its connections itself, since not every version of the server closes them.
func (e *Error) aboutNode() bool {
	texts := []string{"no leader", "behind the leader", "still starting", "shutting down"}
	return e.StatusCode == http.StatusServiceUnavailable &&
		slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(e.Reason(), text) })
}

// CodeOf returns the code of a call's error, or 0 for other errors. A call without a response has a code too:
// Unavailable if it was not sent, and Uncertain if it may have arrived.
func CodeOf(err error) Code {
	if e, ok := errors.AsType[coded](err); ok {
		return e.code()
	}
	return 0
}

// coded is an error that has a Code: an *Error or a *noResponse.
type coded interface {
	error
	code() Code
}

func (e *Error) code() Code { return e.Code }

// noResponse is the error of a call that got no response, or none that can be relied on.
type noResponse struct {
	is  Code // Unavailable if the request was not carried out, Uncertain if it may have been
	err error
}

func (u *noResponse) Error() string { return u.err.Error() }
func (u *noResponse) Unwrap() error { return u.err }
func (u *noResponse) code() Code    { return u.is }

// markUncertain is for the error of an attempt that follows one which may have been carried out. Unavailable and Limited would promise that
// the call had no effect, so it wraps such an error to give it the code Uncertain. Others are returned unchanged.
func markUncertain(err error) error {
	if code := CodeOf(err); code != Unavailable && code != Limited {
		return err
	}
	return &noResponse{is: Uncertain, err: err}
}

// ErrPath means that nothing was sent, because the request could have applied to another path than the caller meant. Either the path has a
// segment "." or "..", which a proxy could resolve, or a name that the call needs is empty.
var ErrPath = errors.New("path not allowed")

// maxShownBody limits, in bytes, how much of an unexpected body an Error keeps.
const maxShownBody = 512

// maxErrorBody limits, in bytes, how much is read of an error that comes in place of a stream.
const maxErrorBody = 64 << 10

// errorOf turns a response that is no success into an Error. query is that of the request.
func errorOf(method, address string, query url.Values, status int, header http.Header, body []byte) *Error {
	e := &Error{
		StatusCode: status,
		Code:       codeOfStatus(status),
		Method:     method,
		URL:        address,
		RetryAfter: retryAfter(header),
		RequestID:  header.Get(RequestIDHeader),
		ErrorCode:  ErrorCode(header.Get(ErrorCodeHeader)),
		Subcode:    Subcode(header.Get(SubcodeHeader)),
		Hint:       header.Get(HintHeader),
	}

	// The body is the server's list of errors, the envelope of something deleted, or somebody else's text, such as a proxy's error page.
	// If an error or such a text quotes the request's query, that is removed, since it may hold a secret.
	var decoded ErrorBody
	if err := json.Unmarshal(body, &decoded); err == nil && decoded.Errors != nil {
		e.Errors = withoutAgentHint(decoded.Errors)
		for i, text := range e.Errors {
			e.Errors[i] = withoutOwnQuery(text, query)
		}
		if decoded.Data != nil {
			e.partial = body
		}
	} else if left := deletedSecret(status, body); left != nil {
		e.Left = left
		e.Errors = left.Warnings
	} else {
		e.Body = withoutQueries(strings.TrimSpace(string(body[:min(len(body), maxShownBody)])))
	}

	// A proxy's 502 does not say that the target has failed: the node may have died after it did the work.
	if e.fromProxy() && status == http.StatusBadGateway {
		e.Code = Uncertain
	}
	return e
}

// partialResult returns the result that the server has sent beside an error, nil if there is none.
func partialResult[T any](err error) *Envelope[T] {
	e, ok := errors.AsType[*Error](err)
	if !ok || e.partial == nil {
		return nil
	}

	envelope := &Envelope[T]{RequestID: e.RequestID, raw: e.partial}
	if (&response{body: e.partial}).decode(envelope) != nil {
		return nil
	}
	return envelope
}

// withoutAgentHint drops the second message about a bad token, which is meant for Vault's agent. Programs then see the same error from
// every version of the server.
func withoutAgentHint(texts []string) []string {
	if slices.Equal(texts, []string{ErrDenied.Error(), "invalid token"}) {
		return texts[:1]
	}
	return texts
}

// deletedSecret reads the envelope that comes with a 404 for something deleted; nil for any other body.
func deletedSecret(status int, body []byte) *Secret {
	left := new(Secret)
	if status != http.StatusNotFound || (&response{body: body}).decode(left) != nil || (left.Data == nil && left.Warnings == nil) {
		return nil
	}
	left.raw = body
	return left
}

// codeOfStatus returns the Code for the status of an error. It is the inverse of the server's table from codes to statuses, extended to the
// statuses that Vault or a proxy may send.
func codeOfStatus(status int) Code {
	switch status {
	case http.StatusUnauthorized, http.StatusForbidden:
		return Denied
	case http.StatusNotFound:
		return NotFound
	case http.StatusMethodNotAllowed, http.StatusNotImplemented:
		return Unsupported
	case http.StatusConflict:
		return Conflict
	case http.StatusRequestEntityTooLarge:
		return TooLarge
	case http.StatusTooManyRequests:
		return Limited
	case http.StatusBadGateway:
		return Upstream
	case http.StatusPreconditionFailed, http.StatusServiceUnavailable:
		return Unavailable
	case http.StatusGatewayTimeout:
		return Uncertain
	}
	if status >= http.StatusInternalServerError {
		return Internal
	}
	return Invalid
}
