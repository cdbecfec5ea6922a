package jwt

import (
	"context"
	"errors"
	"slices"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/auth/jwt/claims"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/lease"
)

// explain tells an operator whether a login would succeed, and why not. Unlike a login it requires a token of this server with access to
// the path, so the response may contain the role's rules. It issues nothing. A login through a browser is explained by its redirect address
// before it begins, and by the parameters of the callback at its end. The latter uses up the provider's code.
func (b *Backend) explain(ctx context.Context, req *backend.Request, _ string) (*backend.Response, error) {
	i, err := b.issuer(req)
	if err != nil {
		return nil, err
	}

	// Without a role, the request has failed before there was a login to explain.
	role, plan, c, err := b.tryLogin(ctx, req, i)
	if role == "" {
		return nil, err
	}

	data := map[string]any{"role": role, "accepted": err == nil, "reason": "", "claims": map[string]any(c)}
	var refusal *lease.Error
	switch {
	case err == nil && plan != nil:
		data["token_policies"], data["metadata"], data["display_name"] = append([]string{}, plan.Policies...), plan.Meta, plan.DisplayName
		if plan.Groups != nil {
			data["groups"] = plan.Groups.Names
		}

	// The redirect address is allowed. There is no token to describe yet.
	case err == nil:

	// A refusal is the answer and not an error. Its cause has the details that a login writes only to the server's log.
	case errors.As(err, &refusal) && (refusal.Code == lease.Invalid || refusal.Code == lease.Denied):
		data["reason"] = refusal.Message
		if refusal.Err != nil {
			data["reason"] = field.CleanText(refusal.Err.Error())
		}

	default:
		return nil, err
	}

	return &backend.Response{Data: data}, nil
}

// tryLogin carries out the steps of the login that the parameters describe. The role is "" if it fails before it has a login to check. The
// plan is nil if the parameters describe only the start of a login through a browser.
func (b *Backend) tryLogin(
	ctx context.Context, req *backend.Request, i *issuer,
) (role string, plan *backend.LoginPlan, c claims.Claims, err error) {
	in := b.reader(req)
	var l *login
	switch {
	case in.String("state") != "":
		l, err = b.readCallback(ctx, req, i)

	case in.String("redirect_uri") != "":
		if role, err = b.roleName(req); err == nil && role == "" {
			err = lease.Errorf(lease.Invalid, "missing role")
		}
		if err == nil {
			_, err = b.roleForRedirect(req, role, in.String("redirect_uri"))
		}
		return role, nil, nil, err

	default:
		l, err = b.readLogin(req)
	}
	if err != nil {
		return "", nil, nil, err
	}

	if plan, c, err = b.check(ctx, req, i, l); err != nil {
		return l.role, nil, c, err
	}

	// The server makes this last check itself when it creates the token of a real login.
	policies := plan.Policies
	if !plan.NoDefaultPolicy {
		policies = append(slices.Clone(policies), defaultPolicy)
	}
	return l.role, plan, c, lease.CheckLogin(sortedSet(policies), plan.Meta)
}
