package redis

import (
	"cmp"
	"context"
	"slices"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

// A node that has not saved a rotation of the account has a former password again once it reads its file. This file sets the current one
// again. Passwords are tried only after a sign of that (users.accountInDoubt), so a round usually sends nothing for it.

// MayHaveReverted implements dialect.Listing.
func (l *listing) MayHaveReverted() bool {
	return slices.ContainsFunc(l.nodes, func(n listedNode) bool { return n.users.accountInDoubt.Load() })
}

// RestoreAccount implements dialect.Listing.
func (l *listing) RestoreAccount(ctx context.Context, current string, former []string, leads func() error) error {
	f := newFence(leads)
	errs := each(l.nodes, func(_ int, n listedNode) error {
		// The doubt is cleared first, so that a restart during the work raises it again.
		if !n.users.accountInDoubt.Swap(false) {
			return nil
		}

		err := n.restoreAccount(ctx, f, current, former)
		if err != nil {
			n.users.accountInDoubt.Store(true)
		}
		return err
	})
	return cmp.Or(errs...)
}

// restoreAccount is RestoreAccount for one node.
func (m member) restoreAccount(ctx context.Context, f *fence, current string, former []string) error {
	if works, err := m.acceptsAny(ctx, current); works || err != nil {
		return err
	}

	// The pool's connections outlast a change of the password. They must not undo one that an administrator has made.
	if reverted, err := m.acceptsAny(ctx, former...); !reverted {
		return err
	}
	if err := m.setPasswords(ctx, f, dialect.Passwords{Username: m.account.Username, List: []string{current}, Only: true}); err != nil {
		return err
	}

	// Somebody may have logged in with the former password meanwhile. The pool replaces those of its connections that this closes too.
	_, err := m.do(ctx, command{"CLIENT", "KILL", "USER", m.account.Username})
	if KindOf(err) == Refused {
		// The account needs this right only for static roles, and so may lack it.
		return nil
	}
	return err
}

// acceptsAny reports whether the account can log in at the node with one of the passwords.
func (n *node) acceptsAny(ctx context.Context, passwords ...string) (bool, error) {
	var logins []dialect.Credential
	for _, password := range passwords {
		logins = append(logins, dialect.Credential{Username: n.account.Username, Password: password})
	}

	refusals, err := n.refusals(ctx, logins)
	return slices.Contains(refusals, nil), err
}
