package aws

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	awssdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/awsconfig"
	"github.com/leasehold/leasehold/internal/dial"
)

// Limits of calls and connections.
const (
	callTimeout    = 30 * time.Second // the time limit of a call with its retries
	attemptTimeout = 10 * time.Second // the time limit of one attempt
	dialTimeout    = 5 * time.Second  // the time limit of connecting, and that of the TLS handshake
	maxRetryPause  = 3 * time.Second  // the longest pause before a retry
	maxResponse    = 1 << 20          // bytes of a response's body
	maxConnections = 64               // connections per host
	maxClients     = 32               // clients in the cache, one per config
)

// client has the clients of the AWS services for one version of a mount's config.
type client struct {
	iam *iam.Client
	sts *sts.Client
}

// clients caches a client for each config, so that calls with the same config share credentials and the SDK's quota of retries. All of them
// share the connections to AWS. It is safe for concurrent use.
type clients struct {
	dialer    dial.Dialer
	http      *http.Client    // the HTTP client of all configs
	transport *http.Transport // has the connections of http

	mu     sync.Mutex // guards recent
	recent []*cached  // most recently used first, at most maxClients
}

// cached is an entry of the cache.
type cached struct {
	key    [sha256.Size]byte // the hash of the config
	client *client
}

// newClients returns an empty cache. Its HTTP client follows no redirects and, as AWS's own tools do, uses the proxy that the environment
// names.
func newClients(dialer dial.Dialer) *clients {
	transport := &http.Transport{
		Proxy:                 http.ProxyFromEnvironment,
		DialContext:           dial.Func(dialer, dial.Options{Timeout: dialTimeout}),
		TLSClientConfig:       &tls.Config{MinVersion: tls.VersionTLS12},
		TLSHandshakeTimeout:   dialTimeout,
		ResponseHeaderTimeout: attemptTimeout,
		ForceAttemptHTTP2:     true,
		MaxIdleConnsPerHost:   maxConnections / 4,
		MaxConnsPerHost:       maxConnections,
	}
	dial.DropSilentConnections(transport)

	return &clients{dialer: dialer, transport: transport, http: &http.Client{
		Transport:     bounded{awsconfig.Transport{Next: transport}},
		Timeout:       attemptTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}

// close closes the idle connections.
func (c *clients) close() { c.transport.CloseIdleConnections() }

// bounded is an http.RoundTripper that limits the body of every response to maxResponse bytes.
type bounded struct{ next http.RoundTripper }

func (b bounded) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := b.next.RoundTrip(r)
	if err == nil {
		resp.Body = &boundedBody{resp.Body, maxResponse}
	}
	return resp, err
}

// boundedBody is the body of a response. Reading beyond the limit is an error, so that a part is not taken for the whole.
type boundedBody struct {
	io.ReadCloser
	left int // the bytes that may still be read
}

func (b *boundedBody) Read(p []byte) (int, error) {
	if b.left <= 0 {
		return 0, fmt.Errorf("the response is longer than %d bytes", maxResponse)
	}

	n, err := b.ReadCloser.Read(p[:min(len(p), b.left)])
	b.left -= n
	return n, err
}

// get returns the client for a config, or an error if identityFor allows no identity for the purpose. It makes no call to IAM or STS.
func (c *clients) get(ctx context.Context, r *root, p purpose) (*client, error) {
	// The identity is checked before the cache is, because a cached client may have been made for another purpose.
	signer, err := r.identityFor(p)
	if err != nil {
		return nil, err
	}

	// The cache key is a hash of the config, without some fields that do not affect the client.
	own := *r
	own.Rotation, own.NameTemplate, own.KeySince = nil, "", time.Time{}
	text, err := field.FormatJSON(&own)
	if err != nil {
		return nil, fmt.Errorf("encode config/root: %w", err)
	}
	key := sha256.Sum256(text)

	if found := c.find(key); found != nil {
		return found, nil
	}

	// The lock is not held meanwhile, so concurrent calls may each add a client for the same config.
	made, err := c.newClient(ctx, r, signer)
	if err != nil {
		return nil, newFailure("a call", err, r.secrets())
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.recent = slices.Insert(c.recent, 0, &cached{key, made})
	c.recent = c.recent[:min(len(c.recent), maxClients)]
	return made, nil
}

// find returns the cached client with this key and marks it as the most recently used. It returns nil if there is none.
func (c *clients) find(key [sha256.Size]byte) *client {
	c.mu.Lock()
	defer c.mu.Unlock()

	at := slices.IndexFunc(c.recent, func(e *cached) bool { return e.key == key })
	if at < 0 {
		return nil
	}

	found := c.recent[at]
	copy(c.recent[1:at+1], c.recent[:at])
	c.recent[0] = found
	return found.client
}

// newClient makes a client with the config's key, or with the default credentials of the node: the environment, the shared files,
// the role of the container or of the machine.
func (c *clients) newClient(ctx context.Context, r *root, signer identity) (*client, error) {
	retryer := newRetryer(r.MaxRetries)
	conf := awssdk.Config{
		Region: r.Region, HTTPClient: c.http, Retryer: func() awssdk.Retryer { return retryer },
		Credentials: credentials.NewStaticCredentialsProvider(r.AccessKey, r.SecretKey, ""),
	}

	if signer == theNodes {
		options := []func(*config.LoadOptions) error{config.WithRetryer(conf.Retryer)}
		if r.Region != "" {
			options = append(options, config.WithRegion(r.Region))
		}
		var err error
		if conf, err = awsconfig.LoadNode(ctx, c.dialer, options...); err != nil {
			return nil, fmt.Errorf("find the credentials of the node: %w", err)
		}
		conf.HTTPClient = c.http
	} else {
		conf.Credentials = awssdk.NewCredentialsCache(conf.Credentials)
	}

	// With the nodes' credentials, the region may have come from the node's own settings.
	if conf.Region == "" {
		conf.Region = DefaultRegion
	}

	return &client{
		iam: iam.NewFromConfig(conf, func(o *iam.Options) { o.BaseEndpoint = orNil(r.IAMEndpoint, o.BaseEndpoint) }),
		sts: sts.NewFromConfig(conf, func(o *sts.Options) {
			o.BaseEndpoint = orNil(r.STSEndpoint, o.BaseEndpoint)
			o.Region = cmp.Or(r.STSRegion, o.Region)
		}),
	}, nil
}

// orNil returns a pointer to text, or other if text is empty. The SDK takes nil for a value that is not set.
func orNil(text string, other *string) *string {
	if text == "" {
		return other
	}
	return &text
}

// newRetryer returns a retryer that repeats a call after temporary errors up to maxRetries times, with growing pauses. A negative number
// leaves the SDK's default.
func newRetryer(maxRetries int) awssdk.Retryer {
	return retry.NewStandard(func(o *retry.StandardOptions) {
		if maxRetries >= 0 {
			o.MaxAttempts = maxRetries + 1
		}
		o.MaxBackoff = maxRetryPause
	})
}

// withoutRepeats makes the SDK retry a call only if AWS has throttled it, and so has not carried it out. Otherwise a lost response could
// cause a second access key.
func withoutRepeats(o *iam.Options) {
	attempts := o.Retryer.MaxAttempts()
	o.Retryer = retry.NewStandard(func(o *retry.StandardOptions) {
		o.MaxAttempts, o.MaxBackoff = attempts, maxRetryPause
		o.Retryables = []retry.IsErrorRetryable{retry.RetryableErrorCode{Codes: retry.DefaultThrottleErrorCodes}}
	})
}

// errNotSent is the error of a call whose context ended before it was sent.
var errNotSent = errors.New("the call was canceled before it was sent")
