// Package rotateroot gives the account of a database connection a new password that only Leasehold knows. It needs dialect.Session of a
// server.
//
// Wherever a rotation stops, the connection still works, and so do the others that share its account: rotate.go has the steps.
package rotateroot

import (
	"context"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/rotation"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/lease"
)

// Rotator serves rotate-root, on request and on a schedule. It is safe for concurrent use.
type Rotator struct {
	dialer    dial.Dialer
	dialects  *core.Registry
	pools     *core.Pools
	rotations *backend.KeyedLock // held during a rotation, by namespace and username
}

// New returns the rotator of an engine. rotations is the lock that it holds during a rotation, by namespace and username.
func New(ps *core.Pools, rotations *backend.KeyedLock) *Rotator {
	return &Rotator{dialer: ps.Dialer, dialects: ps.Dialects, pools: ps, rotations: rotations}
}

// Routes returns the route of rotate-root.
func (ro *Rotator) Routes() []backend.Route {
	return []backend.Route{
		{Path: "rotate-root/{name}", Operation: backend.Write, Input: core.OnlyName, Serve: core.Named(ro.rotateRoot), ChangesAccount: true,
			Help: "Gives the connection's account a new password, which is not shown."},
	}
}

// rotateRoot serves rotate-root/<name>.
func (ro *Rotator) rotateRoot(ctx context.Context, req *backend.Request, name string) (*backend.Response, error) {
	return ro.rotateAccount(ctx, req, name, rotation.Always)
}

// Scheduled returns the backend.Rotator for the accounts of connections that have a schedule.
func (ro *Rotator) Scheduled() backend.Rotator {
	return rotation.Root{Several: true, Paths: ro.pools.Connections, Try: ro.pools.TryConnection,
		RotatePath: func(path string) string { return "rotate-root/" + strings.TrimPrefix(path, core.Connections.Prefix) },
		Load: func(store backend.Store, path string) (rotation.Schedule, string, error) {
			c, err := core.Connections.Get(store, strings.TrimPrefix(path, core.Connections.Prefix))
			if c == nil {
				return rotation.Schedule{}, "", err
			}
			return c.Schedule, c.Username, nil
		},
		Rotate: func(ctx context.Context, req *backend.Request, path string, proceed func() error) error {
			_, err := ro.rotateAccount(ctx, req, strings.TrimPrefix(path, core.Connections.Prefix), proceed)
			return err
		},
	}.Rotator()
}

// rotateAccount rotates the password of a connection's account, and reports the outcome. It calls proceed once it has its turn, and gives
// up if that fails.
func (ro *Rotator) rotateAccount(ctx context.Context, req *backend.Request, name string, proceed func() error) (*backend.Response, error) {
	r, err := ro.newRotation(req, name)
	if err != nil {
		return nil, err
	}

	// Rotations with the same username in a namespace take turns, through whichever connection: each could undo the other's change.
	done, err := ro.rotations.Lock(ctx, req.Mount.Namespace, r.own.conn.Username)
	if err != nil {
		return nil, err
	}

	// The connection is read again, since it may have changed during the wait.
	if err = proceed(); err == nil {
		r, err = ro.newRotation(req, name)
	}
	if err != nil {
		done()
		return nil, err
	}

	advice, changed, err := r.run(ctx, req, ro.pools)
	r.own.conn.NoteFallBack(ctx, req, name)
	done()

	// Earlier snapshots have a password that may no longer work, so a new one is saved if snapshots are scheduled. That is also needed
	// after an error, since the candidate may be the only password that works.
	if changed {
		advice = append(advice, req.RootRotated(ctx)...)
	}

	req.ReportRotation(ctx, backend.Rotation{Path: core.Connections.Prefix + name, Account: r.own.conn.Username, Err: err, Warnings: advice,
		Connection: core.Connections.Prefix + name})
	if err != nil {
		return nil, err
	}
	return backend.Advised(nil, advice), nil
}

// newRotation prepares a rotation of a connection as it is stored now. It does not contact the server.
func (ro *Rotator) newRotation(req *backend.Request, name string) (*rootRotation, error) {
	c, _, err := ro.dialects.LoadConnection(req.Store, name)
	if err != nil {
		return nil, core.MissingIsInvalid(err)
	}

	if c.Username == "" || c.Password == "" {
		return nil, lease.Errorf(lease.Invalid, "unable to rotate root credentials: connection %q has no username and "+
			"password to start from: write them", name)
	}
	d := c.Dialect()
	if d == nil {
		return nil, lease.Errorf(lease.Internal, "the plugin %q of connection %q is not known to this version", c.Plugin, name)
	}

	r := &rootRotation{dialer: ro.dialer, dialect: d, now: req.CurrentTime,
		own: &affectedConnection{dialects: ro.dialects, mount: req.Mount, store: req.Store, name: name, conn: c}}
	if r.statements, err = d.Parse(dialect.ForRootRotation, c.Rotation); err != nil {
		return nil, lease.Errorf(lease.Invalid, "root_rotation_statements: %s", err)
	}
	return r, nil
}
