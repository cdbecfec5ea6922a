package client

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/leasehold/leasehold/internal/sleep"
)

// maxResponseBytes limits, in bytes, the response that is read into memory. A list at the server's limit of 100,000 lease IDs is much
// smaller.
const maxResponseBytes = 128 << 20

// request is one call, before it is sent.
type request struct {
	method string
	path   string // below /v1/; slashes at its ends do not matter
	query  url.Values
	body   any // encoded as JSON; nil for none
	header http.Header

	// any accepts every status as a result; then no status is retried either.
	any bool

	stream *stream   // a body that is sent as a stream, only once; nil: body is used
	key    *leaseKey // for a call that may create a lease; may be nil
	begun  *bool     // set once the caller has received a part of the response, so that no retry is possible; may be nil

	unrepeatable bool // a second request could do harm, so there is none after an error of code Uncertain
}

// returnedOnce are the paths of writes that are not retried after an error of code Uncertain. The server returns their secrets only once,
// and would refuse a second request as if somebody else had taken the secret.
var returnedOnce = []string{"sys/wrapping/unwrap", "sys/wrapping/rewrap", "sys/init"}

// readOnce are the paths of reads that are treated in the same way, for the same reason.
var readOnce = []string{"cubbyhole/response"}

// once reports whether the request must not be sent again after an error of code Uncertain.
func (r request) once() bool {
	path := strings.Trim(r.path, "/")
	ends := returnedOnce
	if r.method == http.MethodGet {
		ends = readOnce
	}

	// The path may begin with a namespace, so its end is compared too.
	return r.unrepeatable || r.stream != nil || slices.ContainsFunc(ends, func(end string) bool {
		return path == end || strings.HasSuffix(path, "/"+end)
	})
}

// response is a complete response.
type response struct {
	method, url string // url is safe to show in errors: see shown
	status      int
	header      http.Header
	body        []byte
}

// do sends r until it has a final response, within the client's timeout and number of retries. It makes rounds over all nodes, with a
// growing wait between them.
func (c *Client) do(ctx context.Context, r request) (*response, error) {
	if err := check(ctx, r); err != nil {
		return nil, err
	}
	if c.sendsSpares(r) {
		return c.withSpares(ctx, r)
	}

	var body []byte
	if r.body != nil {
		var err error
		body, err = json.Marshal(r.body)
		if err != nil {
			return nil, fmt.Errorf("encode request: %w", err)
		}
	}

	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()

	mayHaveHappened := false
	for n := 0; ; n++ {
		var resp *response
		window := c.hedgeWindow(ctx)
		err := c.round(ctx, r, func(ctx context.Context, base *url.URL) (err error) {
			resp, err = c.hedged(ctx, window, r, base, body)
			return err
		})
		if err == nil {
			if c.onResponse != nil {
				c.onResponse(resp.header)
			}
			if c.checkResponse != nil {
				if err := c.checkResponse(resp.header); err != nil {
					return nil, err
				}
			}
			return resp, nil
		}

		// Once an attempt may have been carried out, no later error can promise the caller that nothing has happened.
		mayHaveHappened = mayHaveHappened || CodeOf(err) == Uncertain
		if mayHaveHappened {
			err = markUncertain(err)
		}

		if n >= c.retries || !worthRetry(ctx, err) || (mayHaveHappened && r.once()) {
			return nil, err
		}
		if sleep.For(ctx, c.delayAfter(ctx, n, err)) != nil {
			return nil, fmt.Errorf("%w (gave up: %w)", err, ctx.Err())
		}
	}
}

// requestedWait returns the wait that the server has asked for, 0 if it has not.
func requestedWait(err error) time.Duration {
	if refused, ok := errors.AsType[*Error](err); ok {
		return refused.RetryAfter
	}
	return 0
}

// round tries one node after the other, until an attempt succeeds or fails in a way that another node cannot help with. It returns the
// error of the last attempt, together with the errors of those before.
func (c *Client) round(ctx context.Context, r request, try func(context.Context, *url.URL) error) error {
	bases := c.nodes.order()
	if c.onlyNode != nil {
		bases = []*url.URL{c.onlyNode}
	}

	var failure error
	for _, base := range bases {
		used := c.connections.current()
		attempt, done := c.watch(ctx, base)
		err := try(attempt, base)

		// If watch has ended the attempt, its reason says more than "context canceled".
		if cause := context.Cause(attempt); err != nil && cause != nil && ctx.Err() == nil {
			err = canceledAttempt(err, fmt.Errorf("%s %s: %w", r.method, shown(locate(base, r.path, r.query)), cause))
		}
		done()
		if err == nil {
			return nil
		}

		// A wait at the server may well outlast its caller, which is no sign of a bad connection.
		if !c.longPoll || ctx.Err() == nil {
			c.connections.leaveAfter(ctx, used, err)
		}

		// Later calls begin with the next node, even if this request cannot be sent there.
		leave := ctx.Err() == nil && canTryOtherNode(err)
		if leave {
			c.nodes.leave(base)
		}
		tryNext := leave && r.canResendAfter(err)

		// If an earlier node may have carried the request out, this error cannot promise that nothing has happened.
		if CodeOf(failure) == Uncertain {
			err = markUncertain(err)
		}
		if failure != nil {
			err = fmt.Errorf("%w (before that: %w)", err, failure)
		}
		failure = err

		if !tryNext {
			break
		}
	}
	return failure
}

// canResendAfter reports whether the request may go to another node after an attempt has failed with err.
func (r request) canResendAfter(err error) bool {
	// Unavailable says that the request was not carried out, so sending it again does no harm.
	if r.once() && CodeOf(err) != Unavailable {
		return false
	}

	// The caller would get the beginning of the response twice, and the next node would get only the rest of a stream.
	responseBegun := r.begun != nil && *r.begun
	streamBegun := r.stream != nil && r.stream.started.Load()
	return !responseBegun && !streamBegun
}

// canceledAttempt returns the error of an attempt that was canceled: the cause, with the code of err. If there was a response nevertheless,
// it returns err.
func canceledAttempt(err, cause error) error {
	if _, ok := errors.AsType[*Error](err); ok {
		return err
	}
	return &noResponse{is: cmp.Or(CodeOf(err), Uncertain), err: cause}
}

// canTryOtherNode reports whether another node may succeed where this one did not respond or was unavailable.
func canTryOtherNode(err error) bool {
	if refused, ok := errors.AsType[*Error](err); ok {
		return refused.StatusCode == http.StatusServiceUnavailable || refused.StatusCode == http.StatusPreconditionFailed ||
			refused.fromProxy()
	}
	_, lost := errors.AsType[*noResponse](err)
	return lost
}

// attempt sends r once and reads the complete response; a status that is not success gives an *Error.
func (c *Client) attempt(ctx context.Context, r request, base *url.URL, body []byte) (*response, error) {
	target := locate(base, r.path, r.query)
	if r.key != nil {
		r.key.attempts.Add(1)
	}

	got, err := c.send(ctx, r, target, body)
	if err != nil {
		return nil, err
	}
	defer got.Body.Close()

	// The header shows that the token has limited uses, which the Client must not spend on hedges and spares.
	if got.Header.Get(UseSpentHeader) != "" {
		c.limitedUses.Store(true)
	}

	// One byte more than the limit is read, to tell a response that is too long from one that just fits.
	read, err := io.ReadAll(io.LimitReader(got.Body, maxResponseBytes+1))
	if err != nil {
		return nil, &noResponse{is: Uncertain, err: fmt.Errorf("%s %s: read response: %w", r.method, shown(target), err)}
	}
	if len(read) > maxResponseBytes {
		return nil, fmt.Errorf("%s %s: the response is longer than %d bytes: request it in pages",
			r.method, shown(target), maxResponseBytes)
	}

	if isError(r, got.StatusCode, read) {
		return nil, errorOf(r.method, shown(target), target.Query(), got.StatusCode, got.Header, read)
	}
	return &response{
		method: r.method, url: shown(target),
		status: got.StatusCode, header: got.Header, body: read,
	}, nil
}

// isError reports whether a response is an error. The 404 of a read may still carry data or warnings, and is then a result.
func isError(r request, status int, body []byte) bool {
	if r.any || status < http.StatusMultipleChoices {
		return false
	}

	if status == http.StatusNotFound && r.method == http.MethodGet {
		var envelope struct {
			Data     json.RawMessage `json:"data"`
			Warnings []string        `json:"warnings"`
		}
		if json.Unmarshal(body, &envelope) == nil {
			hasData := len(envelope.Data) > 0 && string(envelope.Data) != "null"
			return !hasData && len(envelope.Warnings) == 0
		}
	}
	return true
}

// send sends r once, and again if the first response is a redirect, such as one to the leader. Method, body and headers, including the
// token, are kept. A request over https is never repeated over http.
func (c *Client) send(ctx context.Context, r request, target *url.URL, body []byte) (*http.Response, error) {
	response, err := c.once(ctx, r, target, body)
	if err != nil {
		return nil, err
	}

	switch response.StatusCode {
	case http.StatusMovedPermanently, http.StatusFound, http.StatusTemporaryRedirect:
	default:
		return response, nil
	}

	response.Body.Close()
	next, err := response.Location()
	if err != nil {
		return nil, fmt.Errorf("%s %s: redirected nowhere: %w", r.method, shown(target), redact(err))
	}

	if target.Scheme == "https" && next.Scheme != "https" {
		return nil, fmt.Errorf("%s %s: redirected from https to %s, which would show the token: refused",
			r.method, shown(target), shown(next))
	}
	if c.onlyKnown && !c.nodes.serve(next, r.path) {
		return nil, fmt.Errorf("%s %s: redirected to %s, which is not among the server's addresses: refused",
			r.method, shown(target), shown(next))
	}
	if r.stream != nil {
		return nil, fmt.Errorf("%s %s: redirected to %s, but the request body cannot be sent again: "+
			"send the request there", r.method, shown(target), shown(next))
	}

	return c.once(ctx, r, next, body)
}

// once sends r to target and does not follow redirects.
func (c *Client) once(ctx context.Context, r request, target *url.URL, body []byte) (*http.Response, error) {
	content := io.Reader(bytes.NewReader(body))
	if r.stream != nil {
		content = io.NopCloser(r.stream)
	}
	outgoing, err := http.NewRequestWithContext(ctx, r.method, target.String(), content)
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", r.method, shown(target), redact(err))
	}

	// The request's own headers replace those of the Config, and the ones that are set below replace both.
	for _, header := range [...]http.Header{c.header, r.header} {
		for name, values := range header {
			outgoing.Header[name] = values
		}
	}
	outgoing.Header.Set("X-Vault-Request", "true")

	// A request that must not be repeated goes without an idempotency key, which net/http takes for permission to repeat it.
	if r.once() {
		outgoing.Header.Del(keyHeader)
	} else if r.key != nil {
		r.key.head(outgoing.Header)
	}

	for name, value := range map[string]string{
		"X-Vault-Token":     c.token,
		"X-Vault-Namespace": c.namespace,
		"X-Vault-Wrap-TTL":  c.wrapTTL,
	} {
		if value != "" {
			outgoing.Header.Set(name, value)
		}
	}

	return c.exchange(outgoing)
}

// exchange sends a request, and marks the error if a request without a response may have arrived.
func (c *Client) exchange(r *http.Request) (*http.Response, error) {
	var asked, connected atomic.Bool
	response, err := c.http.Do(r.WithContext(httptrace.WithClientTrace(r.Context(), &httptrace.ClientTrace{
		GetConn: func(string) { asked.Store(true) },
		GotConn: func(httptrace.GotConnInfo) { connected.Store(true) },
	})))
	if err == nil {
		return response, nil
	}

	// A request may have arrived once it had a connection. A foreign transport may not report its connections, and then only a refused
	// connection shows that nothing was sent.
	code := Unavailable
	if connected.Load() || (c.connections.foreign != nil && !asked.Load() && !errors.Is(err, syscall.ECONNREFUSED)) {
		code = Uncertain
	}
	return nil, &noResponse{is: code, err: redact(err)}
}

var errNoContext = errors.New("the context is nil: use context.Background() where there is none")

// check refuses a nil context, and paths that must not be sent. A proxy could resolve a path with "." or ".." in it, and the request would
// apply to another path than the caller wrote.
func check(ctx context.Context, r request) error {
	if ctx == nil {
		return errNoContext
	}

	for segment := range strings.SplitSeq(strings.Trim(r.path, "/"), "/") {
		if segment == "." || segment == ".." {
			return fmt.Errorf("%w: %q has the segment %q", ErrPath, r.path, segment)
		}
	}
	return nil
}

// locate returns the URL of a path at a node.
func locate(base *url.URL, path string, query url.Values) *url.URL {
	target := *base
	target.Path = strings.TrimSuffix(target.Path, "/") + "/v1/" + strings.Trim(path, "/")
	target.RawPath = ""
	target.RawQuery = query.Encode()
	return &target
}

// worthRetry reports whether the same call may succeed a moment later.
func worthRetry(ctx context.Context, err error) bool {
	if ctx.Err() != nil {
		return false
	}

	if refused, ok := errors.AsType[*Error](err); ok {
		return repeatable(refused.StatusCode)
	}

	// A certificate that is not trusted, or a server that does not speak TLS, is a mistake in the configuration.
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return false
	}
	if _, ok := errors.AsType[tls.RecordHeaderError](err); ok || errors.Is(err, http.ErrSchemeMismatch) {
		return false
	}

	_, lost := errors.AsType[*noResponse](err)
	return lost
}
