// Package kubernetes is the "kubernetes" auth method: pods log in with the token of their service account, which the API server
// of their cluster verifies.
//
//	POST config     {"kubernetes_host": "https://10.0.0.1:6443", "kubernetes_ca_cert": "…", "token_reviewer_jwt": "…"}
//	POST role/shop  {"bound_service_account_names": "billing", "bound_service_account_namespaces": "shop", "token_policies": "shop"}
//	POST login      {"role": "shop", "jwt": "…"}
//
// Paths and fields are Vault's; docs/auth/kubernetes.md is the page for operators.
//
// What the package guarantees:
//   - Each login is verified by the API server (TokenReview), so the token of a deleted pod is refused.
//   - A refusal does not say whether the role exists or which accounts it accepts (T29, responses that reveal what exists). Of the
//     faults of a token, only those of its times are explained to the caller. Other reasons are in the server's log.
//   - A login whose claims or address do not fit the role causes no call to the API server. The number of concurrent calls is limited.
//   - While the API server is unavailable or that limit is reached, a login that fits a role gets an error that clients retry. Others
//     are refused as usual, so this error does reveal that the role exists and accepts the claims, which nobody has verified.
package kubernetes

import (
	"sync"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/outgoing"
	"github.com/leasehold/leasehold/backend/roles"
	"github.com/leasehold/leasehold/internal/dial"
)

// accountDir is where a pod finds the token of its own service account and the CA certificate of its API server.
const accountDir = "/var/run/secrets/kubernetes.io/serviceaccount"

// Options are the dependencies of a Backend.
type Options struct {
	Dialer     dial.Dialer
	Now        func() time.Time // the clock for the expiry of tokens; nil for the system's
	AccountDir string           // the directory with the files of the node's own service account; empty for Kubernetes' own
}

// Backend is the auth method. It keeps only its HTTP clients and the number of current calls, and is safe for concurrent use.
type Backend struct {
	*backend.RouteTable
	roles.Roles[role, *role]

	dialer  dial.Dialer
	now     func() time.Time
	account string // the directory with the files of the node's own service account

	mu      sync.Mutex // guards clients
	clients map[server]*outgoing.Client
}

// server identifies an API server with its CA certificates.
type server struct{ host, ca string }

// maxClients is the most clients of API servers in the cache.
const maxClients = 64

// New makes the auth method.
func New(opts Options) *Backend {
	b := &Backend{Roles: roles.Of("role", newRole, roleFields.Read), dialer: opts.Dialer, now: opts.Now, account: opts.AccountDir,
		clients: make(map[server]*outgoing.Client)}
	if b.now == nil {
		b.now = time.Now
	}
	if b.account == "" {
		b.account = accountDir
	}

	b.RouteTable = backend.NewRouteTable(b.routes())
	return b
}

// Close closes the idle connections.
func (b *Backend) Close() error {
	b.mu.Lock()
	defer b.mu.Unlock()

	for at, c := range b.clients {
		c.Close()
		delete(b.clients, at)
	}
	return nil
}

// client returns the client for an API server from the cache, or makes one.
func (b *Backend) client(at server) (*outgoing.Client, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	if c := b.clients[at]; c != nil {
		return c, nil
	}

	c, err := outgoing.NewClient(b.dialer, at.host, at.ca)
	if err != nil {
		return nil, err
	}

	// A full cache drops one client, chosen by the random order of the map. Calls that still use it are not disturbed.
	if len(b.clients) >= maxClients {
		for other, dropped := range b.clients {
			dropped.Close()
			delete(b.clients, other)
			break
		}
	}
	b.clients[at] = c
	return c, nil
}

// Spec declares the auth method.
func (b *Backend) Spec() *backend.Spec {
	return &backend.Spec{
		Type: "kubernetes", API: b, NormalizePath: b.LowerName, Exists: b.Exists, NodeUses: b.nodeUses, Close: b.Close,
		NodeFiles: b.nodeFiles,
		Auth:      &backend.Auth{Login: b.Login, Renew: b.RenewLogin, Role: b.LoginRole},
	}
}
