package database

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/lease"
)

// Create creates the login of an intent that Prepare has planned. If an earlier attempt for the same intent has created it, it gets a new
// password.
func (b *Backend) Create(ctx context.Context, in *backend.Intent) (*backend.Created, error) {
	data, err := decodeLeaseData(in.Internal)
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
	err = b.pools.use(ctx, in.Request.Store, poolKey{in.Request.Mount.ID, data.Connection}, func(p *pool) (err error) {
		var password string
		password, warnings, err = p.makeLogin(ctx, in, data)
		login = p.conn.describeLogin(in.ExternalName, password)
		if !errors.As(err, new(*dialect.Unsent)) {
			sent = true
		}
		return err
	})

	// After an error, the login may exist and has to be dropped, unless it is certain that nothing has reached the server.
	if err != nil && !sent {
		return nil, backend.NothingCreated(missingIsInvalid(err))
	}
	if err != nil {
		return nil, missingIsInvalid(err)
	}

	// Each lease keeps its data in memory, so the creation and rollback statements are dropped from it. Only Redis nodes need them again.
	if data.Repair == nil {
		data.Creation = nil
		data.Rollback = nil
	}
	internal, err := data.encode()
	if err != nil {
		return nil, err
	}
	return &backend.Created{Data: login, Internal: internal, Warnings: warnings}, nil
}

// makeLogin creates the login of an intent and returns its password. It adds to data what later calls need to know about the login.
func (p *pool) makeLogin(ctx context.Context, in *backend.Intent, data *leaseData) (password string, warnings []string, err error) {
	if err := data.checkPlugin(p); err != nil {
		return "", nil, lease.Errorf(lease.Invalid, "%s", err)
	}

	// If the lease is already active, its login only gets a new password. At an SQL server, the lease no longer has the statements to
	// create the login, so that must still exist.
	login := &dialect.Login{Name: in.ExternalName, Until: in.ExpireTime, Living: in.Living, Older: data.Older}
	if in.Living && p.Nodes == nil {
		err = p.requireLogin(ctx, in, data)
	} else {
		login.Script, login.Rollback, err = data.creationScripts(p.dialect)
	}
	if err != nil {
		return "", nil, err
	}

	password, login.Secret, err = p.conn.drawPassword(in.Request, data.Policy, nil, login.Script, login.Rollback)
	if err != nil {
		return "", nil, &dialect.Unsent{Err: err}
	}

	backend.NoteContactAt(ctx, connections.Prefix+data.Connection)
	warnings, err = p.Create(ctx, login)
	p.conn.noteFallBack(ctx, in.Request, data.Connection)
	if err != nil {
		failure := p.conn.failure("make the login", err, password, login.Secret)
		failure.Hint = cmp.Or(failure.Hint, p.conn.hintOfCreation(in.Request.Mount.Path, in.Role, err))
		return "", nil, failure
	}

	// The password is never stored, but its hash is enough to create the user again at a Redis node that loses it.
	if p.Nodes != nil {
		data.Repair = &repairable{Hash: p.Nodes.Hash(password), Lineage: in.Request.LeaseLineage(), Replaced: in.Living || in.Repeated}
	}

	// The drop will need these to narrow down which sessions can be the login's.
	if login.Older != (dialect.OlderSessions{}) {
		data.Mark = backend.Mark(in.Request.Cluster)
		data.Older = login.Older
	}
	return password, warnings, nil
}

// requireLogin returns an error unless the login of an active lease exists. A renewal without statements finds that out.
func (p *pool) requireLogin(ctx context.Context, in *backend.Intent, data *leaseData) error {
	backend.NoteContactAt(ctx, connections.Prefix+data.Connection)
	err := p.Renew(ctx, &dialect.Login{Name: in.ExternalName, Until: in.ExpireTime})
	switch {
	case errors.Is(err, dialect.ErrAbsent):
		return in.Conflict("its login no longer exists in the database")
	case err != nil:
		return p.conn.failure("find the login", err)
	}
	return nil
}

// creationScripts parses the creation and rollback statements that the lease has kept from its role.
func (data *leaseData) creationScripts(d dialect.Dialect) (creation, rollback dialect.Script, err error) {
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
func (b *Backend) Renew(ctx context.Context, r *backend.Renewal) (time.Duration, error) {
	data, err := decodeLeaseData(r.Internal)
	if err != nil {
		return 0, err
	}
	if err := ctx.Err(); err != nil {
		return 0, err
	}

	currentRole, err := roles.Get(r.Store, r.Role)
	if err != nil {
		return 0, err
	}
	if currentRole == nil {
		return 0, fmt.Errorf("error during renew: could not find role with name %q", r.Role)
	}

	return 0, b.pools.use(ctx, r.Store, poolKey{r.Mount.ID, data.Connection}, func(p *pool) error {
		return p.renewLogin(ctx, r, data, currentRole)
	})
}

// renewLogin renews the login of a lease at the pool's server, with the renew_statements that its role has now.
func (p *pool) renewLogin(ctx context.Context, r *backend.Renewal, data *leaseData, currentRole *role) (err error) {
	if err := data.checkPlugin(p); err != nil {
		return err
	}

	// If the role has another connection by now, its statements are meant for another server, and are not used.
	login := &dialect.Login{Name: r.ExternalName, Until: r.ExpireTime}
	if currentRole.Connection == data.Connection {
		login.Script, err = p.dialect.Parse(dialect.ForRenewal, currentRole.Renewal)
		if err != nil {
			return fmt.Errorf("renew_statements: %w", err)
		}
	}

	// A renewal that does not reach the server must not count as a sign that the server works.
	if !p.dialect.Traits().LocalRenewal {
		backend.NoteContactAt(ctx, connections.Prefix+data.Connection)
	}

	err = p.Renew(ctx, login)
	switch {
	// With ErrRefused, the lease is no longer renewable. Spec.IsGone relies on this being the only such error.
	case errors.Is(err, dialect.ErrAbsent):
		return &lease.Error{Code: lease.Invalid, Err: backend.ErrRefused,
			Message: "the login no longer exists in the database: request a new one"}
	case err != nil:
		return p.conn.failure("renew the login", err)
	}
	return nil
}

// Destroy drops the login. It succeeds if the login is already gone.
func (b *Backend) Destroy(ctx context.Context, d *backend.Destruction) error {
	data, err := decodeLeaseData(d.Internal)
	if err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}

	currentRole, err := roles.Get(d.Store, d.Role)
	if err != nil {
		return err
	}
	data.followRole(currentRole)

	err = b.pools.use(ctx, d.Store, poolKey{d.Mount.ID, data.Connection}, func(p *pool) error {
		drop := func() error { return p.dropLogin(ctx, d, data) }

		// An orphan has no lease to show that its drop has begun, so that is recorded. Otherwise an interrupted drop would leave a disabled
		// login that looks like one that is kept on purpose. Only an SQL server tells that a login is disabled.
		if p.SQL != nil && d.LeaseID == "" {
			return recordingDrop(ctx, d.Store, d.ExternalName, drop)
		}
		return drop()
	})

	var missing *missingConnection
	if errors.As(err, &missing) {
		return fmt.Errorf("%w: write config/%s again, with an account that may drop logins", err, data.Connection)
	}
	return err
}

// followRole takes the settings for a drop from the lease's role as it is now, so that an operator can fix them for existing leases. If the
// role was deleted or has another connection now, those from the time of the issue stay.
func (data *leaseData) followRole(currentRole *role) {
	if currentRole != nil && currentRole.Connection == data.Connection {
		data.Revocation = currentRole.Revocation
		data.Owner = currentRole.Owner
	}
}

// dropLogin drops the login of a lease or an orphan at the pool's server. It sets d.Kept and d.Warning.
func (p *pool) dropLogin(ctx context.Context, d *backend.Destruction, data *leaseData) (err error) {
	if err := data.checkPlugin(p); err != nil {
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
	login.Script, err = p.dialect.Parse(dialect.ForRevocation, data.Revocation)
	if err != nil {
		login.Faulty = &dialect.OperatorError{Err: err}
	}

	backend.NoteContactAt(ctx, connections.Prefix+data.Connection)
	err = p.Drop(ctx, login)
	d.Kept = login.Kept
	if err != nil {
		return p.conn.destroyError(err)
	}

	// The server responds, so batches that disable logins need no longer avoid it (see lockOutPause).
	p.lockOutHungAt.Store(nil)

	if login.Warning != "" {
		d.Warning = lease.Warning{Text: login.Warning, Minor: true}
	}
	return nil
}

// checkPlugin returns an error if the connection now leads to another kind of server than when the lease was issued.
func (data *leaseData) checkPlugin(p *pool) error {
	if p.conn.dialects.byPlugin[data.Plugin].Dialect == p.dialect {
		return nil
	}
	return fmt.Errorf("the login was created with %s, but connection %q now uses %s: restore its earlier settings",
		data.Plugin, data.Connection, p.conn.Plugin)
}
