package core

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

// Scrub returns err with a text without secrets, preceded by the action that failed. made has the secrets that were put into statements.
func (c *Connection) Scrub(doing string, err error, made ...string) error {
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

// Failure turns an error of the dialect into one for a caller of the API. Its message may have the server's error code, but the server's
// own message is only for the log (T24, malicious targets), unless a dialect.OperatorError quotes it. doing and made are as for scrub.
func (c *Connection) Failure(doing string, err error, made ...string) *lease.Error {
	e := &lease.Error{Code: lease.Upstream, Err: c.Scrub(doing, err, made...)}

	// If the server works and has only rejected this call, the error does not count against it in the mount's status.
	v := c.Dialect().Classify(err)
	var unfit *dialect.OperatorError
	if errors.As(err, &unfit) || (!RefusesConnection(v, err) && (v.Permanent || v.Locked || v.Busy || (v.Code != "" && !v.Temporary))) {
		e.Err = backend.Refusal(e.Err)
	}

	switch {
	case errors.As(err, &unfit):
		e.Message = fmt.Sprintf("%s: %s", doing, backend.Scrub(unfit.Error(), c.secrets()))
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		e.Message = fmt.Sprintf("%s: the database did not respond in time", doing)
	default:
		e.Message = fmt.Sprintf("%s: %s", doing, dialect.Cause(c.Dialect(), err))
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

// RefusesConnection reports whether an error is about the connection or its account, and not about one statement.
func RefusesConnection(class dialect.ErrorClass, err error) bool {
	return class.Login || errors.As(err, new(*dialect.ConnectError))
}

// MessageOf returns the message of a *lease.Error. For any other error, it says only that the rotation was interrupted.
func MessageOf(err error) string {
	if e, ok := errors.AsType[*lease.Error](err); ok {
		return e.Message
	}
	return "the rotation was interrupted"
}

// MissingIsInvalid gives the error for a missing connection the code Invalid, which blames the request. Other errors stay as they are.
func MissingIsInvalid(err error) error {
	var missing *MissingConnection
	if errors.As(err, &missing) {
		return missing.asError(lease.Invalid)
	}
	return err
}

// AsInvalid turns a dialect's error into one with the code lease.Invalid. It returns nil for nil.
func AsInvalid(err error) error {
	if err == nil {
		return nil
	}
	return lease.Errorf(lease.Invalid, "%s", err)
}

// FormatLeases returns a number of leases as text, such as "1 lease".
func FormatLeases(n int) string {
	if n == 1 {
		return "1 lease"
	}
	return fmt.Sprintf("%d leases", n)
}
