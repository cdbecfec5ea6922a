// Package database is the "database" engine: logins of PostgreSQL, MySQL, MariaDB, Redis and Valkey that live as long as their
// leases. docs/engines/database.md has the fields, and links to the setup for each server.
//
// A mount has connections (config/<name>: the server and the account that manages its logins) and roles (roles/<name>: the
// connection, and the statements that create and drop a login). A lease at creds/<role> is a login whose name is never used
// again. A static role (static-roles/<name>) keeps an existing account instead, and replaces its password: see package static.
//
// This package puts the engine together, and serves the writes, checks and deletions of connections, which concern all of its parts:
//
//	sqlusers     logins at SQL servers: batches, and the checks after a restart or a failover
//	redisusers   users at Redis nodes, and their repair
//	rotateroot   the rotation of a connection's own account
//	   │
//	dynamic      roles and leased logins, as far as they are the same at all servers
//	static       static roles
//	   │
//	core         connections and pools
//
// These make all decisions about leases, passwords and restores. What differs between the kinds of databases is behind the contract of
// package dialect; package builtin lists the packages that implement it.
//
// What the engine and its dialects guarantee:
//   - The creation is repeatable, and a destruction succeeds if the login is gone. Both hold a lock at the server for the login's
//     name, so an abandoned creation cannot be carried out after the destruction that follows it. Some MySQL servers, such as those
//     of a Galera cluster, have no such lock. Nor has Redis, where a round of comparison deletes what comes late, and puts back what
//     a node has lost (see package redisusers).
//   - The values in statements are quoted for their position (T18, SQL injection). The name of a leased login has only letters,
//     digits, "_" and "-", whatever the caller's display name is. A password policy with characters that are not safe is refused.
//   - The end of a lease gives no object more rights than its login had, and waits only briefly for the locks of tables. A login that
//     Leasehold's own statements cannot drop without harm stays, closed and without sessions.
//   - The checks after a restart or a failover of an SQL server write nothing there: what it may have lost is reported (see sqlusers).
//   - A session that has logged in and cannot be attributed to a user is not killed, and is reported.
//   - A server that hangs or is down does not take the connections of others: each connection has its own limited pool, and every
//     step ends with its context.
//   - Passwords and the queries of URLs are removed from the errors of drivers and servers, and these texts are cut to 256 bytes
//     (T12, no secrets in errors).
//   - To drop a login, its lease's data and the connection's account are enough: the role may have been deleted.
package database

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/builtin"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/dynamic"
	"github.com/leasehold/leasehold/backend/engine/database/redisusers"
	"github.com/leasehold/leasehold/backend/engine/database/rotateroot"
	"github.com/leasehold/leasehold/backend/engine/database/sqlusers"
	"github.com/leasehold/leasehold/backend/engine/database/static"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/dial"
)

// maxRotations limits the calls of rotate-root that run or wait on this node.
const maxRotations = 256

// Options are the dependencies and settings of a Backend.
type Options struct {
	// Dialer opens the network connections to the databases.
	Dialer dial.Dialer
	// IdleAfter is how long an unused pool of connections is kept, unless its connection has a longer idle time. The default is
	// core.DefaultIdleAfter.
	IdleAfter time.Duration
	// Dialects are further SQL dialects by plugin name, for tests. One with the name of a built-in dialect takes over that name.
	Dialects map[string]dialect.SQL
}

// registry returns the built-in kinds of databases, and those of opts.Dialects.
func (opts Options) registry() *core.Registry {
	kinds := slices.Clone(builtin.Kinds)
	for _, plugin := range slices.Sorted(maps.Keys(opts.Dialects)) {
		kinds = append(kinds, dialect.SQLKind(opts.Dialects[plugin], dialect.Names{Product: plugin, Plugins: []string{plugin}}))
	}
	return core.NewRegistry(kinds, builtin.SuggestedPlugins)
}

// Plugins returns the plugin names of the built-in dialects, sorted.
func Plugins() (names []string) {
	for _, k := range builtin.Kinds {
		names = append(names, k.Plugins...)
	}
	slices.Sort(names)
	return names
}

// Backend is the engine. Its settings and roles are in the mounts' stores. In memory it has only its pools of connections, its locks, and
// what the background checks remember between two rounds. It is safe for concurrent use.
type Backend struct {
	*backend.RouteTable

	// Together these are the Target of the Spec.
	backend.Target
	backend.BatchDestroyer

	dialects *core.Registry
	pools    *core.Pools
	watches  *sqlusers.Watches

	logins *dynamic.Logins
	static *static.Roles
	sql    *sqlusers.Users
	redis  *redisusers.Users
	root   *rotateroot.Rotator
}

// New makes the engine.
func New(opts Options) *Backend {
	if opts.IdleAfter == 0 {
		opts.IdleAfter = core.DefaultIdleAfter
	}

	b := &Backend{dialects: opts.registry(), watches: sqlusers.NewWatches()}
	b.pools = core.NewPools(opts.Dialer, b.dialects, opts.IdleAfter, b.watches.NoteWrite)

	// The repair of Redis nodes sets the password of a connection's account too, so it takes turns with rotate-root.
	rotations := backend.NewKeyedLock(maxRotations)
	b.root = rotateroot.New(b.pools, rotations)
	b.redis = redisusers.New(b.pools, rotations)

	b.logins = dynamic.New(b.pools, b.familyOf, static.Exists)
	b.static = static.New(b.pools, dynamic.Roles.Exists, sqlusers.RunHistory)
	b.sql = sqlusers.New(b.pools, b.watches, b.static, b.logins.Destroy)

	b.Target = b.logins
	b.BatchDestroyer = b.sql
	b.RouteTable = backend.NewRouteTable(
		slices.Concat(b.routes(), b.redis.Routes(), b.root.Routes(), b.logins.Routes(), b.static.Routes()))
	return b
}

// familyOf returns the part of the engine that creates and drops the logins at a pool's server.
func (b *Backend) familyOf(p *core.Pool) dynamic.Family {
	if p.Nodes != nil {
		return b.redis
	}
	return b.sql
}

// Close closes all pools; those in use are closed after their last call. The Backend cannot be used afterwards.
func (b *Backend) Close() error {
	b.pools.Close()
	return nil
}

// Spec declares the engine.
func (b *Backend) Spec() *backend.Spec {
	return &backend.Spec{
		Type: "database", API: b, Exists: b.Exists,
		Target: b, Limits: b.logins.Limits, Inventory: b.logins.Inventory, InventoryParts: b.logins.InventoryParts,
		Accounts: b.pools, Probe: b.pools.Probe, Close: b.Close,
		SilentInFreeze: b.dialects.IsSQL, LostChanges: b.sql, NodeUses: b.dialects.NodeUses, NodeFiles: b.dialects.NodeFiles,
		Roles: dynamic.Roles.Names, Offers: dynamic.OfferRoles, FindDefects: b.findDefects,

		// Every login is issued as renewable, and only one that the server no longer has is refused.
		IsGone: func(string) bool { return true },

		Tasks:           slices.Concat([]backend.Task{b.redis.Task()}, b.static.Tasks(), []backend.Task{b.sql.Task()}),
		DestroysOrphans: b.redis.ComparesNodes,
		Rotators:        []backend.Rotator{b.root.Scheduled(), b.static.Rotator()},
	}
}

// routes returns the routes of connections.
func (b *Backend) routes() []backend.Route {
	return []backend.Route{
		{Path: "config", Operation: backend.List, Input: field.Paging, Serve: core.Connections.ServeList, Connection: true,
			Help: "Lists the connections: after, limit."},
		{Path: "config/{name}", Operation: backend.Read, Input: core.OnlyName, Output: b.dialects.ShownConnection,
			Serve: b.dialects.ReadConnection, Connection: true,
			Help: "Reads a connection, without its password."},
		{Path: "config/{name}", Operation: backend.Write, Input: b.dialects.ConnectionFields, Serve: core.Named(b.writeConnection),
			Connection: true,
			Help: "Creates or changes a connection to a server: plugin_name, connection_url, username, password, " +
				"allowed_roles, verify_connection, " +
				"root_rotation_statements, max_open_connections and others."},
		{Path: "config/{name}", Operation: backend.Delete, Input: core.DeleteFields, Serve: b.deleteConnection,
			Help: "Deletes a connection: force."},
		{Path: "reset/{name}", Operation: backend.Write, Input: core.OnlyName, Serve: core.Named(b.reset),
			Help: "Closes the open connections, so that new ones are opened."},
		{Path: "check/{name}", Operation: backend.Write, Input: core.OnlyName, Output: checkFields, Serve: core.Named(b.checkConnection),
			Help: "Checks whether the connection's account can create, disable and drop users and end their sessions."},
	}
}

// Prepare checks a request for creds/<name>, and returns the plan of its lease.
func (b *Backend) Prepare(ctx context.Context, req *backend.Request) (*backend.Plan, error) {
	return b.logins.Prepare(ctx, req)
}

// Exists distinguishes the creation of a connection or role from an update.
func (*Backend) Exists(_ context.Context, req *backend.Request) (bool, error) {
	kind, name, _ := strings.Cut(req.Path, "/")
	switch kind {
	case "config":
		return core.Connections.Exists(req.Store, name)
	case "roles":
		return dynamic.Roles.Exists(req.Store, name)
	case "static-roles":
		return static.Exists(req.Store, name)
	}

	// Writes to the other paths, such as rotate-root, create nothing, so they count as updates.
	return true, nil
}

// reset closes the pool of a connection: the next call opens a new one.
func (b *Backend) reset(_ context.Context, req *backend.Request, name string) (*backend.Response, error) {
	if _, _, err := b.dialects.LoadConnection(req.Store, name); err != nil {
		return nil, core.MissingIsInvalid(err)
	}
	b.pools.Drop(core.PoolKey{Mount: req.Mount.ID, Name: name})
	return nil, nil
}
