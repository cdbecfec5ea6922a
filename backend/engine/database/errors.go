package database

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
)

// cleaned is an error with a text without secrets. It keeps the cause for errors.Is and errors.As.
type cleaned struct {
	text  string
	cause error
}

func (e cleaned) Error() string { return e.text }
func (e cleaned) Unwrap() error { return e.cause }

// unsent marks an error that came before any statement that changes something was sent.
type unsent struct{ error }

func (e unsent) Unwrap() error { return e.error }

// scrub returns err with a text without secrets, preceded by the action that failed. For the secrets in made, parts are removed
// as well: servers quote statements incompletely.
func (p *pool) scrub(doing string, err error, made ...string) error {
	const part = 8 // characters; a shorter part does not help to guess the secret
	secrets := p.conn.secrets()
	for _, secret := range spellings(made) {
		for n := len(secret); n >= min(part, len(secret)) && n > 0; n-- {
			secrets = append(secrets, secret[:n], secret[len(secret)-n:])
		}
	}
	return cleaned{backend.Scrub(fromTokens.Replace(fmt.Sprintf("%s: %s", doing, err)), secrets), err}
}

// spellings returns secrets in each form in which a statement may have them.
func spellings(secrets []string) (all []string) {
	for _, secret := range secrets {
		for _, text := range []string{strings.ReplaceAll(secret, `\`, `\\`), secret} {
			all = append(all, strings.ReplaceAll(text, `'`, `''`), strings.ReplaceAll(text, `"`, `""`), text)
		}
	}
	return slices.Compact(all)
}

// failure returns the error for a caller of the API. It contains the server's error code; the server's message is only for the
// log (T24, malicious targets).
func (p *pool) failure(doing string, err error, made ...string) error {
	e := &lease.Error{Code: lease.Upstream, Err: p.scrub(doing, err, made...)}
	v := p.dialect.classify(err)
	var unfit *operatorError
	if errors.As(err, &unfit) || !refusesConnection(v, err) && (v.permanent || v.locked || v.busy || v.code != "" && !v.temporary) {
		e.Err = backend.Refusal(e.Err)
	}
	switch {
	case errors.As(err, &unfit):
		e.Message = fmt.Sprintf("%s: %s", doing, backend.Scrub(unfit.Error(), p.conn.secrets()))
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		e.Message = fmt.Sprintf("%s: the database did not respond in time", doing)
	case errors.Is(err, errStandby):
		e.Message = fmt.Sprintf("%s: %s", doing, errStandby)
	case v.reason != "":
		e.Message = fmt.Sprintf("%s: %s", doing, v.reason)
	case v.login:
		e.Message = fmt.Sprintf("%s: the database refuses the connection's account (%s)", doing, v.code)
	case v.code != "":
		e.Message = fmt.Sprintf("%s: the database returned an error (%s)", doing, v.code)
	default:
		e.Message = fmt.Sprintf("%s: no connection to the database", doing)
	}
	return e
}

// refusesConnection reports whether an error is about the connection or its account, and not about one statement.
func refusesConnection(class errorClass, err error) bool {
	return class.login || errors.As(err, new(connectError))
}

// destroyError returns the error of a destruction: permanent if an operator must fix it, otherwise one that is retried soon.
func (p *pool) destroyError(err error) error {
	const doing = "end the login"
	switch class := p.dialect.classify(err); {
	case errors.As(err, new(*waitError)):
		return backend.Waiting(p.scrub(doing, err))
	case class.locked:
		return backend.Waiting(p.scrub(doing+": it is waiting for a lock that another session holds, such as a report or a dump", err))
	case errors.As(err, new(*operatorError)), class.permanent && !refusesConnection(class, err):
		return backend.Permanent(p.scrub(doing, err))
	case class.permanent:
		return backend.Permanent(backend.Unusable(p.scrub(doing, err)))
	}
	return p.scrub(doing, err)
}
