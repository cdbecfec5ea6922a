// Package clientcert is the "cert" auth method: machines log in with the client certificate of their TLS connection. It is
// independent of package cert, from which nodes get their own certificates.
//
//	POST certs/web  {"certificate": "-----BEGIN CERTIFICATE-----…", "allowed_common_names": "*.web.example.com", "token_policies": "web"}
//	POST login      {"name": "web"}
//
// Paths, fields and texts are Vault's; docs/auth/cert.md is the page for operators. What the path calls a certificate is called a role
// here: it has the certificates of an authority, or single client certificates, and the conditions for a login.
//
// What the package guarantees:
//   - A certificate is accepted only from the client's own connection (backend.ClientChain), and only while it is valid.
//   - What a caller without a token learns depends only on the certificate that was presented, never on whether a role exists or
//     what it requires (T29, responses that reveal what exists). The reason is in the server's log.
//   - A token is renewed only over a connection with the same certificate, and only while that certificate could still log in.
package clientcert

import (
	"context"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/roles"
)

// Options are the dependencies of a Backend.
type Options struct {
	Now func() time.Time // the clock for the validity of certificates; nil: the system's
}

// Backend is the auth method. It keeps no state and is safe for concurrent use.
type Backend struct {
	*backend.RouteTable
	roles.Roles[role, *role]
	now func() time.Time
}

// New makes the auth method.
func New(opts Options) *Backend {
	if opts.Now == nil {
		opts.Now = time.Now
	}
	b := &Backend{Roles: roles.Of("certs", newRole, roleFields.Read), now: opts.Now}
	b.RouteTable = backend.NewRouteTable(b.routes())
	return b
}

// Spec declares the auth method.
func (b *Backend) Spec() *backend.Spec {
	return &backend.Spec{
		Type: "cert", API: b, NormalizePath: b.LowerName, Exists: b.Exists,
		Auth: &backend.Auth{Login: b.Login, Renew: b.RenewLogin, Role: b.LoginRole, ClientCerts: true},
	}
}

// Exists distinguishes the creation of a role or list from an update.
func (b *Backend) Exists(ctx context.Context, req *backend.Request) (bool, error) {
	if strings.HasPrefix(req.Path, crlPrefix) {
		_, exists, err := req.Store.Get(req.Path)
		return exists, err
	}
	return b.Roles.Exists(ctx, req)
}
