package database

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/stored"
	"github.com/leasehold/leasehold/internal/lease"
)

// Several connections may use one account, for example for two databases of a server. They get its new password only if they are in
// the namespace of the rotation and hold the password that it replaces, so nobody gains an account by writing a connection.

// holder is a stored connection that holds the password of a rotation.
type holder struct {
	mount  *lease.Mount
	store  backend.Store
	name   string
	conn   *connection // as it was before the rotation
	worked bool        // it could log in before the rotation
}

func (h *holder) String() string { return h.mount.Path + connections.Prefix + h.name }

var errReplaced = errors.New("the connection was deleted or has another account")

// update changes the stored connection, provided that it still leads to the same account.
func (h *holder) update(ctx context.Context, change func(*connection)) error {
	return h.conn.dialects.updateConnection(ctx, h.store, h.name, func(c *connection, exists bool) error {
		if !exists || c.login() != h.conn.login() {
			return errReplaced
		}
		before, schedule := c.passwords(), c.Schedule
		change(c)
		if slices.Equal(c.passwords(), before) && c.Schedule == schedule {
			return stored.ErrKeep
		}
		return nil
	})
}

// findSharers sorts the connections that hold the password into those that use the same account and the others. Their servers are
// asked, because one server has many addresses, and one password is used at many servers.
func (r *rootRotation) findSharers(ctx context.Context, req *backend.Request) (advice []string, err error) {
	found, err := r.otherHolders(req)
	if err != nil {
		return nil, err
	}
	accounts, refused := make([]dialect.Identity, len(found)), make([]bool, len(found))
	eachHolder(found, func(i int, h *holder) {
		ctx, cancel := context.WithTimeout(ctx, dialect.ConnectTimeout)
		defer cancel()
		s, err := r.dialect.LogIn(ctx, r.dialer, h.conn.settings(), r.old)
		if err == nil {
			defer s.Close()
			accounts[i], err = s.Identify(ctx)
		}
		h.worked, refused[i] = err == nil, r.dialect.Classify(err).Login
	})
	for i, h := range found {
		switch {
		case refused[i] && h.conn.Password != r.old: // it is a former password there
		case h.worked && sameAccount(accounts[i], r.account), !h.worked && h.conn.login() == r.own.conn.login():
			r.sharers = append(r.sharers, h)
		case h.worked:
			r.others = append(r.others, h)
		default:
			advice = append(advice, fmt.Sprintf("%s has the same account name and password at another address, where it cannot log in, "+
				"and does not get the new password: if that is the same server, set a password there and write it to both", h))
		}
	}
	return advice, nil
}

// otherHolders returns the other connections of the namespace that hold the password for an account of the same name.
func (r *rootRotation) otherHolders(req *backend.Request) ([]*holder, error) {
	var found []*holder
	for mount, store := range req.MountsOfType() {
		names, err := connections.Names(store)
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			c, _, err := r.own.conn.dialects.loadConnection(store, name)
			switch {
			case errors.As(err, new(*missingConnection)), mount.ID == req.Mount.ID && name == r.own.name:
			case err != nil:
				return nil, err
			case c.dialect() != r.dialect || !slices.Contains(c.knownPasswords(), r.old):
			case logsInAs(r.account, c.user()) || c.user() == r.own.conn.user():
				found = append(found, &holder{mount: mount, store: store, name: name, conn: c})
			}
		}
	}
	return found, nil
}

// confirmSharers confirms the new password for the sharers, and for the others whose servers have followed the change, as the nodes
// of a Galera cluster do.
func (r *rootRotation) confirmSharers(ctx context.Context) (advice []string) {
	for _, h := range r.sharers {
		_ = h.update(ctx, r.confirm) // it works with its candidate too
	}
	failed := make([]error, len(r.others))
	eachHolder(r.others, func(i int, h *holder) {
		refused := r.dialect.Classify(h.conn.testPassword(ctx, r.dialer, r.old)).Login
		if refused && h.conn.testPassword(ctx, r.dialer, r.new) == nil {
			failed[i] = h.update(ctx, r.confirm)
		}
	})
	for i, h := range r.others {
		if failed[i] != nil {
			advice = append(advice, fmt.Sprintf("%s needs the new password too, but could not be changed: set a password at the "+
				"server and write it to both", h))
		}
	}
	return advice
}

// eachHolder calls fn for a few holders at a time, and waits for all calls.
func eachHolder(list []*holder, fn func(int, *holder)) {
	const atOnce = 8
	var group errgroup.Group
	group.SetLimit(atOnce)
	for i, h := range list {
		group.Go(func() error {
			fn(i, h)
			return nil
		})
	}
	_ = group.Wait()
}
