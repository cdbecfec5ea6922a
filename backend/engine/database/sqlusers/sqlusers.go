// Package sqlusers has what the database engine does only for logins at SQL servers. It needs dialect.SQLServer of a server.
//
// Beside creating and dropping single logins, it disables and drops them in batches (lockout.go, bulkdrop.go). It also finds out what a
// server has lost in a restart or a failover, reports that, and repairs it when an operator asks: watch.go has the overview.
package sqlusers

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/dynamic"
	"github.com/leasehold/leasehold/backend/engine/database/static"
	"github.com/leasehold/leasehold/internal/lease"
)

// never is the time of something that has not happened, or is not planned.
const never lease.Time = 0

// Users is the dynamic.Family of SQL servers, and does all else that only their logins need. It is safe for concurrent use.
type Users struct {
	dialects *core.Registry
	pools    *core.Pools
	static   *static.Roles
	destroy  func(context.Context, *backend.Destruction) error // ends a login as a revocation does

	watches *Watches           // what the leader remembers about each connection between its checks
	turns   *backend.KeyedLock // lets the checks at one host and port run one at a time

	lockOutHungAt core.PerPool[atomic.Pointer[time.Time]] // when a batch last hung at a pool (see lockOutPause)
}

var _ dynamic.Family = (*Users)(nil)

// New returns the SQL users of an engine. The pools must report their writes to ws. destroy is the engine's backend.Target.Destroy.
func New(ps *core.Pools, ws *Watches, roles *static.Roles, destroy func(context.Context, *backend.Destruction) error) *Users {
	return &Users{
		dialects: ps.Dialects, pools: ps, static: roles, destroy: destroy,
		watches: ws, turns: backend.NewKeyedLock(maxTurnWaiters),
	}
}

// Task returns the periodic check of the servers.
func (us *Users) Task() backend.Task {
	return backend.Task{
		Name: "check of SQL servers", Run: us.watchServers, Forget: us.forgetMounts,
		Timeout: core.RoundTimeout, RunsInOutage: true, RunsWhileFrozen: true,
	}
}

// CreateLogin implements dynamic.Family.
func (*Users) CreateLogin(ctx context.Context, p *core.Pool, in *backend.Intent, data *dynamic.LeaseData) (string, []string, error) {
	// If the lease is already active, its login only gets a new password. The lease no longer has the statements to create the login, so
	// that must still exist.
	if in.Living {
		if err := requireLogin(ctx, p, in, data); err != nil {
			return "", nil, err
		}
		return dynamic.MakeLogin(ctx, p, in, data, nil, nil)
	}

	creation, rollback, err := data.CreationScripts(p.Dialect)
	if err != nil {
		return "", nil, err
	}
	return dynamic.MakeLogin(ctx, p, in, data, creation, rollback)
}

// requireLogin returns an error unless the login of an active lease exists. A renewal without statements finds that out.
func requireLogin(ctx context.Context, p *core.Pool, in *backend.Intent, data *dynamic.LeaseData) error {
	backend.NoteContactAt(ctx, core.Connections.Prefix+data.Connection)
	err := p.Renew(ctx, &dialect.Login{Name: in.ExternalName, Until: in.ExpireTime})
	switch {
	case errors.Is(err, dialect.ErrAbsent):
		return in.Conflict("its login no longer exists in the database")
	case err != nil:
		return p.Conn.Failure("find the login", err)
	}
	return nil
}

// DropLogin implements dynamic.Family.
func (us *Users) DropLogin(ctx context.Context, p *core.Pool, d *backend.Destruction, data *dynamic.LeaseData) error {
	drop := func() error {
		if err := dynamic.DropLogin(ctx, p, d, data); err != nil {
			return err
		}

		// The server responds, so batches that disable logins need no longer avoid it (see lockOutPause).
		us.lockOutHungAt.Of(p).Store(nil)
		return nil
	}

	// An orphan has no lease to show that its drop has begun, so that is recorded. Otherwise an interrupted drop would leave a disabled
	// login that looks like one that is kept on purpose.
	if d.LeaseID == "" {
		return dynamic.RecordingDrop(ctx, d.Store, d.ExternalName, drop)
	}
	return drop()
}

// EndInventory implements dynamic.Family.
func (us *Users) EndInventory(key core.PoolKey) { us.closeUnkept(key) }
