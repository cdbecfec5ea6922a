package tokens

import (
	"context"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/lease"
)

// checkRole refuses the renewal of a token whose role has withdrawn its access. It is the one check for all auth methods and token roles.
// role is nil if it is gone. A policy that the role has gained withdraws nothing, and arrives with the next login.
func checkRole(t *lease.Token, role *backend.CurrentRole) error {
	name := lease.Printable(t.Role)
	switch {
	case role == nil:
		return notRenewable("the token's role or user %q does not exist any more, not renewing", name)
	case role.Created > t.Created:
		return notRenewable("the token's role or user %q was deleted and created again, not renewing", name)
	}

	if withdrawn := slices.DeleteFunc(slices.Clone(t.Policies), role.Grants); len(withdrawn) > 0 {
		return notRenewable("policies have changed, not renewing: %q no longer grants %s", name, strings.Join(withdrawn, ", "))
	}
	return nil
}

// notRenewable returns the refusal of a renewal. Its code tells clients that the token still works until it expires.
func notRenewable(format string, args ...any) error {
	return lease.Invalidf(format, args...).WithCode(lease.CodeLeaseNotRenewable).WithHint("log in again, or create a new token")
}

// currentRole asks the auth method of a mount for the role of one of its tokens. It is nil if the role is gone.
func (s *Store) currentRole(ctx context.Context, mount *lease.Mount, t *lease.Token) (*backend.CurrentRole, error) {
	method, err := s.authenticator(mount, "")
	if err != nil {
		return nil, err
	}

	role, err := method.Renew(ctx, &backend.LoginRenewal{Mount: mount, Token: t, Store: s.barrier.Store(mount.ID)})
	if err != nil {
		return nil, lease.UpstreamError(err)
	}
	return role, nil
}

// confirmLogin takes back the new token of a login if its user was deleted meanwhile, because the deletion revokes only the tokens that
// exist by then. The credentials were checked against a user who existed at the time checked. If this node fails first, nobody has the
// token's secret.
func (s *Store) confirmLogin(ctx context.Context, mount *lease.Mount, t *lease.Token, checked lease.Time) error {
	role, err := s.currentRole(ctx, mount, t)
	if err == nil && role != nil && role.Created <= checked {
		return nil
	}

	// A token that cannot be revoked is harmless too, since it is not handed out.
	_, _ = s.revoke(ctx, t.Hash, lease.CauseAbandoned, false)
	if err != nil {
		return err
	}
	return lease.Invalidf("the user was deleted or replaced during the login")
}
