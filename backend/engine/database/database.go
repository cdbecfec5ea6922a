// Package database is the "database" engine: logins of PostgreSQL, MySQL, MariaDB, Redis and Valkey that live as long as their
// leases. docs/engines/database.md has the fields, and links to the setup for each server.
//
// A mount has connections (config/<name>: the server and the account that manages its logins) and roles (roles/<name>: the
// connection, and the statements that create and drop a login). A lease at creds/<role> is a login whose name is never used
// again. A static role (static-roles/<name>) keeps an existing account instead, and replaces its password: see staticrole.go.
//
// This package makes all decisions about leases, passwords and restores. What differs between the kinds of databases is behind the
// contract of package dialect; package builtin lists the packages that implement it.
//
// What the engine and its dialects guarantee:
//   - The creation is repeatable, and a destruction succeeds if the login is gone. Both hold a lock at the server for the login's
//     name, so an abandoned creation cannot be carried out after the destruction that follows it. Some MySQL servers, such as those
//     of a Galera cluster, have no such lock. Nor has Redis, where a round of comparison deletes what comes late, and puts back what
//     a node has lost (see nodes.go).
//   - The values in statements are quoted for their position (T18, SQL injection). The name of a leased login has only letters,
//     digits, "_" and "-", whatever the caller's display name is. A password policy with characters that are not safe is refused.
//   - The end of a lease gives no object more rights than its login had, and waits only briefly for the locks of tables. A login that
//     Leasehold's own statements cannot drop without harm stays, closed and without sessions.
//   - The checks after a restart or a failover of an SQL server write nothing there: what it may have lost is reported (see watch.go).
//   - A session that has logged in and cannot be attributed to a user is not killed, and is reported.
//   - A server that hangs or is down does not take the connections of others: each connection has its own limited pool, and every
//     step ends with its context.
//   - Passwords and the queries of URLs are removed from the errors of drivers and servers, and these texts are cut to 256 bytes
//     (T12, no secrets in errors).
//   - To drop a login, its lease's data and the connection's account are enough: the role may have been deleted.
package database

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/builtin"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/lease"
)

// MaxName is the maximum length of the names of connections and roles, in bytes.
const MaxName = 128

// Options are the dependencies and settings of a Backend.
type Options struct {
	// Dialer opens the network connections to the databases.
	Dialer dial.Dialer
	// IdleAfter is how long an unused pool of connections is kept, unless its connection has a longer idle time. The default is
	// DefaultIdleAfter.
	IdleAfter time.Duration
	// Dialects are further SQL dialects by plugin name, for tests. One with the name of a built-in dialect takes over that name.
	Dialects map[string]dialect.SQL
}

// registry returns the built-in kinds of databases, and those of opts.Dialects.
func (opts Options) registry() *registry {
	kinds := slices.Clone(builtin.Kinds)
	for _, plugin := range slices.Sorted(maps.Keys(opts.Dialects)) {
		kinds = append(kinds, dialect.SQLKind(opts.Dialects[plugin], dialect.Names{Product: plugin, Plugins: []string{plugin}}))
	}
	return newRegistry(kinds, builtin.SuggestedPlugins)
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

	dialer   dial.Dialer
	dialects *registry
	pools    *pools

	// These keep work on the same account apart, on this node.
	rotations *backend.KeyedLock // held during a rotate-root, by namespace and username
	statics   *backend.KeyedLock // held during work on a static role, by mount ID and role name
	usernames *backend.KeyedLock // held while an account is claimed, by namespace and account name (see accountGuard)

	watches *watches           // what the leader remembers about each SQL connection between its checks
	turns   *backend.KeyedLock // lets the checks at one host and port run one at a time
}

// New makes the engine.
func New(opts Options) *Backend {
	if opts.IdleAfter == 0 {
		opts.IdleAfter = DefaultIdleAfter
	}

	b := &Backend{dialer: opts.Dialer, dialects: opts.registry(), rotations: backend.NewKeyedLock(maxRotations)}
	b.watches = newWatches()
	b.turns = backend.NewKeyedLock(maxTurnWaiters)
	b.pools = newPools(opts.Dialer, b.dialects, opts.IdleAfter, b.watches.noteWrite)

	b.statics = backend.NewKeyedLock(maxStaticCalls)
	b.usernames = backend.NewKeyedLock(maxStaticCalls)

	b.RouteTable = backend.NewRouteTable(append(b.routes(), b.staticRoutes()...))
	return b
}

// Close closes all pools; those in use are closed after their last call. The Backend cannot be used afterwards.
func (b *Backend) Close() error {
	b.pools.close()
	return nil
}

// Spec declares the engine.
func (b *Backend) Spec() *backend.Spec {
	return &backend.Spec{
		Type: "database", API: b, Exists: b.Exists,
		Target: b, Limits: b.Limits, Inventory: b.Inventory, InventoryParts: b.inventoryParts,
		Accounts: b, Probe: b.probe, Close: b.Close,
		SilentInFreeze: b.isSQL, LostChanges: b, NodeUses: b.nodeUses, NodeFiles: b.dialects.nodeFiles,
		Roles: roles.Names, Offers: offerRoles, FindDefects: b.findDefects,

		// Every login is issued as renewable, and only one that the server no longer has is refused (see renewLogin).
		IsGone: func(string) bool { return true },

		Tasks: []backend.Task{
			{
				Name: "comparison of Redis nodes", Run: b.compareNodes,
				Timeout: roundTimeout, RunsInOutage: true, RunsWhileFrozen: true,
			},
			{
				Name: "check of static roles at Redis nodes", Run: b.checkStaticUsers,
				Timeout: roundTimeout, RunsInOutage: true, RunsWhileFrozen: true, RunsWhileMoving: true,
			},
			{
				Name: "check of paused static roles", Run: b.checkPausedRoles,
				Timeout: roundTimeout, RunsInOutage: true, RunsWhileFrozen: true,
			},
			{
				Name: "check of SQL servers", Run: b.watchServers, Forget: b.forgetMounts,
				Timeout: roundTimeout, RunsInOutage: true, RunsWhileFrozen: true,
			},
		},
		DestroysOrphans: b.comparesNodes,
		Rotators:        []backend.Rotator{b.rootRotator(), b.staticRotator()},
	}
}

// routes returns the routes of connections, roles and leased logins. Those of static roles are in staticapi.go.
func (b *Backend) routes() []backend.Route {
	return []backend.Route{
		{Path: "config", Operation: backend.List, Input: field.Paging, Serve: connections.ServeList, Connection: true,
			Help: "Lists the connections: after, limit."},
		{Path: "config/{name}", Operation: backend.Read, Input: onlyName, Output: b.dialects.shownConnection, Serve: b.readConnection,
			Connection: true,
			Help:       "Reads a connection, without its password."},
		{Path: "config/{name}", Operation: backend.Write, Input: b.dialects.connectionFields, Serve: named(b.writeConnection),
			Connection: true,
			Help: "Creates or changes a connection to a server: plugin_name, connection_url, username, password, " +
				"allowed_roles, verify_connection, " +
				"root_rotation_statements, max_open_connections and others."},
		{Path: "config/{name}", Operation: backend.Delete, Input: deleteFields, Serve: b.deleteConnection,
			Help: "Deletes a connection: force."},
		{Path: "reset/{name}", Operation: backend.Write, Input: onlyName, Serve: named(b.reset),
			Help: "Closes the open connections, so that new ones are opened."},
		{Path: "check/{name}", Operation: backend.Write, Input: onlyName, Output: checkFields, Serve: named(b.checkConnection),
			Help: "Checks whether the connection's account can create, disable and drop users and end their sessions."},
		{Path: "repair/{name}", Operation: backend.Write, Input: onlyName, Serve: named(b.repair),
			Help: "Recreates the users of leases from before a restore or recovery on the Redis nodes."},
		{Path: "rotate-root/{name}", Operation: backend.Write, Input: onlyName, Serve: named(b.rotateRoot), ChangesAccount: true,
			Help: "Gives the connection's account a new password, which is not shown."},
		{Path: "roles", Operation: backend.List, Input: field.Paging, Serve: roles.ServeList, Help: "Lists the roles: after, limit."},
		{Path: "roles/{name}", Operation: backend.Read, Input: onlyName, Output: roleFields, Serve: readRole, Help: "Reads a role."},
		{Path: "roles/{name}", Operation: backend.Write, Input: roleFields, Serve: named(b.writeRole),
			TTLs: []string{"default_ttl", "max_ttl"},
			Help: "Creates or changes a role: db_name, creation_statements, revocation_statements, renew_statements, " +
				"rollback_statements, default_ttl, max_ttl."},
		{Path: "roles/{name}", Operation: backend.Delete, Input: onlyName, Serve: deleteRole,
			Help: "Deletes a role. Its leases are still destroyed."},
		{Path: "creds/{name}", Operation: backend.Read, Class: backend.Issue, Waits: true, Input: credsFields, Output: loginFields,
			Help: "Creates a database user for a role, with a lease."},
	}
}

// named returns a Handler that refuses invalid names of connections and roles.
func named(serve backend.Handler) backend.Handler {
	return func(ctx context.Context, req *backend.Request, name string) (*backend.Response, error) {
		if err := checkName(name); err != nil {
			return nil, err
		}
		return serve(ctx, req, name)
	}
}

// Exists distinguishes the creation of a connection or role from an update.
func (*Backend) Exists(_ context.Context, req *backend.Request) (bool, error) {
	kind, name, _ := strings.Cut(req.Path, "/")
	switch kind {
	case "config":
		return connections.Exists(req.Store, name)
	case "roles":
		return roles.Exists(req.Store, name)
	case "static-roles":
		return staticRoles.Exists(req.Store, name)
	}

	// Writes to the other paths, such as rotate-root, create nothing, so they count as updates.
	return true, nil
}

// checkName returns an error unless name is valid for a connection or a role.
func checkName(name string) error {
	if err := lease.CheckPath(name); err != nil {
		return lease.Errorf(lease.Invalid, "name: %s", err)
	}
	if len(name) > MaxName {
		return lease.Errorf(lease.Invalid, "name: %d bytes long, at most %d are allowed: choose a shorter one", len(name), MaxName)
	}
	return nil
}

// reset closes the pool of a connection: the next call opens a new one.
func (b *Backend) reset(_ context.Context, req *backend.Request, name string) (*backend.Response, error) {
	if _, _, err := b.dialects.loadConnection(req.Store, name); err != nil {
		return nil, missingIsInvalid(err)
	}
	b.pools.drop(poolKey{req.Mount.ID, name})
	return nil, nil
}

// missingIsInvalid gives the error for a missing connection the code Invalid, which blames the request. Other errors stay as they are.
func missingIsInvalid(err error) error {
	var missing *missingConnection
	if errors.As(err, &missing) {
		return missing.asError(lease.Invalid)
	}
	return err
}
