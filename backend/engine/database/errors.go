package database

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/internal/lease"
)

// fromTokens puts the placeholders of a URL back into the error of a driver, which has seen tokens in their place.
var fromTokens = strings.NewReplacer(dialect.UserToken, "{{username}}", dialect.PasswordToken, "{{password}}")

// cleaned is an error with a text without secrets. It keeps the cause for errors.Is and errors.As.
type cleaned struct {
	text  string
	cause error
}

func (e cleaned) Error() string { return e.text }
func (e cleaned) Unwrap() error { return e.cause }

// scrub returns err with a text without secrets, preceded by the action that failed. made has the secrets that were put into statements.
func (c *connection) scrub(doing string, err error, made ...string) error {
	const part = 8 // characters; a shorter part does not help to guess the secret

	// Servers quote statements incompletely, so the beginnings and the ends of the secrets in made are removed as well.
	secrets := c.secrets()
	for _, secret := range spellings(made) {
		for n := len(secret); n >= min(part, len(secret)) && n > 0; n-- {
			secrets = append(secrets, secret[:n], secret[len(secret)-n:])
		}
	}
	return cleaned{backend.Scrub(fromTokens.Replace(fmt.Sprintf("%s: %s", doing, err)), secrets), err}
}

// spellings returns secrets in each form in which a statement may have them: as they are, and with quotes or backslashes escaped.
func spellings(secrets []string) (all []string) {
	for _, secret := range secrets {
		for _, text := range []string{strings.ReplaceAll(secret, `\`, `\\`), secret} {
			all = append(all, strings.ReplaceAll(text, `'`, `''`), strings.ReplaceAll(text, `"`, `""`), text)
		}
	}
	return slices.Compact(all)
}

// failure turns an error of the dialect into one for a caller of the API. Its message may have the server's error code, but the server's
// own message is only for the log (T24, malicious targets), unless a dialect.OperatorError quotes it. doing and made are as for scrub.
func (c *connection) failure(doing string, err error, made ...string) *lease.Error {
	e := &lease.Error{Code: lease.Upstream, Err: c.scrub(doing, err, made...)}

	// If the server works and has only rejected this call, the error does not count against it in the mount's status.
	v := c.dialect().Classify(err)
	var unfit *dialect.OperatorError
	if errors.As(err, &unfit) || (!refusesConnection(v, err) && (v.Permanent || v.Locked || v.Busy || (v.Code != "" && !v.Temporary))) {
		e.Err = backend.Refusal(e.Err)
	}

	switch {
	case errors.As(err, &unfit):
		e.Message = fmt.Sprintf("%s: %s", doing, backend.Scrub(unfit.Error(), c.secrets()))
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		e.Message = fmt.Sprintf("%s: the database did not respond in time", doing)
	default:
		e.Message = fmt.Sprintf("%s: %s", doing, dialect.Cause(c.dialect(), err))
	}

	e.Message += c.tlsRemedy(err)

	// If the server could not be found or reached, a hint says what to check.
	if isUnreachable(err) {
		e.Hint = c.hintOfConnecting(err)
	}

	// The message says only that the connection is gone, which would send the operator to look at the network.
	if errors.Is(err, sqldb.ErrTooLarge) {
		e.Hint = hintTooLarge
	}
	return e
}

// refusesConnection reports whether an error is about the connection or its account, and not about one statement.
func refusesConnection(class dialect.ErrorClass, err error) bool {
	return class.Login || errors.As(err, new(*dialect.ConnectError))
}

// destroyError returns the error of a failed drop, marked for the retries: as waiting if the server works and the drop must wait for
// something, and as permanent if an operator must fix it. Any other error is retried soon.
func (c *connection) destroyError(err error) error {
	doing, class := "end the login", c.dialect().Classify(err)

	// The remedy comes before the server's error, because a lease keeps only the beginning of the text. A wait for sessions names its
	// remedy itself, and is recognized by how it begins.
	onlySessions := strings.HasPrefix(doing+": "+err.Error(), lease.SessionsPrefix)
	if class.Remedy != "" && !onlySessions && !errors.As(err, new(*dialect.OperatorError)) {
		doing += ": " + class.Remedy
	}

	// A login that could not even be disabled still works, and so does a session that is left, so the pauses before the retries stay short.
	waiting := backend.Waiting
	if errors.As(err, new(*dialect.NotDisabled)) || errors.As(err, new(*dialect.Unattributed)) {
		waiting = backend.WaitingUrgently
	}

	switch {
	case errors.As(err, new(*dialect.WaitError)):
		return waiting(c.scrub(doing, err))

	case class.Locked:
		return waiting(c.scrub(doing+": it is waiting for a lock that another session holds, such as a report or a dump", err))

	case errors.As(err, new(*dialect.OperatorError)), class.Permanent && !refusesConnection(class, err):
		return backend.Permanent(c.scrub(doing, err))

	// The connection or its account is refused, so every other call would fail too.
	case class.Permanent:
		return backend.Permanent(backend.Unusable(c.scrub(doing, err)))
	}
	return c.scrub(doing, err)
}

// messageOf returns the message of a *lease.Error. For any other error, it says only that the rotation was interrupted.
func messageOf(err error) string {
	if e, ok := errors.AsType[*lease.Error](err); ok {
		return e.Message
	}
	return "the rotation was interrupted"
}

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
	class := s.pool.dialect.Classify(err)
	switch {
	case errors.Is(err, dialect.ErrAbsent) && class.Reason == "":
		err = &dialect.OperatorError{Err: errors.New("the account does not exist: create it")}
	case errors.As(err, new(*dialect.WaitError)):
		err = &dialect.OperatorError{Err: err}
	case class.Login && class.Reason == "" && refusalRemedy != noRemedy:
		err = &dialect.OperatorError{Err: errors.New("the server refuses it (" + class.Code + "): " + refusalRemedy)}
	}

	return s.pool.conn.failure(doing, err, append(s.role.secrets(), s.sentSecrets...)...)
}

// loginFailure returns the error of a login with the role's own account, for the caller of the API. A response about that account, such as
// its limit of connections, does not count against the server in the mount's status.
func (s *staticRun) loginFailure(doing string, err error, refusalRemedy string) *lease.Error {
	failure := s.failureWithRemedy(doing, err, refusalRemedy)
	if class := s.pool.dialect.Classify(err); failure.Err != nil && (class.AtLimit || (class.Code != "" && !class.Temporary)) {
		failure.Err = backend.Refusal(failure.Err)
	}
	return failure
}
