// Package clientcert is the "cert" auth method: machines log in with the client certificate of their TLS connection. It is
// independent of package cert, from which nodes get their own certificates.
//
//	POST certs/web  {"certificate": "-----BEGIN CERTIFICATE-----…", "allowed_common_names": "*.web.example.com", "token_policies": "web"}
//	POST login      {"name": "web"}
//
// Paths, fields and texts follow Vault's; docs/auth/cert.md is the page for operators. What the path calls a certificate is called a role
// here: it has the certificates of an authority, or single client certificates, and the conditions for a login.
//
// What the package guarantees:
//   - A certificate is accepted only from the client's own connection to a node or a trusted proxy (backend.ClientChain), and only
//     while it is valid.
//   - A role that does not exist and a role that refuses the certificate give the same error (T29, responses that reveal what
//     exists). The reason is in the server's log. A certificate that a role accepts gets another error if the client's address is
//     outside the role's token_bound_cidrs.
//   - Unless disable_binding is set, a token is renewed only over a connection with the same certificate, and only while its role
//     still accepts that certificate.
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
		Type: "cert", API: b, NormalizePath: b.LowerName, Exists: b.Exists, FindDefects: b.FindDefects,
		Auth: &backend.Auth{Login: b.Login, Renew: b.RenewLogin, Role: b.LoginRole, ClientCerts: true},
	}
}

// Exists reports whether the role or the revocation list of a write exists, so that policies can tell create from update.
func (b *Backend) Exists(ctx context.Context, req *backend.Request) (bool, error) {
	// The path of a list is also its key in the store.
	if strings.HasPrefix(req.Path, crlPrefix) {
		_, exists, err := req.Store.Get(req.Path)
		return exists, err
	}
	return b.Roles.Exists(ctx, req)
}
