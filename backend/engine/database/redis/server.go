package redis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

// Create implements dialect.Logins.
func (d *Deployment) Create(ctx context.Context, l *dialect.Login) ([]string, error) {
	s, _ := l.Script.(script)
	return d.createUser(ctx, &dialect.User{Name: l.Name, Hash: Hash(l.Secret), Rules: s.rules})
}

// Renew implements dialect.Logins. It calls no node: users do not expire, a missing one is left to the repairs, and leases must survive an
// outage of the nodes.
func (*Deployment) Renew(context.Context, *dialect.Login) error { return nil }

// Drop implements dialect.Logins. If only some nodes confirm the deletion, it returns a *dialect.WaitError, so that a node that is down
// neither opens the connection's breaker nor makes the lease irrevocable.
func (d *Deployment) Drop(ctx context.Context, l *dialect.Login) error {
	err := d.deleteUser(ctx, l.Name)
	if errors.As(err, new(*Incomplete)) {
		return &dialect.WaitError{Err: fmt.Errorf("it was deleted on the nodes that respond, and is waiting for %w", err)}
	}
	return err
}

// Names implements dialect.Logins. It returns all names at once, since the server has no pages.
func (d *Deployment) Names(ctx context.Context, mark, after string, _ int) ([]string, error) {
	if after != "" {
		return nil, nil
	}

	found := d.List(ctx, mark)
	return slices.Sorted(maps.Keys(found.Names())), found.Err()
}

// absentError is dialect.ErrAbsent with the text of another error, which names the node.
type absentError struct{ error }

func (e absentError) Unwrap() []error { return []error{dialect.ErrAbsent, e.error} }

// Inspect implements dialect.Accounts. It fails unless all nodes that are not gone have the user.
func (d *Deployment) Inspect(ctx context.Context, username string) (twoPasswords bool, err error) {
	err = d.hasUser(ctx, username)
	if KindOf(err) == Absent {
		err = absentError{err}
	}
	return true, err
}

// SetPassword implements dialect.Accounts.
func (d *Deployment) SetPassword(ctx context.Context, change *dialect.PasswordChange) error {
	// No node is changed if one is missing or lacks the user.
	if _, err := d.Inspect(ctx, change.Username); err != nil {
		return err
	}
	if err := change.Commit(); err != nil {
		return err
	}

	p := dialect.Passwords{Username: change.Username, List: []string{change.Password}, Only: !change.Retain}
	return d.SetPasswords(ctx, p, change.Commit)
}

// DiscardOldPassword implements dialect.Accounts. Unlike SetPassword, it goes ahead while a node is down, so that each node that responds
// stops accepting the old password. It still returns an error then.
func (d *Deployment) DiscardOldPassword(ctx context.Context, change *dialect.PasswordChange) error {
	if err := change.Commit(); err != nil {
		return err
	}
	return d.SetPasswords(ctx, dialect.Passwords{Username: change.Username, List: []string{change.Password}, Only: true}, change.Commit)
}

// Accepts implements dialect.Accounts. It fails unless all nodes that are not gone accept the login.
func (d *Deployment) Accepts(ctx context.Context, login dialect.Credential) error {
	refusals, err := d.Refusals(ctx, []dialect.Credential{login})
	return cmp.Or(err, refusals[0])
}

// Hash implements dialect.Nodes.
func (*Deployment) Hash(password string) string { return Hash(password) }

// CheckUser returns an error if the nodes rewrite their configuration, and the user's rules would corrupt it.
func (d *Deployment) CheckUser(u *dialect.User, leaseID string) error {
	if d.config.Topology != Sentinel && d.config.Persistence != Rewrite {
		return nil
	}

	if harm := Rules(u.Rules).RewriteHarm(); harm != "" {
		return fmt.Errorf("a rule %s: revoke %s, then let the nodes rewrite their files", harm, leaseID)
	}
	return nil
}
