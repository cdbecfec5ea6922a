// Package awsconfig configures the AWS SDK so that all of its connections go through a node's dialer.
package awsconfig

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	awssdk "github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/smithy-go"

	"github.com/leasehold/leasehold/internal/dial"
)

const (
	defaultRegion   = "us-east-1"     // the region if neither the settings nor the SDK's sources name one
	dialTimeout     = 5 * time.Second // the limit for connecting, and again for the TLS handshake
	responseTimeout = time.Minute     // the limit from the end of a request to the start of its response
)

// Access says how to reach a service. Without an AccessKey, Load takes whatever is empty from the SDK's usual sources. With one, those are
// not consulted, except that the region may come from AWS_REGION.
type Access struct {
	Region, Endpoint                   string
	AccessKey, SecretKey, SessionToken string
}

// EndpointURL returns the endpoint with a scheme, which Vault's settings may omit.
func (a Access) EndpointURL() string {
	if a.Endpoint == "" || strings.Contains(a.Endpoint, "://") {
		return a.Endpoint
	}
	return "https://" + a.Endpoint
}

// BaseEndpoint returns the endpoint for the options of a client: that of a if it has one, and otherwise usual. That is the one that the
// SDK has found, or nil for that of AWS.
func (a Access) BaseEndpoint(usual *string) *string {
	if a.Endpoint == "" {
		return usual
	}
	return new(a.EndpointURL())
}

// Load returns the SDK's configuration, and a function that closes the idle connections to the service. Its HTTP client follows no
// redirects.
func (a Access) Load(ctx context.Context, dialer dial.Dialer) (conf awssdk.Config, closeIdle func(), err error) {
	roots, err := bundle()
	if err != nil {
		return conf, nil, err
	}

	conf.Region = cmp.Or(a.Region, os.Getenv("AWS_REGION"))
	if a.AccessKey != "" {
		conf.Credentials = credentials.NewStaticCredentialsProvider(a.AccessKey, a.SecretKey, a.SessionToken)
	} else if conf, err = LoadNode(ctx, dialer, config.WithRegion(a.Region)); err != nil {
		return conf, nil, fmt.Errorf("find credentials for AWS: %w", err)
	}

	// This client is for the service itself. The sources of credentials keep the one that LoadNode has given them.
	transport := &http.Transport{
		Proxy:                 http.ProxyFromEnvironment,
		DialContext:           dial.Func(dialer, dial.Options{Timeout: dialTimeout}),
		TLSClientConfig:       &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots},
		TLSHandshakeTimeout:   dialTimeout,
		ResponseHeaderTimeout: responseTimeout,
		ExpectContinueTimeout: time.Second,
	}
	dial.DropSilentConnections(transport)

	conf.Region = cmp.Or(conf.Region, defaultRegion)
	conf.HTTPClient = &http.Client{
		Transport:     Transport{Next: transport},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	return conf, transport.CloseIdleConnections, nil
}

// bundle returns the system's CAs together with those in the file that AWS_CA_BUNDLE names. If that is not set it returns nil, which makes
// TLS use the system's.
func bundle() (*x509.CertPool, error) {
	file := os.Getenv("AWS_CA_BUNDLE")
	if file == "" {
		return nil, nil
	}
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("AWS_CA_BUNDLE: %w", err)
	}

	roots := systemRoots()
	if !roots.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("AWS_CA_BUNDLE: %s has no certificate", file)
	}
	return roots, nil
}

// systemRoots returns a copy of the system's CAs. A bundle adds to them, because it applies to all services: the private CA of a bucket
// must not lock out KMS or STS.
func systemRoots() *x509.CertPool {
	if roots, err := x509.SystemCertPool(); err == nil {
		return roots
	}
	return x509.NewCertPool()
}

// Error is an error response of a service, with a code such as "AccessDenied".
type Error struct{ Code, Message string }

// Error implements error.
func (e *Error) Error() string { return strings.TrimSuffix(e.Code+": "+e.Message, ": ") }

// Cause returns the part of an SDK error that says what went wrong, without the operation, the attempts and the request's IDs.
func Cause(err error) error {
	if refusal, ok := errors.AsType[smithy.APIError](err); ok {
		return &Error{refusal.ErrorCode(), refusal.ErrorMessage()}
	}

	// If a connection has failed during the search for credentials, the error keeps the steps of that search. It would otherwise seem to be
	// about the connection to the service.
	if failure, ok := errors.AsType[*url.Error](err); ok && !strings.Contains(err.Error(), "credentials") {
		return failure.Err
	}

	if operation, ok := errors.AsType[*smithy.OperationError](err); ok {
		return operation.Err
	}
	return err
}
