package lease

import (
	"errors"
	"fmt"
)

// Code classifies an Error by what the caller can do about it. httpapi has the one table that maps codes to HTTP statuses.
type Code uint8

// The codes. Zero is not one of them: CodeOf returns it for an error of another type.
const (
	Invalid     Code = iota + 1 // the request is wrong: correct it
	Denied                      // no valid token, or not allowed
	NotFound                    // no such path, mount, policy or job
	Unsupported                 // the path exists, but does not support the operation
	Conflict                    // in use, or changed in the meantime
	TooLarge                    // over a size limit
	Limited                     // over a rate limit or quota: wait
	Internal                    // a bug, or a failure inside an engine
	Upstream                    // the backend's target failed
	Unavailable                 // nothing was changed: retry
	Uncertain                   // the change may have been made: check before retrying
)

func (c Code) String() string {
	names := [...]string{"", "invalid", "denied", "not found", "unsupported", "conflict", "too large",
		"limited", "internal", "upstream", "unavailable", "uncertain"}

	if int(c) < len(names) && c > 0 {
		return names[c]
	}
	return "unknown"
}

// Error is the error type that the packages share, and that the API turns into a response.
type Error struct {
	Code    Code
	Message string   // for the caller: the field, the reason and the remedy
	Details []string // further entries of the response's "errors", may be nil
	Err     error    // the cause, for logs and operators; not part of the error response

	ErrorCode ErrorCode // for programs, may be empty
	Subcode   Subcode   // tells cases of the ErrorCode apart, may be empty
	Hint      string    // what to do, if Message cannot say it because clients match its text; may be empty

	// Unsafe marks the refusal of an object that Vault would store, but that admits more than its author is likely to mean. It depends
	// only on the object, so "leasehold import" can find it in a dry run.
	Unsafe bool
}

// ErrEntrySize is the cause of the refusal of a command that does not fit into a log entry.
var ErrEntrySize = errors.New("the command is too large for the log")

// WithHint returns a copy of e with a hint.
func (e *Error) WithHint(format string, args ...any) *Error {
	hinted := *e
	hinted.Hint = fmt.Sprintf(format, args...)
	return &hinted
}

func (e *Error) Error() string {
	if e.Err != nil {
		return e.Message + ": " + e.Err.Error()
	}
	return e.Message
}

func (e *Error) Unwrap() error { return e.Err }

// Is matches by code and message, so that the sentinels below work with errors.Is.
func (e *Error) Is(target error) bool {
	t, ok := target.(*Error)
	return ok && t.Code == e.Code && t.Message == e.Message
}

// Errorf returns an Error with a code and a formatted message. It has no cause: the format must not use %w.
func Errorf(code Code, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

// Invalidf returns an Error with the code Invalid.
func Invalidf(format string, args ...any) *Error { return Errorf(Invalid, format, args...) }

// Unsafef returns an Error with the code Invalid that is marked Unsafe.
func Unsafef(format string, args ...any) *Error {
	refusal := Invalidf(format, args...)
	refusal.Unsafe = true
	return refusal
}

// CodeOf returns the code of the Error in err's chain, 0 if there is none.
func CodeOf(err error) Code {
	if own, ok := errors.AsType[*Error](err); ok {
		return own.Code
	}
	return 0
}

// AsError returns the Error in err's chain. Any other error is taken for a bug in Leasehold, and becomes Internal. err must not be nil.
func AsError(err error) error {
	return asError(err, &Error{Code: Internal, Message: "internal error", Err: err})
}

// InvalidError returns the Error in err's chain. Any other error is taken for a fault in the caller's input: it becomes Invalid, with its
// text as the message.
func InvalidError(err error) error {
	return asError(err, &Error{Code: Invalid, Message: ErrorText(err)})
}

// UpstreamError returns the Error in err's chain. Any other error is taken for a failure of a backend or its target: it becomes Upstream,
// with its text as the message.
func UpstreamError(err error) error {
	return asError(err, &Error{Code: Upstream, Message: ErrorText(err), Err: err})
}

// asError returns the Error in err's chain, or other if there is none.
func asError(err error, other *Error) error {
	if own, ok := errors.AsType[*Error](err); ok {
		return own
	}
	return other
}

// Clients match many of these texts, so they must not be reworded.
var (
	ErrLeaseNotFound = &Error{Code: Invalid, ErrorCode: CodeLeaseNotFound, Message: "lease not found"}
	ErrInvalidLease  = &Error{Code: Invalid, ErrorCode: CodeLeaseNotFound, Message: "invalid lease"}
	ErrNotRenewable  = &Error{Code: Invalid, ErrorCode: CodeLeaseNotRenewable, Message: "lease is not renewable"}
	ErrLeaseExpired  = &Error{Code: Invalid, ErrorCode: CodeLeaseExpired, Message: "lease expired"}
	ErrPastMaxTTL    = &Error{Code: Invalid, ErrorCode: CodeMaxTTLReached, Message: "past the max TTL, cannot renew"}
	ErrIrrevocable   = &Error{Code: Invalid, ErrorCode: CodeLeaseIrrevocable,
		Message: "lease is expired and has failed previous revocation attempts"}
	ErrRenewToken    = &Error{Code: Invalid, Message: "tokens cannot be renewed through this endpoint"}
	ErrDenied        = &Error{Code: Denied, Message: "permission denied"}
	ErrTokenNotFound = &Error{Code: Invalid, ErrorCode: CodeTokenNotFound, Message: "token not found"}
	ErrBadToken      = &Error{Code: Denied, ErrorCode: CodeTokenNotFound, Message: "bad token"}
	ErrNoTTL         = &Error{Code: Invalid, Message: "refusing to register a lease for a non-root token with no TTL"}
	ErrStaleEpoch    = &Error{Code: Conflict, Message: "a newer leader has taken over"}
	ErrChanged       = &Error{Code: Conflict, Message: "the lease changed meanwhile"}
	ErrKeyReused     = &Error{Code: Conflict, ErrorCode: CodeKeyReused, Message: "this Idempotency-Key was used for another request"}
	ErrRollingBack   = &Error{Code: Unavailable, Message: "an earlier call with this Idempotency-Key is being rolled back: try again"}
	ErrSuperseded    = &Error{Code: Unavailable, Message: "a later call with this Idempotency-Key has taken over: try again"}
	ErrDrill         = &Error{
		Code: Conflict, Message: "this cluster is a drill and never calls a target: use the cluster that its snapshot came from",
	}
	ErrRestoreHold = &Error{Code: Conflict,
		Message: "a snapshot was restored and nothing is destroyed until an operator releases the hold " +
			"(leasehold operator raft snapshot release): until then, ended leases are invalid, but their credentials remain"}
	ErrInitialized    = &Error{Code: Invalid, ErrorCode: CodeAlreadyInitialized, Message: "Vault is already initialized"}
	ErrNotLeader      = &Error{Code: Unavailable, Message: "this node is not the leader"}
	ErrUnreachable    = &Error{Code: Unavailable, Message: "cannot reach node"}
	ErrNotInitialized = &Error{Code: Unavailable, ErrorCode: CodeNotInitialized,
		Message: "the cluster is not initialized: run 'leasehold operator init'"}
)
