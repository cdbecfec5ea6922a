// Package api is the HTTP client of the load generator. It is net/http with nothing added: it does not retry, follow the leader or batch,
// so that a call is one request to one node. Package client does all that, and is used only where it is itself what is measured.
package api

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"time"
)

// Config says how a Client calls its node.
type Config struct {
	Address   string // the node's URL
	Token     string // may be empty
	Namespace string
	Timeout   time.Duration // of a request with its response; 0 means none

	TLS   *tls.Config
	HTTP2 bool // has an effect only with TLS

	// OneConnection makes callers that share the Client share a connection too. Otherwise all would dial at once, and get one each.
	OneConnection bool
}

// Client calls one node, on connections of its own. It is safe for concurrent use.
type Client struct {
	config Config
	header http.Header // what With has added
	http   *http.Client
}

// New returns a Client, which connects with its first request.
func New(config Config) *Client {
	// The transport adds its protocols to the settings of TLS, so it gets a copy.
	transport := &http.Transport{TLSClientConfig: config.TLS.Clone(), ForceAttemptHTTP2: config.HTTP2}
	if config.OneConnection {
		transport.MaxConnsPerHost = 1
	}
	return &Client{config: config, header: http.Header{}, http: &http.Client{Transport: transport, Timeout: config.Timeout}}
}

// With returns a Client on the same connections that also sends a header, in place of one that the Config has.
func (c *Client) With(name, value string) *Client {
	header := c.header.Clone()
	header.Set(name, value)
	return &Client{config: c.config, header: header, http: c.http}
}

// Close closes the connections that are not in use.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// Fields is a JSON object in the body of a request.
type Fields = map[string]any

// Open sends a request to a path below /v1/, and returns the body of the response as soon as it begins. body is sent as JSON, unless it is
// nil or a []byte. A status of 300 or more is an error.
func (c *Client) Open(ctx context.Context, method, path string, body any) (io.ReadCloser, error) {
	text, encoded := body.([]byte)
	if body != nil && !encoded {
		var err error
		if text, err = json.Marshal(body); err != nil {
			return nil, err
		}
	}

	request, err := http.NewRequestWithContext(ctx, method, c.config.Address+"/v1/"+path, bytes.NewReader(text))
	if err != nil {
		return nil, err
	}
	if c.config.Token != "" {
		request.Header.Set("X-Vault-Token", c.config.Token)
	}
	if c.config.Namespace != "" {
		request.Header.Set("X-Vault-Namespace", c.config.Namespace)
	}
	maps.Copy(request.Header, c.header)

	response, err := c.http.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode < http.StatusMultipleChoices {
		return response.Body, nil
	}

	// The status is the error, also if its explanation is cut short.
	defer response.Body.Close()
	explanation, _ := io.ReadAll(response.Body)
	return nil, fmt.Errorf("%s %s: %w", method, path, &refusal{response.StatusCode, bytes.TrimSpace(explanation)})
}

// Send is Open for the whole body.
func (c *Client) Send(ctx context.Context, method, path string, body any) ([]byte, error) {
	response, err := c.Open(ctx, method, path, body)
	if err != nil {
		return nil, err
	}
	defer response.Close()
	return io.ReadAll(response)
}

// Call is Send for a response in JSON, which it decodes into result.
func (c *Client) Call(ctx context.Context, method, path string, body, result any) error {
	text, err := c.Send(ctx, method, path, body)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, result)
}

// Read decodes the field "data" of what a path has.
func (c *Client) Read(ctx context.Context, path string, data any) error {
	return c.Call(ctx, http.MethodGet, path, nil, &struct{ Data any }{data})
}

// Write writes to a path, and ignores what a successful response says.
func (c *Client) Write(ctx context.Context, path string, body any) error {
	_, err := c.Send(ctx, http.MethodPut, path, body)
	return err
}

// Delete deletes what a path has.
func (c *Client) Delete(ctx context.Context, path string) error {
	_, err := c.Send(ctx, http.MethodDelete, path, nil)
	return err
}

// refusal is a response with a status of 300 or more.
type refusal struct {
	status int
	body   []byte
}

func (r *refusal) Error() string { return fmt.Sprintf("status %d: %.300s", r.status, r.body) }

// Status returns the status of a call with this error: 200 for any success, and 0 if there was no response.
func Status(err error) int {
	if err == nil {
		return http.StatusOK
	}
	if refused, ok := errors.AsType[*refusal](err); ok {
		return refused.status
	}
	return 0
}
