package rotateroot

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/internal/lazy"
	"github.com/leasehold/leasehold/internal/lease"
)

// Several connections may use one account, for example for two databases of a server. A rotate-root through one of them would lock the
// others out, so they get the new password too. They get it only if they are in the namespace of the rotation and have the password that
// it replaces, so nobody gains an account by writing a connection. Such connections are of two kinds:
//
//   - Sharers use the same account at the same server. They go through each step of the rotation with its own connection.
//   - Lookalikes have the same name and password at what seems to be another server. They are left alone, unless it turns out
//     afterwards that their server has followed the change, as the nodes of a Galera cluster do.

// affectedConnection is a stored connection that has the password which a rotate-root replaces, and so may need the new one.
type affectedConnection struct {
	dialects *core.Registry
	mount    *lease.Mount // the mount that has the connection
	store    backend.Store
	name     string
	conn     *core.Connection // the connection as it was before the rotation
	worked   bool             // it could log in with that password before the rotation; not set for the rotation's own
}

func (ac *affectedConnection) String() string {
	return ac.mount.Path + core.Connections.Prefix + ac.name
}

var errReplaced = errors.New("the connection was deleted or has another account")

// update changes the passwords or the schedule of the stored connection, provided that it still leads to the same account.
func (ac *affectedConnection) update(ctx context.Context, change func(*core.Connection)) error {
	return ac.dialects.UpdateConnection(ctx, ac.store, ac.name, func(c *core.Connection, exists bool) error {
		if !exists || c.AccountAtServer() != ac.conn.AccountAtServer() {
			return errReplaced
		}

		passwordsBefore := c.Passwords()
		scheduleBefore := c.Schedule
		change(c)

		// A write that changes nothing would still give the connection a new version, and so a new pool.
		if slices.Equal(c.Passwords(), passwordsBefore) && c.Schedule == scheduleBefore {
			return stored.ErrKeep
		}
		return nil
	})
}

// findSharers sorts the other connections that have the old password into r.sharers and r.lookalikes. It returns advice about those that it
// cannot place.
func (r *rootRotation) findSharers(ctx context.Context, req *backend.Request) (advice []string, err error) {
	found, err := r.connectionsWithOldPassword(req)
	if err != nil {
		return nil, err
	}

	// The settings do not tell which is which: one server has many addresses, and one password is used at many servers. So each server
	// is asked who it is.
	accounts := make([]dialect.Identity, len(found))
	refused := make([]bool, len(found))
	eachConcurrently(found, func(i int, ac *affectedConnection) {
		var err error
		accounts[i], err = r.identifyThrough(ctx, ac.conn)
		ac.worked = err == nil
		refused[i] = r.dialect.Classify(err).Login
	})

	for i, ac := range found {
		switch {
		// The connection has the old password only as one of its earlier ones, and its server has moved on from that.
		case refused[i] && ac.conn.Password != r.old:

		case ac.worked && sameAccount(accounts[i], r.account):
			r.sharers = append(r.sharers, ac)

		case ac.worked:
			r.lookalikes = append(r.lookalikes, ac)

		// The server could not be asked, so only the settings are left to go by.
		case ac.conn.AccountAtServer() == r.own.conn.AccountAtServer():
			r.sharers = append(r.sharers, ac)

		default:
			advice = append(advice, fmt.Sprintf("%s has the same account name and password at another address, where it cannot log in, "+
				"and does not get the new password: if that is the same server, set a password there and write it to both", ac))
		}
	}
	return advice, nil
}

// identifyThrough logs in with the settings of c and the old password, and asks the server which account that is.
func (r *rootRotation) identifyThrough(ctx context.Context, c *core.Connection) (dialect.Identity, error) {
	ctx, cancel := context.WithTimeout(ctx, dialect.ConnectTimeout)
	defer cancel()

	session, err := r.dialect.LogIn(ctx, r.dialer, c.Settings(), r.old)
	if err != nil {
		return dialect.Identity{}, err
	}
	defer session.Close()
	return session.Identify(ctx)
}

// connectionsWithOldPassword returns the other connections of the namespace that have the old password for an account of the same name.
func (r *rootRotation) connectionsWithOldPassword(req *backend.Request) ([]*affectedConnection, error) {
	var found []*affectedConnection
	for mount, store := range req.MountsOfType() {
		names, err := core.Connections.Names(store)
		if err != nil {
			return nil, err
		}

		for _, name := range names {
			// A connection that was deleted after the names were listed is skipped, like the rotation's own.
			c, _, err := r.own.dialects.LoadConnection(store, name)
			isOwn := mount.ID == req.Mount.ID && name == r.own.name
			if isOwn || errors.As(err, new(*core.MissingConnection)) {
				continue
			}
			if err != nil {
				return nil, err
			}

			if r.mayShareAccount(c) {
				found = append(found, &affectedConnection{dialects: r.own.dialects, mount: mount, store: store, name: name, conn: c})
			}
		}
	}
	return found, nil
}

// mayShareAccount reports whether c has the kind of server, the password and the name of the rotation's account.
func (r *rootRotation) mayShareAccount(c *core.Connection) bool {
	if c.Dialect() != r.dialect || !slices.Contains(c.KnownPasswords(), r.old) {
		return false
	}
	return logsInAs(r.account, c.User()) || c.User() == r.own.conn.User()
}

// confirmSharers makes the new password the confirmed one of the sharers, and of the lookalikes whose servers have followed the change.
func (r *rootRotation) confirmSharers(ctx context.Context) (advice []string) {
	// A sharer already has the new password as a candidate, so it works even if this write fails.
	for _, ac := range r.sharers {
		_ = ac.update(ctx, r.confirm)
	}

	// A lookalike has no such candidate, so the operator must learn of a write that fails.
	updateErrs := make([]error, len(r.lookalikes))
	eachConcurrently(r.lookalikes, func(i int, ac *affectedConnection) {
		if r.hasFollowed(ctx, ac.conn) {
			updateErrs[i] = ac.update(ctx, r.confirm)
		}
	})
	for i, ac := range r.lookalikes {
		if updateErrs[i] != nil {
			advice = append(advice, fmt.Sprintf("%s needs the new password too, but could not be changed: set a password at the "+
				"server and write it to both", ac))
		}
	}
	return advice
}

// hasFollowed reports whether the server of c now refuses the old password and accepts the new one. A server that still accepts the old
// one is never sent the new one.
func (r *rootRotation) hasFollowed(ctx context.Context, c *core.Connection) bool {
	oldErr := c.TestPassword(ctx, r.dialer, r.old)
	if !r.dialect.Classify(oldErr).Login {
		return false
	}
	return c.TestPassword(ctx, r.dialer, r.new) == nil
}

// eachConcurrently calls fn for a few connections at a time, and waits for all calls.
func eachConcurrently(list []*affectedConnection, fn func(int, *affectedConnection)) {
	const atOnce = 8

	var group errgroup.Group
	group.SetLimit(atOnce)
	for i, ac := range list {
		group.Go(func() error {
			fn(i, ac)
			return nil
		})
	}

	// No goroutine returns an error.
	_ = group.Wait()
}

// sameAccount reports whether both are the same account of the same server.
func sameAccount(a, b dialect.Identity) bool {
	return a.Name == b.Name && a.Host == b.Host && slices.Equal(a.Servers, b.Servers)
}

// userSuffix matches what may follow the name of an account in a login: nothing, or a suffix that managed servers and poolers expect, such
// as @server or .project.
var userSuffix = lazy.Regexp(`^($|[^\w-])`)

// logsInAs reports whether user is a name with which the account id logs in. If the server has truncated the account's name, any text may
// follow it.
func logsInAs(id dialect.Identity, user string) bool {
	suffix, ok := strings.CutPrefix(user, id.Name)
	return ok && id.Name != "" && (userSuffix().MatchString(suffix) || id.Truncated)
}
