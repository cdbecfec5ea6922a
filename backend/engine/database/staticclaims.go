package database

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/lease"
)

// An account belongs to one static role, and then to no connection: a rotation would lock the other out. All database mounts of the
// namespace are compared; those of other namespaces must not be revealed.

// claim holds the names of accounts from their check until the write that uses them is stored.
type claim struct {
	engine *Backend
	req    *backend.Request
	held   []func() // each unlocks one name; they were locked in sorted order
}

func (cl *claim) release() {
	for _, done := range cl.held {
		done()
	}
	cl.held = nil
}

// accountUse is an account that a static role or a connection uses.
type accountUse struct {
	path     string // of the role or connection, with its mount
	username string
	static   bool
	via      *connection
}

func connectionUse(mount *lease.Mount, name string, c *connection) accountUse {
	return accountUse{path: mount.Path + connections.Prefix + name, username: c.user(), via: c}
}

func (r *staticRole) uses(mount *lease.Mount, name string, via *connection) (list []accountUse) {
	for _, username := range r.Usernames {
		list = append(list, accountUse{mount.Path + staticRoles.Prefix + name, username, true, via})
	}
	return list
}

// forConnection returns an error if a connection would use the account of a static role, or take its static roles to accounts
// that are in use.
func (cl *claim) forConnection(ctx context.Context, name string, before, c *connection) error {
	if before.accountAtServer() == c.accountAtServer() && before.dialect() == c.dialect() {
		return nil
	}
	wanted := []accountUse{connectionUse(cl.req.Mount, name, c)}
	statics, err := staticRolesByConnection(cl.req.Store)
	for _, r := range statics[name] {
		if before.Plugin != "" && before.dialect() != c.dialect() {
			return lease.Errorf(lease.Conflict, "plugin_name: static role %q needs this connection as it is: delete that first", r.name)
		}
		if err := r.checkFor(c, ""); err != nil {
			return lease.Errorf(lease.Conflict, "static role %q would not work with this connection: %s", r.name, messageOf(err))
		}
		wanted = append(wanted, r.uses(cl.req.Mount, r.name, c)...)
	}
	if err != nil {
		return err
	}
	return cl.check(ctx, wanted)
}

// check locks the wanted accounts, and returns an error if they collide with each other or with what is stored at other paths.
func (cl *claim) check(ctx context.Context, wanted []accountUse) error {
	var usernames []string
	replaced := map[string]bool{}
	for _, use := range wanted {
		usernames, replaced[use.path] = append(usernames, use.username), true
	}
	cl.release()
	for _, name := range slices.Compact(slices.Sorted(slices.Values(usernames))) {
		done, err := cl.engine.claims.Lock(ctx, cl.req.Mount.Namespace, name)
		if err != nil {
			return err
		}
		cl.held = append(cl.held, done)
	}
	others, err := cl.engine.dialects.accountUses(cl.req)
	if err != nil {
		return err
	}
	others = append(slices.DeleteFunc(others, func(use accountUse) bool { return replaced[use.path] }), wanted...)
	for _, use := range wanted {
		for _, other := range others {
			role := use
			if !use.static {
				role, other = other, use
			}
			if role.locksOut(ctx, cl.engine.dialer, other) {
				return lease.Errorf(lease.Invalid, "%s and %s would both use the account %q, and a rotation would lock one out: "+
					"use another account", role.path, other.path, role.username)
			}
		}
	}
	return nil
}

func (use accountUse) locksOut(ctx context.Context, dialer dial.Dialer, other accountUse) bool {
	switch {
	case !use.static, use.path == other.path, use.via.dialect() != other.via.dialect():
		return false
	case use.username != other.username && (other.static || use.username != other.via.Username):
		return false
	case use.via.address() == other.via.address():
		return true
	}
	others := other.via.servers(ctx, dialer) // one server has many addresses
	return slices.ContainsFunc(use.via.servers(ctx, dialer), func(server string) bool { return slices.Contains(others, server) })
}

// servers returns what distinguishes each server of a connection; none if it does not respond.
func (c *connection) servers(ctx context.Context, dialer dial.Dialer) []string {
	ctx, cancel := context.WithTimeout(ctx, dialect.ConnectTimeout)
	defer cancel()
	s, _, err := c.logInWithAny(ctx, dialer)
	if err != nil {
		return nil
	}
	defer s.Close()
	id, _ := s.Identify(ctx)
	return slices.DeleteFunc(id.Servers, func(server string) bool { return server == "" })
}

// accountUses returns all uses in the namespace of a request.
func (reg *registry) accountUses(req *backend.Request) (list []accountUse, err error) {
	for mount, store := range req.MountsOfType() {
		names, err := connections.Names(store)
		if err != nil {
			return nil, err
		}
		statics, err := staticRolesByConnection(store)
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			c, _, err := reg.loadConnection(store, name)
			if errors.As(err, new(*missingConnection)) {
				continue
			} else if err != nil {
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

// checkNoStaticRoles returns an error if a static role needs a connection.
func checkNoStaticRoles(store backend.Store, connection string) error {
	statics, err := staticRolesByConnection(store)
	if roles := statics[connection]; len(roles) > 0 {
		return lease.Errorf(lease.Conflict, "connection %q is needed by static role %q: delete its static roles first, or delete it "+
			"with force=true, which stops their rotation and their static-creds until it is written again", connection, roles[0].name)
	}
	return err
}

// staticMoveAdvice warns if a connection with static roles no longer leads to the server was. Nothing is rotated unasked: the server may
// just have a new name, and clients would keep the old passwords until their ttl ends. A polled one gets them anyway.
func (c *connection) staticMoveAdvice(store backend.Store, name, was string) []string {
	if was == "" || was == c.address() || c.strategy().polled || checkNoStaticRoles(store, name) == nil {
		return nil
	}
	return []string{fmt.Sprintf("the static roles of this connection have the passwords of %s, which stay valid there: unless %s has "+
		"the same ones, write rotate-role for each", field.CleanText(was), field.CleanText(c.address()))}
}
