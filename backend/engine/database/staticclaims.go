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
	dialer   dial.Dialer
	dialects *registry
	locks    *backend.KeyedLock
	req      *backend.Request
	held     []func()
}

func (b *Backend) newClaim(req *backend.Request) *claim {
	return &claim{dialer: b.dialer, dialects: b.dialects, locks: b.claims, req: req}
}

func (cl *claim) hold(ctx context.Context, usernames []string) error {
	cl.release()
	for _, name := range slices.Compact(slices.Sorted(slices.Values(usernames))) {
		done, err := cl.locks.Lock(ctx, cl.req.Mount.Namespace, name)
		if err != nil {
			return err
		}
		cl.held = append(cl.held, done)
	}
	return nil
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

// forRole returns an error if a role's accounts are in use.
func (cl *claim) forRole(ctx context.Context, name string, r *staticRole, c *connection) error {
	return cl.check(ctx, r.uses(cl.req.Mount, name, c))
}

// forConnection returns an error if a connection would use the account of a static role, or take its static roles to accounts
// that are in use.
func (cl *claim) forConnection(ctx context.Context, name string, before, c *connection) error {
	if before.login() == c.login() && before.dialect() == c.dialect() {
		return nil
	}
	wanted := []accountUse{connectionUse(cl.req.Mount, name, c)}
	err := eachStaticRole(cl.req.Store, func(role string, r *staticRole) error {
		if r.Connection != name {
			return nil
		}
		if before.Plugin != "" && before.dialect() != c.dialect() {
			return lease.Errorf(lease.Conflict, "plugin_name: static role %q needs this connection as it is: delete that first", role)
		}
		if err := r.checkFor(c, ""); err != nil {
			return lease.Errorf(lease.Conflict, "static role %q would not work with this connection: %s", role, messageOf(err))
		}
		wanted = append(wanted, r.uses(cl.req.Mount, role, c)...)
		return nil
	})
	if err != nil {
		return err
	}
	return cl.check(ctx, wanted)
}

// check compares wanted with each other, and with what is stored at other paths.
func (cl *claim) check(ctx context.Context, wanted []accountUse) error {
	var usernames []string
	replaced := map[string]bool{}
	for _, use := range wanted {
		usernames, replaced[use.path] = append(usernames, use.username), true
	}
	if err := cl.hold(ctx, usernames); err != nil {
		return err
	}
	others, err := cl.dialects.accountUses(cl.req)
	if err != nil {
		return err
	}
	others = append(slices.DeleteFunc(others, func(use accountUse) bool { return replaced[use.path] }), wanted...)
	for _, use := range wanted {
		for _, other := range others {
			if use.path == other.path || !use.collides(ctx, cl.dialer, other) {
				continue
			}
			if !use.static {
				use, other = other, use
			}
			return lease.Errorf(lease.Invalid, "%s and %s would both use the account %q, and a rotation would lock one out: "+
				"use another account", use.path, other.path, use.username)
		}
	}
	return nil
}

func (use accountUse) collides(ctx context.Context, dialer dial.Dialer, other accountUse) bool {
	switch {
	case !use.static && !other.static, use.via.dialect() != other.via.dialect():
		return false
	case !use.static:
		return other.collides(ctx, dialer, use)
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
		byName := map[string]*connection{}
		for _, name := range names {
			c, _, err := reg.loadConnection(store, name)
			if errors.As(err, new(*missingConnection)) {
				continue
			} else if err != nil {
				return nil, err
			}
			byName[name], list = c, append(list, connectionUse(mount, name, c))
		}
		err = eachStaticRole(store, func(name string, r *staticRole) error {
			if c := byName[r.Connection]; c != nil {
				list = append(list, r.uses(mount, name, c)...)
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return list, nil
}

// checkNoStaticRoles returns an error if a static role needs a connection.
func checkNoStaticRoles(store backend.Store, connection string) error {
	return eachStaticRole(store, func(name string, r *staticRole) error {
		if r.Connection != connection {
			return nil
		}
		return lease.Errorf(lease.Conflict, "connection %q is needed by static role %q: delete its static roles first, or delete it "+
			"with force=true, which stops their rotation and their static-creds until it is written again", connection, name)
	})
}

// staticMoveAdvice warns if a connection with static roles no longer leads to the server was. Nothing is rotated unasked: the server may
// just have a new name, and clients would keep the old passwords until their ttl ends. New nodes get the passwords anyway.
func (c *connection) staticMoveAdvice(store backend.Store, name, was string) []string {
	if was == "" || was == c.address() || c.distributed() || checkNoStaticRoles(store, name) == nil {
		return nil
	}
	return []string{fmt.Sprintf("the static roles of this connection have the passwords of %s, which stay valid there: unless %s has "+
		"the same ones, write rotate-role for each", field.CleanText(was), field.CleanText(c.address()))}
}
