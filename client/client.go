package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"
)

// Client calls a cluster. It is safe for concurrent use.
type Client struct {
	nodes     *nodes // the addresses of the cluster; shared by all copies
	token     string
	namespace string
	children  bool          // set by WithChildNamespaces
	wrapTTL   string        // the TTL of wrapped responses, as it is sent; empty for no wrapping
	header    http.Header   // Config.Header, with canonical names
	timeout   time.Duration // the limit for one call with all its retries
	retries   int           // how often a call repeats its round over the nodes; NoRetries for never
	http      *http.Client

	attemptTimeout time.Duration // the limit for each attempt at one node; 0 for none
	connections    *connections  // the transport of http
	onlyKnown      bool          // redirects are followed only to the addresses in nodes

	// Only the copies that are made for a particular kind of call set longPoll, onlyNode, lockWindow and spareAfter.
	longPoll    bool          // its calls wait at the server, as for a lock
	onlyNode    *url.URL      // the node that the scheduler has chosen for a request; nil for other calls
	lockWindow  time.Duration // the time in which the renewal of a lock needs its response; 0 for other calls
	limitedUses *atomic.Bool  // a response has shown that the token's uses are limited; shared by copies with that token
	spareAfter  time.Duration // the wait before each spare request (see withSpares); 0 if none are sent

	renewAfter float64    // Config.RenewAfter
	scheduler  *scheduler // sends the renewals of Renewers and Keepers; shared by all copies
	shared     *batching  // the tokens whose batches were refused; shared by all copies

	key           *leaseKey               // the idempotency key that Read, Write and Issue share; nil if each call has its own
	onResponse    func(http.Header)       // set by WithResponseHeaders; may be nil
	checkResponse func(http.Header) error // set by WithResponseCheck; may be nil
}

// New makes a Client. It fails if the Config is invalid, or its TLS files cannot be used. It sends nothing.
func New(config Config) (*Client, error) {
	nodes, err := newNodes(append([]string{config.Address}, config.Addresses...)...)
	if err != nil {
		return nil, err
	}

	// The condition is negated so that it refuses NaN too.
	if share := config.RenewAfter; share != 0 && !(share >= 0.1 && share <= 0.75) {
		return nil, fmt.Errorf("RenewAfter is %v: want a share of the TTL from 0.1 to 0.75", share)
	}

	connections, err := newConnections(config)
	if err != nil {
		return nil, err
	}

	c := &Client{
		nodes:     nodes,
		token:     config.Token,
		namespace: config.Namespace,
		wrapTTL:   config.WrapTTL,
		header:    canonical(config.Header),
		timeout:   cmp.Or(config.Timeout, DefaultTimeout),
		retries:   cmp.Or(config.MaxRetries, DefaultMaxRetries),
		http: &http.Client{
			Transport: connections,
			// send follows redirects itself, to keep method, body and headers.
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
		attemptTimeout: config.AttemptTimeout,
		connections:    connections,
		onlyKnown:      config.OnlyKnownNodes,
		renewAfter:     config.RenewAfter,
		scheduler:      newScheduler(connections),
		shared:         new(batching),
		limitedUses:    new(atomic.Bool),
	}

	for name, value := range map[string]string{"token": c.token, "namespace": c.namespace} {
		if strings.ContainsFunc(value, notPrintable) {
			return nil, fmt.Errorf("the %s contains a character that cannot be sent, such as a line break", name)
		}
	}
	return c, nil
}

// canonical returns a copy of header with canonical names, as net/http writes them.
func canonical(header http.Header) http.Header {
	copied := make(http.Header, len(header))
	for name, values := range header {
		copied[http.CanonicalHeaderKey(name)] = values
	}
	return copied
}

// notPrintable reports whether r is an ASCII control character, which a token or a namespace must not contain.
func notPrintable(r rune) bool { return r < ' ' || r == 0x7f }

// Address returns the address of the node to which the Client sends its next request first.
func (c *Client) Address() string { return c.nodes.now().String() }

// WithToken returns a copy of c that uses another token. Both share their connections.
func (c *Client) WithToken(token string) *Client {
	other := *c

	// What is known about the uses of the old token does not hold for the new one.
	if token != c.token {
		other.token = token
		other.limitedUses = new(atomic.Bool)
	}
	return &other
}

// WithResponseHeaders returns a copy of c that passes the headers of each successful response to see, except those of
// streams. It is for headers that a method does not return, such as UnchangedHeader. see runs before the call returns.
func (c *Client) WithResponseHeaders(see func(http.Header)) *Client {
	other := *c
	other.onResponse = see
	return &other
}

// WithResponseCheck returns a copy of c that passes the headers of each successful response to check, also those of Events, but not those
// of calls that stream a snapshot. If check returns an error, so does the call, which is not retried. A program can use it with
// OtherNamespaceHeader, so that a request that went to the wrong namespace does not count as a success. check may be called concurrently.
func (c *Client) WithResponseCheck(check func(http.Header) error) *Client {
	other := *c
	other.checkResponse = check
	return &other
}

// Read sends GET. A path that holds nothing gives an *Error of code NotFound. If the read creates a lease, as database/creds/app does, its
// retries share an Idempotency-Key: see Failures in the package documentation.
func (c *Client) Read(ctx context.Context, path string, query url.Values) (*Secret, error) {
	return leased(ctx, c, request{method: http.MethodGet, path: path, query: query})
}

// List sends GET with list=true. An empty list gives an *Error of code NotFound.
func (c *Client) List(ctx context.Context, path string, page Page) (*Envelope[KeyList], error) {
	return call[KeyList](ctx, c, request{method: http.MethodGet, path: path, query: page.query()})
}

// Write sends PUT with body as JSON; a nil body is sent as null. If the server returns no content, the Raw of the
// Secret is empty. Leases are created as by Read. Data written to sys/wrapping/wrap is wrapped for DefaultWrapTTL
// unless the Client has another wrap TTL.
func (c *Client) Write(ctx context.Context, path string, body any) (*Secret, error) {
	if c.wrapTTL == "" && strings.Trim(path, "/") == wrapping+"wrap" {
		c = c.WithWrapTTL(DefaultWrapTTL)
	}

	r := request{method: http.MethodPut, path: path, body: body}
	if body == nil {
		r.body = json.RawMessage("null")
	}
	return leased(ctx, c, r)
}

// Patch sends PATCH with body as a JSON merge patch: null removes a field.
func (c *Client) Patch(ctx context.Context, path string, body any) (*Secret, error) {
	header := http.Header{"Content-Type": {"application/merge-patch+json"}}
	return call[map[string]any](ctx, c, request{method: http.MethodPatch, path: path, body: body, header: header})
}

// Delete sends DELETE. If the server returns no content, the Raw of the Secret is empty.
func (c *Client) Delete(ctx context.Context, path string, query url.Values) (*Secret, error) {
	return call[map[string]any](ctx, c, request{method: http.MethodDelete, path: path, query: query})
}

// Page selects a part of a list. The zero value selects the whole list, up to the server's limit.
type Page struct {
	After string // the Next of the previous page
	Limit int    // the most keys to return
}

// query returns the query of a request that lists the page.
func (p Page) query() url.Values {
	query := url.Values{"list": {"true"}}
	if p.After != "" {
		query.Set("after", p.After)
	}
	if p.Limit > 0 {
		query.Set("limit", fmt.Sprint(p.Limit))
	}
	return query
}

// call sends r and decodes the envelope of the response. Without an error the envelope is never nil: a response
// without a body gives an empty one.
func call[T any](ctx context.Context, c *Client, r request) (*Envelope[T], error) {
	resp, err := c.do(ctx, r)
	if err != nil {
		return nil, err
	}

	envelope := &Envelope[T]{job: resp.header.Get(JobHeader), RequestID: resp.header.Get(RequestIDHeader)}

	// A response without a body has its warnings in a header.
	if len(bytes.TrimSpace(resp.body)) == 0 {
		envelope.Warnings = resp.header.Values(WarningHeader)
		return envelope, nil
	}

	if err := resp.decode(envelope); err != nil {
		return nil, err
	}
	envelope.raw = resp.body

	// A lease or a token remembers where and when it was issued, since its renewal and revocation depend on that.
	if envelope.LeaseID != "" {
		envelope.path = r.path
	}
	if envelope.LeaseID != "" || envelope.Auth != nil {
		envelope.issuer = new(c.namespace)
		envelope.received = clockNow()
	}
	return envelope, nil
}

// below joins a path and a name. It refuses an empty name, because the request would then apply to the path itself.
func below(parent, name string) (string, error) {
	if strings.Trim(name, "/") == "" {
		return "", fmt.Errorf("%w: nothing is named below %q", ErrPath, parent)
	}
	return join(parent, name), nil
}

// join joins two paths. Slashes at the ends of the first do not matter, as in locate.
func join(parent, name string) string { return strings.Trim(parent, "/") + "/" + name }

// bare sends r and decodes a response that has no envelope.
func bare[T any](ctx context.Context, c *Client, r request) (*T, error) {
	resp, err := c.do(ctx, r)
	if err != nil {
		return nil, err
	}
	value := new(T)
	return value, resp.decode(value)
}

// decode reads the body as one JSON value. Numbers of unknown type stay json.Number, so that they lose no digits.
func (r *response) decode(into any) error {
	switch err := decodeOne(r.body, into); {
	case errors.Is(err, errMoreValues):
		return fmt.Errorf("%s %s: the response contains more than one JSON value", r.method, r.url)
	case err != nil:
		return fmt.Errorf("%s %s: unexpected response: %w", r.method, r.url, err)
	}
	return nil
}

// errMoreValues is the error of decodeOne for a text that goes on after its first value.
var errMoreValues = errors.New("more than one JSON value")

// decodeOne decodes a text that must be exactly one JSON value. Numbers of unknown type become json.Number.
func decodeOne(text []byte, into any) error {
	// A list has no such numbers, and may be long. A Decoder would copy it several times.
	if _, isList := into.(*Envelope[KeyList]); isList {
		return json.Unmarshal(text, into)
	}

	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(into); err != nil {
		return err
	}
	if _, err := decoder.Token(); err != io.EOF {
		return errMoreValues
	}
	return nil
}
