package outgoing

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/dial"
)

// Limits of a Client.
const (
	dialTimeout      = 5 * time.Second // for resolving a host and connecting to it
	handshakeTimeout = 5 * time.Second // for the TLS handshake
	maxHeaderBytes   = 32 << 10        // for the headers of a response
	maxIdlePerHost   = 4
	maxConnsPerHost  = 64
)

// userAgent is the User-Agent header of requests to services and to the proxy.
const userAgent = "leasehold"

// Client calls a service by https, or by http at a loopback host. It follows no redirects, and checks each address just before the
// socket connects. It uses no proxy, unless its dialer is that of a Proxy; the addresses of proxied hosts are not checked. It is safe for
// concurrent use.
type Client struct {
	http           *http.Client
	dialer         dial.Dialer
	configuredHost string // the canonical host of the URL that the operator configured
}

// NewClient makes a Client for the service at a URL that an operator configured. caPEM holds the trusted certificates; "" means
// those of the system.
func NewClient(dialer dial.Dialer, base, caPEM string) (*Client, error) {
	u, err := Parse(base)
	if err != nil {
		return nil, err
	}
	roots, err := Roots(caPEM)
	if err != nil {
		return nil, err
	}

	c := &Client{dialer: dialer}
	if c.configuredHost, err = Host(u.Hostname()); err != nil {
		return nil, err
	}

	c.http = NewHTTPClient(&http.Transport{
		DialContext:         c.dial,
		TLSClientConfig:     &tls.Config{RootCAs: roots},
		TLSHandshakeTimeout: handshakeTimeout,
		MaxIdleConnsPerHost: maxIdlePerHost,
		MaxConnsPerHost:     maxConnsPerHost,
	})
	return c, nil
}

// NewHTTPClient makes an HTTP client from a transport, which must have a TLSClientConfig. It changes the transport. The client
// uses no proxy, whatever the environment contains, and follows no redirects, so that DialContext sees each address. TLS connections
// use version 1.2 or later.
func NewHTTPClient(t *http.Transport) *http.Client {
	t.Proxy = nil
	t.TLSClientConfig.MinVersion = tls.VersionTLS12
	t.ForceAttemptHTTP2 = true

	// A small compressed response could expand beyond its limit.
	t.DisableCompression = true
	t.MaxResponseHeaderBytes = maxHeaderBytes

	dial.DropSilentConnections(t)
	return &http.Client{Transport: t, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
}

// Parse reads a URL and returns an error if it must not be called.
func Parse(raw string) (*url.URL, error) {
	u, err := url.Parse(strings.TrimSpace(raw))
	switch {
	case err != nil, u.Host == "":
		return nil, errors.New("not a URL: write https://host/path")
	case u.Scheme != "https" && u.Scheme != "http":
		return nil, errors.New("neither https nor http: write https://host/path")
	case u.User != nil:
		return nil, errors.New("contains a user name: leave it out")
	}

	host, err := Host(u.Hostname())
	if err != nil {
		return nil, fmt.Errorf("its host %w: write https://host/path", err)
	}
	if u.Scheme == "http" && !dial.IsLoopback(host) {
		return nil, fmt.Errorf("plain http to %s: use https, plain http is for loopback", host)
	}
	return u, nil
}

// Roots parses trusted certificates in PEM. It returns nil for an empty text, which stands for those of the system.
func Roots(caPEM string) (*x509.CertPool, error) {
	if strings.TrimSpace(caPEM) == "" {
		return nil, nil
	}

	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM([]byte(caPEM)) {
		return nil, errors.New("no certificate in it: send one or more in PEM")
	}
	return pool, nil
}

// dial connects to address, a host and port, at a resolved address that check allows.
func (c *Client) dial(ctx context.Context, network, address string) (net.Conn, error) {
	rawHost, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}

	host, err := Host(rawHost)
	if err != nil {
		return nil, fmt.Errorf("host %w", err)
	}

	check := func(resolved netip.AddrPort) error { return c.check(host, resolved.Addr().Unmap()) }
	return c.dialer.Dial(ctx, network, address, dial.Options{Timeout: dialTimeout, Check: check})
}

// check returns an error if a host has resolved to an address that must not be called. The operator's own host may resolve to a loopback
// address. A host that the service has named, as in a discovery document, must not, unless the operator's host is a loopback host too.
// The name localhost must resolve to one, because it may be called by plain http.
func (c *Client) check(host string, addr netip.Addr) error {
	// An address that the operator has written into the URL is allowed as it is.
	if host == c.configuredHost && addr.String() == host {
		return nil
	}

	if reason := Forbidden(addr); reason != "" {
		return fmt.Errorf("%s is %s, which is %s: calls to it are blocked", host, addr, reason)
	}
	if dial.IsLoopback(host) && !addr.IsLoopback() {
		return fmt.Errorf("%s is %s, which is not a loopback address: calls to it are blocked", host, addr)
	}
	if host != c.configuredHost && addr.IsLoopback() && !dial.IsLoopback(c.configuredHost) {
		return fmt.Errorf("%s is %s, which is this machine: calls to it are blocked", host, addr)
	}
	return nil
}

// Response is the response of a service.
type Response struct {
	Status int
	Body   []byte
}

// Do makes a call and reads the response. A response longer than limit bytes is an error. Errors contain the host, but never the
// rest of the URL.
func (c *Client) Do(req *http.Request, limit int) (*Response, error) {
	// The URL may come from a response of the service, so it must meet the same rules as the configured one.
	if _, err := Parse(req.URL.String()); err != nil {
		return nil, fmt.Errorf("call %s: %w", req.URL.Host, err)
	}

	req.Header.Set("User-Agent", userAgent)
	if req.Header.Get("Accept") == "" {
		req.Header.Set("Accept", "application/json")
	}

	resp, err := c.http.Do(req)
	if err != nil {
		// A *url.Error quotes the whole URL, so only its cause is kept.
		var e *url.Error
		if errors.As(err, &e) {
			err = e.Err
		}

		// For a Location that it cannot parse, net/http quotes the header, which may repeat the query.
		if strings.Contains(err.Error(), "Location header") {
			err = errors.New("it redirects to an invalid URL")
		}

		if errors.Is(err, context.DeadlineExceeded) {
			return nil, fmt.Errorf("%s did not respond in time: %w", req.URL.Host, context.DeadlineExceeded)
		}
		return nil, fmt.Errorf("call %s: %w", req.URL.Host, err)
	}
	defer resp.Body.Close()

	// One byte more than the limit shows whether the body is longer.
	body, err := io.ReadAll(io.LimitReader(resp.Body, int64(limit)+1))
	switch {
	case err != nil:
		return nil, fmt.Errorf("read the response of %s: %w", req.URL.Host, err)
	case len(body) > limit:
		return nil, fmt.Errorf("the response of %s is longer than %d bytes", req.URL.Host, limit)
	}
	return &Response{resp.StatusCode, body}, nil
}

// Get fetches a JSON document, which may be a set of keys, of at most limit bytes. Any status but 200 is an error, which may name the path
// of the URL.
func (c *Client) Get(ctx context.Context, address string, limit int) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, errors.New("not a URL")
	}

	// Kubernetes offers its keys only as application/jwk-set+json.
	req.Header.Set("Accept", "application/json, application/jwk-set+json")

	resp, err := c.Do(req, limit)
	if err != nil {
		return nil, err
	}

	if resp.Status/100 == 3 {
		return nil, fmt.Errorf("%s redirects (%d): use the final URL", req.URL.Host, resp.Status)
	}
	if resp.Status != http.StatusOK {
		return nil, fmt.Errorf("%s responds to %s with %d", req.URL.Host, req.URL.Path, resp.Status)
	}
	return resp.Body, nil
}

// Close closes the idle connections.
func (c *Client) Close() { c.http.CloseIdleConnections() }
