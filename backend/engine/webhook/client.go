package webhook

import (
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/backend/outgoing"
	"github.com/leasehold/leasehold/internal/dial"
)

// Limits of clients and connections.
const (
	maxClients      = 32               // clients in the cache
	maxIdlePerHost  = 8                // idle connections of one client to one host
	handshakeLimit  = 10 * time.Second // the time for a TLS handshake
	maxConnsPerHost = 256              // all connections of one client to one host
)

// clients caches an HTTP client for each config: calls with the same config share connections, and calls with different configs do not.
type clients struct {
	dialer dial.Dialer

	mu     sync.Mutex // guards recent
	recent []*cached  // most recently used first, at most maxClients
}

// cached is an entry of the cache.
type cached struct {
	key    [sha256.Size]byte // the hash of the config and the dev flag that the client was made for
	client *http.Client
}

// get returns the client for a config, and makes it if the cache has none. dev allows calls to loopback hosts that are not listed.
func (c *clients) get(cfg *config, dev bool) (*http.Client, error) {
	text, err := field.FormatJSON(struct {
		Config *config
		Dev    bool
	}{cfg, dev})
	if err != nil {
		return nil, fmt.Errorf("encode config: %w", err)
	}
	key := sha256.Sum256(text)

	c.mu.Lock()
	defer c.mu.Unlock()

	at := slices.IndexFunc(c.recent, func(e *cached) bool { return e.key == key })
	if at < 0 {
		client, err := newClient(&guard{config: *cfg, dev: dev, dialer: c.dialer})
		if err != nil {
			return nil, err
		}

		// A full cache drops the client that was used least recently. Calls that still use it are not disturbed.
		if len(c.recent) == maxClients {
			c.recent[maxClients-1].client.CloseIdleConnections()
			c.recent = c.recent[:maxClients-1]
		}

		c.recent = append(c.recent, &cached{key, client})
		at = len(c.recent) - 1
	}

	// The entry moves to the front, as the one that was used most recently.
	found := c.recent[at]
	copy(c.recent[1:at+1], c.recent[:at])
	c.recent[0] = found
	return found.client, nil
}

// close empties the cache, and closes the idle connections of its clients.
func (c *clients) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range c.recent {
		e.client.CloseIdleConnections()
	}
	c.recent = nil
}

// newClient makes a client that connects only to what the guard allows.
func newClient(g *guard) (*http.Client, error) {
	roots, err := g.config.roots()
	if err != nil {
		return nil, fmt.Errorf("ca_cert: %w", err)
	}
	certificates, err := g.config.certificates()
	if err != nil {
		return nil, err
	}

	transport := &http.Transport{
		DialContext:         g.dial,
		TLSClientConfig:     &tls.Config{RootCAs: roots, Certificates: certificates, ServerName: g.config.ServerName},
		TLSHandshakeTimeout: handshakeLimit,
		MaxIdleConnsPerHost: maxIdlePerHost,
		MaxConnsPerHost:     maxConnsPerHost,
	}
	client := outgoing.NewHTTPClient(transport)

	// HTTP/2 buffers a response up to its stream's window even while the call waits for the budget, and the default window is 4 MiB. That
	// of the connection stays at 1 GiB, which the streams that wait cannot fill, so they do not hold up those that have a share.
	transport.HTTP2.MaxReceiveBufferPerStream = smallResponse
	return client, nil
}
