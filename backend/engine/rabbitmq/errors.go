package rabbitmq

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
)

// explained is an error with nothing of the broker's text in it, so callers may see it.
type explained string

func (e explained) Error() string { return string(e) }

// These are the causes that have a fixed text.
const (
	notTheAPI        explained = "this is not the management API of RabbitMQ: check the port and the path of connection_uri"
	notAdministrator explained = `the connection's account lacks the tag administrator: add it with "rabbitmqctl set_user_tags"`
	loginRefused     explained = "the broker refuses the connection's username or password"
	slashDecoded     explained = "a proxy in front of the broker decodes or refuses %2F: let it pass paths unchanged " +
		"(nginx: proxy_pass without a path)"
)

// response is a response of the management API. It also serves as the error for a response that was not expected.
type response struct {
	status int
	header http.Header
	body   []byte
}

// Error contains the broker's text, so it must be scrubbed, and must not go into the Message of a lease.Error.
func (resp *response) Error() string { return fmt.Sprintf("status %d: %s", resp.status, resp.body) }

// says reports whether the body contains a text.
func (resp *response) says(text string) bool { return bytes.Contains(resp.body, []byte(text)) }

// lacksTag reports whether the password was right, but the account lacks the tag for the call. RabbitMQ returns 401 for that too.
func (resp *response) lacksTag() bool {
	return resp.status == http.StatusUnauthorized && (resp.says("Not administrator user") || resp.says("Not management user"))
}

// refusesLogin reports whether the account could not log in.
func (resp *response) refusesLogin() bool {
	return resp.status == http.StatusUnauthorized && !resp.lacksTag()
}

// statusOf returns the status of an unexpected response, 0 for other errors.
func statusOf(err error) int {
	if resp, ok := errors.AsType[*response](err); ok {
		return resp.status
	}
	return 0
}

// explain returns the cause of a failed call, and the remedy if there is one.
func explain(err error) explained {
	if e, ok := errors.AsType[explained](err); ok {
		return e
	}
	if resp, ok := errors.AsType[*response](err); ok {
		return resp.explain()
	}

	timeout, ok := errors.AsType[net.Error](err)
	switch {
	case ok && timeout.Timeout(), errors.Is(err, context.Canceled):
		return "the broker did not respond in time"
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return "the broker's certificate is not accepted: check ca_cert and the host of connection_uri"
	case errors.Is(err, http.ErrSchemeMismatch):
		return "the broker does not use TLS at this port: check connection_uri"

	// The port for AMQP responds with its protocol header, which net/http quotes as a malformed response.
	case strings.Contains(err.Error(), `"AMQP`):
		return "this is the broker's port for AMQP: connection_uri needs that of the management API, usually 15672 or 15671"
	}
	return "no connection to the broker"
}

// explain returns the cause of an unexpected response in the engine's own words.
func (resp *response) explain() explained {
	switch {
	case resp.lacksTag():
		return notAdministrator
	case resp.refusesLogin() && resp.says("via localhost"):
		return "the connection's account may log in only from the broker's own machine: use another account"
	case resp.refusesLogin():
		return loginRefused
	case resp.status == http.StatusBadRequest && resp.says("vhost_or_user_not_found"):
		return "the broker has no such virtual host: create it, or correct the role"
	case resp.status == http.StatusBadRequest && resp.says("no_such_exchange"):
		return "the broker has no such exchange: declare it first, or correct the role"
	case resp.status == http.StatusBadRequest && resp.says("Protected users"):
		return `the user has the tag protected: remove that with "rabbitmqctl set_user_tags"`
	case resp.status == http.StatusBadRequest && resp.says("invalid_regexp"):
		return "the broker rejects a regular expression: correct the role"
	case resp.status == http.StatusTooManyRequests:
		return "the broker, or a proxy in front of it, limits the rate of calls (status 429)"
	case resp.status/100 == 3:
		return "the response is a redirect, which is not followed: write its destination as connection_uri"

	// A 2xx gets here if its status or its body is not what RabbitMQ would send.
	case resp.status/100 == 2, resp.status == http.StatusNotFound, resp.status == http.StatusMethodNotAllowed:
		return notTheAPI
	}
	return explained(fmt.Sprintf("the broker responded with status %d", resp.status))
}

// blameProxy returns slashDecoded if a call with a virtual host in its path seems to have been changed by a proxy, and otherwise err. It is
// for calls after another one has worked. If a proxy decodes the slash in the name, the broker sees another path, and may redirect to its
// normal form.
func blameProxy(vhost string, err error) error {
	if err != nil && strings.Contains(vhost, "/") && (explain(err) == notTheAPI || statusOf(err)/100 == 3) {
		return slashDecoded
	}
	return err
}

// failure returns the error for a caller of the API. What the broker said is not in its Message, but in Err, without the passwords.
func (s *session) failure(doing string, err error) *lease.Error {
	e := &lease.Error{Code: lease.Upstream, Message: fmt.Sprintf("%s: %s", doing, explain(err))}
	if !errors.As(err, new(explained)) {
		e.Err = errors.New(s.scrub(err.Error()))

		// A 400 shows that the broker works and only rejects this call, so it does not count against the mount's status.
		if statusOf(err) == http.StatusBadRequest {
			e.Err = backend.Refusal(e.Err)
		}
	}
	return e
}
