package route

import (
	"errors"
	"net/http"

	"github.com/leasehold/leasehold/internal/lease"
)

// PartialError is the error of a call that spans connections or mounts, and has results for some of them. The call fails with err, and
// the data and warnings of found are sent beside its messages.
type PartialError struct {
	err   error
	Found Response
}

func (e *PartialError) Error() string { return e.err.Error() }

func (e *PartialError) Unwrap() error { return e.err }

// OrPartial returns r if err is nil, and otherwise an error that carries r as a partial result.
func (r Response) OrPartial(err error) (Response, error) {
	if err != nil {
		return Response{}, &PartialError{err: err, Found: r}
	}
	return r, nil
}

// These errors come from both handlers and the pipeline.
var (
	ErrUnsupportedPath = &lease.Error{Code: lease.NotFound, Message: "unsupported path"}
	ErrNoData          = &lease.Error{Code: lease.NotFound} // a list without keys, or a read of something that does not exist
	ErrNoNamespace     = lease.Errorf(lease.NotFound, "namespace not found").WithCode(lease.CodeNamespaceNotFound)
	ErrNoLeader        = &lease.Error{Code: lease.Unavailable, Message: "the cluster has no leader: nothing was done, try again"}
	ErrInvalidToken    = lease.Errorf(lease.Invalid, "invalid token")
	ErrBadQuery        = &StatusError{Status: http.StatusBadRequest}
)

// ErrJoined is a handler's result for an item that it has added to the commands of its batch. See Call.Joined.
var ErrJoined = errors.New("joined")

// Denied returns a permission error with its reason. It is for callers with a valid token, who may know what they lack.
func Denied(detail string) error {
	return &lease.Error{Code: lease.Denied, Message: lease.ErrDenied.Message, Details: []string{detail}}
}

// StatusError is an error that is given by its HTTP status instead of a lease.Code, for responses that Vault's clients expect in exactly
// that form.
type StatusError struct {
	Status int
	Text   string // the only entry of the response's list of errors; "" for an empty list
}

func (e *StatusError) Error() string {
	if e.Text == "" {
		return http.StatusText(e.Status)
	}
	return e.Text
}
