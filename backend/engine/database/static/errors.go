package static

import (
	"errors"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/lease"
)

// These are the remedies that the error of a refused login can name.
const (
	// allowLoginRemedy is for a password that is expected to work, so that the refusal is probably about the host.
	allowLoginRemedy = "the account must be allowed to log in from Leasehold"
	// noRemedy adds nothing to the usual description of a refused login.
	noRemedy = ""
)

// failure turns an error of the work on a static role into one for the caller of the API.
func (s *staticRun) failure(doing string, err error) *lease.Error {
	return s.failureWithRemedy(doing, err, noRemedy)
}

// failureWithRemedy returns the error for the caller of the API. If the server has refused a login for no known reason, the error's message
// ends with refusalRemedy.
func (s *staticRun) failureWithRemedy(doing string, err error, refusalRemedy string) *lease.Error {
	// If Leasehold itself has stopped the change, the server is not blamed. The error is copied, since it may be a shared value.
	if own, ok := errors.AsType[*uncommitted](err); ok {
		if e, ok := errors.AsType[*lease.Error](own.error); ok {
			copied := *e
			return &copied
		}
		return &lease.Error{Code: lease.Unavailable, Message: doing + ": the rotation was interrupted", Err: own.error}
	}

	// Callers see the text of an OperatorError, so these errors are turned into one.
	class := s.pool.Dialect.Classify(err)
	switch {
	case errors.Is(err, dialect.ErrAbsent) && class.Reason == "":
		err = &dialect.OperatorError{Err: errors.New("the account does not exist: create it")}
	case errors.As(err, new(*dialect.WaitError)):
		err = &dialect.OperatorError{Err: err}
	case class.Login && class.Reason == "" && refusalRemedy != noRemedy:
		err = &dialect.OperatorError{Err: errors.New("the server refuses it (" + class.Code + "): " + refusalRemedy)}
	}

	return s.pool.Conn.Failure(doing, err, append(s.role.secrets(), s.sentSecrets...)...)
}

// loginFailure returns the error of a login with the role's own account, for the caller of the API. A response about that account, such as
// its limit of connections, does not count against the server in the mount's status.
func (s *staticRun) loginFailure(doing string, err error, refusalRemedy string) *lease.Error {
	failure := s.failureWithRemedy(doing, err, refusalRemedy)
	if class := s.pool.Dialect.Classify(err); failure.Err != nil && (class.AtLimit || (class.Code != "" && !class.Temporary)) {
		failure.Err = backend.Refusal(failure.Err)
	}
	return failure
}
