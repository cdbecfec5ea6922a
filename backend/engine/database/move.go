package database

import (
	"context"
	"fmt"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dynamic"
	"github.com/leasehold/leasehold/backend/engine/database/static"
	"github.com/leasehold/leasehold/internal/lease"
)

// deletedServerPrefix, followed by the name of a connection, is the key for the address of that connection's server. It is stored if the
// connection is deleted by force while leases need it.
const deletedServerPrefix = "left/"

// checkMove returns an error if a connection would lead to another server while leases need it: their logins may not exist there, and would
// then count as gone. With force, it returns a warning instead. was is the former address, "" if the connection is new.
func (w *connectionWrite) checkMove(before *core.Connection, was string) (warnings []string, err error) {
	in, req, name := w.edit.In, w.req, w.name
	force := in.Bool("force", false)
	if err := in.Err(); err != nil {
		return nil, err
	}

	// A new connection may take the place of one that was deleted by force, and then moves away from that one's server.
	shownWas := before.ShownAddress(req)
	if was == "" {
		left, _, err := req.Store.Get(deletedServerPrefix + name)
		if err != nil {
			return nil, err
		}
		was = string(left)
		shownWas = core.ShownOfFormer(req, was, "its former server")
	}

	if was == "" || was == w.edit.Conn.Address() {
		return nil, nil
	}
	n, err := dynamic.LiveOn(req, name)
	if err != nil || n == 0 {
		return nil, err
	}

	if !force {
		return nil, lease.Errorf(lease.Conflict, "connection %q is needed to end %s, and would change from %s to %s: revoke them first, "+
			"or write it with force=true if their logins also exist there; any that do not would be considered revoked",
			name, core.FormatLeases(n), shownWas, w.edit.Conn.ShownAddress(req))
	}
	return []string{fmt.Sprintf("connection %q has %s, which did not end. When one ends, its login is dropped at %s: "+
		"a login that remains at %s is not dropped, and has no lease",
		name, core.FormatLeases(n), w.edit.Conn.ShownAddress(req), shownWas)}, nil
}

// checkDelete returns an error if leases or static roles need the connection, unless the deletion is forced. Without its account, logins
// cannot be dropped and passwords cannot be rotated. It returns the number of these leases.
func checkDelete(req *backend.Request, name string) (int, error) {
	in := core.DeleteFields.Read(req.Params)
	force := in.Bool("force", false)
	if err := in.Err(); err != nil {
		return 0, err
	}

	if !force {
		if err := static.CheckNoneAt(req.Store, name); err != nil {
			return 0, err
		}
	}

	n, err := dynamic.LiveOn(req, name)
	if err != nil {
		return 0, err
	}
	if n > 0 && !force {
		return 0, lease.Errorf(lease.Conflict, "connection %q is needed to end %s: revoke them first, or delete it with "+
			"force=true and end their logins by hand",
			name, core.FormatLeases(n))
	}
	return n, nil
}

// deleteConnection serves a delete of config/<name>.
func (b *Backend) deleteConnection(ctx context.Context, req *backend.Request, name string) (*backend.Response, error) {
	n, err := checkDelete(req, name)
	if err != nil {
		return nil, err
	}

	// If leases need the connection, its address is kept, so that checkMove notices if it is written again with another one.
	var warnings []string
	if c, _, err := b.dialects.LoadConnection(req.Store, name); err == nil && n > 0 {
		if err := req.Store.Put(ctx, deletedServerPrefix+name, []byte(c.Address())); err != nil {
			return nil, err
		}
		warnings = []string{fmt.Sprintf("%s cannot be ended until config/%s is written again: their logins remain at %s. "+
			"Write it again, or end the logins by hand and revoke the leases with sys/leases/revoke-force",
			core.FormatLeases(n), name, c.ShownAddress(req))}
	}

	if err := req.Store.Delete(ctx, core.Connections.Prefix+name); err != nil {
		return nil, err
	}
	b.pools.Drop(core.PoolKey{Mount: req.Mount.ID, Name: name})
	return backend.Done(warnings), nil
}

// clearDeletedServer removes the record of a deleted connection's server after the connection was written again.
func clearDeletedServer(ctx context.Context, store backend.Store, name string) error {
	if _, ok, err := store.Get(deletedServerPrefix + name); err != nil || !ok {
		return err
	}
	return store.Delete(ctx, deletedServerPrefix+name)
}
