package userpass

import (
	"context"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/tokenparams"
	"github.com/leasehold/leasehold/internal/lease"
)

// errLogin returns the error for an unknown name and for a wrong password, which must not be told apart.
func errLogin() error { return lease.Errorf(lease.Invalid, "invalid username or password") }

// Login checks a user's password, and returns the plan of the token. While the name is locked, it returns lease.ErrDenied, whatever the
// password is.
func (b *Backend) Login(ctx context.Context, req *backend.Request) (*backend.LoginPlan, error) {
	// The name is not validated: an invalid one is treated like an unknown one.
	name := strings.TrimPrefix(req.Path, loginPath)
	if err := b.checkLowerCase(req.Path, name); err != nil {
		return nil, err
	}

	in := loginFields.Read(req.Params)
	password := in.String("password")
	if err := in.Err(); err != nil {
		return nil, err
	}

	count, err := openCounter(ctx, req, name)
	if err != nil {
		return nil, err
	}
	u, err := b.authenticate(ctx, req, count, name, password)
	if err != nil {
		return nil, err
	}

	plan := u.Plan()
	plan.Role = name

	// By this form, lease.Holder.IsCalled knows that the case of the name does not matter.
	plan.DisplayName = lease.MethodName(req.Mount.Path) + "-" + name
	plan.Meta = map[string]string{"username": name}
	plan.Alias = backend.Alias{Name: name}
	return &plan, nil
}

// authenticate returns the user if the password is right, the name is not locked, and the user may log in from the client's
// address.
func (b *Backend) authenticate(ctx context.Context, req *backend.Request, count *counter, name, password string) (*user, error) {
	// The lock is checked before the queue, so that requests for locked names take no place in it.
	if err := count.check(); err != nil {
		return nil, err
	}

	u, version, matched, err := b.compareWithUser(ctx, req, count, name, password)
	if err != nil {
		return nil, err
	}

	if matched && !tokenparams.Permits(u.BoundCIDRs, req.ClientAddr) {
		// The password was right, so this is not counted as a failure. The response is the same as for a locked name.
		return nil, lease.ErrDenied
	}

	if err := count.record(ctx, matched); err != nil {
		return nil, err
	}
	if !matched {
		return nil, errLogin()
	}

	// The user may have been changed during the slow comparison. Once a new password is acknowledged, the old one must not work any more.
	if _, now, err := users.GetVersioned(req.Store, name); err != nil || now != version {
		return nil, &lease.Error{Code: lease.Unavailable, Message: "the user was changed during the login: try again", Err: err}
	}
	return u, nil
}

// compareWithUser waits at the gate, and compares the password with the named user's hash. It returns the user, which is nil if there is
// none, the version of its record, and whether the password is right.
func (b *Backend) compareWithUser(
	ctx context.Context, req *backend.Request, count *counter, name, password string,
) (*user, backend.Version, bool, error) {
	gate, err := b.gateFor(req.Store)
	if err != nil {
		return nil, "", false, err
	}
	turn, err := awaitTurn(ctx, gate)
	if err != nil {
		return nil, "", false, err
	}
	defer turn.Release()

	// The name may have been locked while this request waited.
	if err := count.check(); err != nil {
		return nil, "", false, err
	}

	u, version, err := users.GetVersioned(req.Store, name)
	if err != nil {
		return nil, "", false, err
	}
	highest, _, err := highestCost(req.Store)
	if err != nil {
		return nil, "", false, err
	}

	// The password of an unknown user is compared too, so that the response takes as long.
	hash := ""
	if u != nil {
		hash = u.Hash
	}

	// The hash may be of a password with its line end: one that was sent as password_hash, or that an earlier release has stored.
	trimmed := withoutLineEnd(password)
	matched := b.matches(hash, trimmed, highest) || (trimmed != password && b.matches(hash, password, highest))
	return u, version, matched, nil
}

// RenewLogin returns the token's user, nil if the user is gone or is being deleted.
func (b *Backend) RenewLogin(_ context.Context, r *backend.LoginRenewal) (*backend.CurrentRole, error) {
	u, err := users.Get(r.Store, r.Token.Role)
	if u == nil || u.Hash == "" || err != nil {
		return nil, err
	}
	return u.Current(), nil
}

// LoginRole returns the name of the user in a login, who may not exist.
func (*Backend) LoginRole(_ context.Context, req *backend.Request) (string, error) {
	return strings.TrimPrefix(req.Path, loginPath), nil
}
