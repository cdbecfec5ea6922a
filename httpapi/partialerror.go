package httpapi

import (
	"encoding/json"
	"errors"
	"net/http"

	"github.com/leasehold/leasehold/client"
	"github.com/leasehold/leasehold/httpapi/jsoncodec"
)

// partialError is the error of a call that spans connections or mounts, and has results for some of them. The call fails with err, and
// the data and warnings of found are sent beside its messages.
type partialError struct {
	err   error
	found response
}

func (e *partialError) Error() string { return e.err.Error() }
func (e *partialError) Unwrap() error { return e.err }

// orPartial returns r if err is nil, and otherwise an error that carries r as a partial result.
func (r response) orPartial(err error) (response, error) {
	if err != nil {
		return response{}, &partialError{err: err, found: r}
	}
	return r, nil
}

// errorBody returns the body of the response to err: the messages of f, which is err as the client is told it, the hint, and any partial
// results.
func errorBody(c *call, err error, f failure, hint string) []byte {
	// Vault's client takes a 404 with any other key for a failure instead of "not found". Outside /v1/ that is the truth.
	if f.status == http.StatusNotFound && !errors.Is(err, errNotFound) {
		hint = ""
	}

	// A name of another namespace gets the same body as one that does not exist (T4).
	if c.w.Header()[client.OtherNamespaceHeader] != nil {
		hint = ""
	}

	partial, ok := errors.AsType[*partialError](err)

	// Results are withheld from a caller who was to get them wrapped, and if f says instead that the audit log has failed.
	if !ok || c.wrapTTL != 0 || f.status != describeError(err).status {
		return jsoncodec.AppendErrorsWithHint(nil, f.texts, hint)
	}

	// If the results cannot be encoded, the client still gets the messages.
	body, err := json.Marshal(client.ErrorBody{
		Errors: emptyIfNil(f.texts), Hint: hint, Data: partial.found.data, Warnings: c.inNamespace(partial.found.warnings),
	})
	if err != nil {
		return jsoncodec.AppendErrorsWithHint(nil, f.texts, hint)
	}
	return append(body, '\n')
}
