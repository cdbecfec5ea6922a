package dynamic

import (
	"context"
	"fmt"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

// InventoryParts returns a part for each connection. A connection that cannot be read gets one too, which fails when it is listed.
func (ls *Logins) InventoryParts(store backend.Store) ([]backend.InventoryPart, error) {
	names, err := core.Connections.Names(store)

	parts := make([]backend.InventoryPart, len(names))
	for i, name := range names {
		parts[i].Path = core.Connections.Prefix + name
		if c, _, err := ls.dialects.LoadConnection(store, name); err == nil && c.Dialect() != nil {
			parts[i].Server = c.Hosts()[0]
		}
	}
	return parts, err
}

// Inventory lists the logins whose names contain the mark, at the servers of all connections or of the one in r.Part.
func (ls *Logins) Inventory(ctx context.Context, r *backend.InventoryRequest, fn func(backend.Item) error) (err error) {
	names := []string{strings.TrimPrefix(r.Part, core.Connections.Prefix)}
	if r.Part == "" {
		if names, err = core.Connections.Names(r.Store); err != nil {
			return err
		}
	}

	// Two connections may lead to the same server, and each login is reported only once.
	seen := map[string]bool{}
	reportOnce := func(item backend.Item) error {
		if seen[item.ExternalName] {
			return nil
		}
		seen[item.ExternalName] = true
		return fn(item)
	}

	for _, name := range names {
		if err := ls.listConnection(ctx, r, name, reportOnce); err != nil {
			return err
		}
	}
	return nil
}

// listConnection calls fn for each login at the server of one connection.
func (ls *Logins) listConnection(ctx context.Context, r *backend.InventoryRequest, name string, fn func(backend.Item) error) error {
	// This comes first, or an error in opening the pool would count against the previous connection.
	backend.NoteContactAt(ctx, core.Connections.Prefix+name)

	key := core.PoolKey{Mount: r.Mount.ID, Name: name}
	p, err := ls.pools.Get(r.Store, key)
	if err != nil {
		return err
	}
	defer ls.pools.Put(key, p)
	family := ls.families(p)
	defer family.EndInventory(key)

	return ListLogins(ctx, r.Store, name, p, r.Mark, p.LoginStates, fn)
}

// loginListing lists the logins with a cluster's mark at the server of one connection.
type loginListing struct {
	store      backend.Store
	connection string // the name of the connection
	pool       *core.Pool
	mark       string // the cluster's mark
	page       LoginPages
}

// LoginPages returns the next page of logins whose names contain mark, sorted, beginning after the name after. Redis ignores limit.
type LoginPages func(ctx context.Context, mark, after string, limit int) ([]dialect.LoginState, error)

// ListLogins calls fn for each login with a cluster's mark at one connection, with its state if the server has one.
func ListLogins(ctx context.Context, store backend.Store, connection string, p *core.Pool, mark string, page LoginPages,
	fn func(backend.Item) error) error {
	return loginListing{store: store, connection: connection, pool: p, mark: mark, page: page}.each(ctx, fn)
}

// each calls fn for each login, with its state if the server has one.
func (l loginListing) each(ctx context.Context, fn func(backend.Item) error) error {
	// If a login turns out to have no lease, this is what Destroy gets to drop it.
	orphanData := LeaseData{Connection: l.connection, Plugin: l.pool.Conn.Plugin, Mark: l.mark}
	internal, err := orphanData.Encode()
	if err != nil {
		return err
	}

	// Both spellings of the mark are searched, because plain_usernames may have been changed since a login was issued.
	for _, mark := range []string{l.mark, dialect.PlainName(l.mark)} {
		for after, more := "", true; more; {
			page, err := l.readPage(ctx, mark, after)
			if err != nil {
				return err
			}

			for _, login := range page {
				item, err := l.item(login, internal)
				if err == nil {
					err = fn(item)
				}
				if err != nil {
					return err
				}
				after = login.Name
			}

			// A full page may be followed by another one.
			more = len(page) >= core.InventoryPage
		}
	}
	return nil
}

// readPage returns the next page of logins, or an error for the caller of the API.
func (l loginListing) readPage(ctx context.Context, mark, after string) ([]dialect.LoginState, error) {
	// A server that stops responding must not use up the time of the other connections.
	ctx, cancel := context.WithTimeout(ctx, core.CompareTimeout)
	defer cancel()

	page, err := l.page(ctx, mark, after, core.InventoryPage)
	if err == nil {
		return page, nil
	}
	failure := l.pool.Conn.Failure(fmt.Sprintf("list the logins of connection %q", l.connection), err)

	// After the restore of an old backup, for example, the connection has an outdated password.
	if l.pool.Dialect.Classify(err).WrongPassword {
		failure.Message += ": write its password to " + core.Connections.Prefix + l.connection
	}
	return nil, failure
}

// item converts a login to an item of the inventory. internal is the data for Destroy.
func (l loginListing) item(login dialect.LoginState, internal []byte) (item backend.Item, err error) {
	item = backend.Item{ExternalName: login.Name, Internal: internal}
	item.ItemState = backend.ItemState{
		Until: login.Until, Expired: login.Expired, Connected: login.Connected, Disabled: login.Disabled, MayBeDisabled: login.MayBeDisabled,
	}

	// A disabled login without sessions is either kept on purpose, or left over from an interrupted drop.
	if item.Closed() {
		item.DestructionBegun, err = begunDrops.Exists(l.store, login.Name)
	}
	return item, err
}
