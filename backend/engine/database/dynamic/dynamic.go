// Package dynamic has the roles of the database engine, and the logins that they lease, as far as those are the same at all servers.
//
// A lease keeps a LeaseData, with which its login can be dropped even after the role has been deleted. What differs between SQL servers and
// Redis nodes is behind Family, which the packages sqlusers and redisusers implement with the help of MakeLogin and DropLogin.
package dynamic

import (
	"context"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/field"
)

// Logins serves roles, and is the backend.Target of their leases. It is safe for concurrent use.
type Logins struct {
	dialects *core.Registry
	pools    *core.Pools

	families     Families
	staticExists func(store backend.Store, name string) (bool, error) // reports whether a static role has a name
}

// Family creates and drops logins at the servers of one family of dialects. Its methods get a pool of that family. A creation or a drop may
// run again with another pool if the connection's password is rotated meanwhile.
type Family interface {
	// CreateLogin creates the login of an intent, or gives it a new password. It adds to data what later calls need to know.
	CreateLogin(ctx context.Context, p *core.Pool, in *backend.Intent, data *LeaseData) (password string, warnings []string, err error)
	// DropLogin drops the login of a lease or an orphan. It succeeds if the login is gone, and sets d.Kept and d.Warning.
	DropLogin(ctx context.Context, p *core.Pool, d *backend.Destruction, data *LeaseData) error
	// EndInventory is called when an inventory has finished with a connection, whose sessions may then be closed.
	EndInventory(key core.PoolKey)
}

// Families returns the Family of a pool's server.
type Families func(*core.Pool) Family

// New returns the roles and logins of an engine. staticExists reports whether a static role has a name.
func New(ps *core.Pools, families Families, staticExists func(backend.Store, string) (bool, error)) *Logins {
	return &Logins{dialects: ps.Dialects, pools: ps, families: families, staticExists: staticExists}
}

// Routes returns the routes of roles and leased logins.
func (ls *Logins) Routes() []backend.Route {
	return []backend.Route{
		{Path: "roles", Operation: backend.List, Input: field.Paging, Serve: Roles.ServeList, Help: "Lists the roles: after, limit."},
		{Path: "roles/{name}", Operation: backend.Read, Input: core.OnlyName, Output: roleFields, Serve: readRole, Help: "Reads a role."},
		{Path: "roles/{name}", Operation: backend.Write, Input: roleFields, Serve: core.Named(ls.writeRole),
			TTLs: backend.TTLFields{Default: "default_ttl", Max: []string{"max_ttl"}},
			Help: "Creates or changes a role: db_name, creation_statements, revocation_statements, renew_statements, " +
				"rollback_statements, default_ttl, max_ttl."},
		{Path: "roles/{name}", Operation: backend.Delete, Input: core.OnlyName, Serve: deleteRole,
			Help: "Deletes a role. Its leases are still destroyed."},
		{Path: "creds/{name}", Operation: backend.Read, Class: backend.Issue, Waits: true, Input: credsFields, Output: loginFields,
			Help: "Creates a database user for a role, with a lease."},
	}
}
