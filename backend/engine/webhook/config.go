package webhook

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/outgoing"
	"github.com/leasehold/leasehold/backend/stored"
)

// Limits and defaults of a config.
const (
	// These are for timeout, the time limit of one call.
	DefaultTimeout = 30 * time.Second
	MinTimeout     = time.Second
	MaxTimeout     = 5 * time.Minute

	// These are for max_answer, the limit for the body of a response, in bytes.
	DefaultMaxAnswer = 64 << 10
	MinMaxAnswer     = 1 << 10
	MaxMaxAnswer     = 1 << 20

	MaxAllowedHosts = 64       // entries of allowed_hosts
	MaxPEM          = 64 << 10 // bytes of one PEM field
)

// settings is where a mount stores its config. There is only one, which has the name "".
var settings = stored.Collection[config]{Prefix: "config", Noun: "config"}

// config has the hosts that a mount may call, and the settings for calls. The zero config allows no hosts.
type config struct {
	AllowedHosts []string      `json:"allowed_hosts,omitempty"`   // names or addresses, each with or without a port, as they were written
	CACert       string        `json:"ca_cert,omitempty"`         // the trusted CA certificates, in PEM; empty for those of the system
	ClientCert   string        `json:"client_cert,omitempty"`     // the certificate for mutual TLS, in PEM
	ClientKey    string        `json:"client_key,omitempty"`      // its key, in PEM
	ServerName   string        `json:"tls_server_name,omitempty"` // the name to verify in certificates; empty for the host of the URL
	Timeout      time.Duration `json:"timeout,omitempty"`         // the time limit of one call; 0 for DefaultTimeout
	MaxAnswer    int           `json:"max_answer,omitempty"`      // the limit for a response, in bytes; 0 for DefaultMaxAnswer
}

func (c *config) timeout() time.Duration {
	if c.Timeout == 0 {
		return DefaultTimeout
	}
	return c.Timeout
}

func (c *config) maxAnswer() int {
	if c.MaxAnswer == 0 {
		return DefaultMaxAnswer
	}
	return c.MaxAnswer
}

// loadConfig returns the mount's config; the zero config if none was written.
func loadConfig(store backend.Store) (*config, error) {
	return settings.GetOrDefault(store, "")
}

// readConfig returns the config with its defaults filled in, but without the client key.
func readConfig(_ context.Context, req *backend.Request, _ string) (*backend.Response, error) {
	c, err := loadConfig(req.Store)
	if err != nil {
		return nil, err
	}

	// The response has an empty list rather than null.
	hosts := c.AllowedHosts
	if hosts == nil {
		hosts = []string{}
	}
	return &backend.Response{Data: map[string]any{
		"allowed_hosts":   hosts,
		"ca_cert":         c.CACert,
		"client_cert":     c.ClientCert,
		"tls_server_name": c.ServerName,
		"timeout":         int64(c.timeout() / time.Second),
		"max_answer":      c.maxAnswer(),
	}}, nil
}

// writeConfig changes only the fields that were sent. The empty value clears a field.
func writeConfig(ctx context.Context, req *backend.Request, _ string) (*backend.Response, error) {
	in := configFields.Read(req.Params)
	if err := settings.Update(ctx, req.Store, "", func(c *config, _ bool) error { return c.edit(in) }); err != nil {
		return nil, err
	}
	return nil, nil
}

// edit applies the fields that were sent and checks the result.
func (c *config) edit(in *field.Reader) error {
	if in.Has("allowed_hosts") {
		c.AllowedHosts = in.Strings("allowed_hosts")
		checkAllowedHosts(in, c.AllowedHosts)
	}
	for _, f := range c.pems() {
		field.Update(in, f.name, f.text)
	}
	field.Update(in, "tls_server_name", &c.ServerName)
	field.Update(in, "timeout", &c.Timeout)
	field.Update(in, "max_answer", &c.MaxAnswer)

	c.check(in)
	return in.Err()
}

// check records an error in the Reader if the config as a whole is invalid.
func (c *config) check(in *field.Reader) {
	if t := c.timeout(); t < MinTimeout || t > MaxTimeout {
		in.Failf("timeout: %v is not between %v and %v", t, MinTimeout, MaxTimeout)
	}
	if n := c.maxAnswer(); n < MinMaxAnswer || n > MaxMaxAnswer {
		in.Failf("max_answer: %d bytes is not between %d and %d", n, MinMaxAnswer, MaxMaxAnswer)
	}

	for _, f := range c.pems() {
		if n := len(*f.text); n > MaxPEM {
			in.Failf("%s: %d bytes long, at most %d are allowed: leave out certificates that are not needed", f.name, n, MaxPEM)
		}
	}
	if _, err := c.roots(); err != nil {
		in.Failf("ca_cert: %s: send one or more certificates in PEM", err)
	}
	if (c.ClientCert == "") != (c.ClientKey == "") {
		in.Failf("client_cert and client_key belong together: send both, or clear both")
	}
	if _, err := c.certificates(); err != nil {
		in.Failf("client_cert and client_key are not a matching certificate and key: send both in PEM")
	}

	if c.ServerName != "" {
		if _, err := outgoing.Host(c.ServerName); err != nil {
			in.Failf("tls_server_name: %q %s: write the name or address in the service's certificate, without a port",
				field.CleanText(c.ServerName), err)
		}
	}
}

// pemField is a field of the config that holds PEM, with its name in the API.
type pemField struct {
	name string
	text *string
}

func (c *config) pems() []pemField {
	return []pemField{{"ca_cert", &c.CACert}, {"client_cert", &c.ClientCert}, {"client_key", &c.ClientKey}}
}

// roots returns the trusted CA certificates. It returns nil if the config has none, which stands for those of the system.
func (c *config) roots() (*x509.CertPool, error) {
	if c.CACert == "" {
		return nil, nil
	}
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM([]byte(c.CACert)) {
		return nil, fmt.Errorf("no certificate in it")
	}
	return pool, nil
}

// certificates returns the client certificate in the form that tls.Config takes; nil if the config has none.
func (c *config) certificates() ([]tls.Certificate, error) {
	if c.ClientCert == "" {
		return nil, nil
	}
	pair, err := tls.X509KeyPair([]byte(c.ClientCert), []byte(c.ClientKey))
	if err != nil {
		return nil, fmt.Errorf("client certificate: %w", err)
	}
	return []tls.Certificate{pair}, nil
}
