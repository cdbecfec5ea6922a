package rabbitmq

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/leasehold/leasehold/backend/outgoing"
	"github.com/leasehold/leasehold/internal/dial"
)

const (
	connectTimeout = 5 * time.Second // limits connecting, and again the TLS handshake
	maxConns       = 64              // the most connections of one client
	maxClients     = 256             // the most clients that are cached
)

// client is shared by all calls with the same address and CA certificates.
type client struct {
	http *http.Client
	// deleting has a weight of maxConns. Each DELETE of a user holds one unit, and listUndisturbed takes all of them to keep those calls
	// out.
	deleting *semaphore.Weighted
}

// clientKey has the settings of a connection that need a client of their own.
type clientKey struct{ uri, ca string }

// clients is a cache of clients. It is safe for concurrent use.
type clients struct {
	dialer dial.Dialer

	mu    sync.Mutex // guards byKey
	byKey map[clientKey]*client
}

// get returns the client for a connection, and makes it if there is none.
func (cs *clients) get(c *connection) (*client, error) {
	key := clientKey{c.URI, c.CA}
	cs.mu.Lock()
	defer cs.mu.Unlock()

	if found := cs.byKey[key]; found != nil {
		return found, nil
	}

	roots, err := outgoing.Roots(c.CA)
	if err != nil {
		return nil, fmt.Errorf("ca_cert: %w", err)
	}

	// A full cache is simply dropped. The connections of its clients close once they have been idle.
	if cs.byKey == nil || len(cs.byKey) == maxClients {
		cs.byKey = make(map[clientKey]*client)
	}

	connect := dial.Func(cs.dialer, dial.Options{Timeout: connectTimeout, Check: checkDial})
	cs.byKey[key] = &client{deleting: semaphore.NewWeighted(maxConns), http: outgoing.NewHTTPClient(&http.Transport{
		DialContext: connect, TLSClientConfig: &tls.Config{RootCAs: roots}, TLSHandshakeTimeout: connectTimeout,
		MaxConnsPerHost: maxConns, MaxIdleConnsPerHost: maxConns,
	})}
	return cs.byKey[key], nil
}

// close closes the idle connections of all cached clients.
func (cs *clients) close() error {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, c := range cs.byKey {
		c.http.CloseIdleConnections()
	}
	return nil
}

// checkDial checks the address to which a host name has resolved, before each connection (T16, calls to internal addresses).
func checkDial(resolved netip.AddrPort) error { return checkAddr(resolved.Addr()) }

// checkAddr returns an error for an address that is always blocked, such as that of a metadata service.
func checkAddr(addr netip.Addr) error {
	if reason := outgoing.Forbidden(addr); reason != "" {
		return fmt.Errorf("%s is %s, and calls to it are blocked", addr, reason)
	}
	return nil
}
