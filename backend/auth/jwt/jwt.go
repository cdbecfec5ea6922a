// Package jwt is the "jwt" auth method: workloads log in with a token from their platform, such as GitHub Actions, GitLab or
// Kubernetes, and need no secret of their own.
//
//	POST config   {"oidc_discovery_url": "https://token.actions.githubusercontent.com"}
//	POST role/ci  {"user_claim": "repository", "bound_audiences": "https://github.com/acme", "bound_claims": {"repository": "acme/app"},
//	               "token_policies": "deploy", "token_ttl": "10m"}
//	POST login    {"role": "ci", "jwt": "…"}
//
// People log in through a browser, with roles of the type "oidc" (browser.go):
//
//	POST oidc/auth_url  {"role": "staff", "redirect_uri": "http://localhost:8250/oidc/callback", "client_nonce": "…"}
//	GET  oidc/callback  ?state=…&code=…&client_nonce=…
//
// The method is also available as the mount type "oidc", in which new roles have the type "oidc" by default.
//
// Paths, fields and texts follow Vault's, with some additions; docs/auth/jwt.md and docs/auth/oidc.md are the pages for operators.
//
// What the package guarantees:
//   - A token is accepted only if a key of the configured issuer has signed it with an asymmetric algorithm, whatever its header
//     contains.
//   - A role is written only if it says who may log in (defect.go).
//   - A role that does not exist and a role that refuses the token's claims give the same error (T29, responses that reveal what
//     exists). The reason is in the server's log, and in the response of "explain". A caller can still learn that a role exists in
//     other ways: the role's own leeways decide whether a signed token counts as expired, a token that the role accepts gets another
//     error outside its token_bound_cidrs, and oidc/auth_url returns an address only for a role that allows the redirect.
//   - A node fetches the keys of a mount's issuer rarely and by one call at a time, however many forged tokens arrive. While the
//     issuer is unavailable, the known keys stay valid for a day after their fetch, also on the next leader (savedkeys.go).
//   - The keys are fetched from the host that an operator has configured or that the issuer's own document names, over https unless
//     that is a loopback address, and not from a cloud's metadata service unless the configured URL has its IP address (T16, calls to
//     internal addresses). The addresses of hosts that the node reaches through its proxy are up to that proxy: see outgoing.Proxy.
package jwt

import (
	"context"
	"sync"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/roles"
	"github.com/leasehold/leasehold/internal/dial"
)

// Options are the dependencies of a Backend.
type Options struct {
	Dialer dial.Dialer
	Now    func() time.Time // the clock for the times in tokens; nil: the system's
	Type   string           // "jwt" or "oidc", which is also the default type of new roles; "": jwt
}

// Backend is the auth method. It has no state but the keys of issuers, and is safe for concurrent use.
type Backend struct {
	*backend.RouteTable
	roles.Roles[role, *role]
	dialer dial.Dialer
	kind   string // the mount type: "jwt" or "oidc"
	now    func() time.Time

	ctx   context.Context    // the context of fetches, which may last longer than the logins that started them
	close context.CancelFunc // cancels ctx
	work  sync.WaitGroup     // counts the goroutines that fetch keys

	mu      sync.Mutex         // guards issuers
	issuers map[string]*issuer // the cached issuers, by mount ID
}

// New makes the auth method.
func New(opts Options) *Backend {
	if opts.Now == nil {
		opts.Now = time.Now
	}
	if opts.Type == "" {
		opts.Type = typeJWT
	}

	initial := func() *role { return newRole(opts.Type) }
	b := &Backend{Roles: roles.Of("role", initial, roleFields.Read), dialer: opts.Dialer, kind: opts.Type, now: opts.Now,
		issuers: make(map[string]*issuer)}
	b.RouteTable = backend.NewRouteTable(b.routes())
	b.ctx, b.close = context.WithCancel(context.Background())
	return b
}

// Close ends the current fetches, waits for them, and closes the connections to all issuers.
func (b *Backend) Close() error {
	b.close()
	b.work.Wait()

	b.mu.Lock()
	defer b.mu.Unlock()
	for id, i := range b.issuers {
		i.close()
		delete(b.issuers, id)
	}
	return nil
}

// Spec declares the auth method.
func (b *Backend) Spec() *backend.Spec {
	return &backend.Spec{
		Type: b.kind, API: b, NormalizePath: b.LowerName, Exists: b.Exists, FindDefects: b.FindDefects, Close: b.Close,
		Auth: &backend.Auth{Login: b.Login, Renew: b.RenewLogin, Role: b.loginRole},
	}
}

func (b *Backend) loginRole(_ context.Context, req *backend.Request) (string, error) {
	return b.roleName(req)
}
