package static

import (
	"context"
	"errors"
	"slices"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/lease"
)

// The account of a static role must be used by no other static role and by no connection, because a rotation would lock that one out.
// Each write of a role or a connection that takes up an account is compared with all database mounts of its namespace. Those of other
// namespaces are left out, because an error would reveal them.

// AccountGuard enforces that rule for one write. It keeps the names of the accounts locked from the check until the write is stored, so
// that two concurrent writes cannot both take the same account. Its user must call release.
type AccountGuard struct {
	roles   *Roles
	req     *backend.Request
	unlocks []func() // one for each locked name
}

// NewGuard returns the guard for one write.
func (rs *Roles) NewGuard(req *backend.Request) *AccountGuard {
	return &AccountGuard{roles: rs, req: req}
}

// Release unlocks the names that the guard holds. It may be called more than once.
func (g *AccountGuard) Release() {
	for _, unlock := range g.unlocks {
		unlock()
	}
	g.unlocks = nil
}

// accountUse is an account that a static role or a connection uses.
type accountUse struct {
	path     string // the path of the role or connection, including its mount
	username string
	static   bool             // path is that of a static role
	via      *core.Connection // leads to the account's server
}

// connectionUse returns the use that a connection makes of its own account.
func connectionUse(mount *lease.Mount, name string, c *core.Connection) accountUse {
	return accountUse{path: mount.Path + core.Connections.Prefix + name, username: c.User(), via: c}
}

// uses returns a use for each account of a static role. via is the role's connection.
func (r *staticRole) uses(mount *lease.Mount, name string, via *core.Connection) (list []accountUse) {
	for _, username := range r.Usernames {
		list = append(list, accountUse{path: mount.Path + staticRoles.Prefix + name, username: username, static: true, via: via})
	}
	return list
}

// CheckConnection checks a write that changes a connection from before to c. It returns an error if the connection would use the account
// of a static role, or if its own static roles would stop working or come to use accounts that are taken.
func (g *AccountGuard) CheckConnection(ctx context.Context, name string, before, c *core.Connection) error {
	// Nothing is checked if the account, the server and the dialect stay the same.
	if before.AccountAtServer() == c.AccountAtServer() && before.Dialect() == c.Dialect() {
		return nil
	}

	// The static roles of a connection move with it to its new server.
	wanted := []accountUse{connectionUse(g.req.Mount, name, c)}
	changesDialect := before.Plugin != "" && before.Dialect() != c.Dialect()
	statics, readErr := staticRolesByConnection(g.req.Store)
	for _, r := range statics[name] {
		if changesDialect {
			return lease.Errorf(lease.Conflict, "plugin_name: static role %q needs this connection as it is: delete that first", r.name)
		}
		if err := r.checkFor(c, ""); err != nil {
			return lease.Errorf(lease.Conflict, "static role %q would not work with this connection: %s", r.name, core.MessageOf(err))
		}
		wanted = append(wanted, r.uses(g.req.Mount, r.name, c)...)
	}
	if readErr != nil {
		return readErr
	}

	return g.check(ctx, wanted)
}

// check locks the wanted accounts, and returns an error if they collide with each other or with what is stored at other paths.
func (g *AccountGuard) check(ctx context.Context, wanted []accountUse) error {
	if err := g.lock(ctx, wanted); err != nil {
		return err
	}

	// Connections may share an account, so all of them matter only if a static role is wanted.
	withAllConnections := slices.ContainsFunc(wanted, func(use accountUse) bool { return use.static })

	// all is what will be in use after the write, which replaces what is stored at the wanted paths.
	all, err := accountUses(g.roles.dialects, g.req, withAllConnections)
	if err != nil {
		return err
	}
	replaced := map[string]bool{}
	for _, use := range wanted {
		replaced[use.path] = true
	}
	all = slices.DeleteFunc(all, func(use accountUse) bool { return replaced[use.path] })
	all = append(all, wanted...)

	for _, use := range wanted {
		for _, other := range all {
			// Only a static role locks others out, so if the wanted use is a connection, the question is asked the other way round.
			role := use
			if !use.static {
				role, other = other, use
			}
			if role.locksOut(ctx, g.roles.dialer, other) {
				return lease.Errorf(lease.Invalid, "%s and %s would both use the account %q, and a rotation would lock one out: "+
					"use another account", role.path, other.path, role.username)
			}
		}
	}
	return nil
}

// lock locks the names of the wanted accounts, in sorted order so that two writes cannot deadlock.
func (g *AccountGuard) lock(ctx context.Context, wanted []accountUse) error {
	// A write that is retried still holds the locks of its last attempt.
	g.Release()

	var usernames []string
	for _, use := range wanted {
		usernames = append(usernames, use.username)
	}
	slices.Sort(usernames)

	for _, username := range slices.Compact(usernames) {
		unlock, err := g.roles.usernames.Lock(ctx, g.req.Mount.Namespace, username)
		if err != nil {
			return err
		}
		g.unlocks = append(g.unlocks, unlock)
	}
	return nil
}

// locksOut reports whether use is a static role whose rotation would change the password that other depends on.
func (use accountUse) locksOut(ctx context.Context, dialer dial.Dialer, other accountUse) bool {
	if !use.static || use.path == other.path || use.via.Dialect() != other.via.Dialect() {
		return false
	}

	// The name with which a connection logs in comes from its URL, and can differ from its field username. Either one counts.
	sameName := use.username == other.username || (!other.static && use.username == other.via.Username)
	if !sameName {
		return false
	}

	if use.via.Address() == other.via.Address() {
		return true
	}

	// One server can have many addresses, so the servers are asked who they are.
	otherServers := other.via.ServerIDs(ctx, dialer)
	ownServers := use.via.ServerIDs(ctx, dialer)
	return slices.ContainsFunc(ownServers, func(id string) bool { return slices.Contains(otherServers, id) })
}

// accountUses returns the uses of accounts in the namespace of a request: those of static roles, and of their connections or of all.
func accountUses(reg *core.Registry, req *backend.Request, withAllConnections bool) (list []accountUse, err error) {
	for mount, store := range req.MountsOfType() {
		names, err := core.Connections.Names(store)
		if err != nil {
			return nil, err
		}
		statics, err := staticRolesByConnection(store)
		if err != nil {
			return nil, err
		}

		for _, name := range names {
			if !withAllConnections && len(statics[name]) == 0 {
				continue
			}

			// A connection that was deleted after the names were listed is skipped.
			c, _, err := reg.LoadConnection(store, name)
			if errors.As(err, new(*core.MissingConnection)) {
				continue
			}
			if err != nil {
				return nil, err
			}

			list = append(list, connectionUse(mount, name, c))
			for _, r := range statics[name] {
				list = append(list, r.uses(mount, r.name, c)...)
			}
		}
	}
	return list, nil
}
