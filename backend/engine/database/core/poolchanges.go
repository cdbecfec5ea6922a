package core

import (
	"context"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

// change makes a call that a backup or a migration can hold up for as long as its caller waits. Such calls leave one connection of the pool
// to the others, if it has more than one, so that leases are still renewed and sessions are still ended.
func (p *Pool) change(ctx context.Context, call func() error) error {
	// The nodes of a distributed dialect have no locks that could hold a call up.
	if p.Nodes != nil {
		return call()
	}

	select {
	case p.changes <- struct{}{}:
		defer func() { <-p.changes }()
		return call()
	case <-ctx.Done():
		return &dialect.Unsent{Err: ctx.Err()}
	}
}

// Create implements dialect.Server.
func (p *Pool) Create(ctx context.Context, l *dialect.Login) (warnings []string, err error) {
	defer p.NoteWrite()
	err = p.change(ctx, func() (err error) {
		warnings, err = p.Server.Create(ctx, l)
		return err
	})
	return warnings, err
}

// Renew implements dialect.Server.
func (p *Pool) Renew(ctx context.Context, l *dialect.Login) error {
	defer p.NoteWrite()

	// Only a renewal with the role's own statements is limited like a change.
	if l.Script == nil || l.Script.Empty() {
		return p.Server.Renew(ctx, l)
	}
	return p.change(ctx, func() error { return p.Server.Renew(ctx, l) })
}

// Drop implements dialect.Server. It does not wait for the changes in progress, so that it can end the login's sessions meanwhile.
func (p *Pool) Drop(ctx context.Context, l *dialect.Login) error {
	defer p.NoteWrite()
	return p.Server.Drop(ctx, l)
}

// InventoryPage is the number of logins per query.
const InventoryPage = 500

// LoginStates returns a page of logins, with their states if the server is a dialect.SQLServer, and otherwise with only their names. It is
// limited like a change, because at some servers it waits behind a change that waits for a backup.
func (p *Pool) LoginStates(ctx context.Context, mark, after string, limit int) (logins []dialect.LoginState, err error) {
	err = p.change(ctx, func() error {
		if p.SQL != nil {
			logins, err = p.SQL.LoginStates(ctx, mark, after, limit)
			return err
		}

		names, err := p.Server.Names(ctx, mark, after, limit)
		for _, name := range names {
			logins = append(logins, dialect.LoginState{Name: name})
		}
		return err
	})
	return logins, err
}

// SetPassword implements dialect.Server.
func (p *Pool) SetPassword(ctx context.Context, change *dialect.PasswordChange) error {
	defer p.NoteWrite()
	return p.change(ctx, func() error { return p.Server.SetPassword(ctx, change) })
}

// DiscardOldPassword implements dialect.Server.
func (p *Pool) DiscardOldPassword(ctx context.Context, change *dialect.PasswordChange) error {
	defer p.NoteWrite()
	return p.change(ctx, func() error { return p.Server.DiscardOldPassword(ctx, change) })
}
