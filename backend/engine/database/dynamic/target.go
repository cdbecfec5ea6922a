package dynamic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/lease"
)

// Create creates the login of an intent that Prepare has planned. If an earlier attempt for the same intent has created it, it gets a new
// password.
func (ls *Logins) Create(ctx context.Context, in *backend.Intent) (*backend.Created, error) {
	data, err := DecodeLeaseData(in.Internal)
	if err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}

	// The function runs again if the connection's password is rotated meanwhile. sent records whether any of its runs may have reached the
	// server.
	var login map[string]any
	var warnings []string
	sent := false
	key := core.PoolKey{Mount: in.Request.Mount.ID, Name: data.Connection}
	err = ls.pools.Use(ctx, in.Request.Store, key, func(p *core.Pool) (err error) {
		var password string
		password, warnings, err = ls.createLogin(ctx, p, in, data)
		login = p.Conn.DescribeLogin(in.ExternalName, password)
		if !errors.As(err, new(*dialect.Unsent)) {
			sent = true
		}
		return err
	})

	// After an error, the login may exist and has to be dropped, unless it is certain that nothing has reached the server.
	if err != nil && !sent {
		return nil, backend.NothingCreated(core.MissingIsInvalid(err))
	}
	if err != nil {
		return nil, core.MissingIsInvalid(err)
	}

	// Each lease keeps its data in memory, so the creation and rollback statements are dropped from it. Only Redis nodes need them again.
	if data.Repair == nil {
		data.Creation = nil
		data.Rollback = nil
	}
	internal, err := data.Encode()
	if err != nil {
		return nil, err
	}
	return &backend.Created{Data: login, Internal: internal, Warnings: warnings}, nil
}

// createLogin creates the login of an intent in the way of the pool's family.
func (ls *Logins) createLogin(ctx context.Context, p *core.Pool, in *backend.Intent, data *LeaseData) (string, []string, error) {
	if err := data.CheckPlugin(p); err != nil {
		return "", nil, lease.Errorf(lease.Invalid, "%s", err)
	}
	return ls.families(p).CreateLogin(ctx, p, in, data)
}

// MakeLogin is the step of Family.CreateLogin that all families share. It gives the login of an intent a new password, which it returns.
// The scripts are nil if the login exists and needs nothing else. It adds to data what a drop needs to know about the login.
func MakeLogin(ctx context.Context, p *core.Pool, in *backend.Intent, data *LeaseData,
	creation, rollback dialect.Script) (password string, warnings []string, err error) {
	login := &dialect.Login{
		Name: in.ExternalName, Until: in.ExpireTime, Living: in.Living, Older: data.Older, Script: creation, Rollback: rollback,
	}
	password, login.Secret, err = p.Conn.DrawPassword(in.Request, data.Policy, nil, login.Script, login.Rollback)
	if err != nil {
		return "", nil, &dialect.Unsent{Err: err}
	}

	backend.NoteContactAt(ctx, core.Connections.Prefix+data.Connection)
	warnings, err = p.Create(ctx, login)
	p.Conn.NoteFallBack(ctx, in.Request, data.Connection)
	if err != nil {
		failure := p.Conn.Failure("make the login", err, password, login.Secret)
		failure.Hint = cmp.Or(failure.Hint, hintOfCreation(p.Conn, in.Request.Mount.Path, in.Role, err))
		return "", nil, failure
	}

	// The drop will need these to narrow down which sessions can be the login's.
	if login.Older != (dialect.OlderSessions{}) {
		data.Mark = backend.Mark(in.Request.Cluster)
		data.Older = login.Older
	}
	return password, warnings, nil
}

// CreationScripts parses the creation and rollback statements that the lease has kept from its role.
func (data *LeaseData) CreationScripts(d dialect.Dialect) (creation, rollback dialect.Script, err error) {
	creation, err = d.Parse(dialect.ForCreation, data.Creation)
	if err != nil {
		return nil, nil, lease.Errorf(lease.Invalid, "creation_statements: %s", err)
	}

	rollback, err = d.Parse(dialect.ForRollback, data.Rollback)
	if err != nil {
		return nil, nil, lease.Errorf(lease.Invalid, "rollback_statements: %s", err)
	}
	return creation, rollback, nil
}

// Renew moves the login's expiry, if the server has one. It fails if the role was deleted, or if it finds that the login is gone.
func (ls *Logins) Renew(ctx context.Context, r *backend.Renewal) (time.Duration, error) {
	data, err := DecodeLeaseData(r.Internal)
	if err != nil {
		return 0, err
	}
	if err := ctx.Err(); err != nil {
		return 0, err
	}

	currentRole, err := Roles.Get(r.Store, r.Role)
	if err != nil {
		return 0, err
	}
	if currentRole == nil {
		return 0, fmt.Errorf("error during renew: could not find role with name %q", r.Role)
	}

	return 0, ls.pools.Use(ctx, r.Store, core.PoolKey{Mount: r.Mount.ID, Name: data.Connection}, func(p *core.Pool) error {
		return renewLogin(ctx, p, r, data, currentRole)
	})
}

// renewLogin renews the login of a lease at the pool's server, with the renew_statements that its role has now.
func renewLogin(ctx context.Context, p *core.Pool, r *backend.Renewal, data *LeaseData, currentRole *Role) (err error) {
	if err := data.CheckPlugin(p); err != nil {
		return err
	}

	// If the role has another connection by now, its statements are meant for another server, and are not used.
	login := &dialect.Login{Name: r.ExternalName, Until: r.ExpireTime}
	if currentRole.Connection == data.Connection {
		login.Script, err = p.Dialect.Parse(dialect.ForRenewal, currentRole.Renewal)
		if err != nil {
			return fmt.Errorf("renew_statements: %w", err)
		}
	}

	// A renewal that does not reach the server must not count as a sign that the server works.
	if !p.Dialect.Traits().LocalRenewal {
		backend.NoteContactAt(ctx, core.Connections.Prefix+data.Connection)
	}

	err = p.Renew(ctx, login)
	switch {
	// With ErrRefused, the lease is no longer renewable. Spec.IsGone relies on this being the only such error.
	case errors.Is(err, dialect.ErrAbsent):
		return &lease.Error{Code: lease.Invalid, Err: backend.ErrRefused,
			Message: "the login no longer exists in the database: request a new one"}
	case err != nil:
		return p.Conn.Failure("renew the login", err)
	}
	return nil
}

// Destroy drops the login. It succeeds if the login is already gone.
func (ls *Logins) Destroy(ctx context.Context, d *backend.Destruction) error {
	data, err := DecodeLeaseData(d.Internal)
	if err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}

	currentRole, err := Roles.Get(d.Store, d.Role)
	if err != nil {
		return err
	}
	data.FollowRole(currentRole)

	err = ls.pools.Use(ctx, d.Store, core.PoolKey{Mount: d.Mount.ID, Name: data.Connection}, func(p *core.Pool) error {
		return ls.families(p).DropLogin(ctx, p, d, data)
	})

	var missing *core.MissingConnection
	if errors.As(err, &missing) {
		return fmt.Errorf("%w: write config/%s again, with an account that may drop logins", err, data.Connection)
	}
	return err
}

// FollowRole takes the settings for a drop from the lease's role as it is now, so that an operator can fix them for existing leases. If the
// role was deleted or has another connection now, those from the time of the issue stay.
func (data *LeaseData) FollowRole(currentRole *Role) {
	if currentRole != nil && currentRole.Connection == data.Connection {
		data.Revocation = currentRole.Revocation
		data.Owner = currentRole.Owner
	}
}

// DropLogin is the step of Family.DropLogin that all families share. It drops the login, and sets d.Kept and d.Warning.
func DropLogin(ctx context.Context, p *core.Pool, d *backend.Destruction, data *LeaseData) (err error) {
	if err := data.CheckPlugin(p); err != nil {
		return backend.Permanent(err)
	}

	login := &dialect.Login{
		Name:   d.ExternalName,
		Until:  d.ExpireTime,
		Owner:  data.Owner,
		Orphan: d.LeaseID == "",
		Mark:   data.Mark,
		Older:  data.Older,

		KeepOwner: d.KeepData,
	}

	// Faulty statements must not leave the login usable, so the dialect is called all the same, and disables it.
	login.Script, err = p.Dialect.Parse(dialect.ForRevocation, data.Revocation)
	if err != nil {
		login.Faulty = &dialect.OperatorError{Err: err}
	}

	backend.NoteContactAt(ctx, core.Connections.Prefix+data.Connection)
	err = p.Drop(ctx, login)
	d.Kept = login.Kept
	if err != nil {
		return destroyError(p.Conn, err)
	}

	if login.Warning != "" {
		d.Warning = lease.Warning{Text: login.Warning, Minor: true}
	}
	return nil
}

// CheckPlugin returns an error if the connection now leads to another kind of server than when the lease was issued.
func (data *LeaseData) CheckPlugin(p *core.Pool) error {
	if p.Conn.HasDialectOf(data.Plugin) {
		return nil
	}
	return fmt.Errorf("the login was created with %s, but connection %q now uses %s: restore its earlier settings",
		data.Plugin, data.Connection, p.Conn.Plugin)
}
