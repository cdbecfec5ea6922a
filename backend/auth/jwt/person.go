package jwt

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/jwt/claims"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
)

// errNoBrowser is Vault's error if the config has no client.
var errNoBrowser = lease.Errorf(lease.Invalid, "OIDC login is not configured for this mount")

// authURL serves oidc/auth_url, which returns the address for the browser. As in Vault, the address is empty if the role does not exist or
// does not allow the redirect; clients then tell people to ask for help. The reason goes to the server's log, not to the caller.
func (b *Backend) authURL(ctx context.Context, req *backend.Request, _ string) (*backend.Response, error) {
	in := b.reader(req)
	redirect, nonce := in.String("redirect_uri"), in.String("client_nonce")
	name, err := b.roleName(req)
	if err != nil {
		return nil, err
	}

	i, err := b.issuer(req)
	switch {
	case err != nil:
		return nil, err
	case i.ClientID == "":
		return nil, errNoBrowser
	case name == "":
		return nil, lease.Errorf(lease.Invalid, "missing role")
	case redirect == "":
		return nil, lease.Errorf(lease.Invalid, "missing redirect_uri")
	case len(redirect) > maxText || len(nonce) > maxNonce:
		return nil, lease.Errorf(lease.Invalid, "redirect_uri, client_nonce: at most %d and %d bytes are allowed", maxText, maxNonce)
	}

	// The provider's endpoints are fetched together with its keys.
	set, err := i.current(ctx)
	if err != nil {
		return nil, providerUnavailable(err)
	}

	r, err := b.roleForRedirect(req, name, redirect)
	if r == nil {
		var refusal *lease.Error
		if errors.As(err, &refusal) && refusal.Code == lease.Invalid {
			return &backend.Response{Data: map[string]any{"auth_url": ""}, Withheld: refusal.Err}, nil
		}
		return nil, err
	}

	s, err := begin(req, name, redirect, nonce)
	if err != nil {
		return nil, err
	}
	state, err := s.seal(req.Mount.ID)
	if err != nil {
		return nil, fmt.Errorf("begin a login: %w", err)
	}

	address, err := set.provider.address(i.config, r, s, state)
	if err != nil {
		return nil, err
	}
	return &backend.Response{Data: map[string]any{"auth_url": address}}, nil
}

// providerUnavailable returns the error while the identity provider is unavailable.
func providerUnavailable(err error) error {
	return &lease.Error{Code: lease.Unavailable, Err: err, Message: "the identity provider does not answer this server at the moment: " +
		"try again"}
}

// roleForRedirect returns a role if it has the type oidc and allows the redirect address. Otherwise the error's cause says why not.
func (b *Backend) roleForRedirect(req *backend.Request, name, redirect string) (*role, error) {
	r, err := b.Load(req.Store, name)
	switch {
	case err != nil:
		return nil, err
	case r == nil:
		return nil, refused(fmt.Errorf("role %q could not be found", name))
	case r.Type != typeOIDC:
		return nil, refused(fmt.Errorf("role %q is of the type jwt: it cannot be used for browser logins", name))
	case !r.returnsTo(redirect):
		return nil, refused(fmt.Errorf("role %q: redirect_uri %q is not among allowed_redirect_uris", name, field.CleanText(redirect)))
	}
	return r, nil
}

// readCallback checks the state of a callback, and exchanges its code for tokens at the identity provider. The ID token in the result has
// not been verified yet.
func (b *Backend) readCallback(ctx context.Context, req *backend.Request, i *issuer) (*login, error) {
	in := b.reader(req)
	if i.ClientID == "" {
		return nil, errNoBrowser
	}

	s, err := resume(req, in.String("state"), in.String("client_nonce"))
	if err != nil {
		return nil, err
	}

	// The provider sends an error in place of a code if it has refused the login. explain has no such parameter.
	code := in.String("code")
	if req.Path == callbackPath && in.String("error") != "" {
		return nil, lease.Errorf(lease.Invalid, "the identity provider has refused: %s",
			field.CleanText(cut(strings.TrimSpace(in.String("error")+" "+in.String("error_description")))))
	}
	if code == "" || len(code) > maxCode {
		return nil, lease.Errorf(lease.Invalid, "no code was received from the identity provider: start again")
	}

	set, err := i.current(ctx)
	if err != nil {
		return nil, providerUnavailable(err)
	}
	g, err := i.redeem(ctx, &set.provider, s, code)
	if err != nil {
		return nil, err
	}
	return &login{role: s.Role, token: g.ID, grant: g, provider: &set.provider}, nil
}

// loginPerson serves oidc/callback, which completes a login through a browser.
func (b *Backend) loginPerson(ctx context.Context, req *backend.Request) (*backend.LoginPlan, error) {
	i, err := b.issuer(req)
	if err != nil {
		return nil, err
	}

	l, err := b.readCallback(ctx, req, i)
	if err != nil {
		return nil, err
	}

	plan, _, err := b.check(ctx, req, i, l)
	if err != nil {
		return nil, err
	}

	// The state is used up last. Of concurrent callbacks with the same state, only the one that stores the mark gets a token.
	return plan, l.grant.loginState.finish(ctx, req)
}

// checkPerson checks that a token belongs to this login, and returns its claims together with those of the userinfo endpoint. If that
// endpoint fails, it returns the token's own claims, and lacking is the reason.
func (i *issuer) checkPerson(
	ctx context.Context, l *login, r *role, now time.Time, c claims.Claims,
) (all claims.Claims, lacking, err error) {
	// The token must name the issuer of the provider's document, whatever bound_issuer says.
	if iss, _ := c["iss"].(string); !i.discovers(iss) {
		return c, nil, lease.Errorf(lease.Invalid, "error validating token: invalid issuer (iss) claim")
	}

	if c["nonce"] != l.grant.loginState.nonce() {
		return c, nil, lease.Errorf(lease.Invalid, "error validating token: invalid nonce: the token was issued for another login")
	}

	// A token that names the client to which it was issued must name this server.
	if party := c["azp"]; party != nil && party != i.ClientID {
		return c, nil, lease.Errorf(lease.Invalid, "error validating token: invalid authorized party (azp) claim")
	}

	if err := c.CheckAge(now, r.MaxAge, r.leeways()); err != nil {
		return c, nil, refused(fmt.Errorf("role %q: %w", l.role, err))
	}

	all, lacking = i.withUserInfo(ctx, l.provider, l.grant, c)
	return all, lacking, nil
}
