package redis

import (
	"context"
	"errors"
	"io"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

// This file has the parts of the contract for which Redis has nothing to do.

// TakesFromNode implements dialect.Connections. A connection has all its settings itself.
func (Dialect) TakesFromNode(*dialect.Connection) []dialect.Borrowed { return nil }

// Retains implements dialect.Statements. A static role has no statements.
func (Dialect) Retains([]string) bool { return false }

// CheckComments implements dialect.Statements. Rules have no comments.
func (Dialect) CheckComments(string) error { return nil }

// CheckStatements implements dialect.Statements. Parse and CheckRole refuse all that a role must not have.
func (Dialect) CheckStatements(dialect.Role) error { return nil }

// RoleAdvice implements dialect.Statements. CheckRole warns of harmful rules.
func (Dialect) RoleAdvice(dialect.Role) []string { return nil }

// CheckAlphabet implements dialect.Statements. A password is never part of a statement.
func (Dialect) CheckAlphabet(*dialect.Connection, string, []dialect.Script) error { return nil }

// CheckPassword implements dialect.Statements. Any password reaches a node unchanged.
func (Dialect) CheckPassword(string, []dialect.Script) error { return nil }

// CheckOwner implements dialect.Statements. Users own nothing.
func (Dialect) CheckOwner(string, string) error { return errors.ErrUnsupported }

// Verifier implements dialect.Statements. A password is always set by its SHA-256.
func (Dialect) Verifier(io.Reader, string) (string, error) { return "", errors.ErrUnsupported }

// NodeFiles implements dialect.Connections. The driver reads no file by default.
func (Dialect) NodeFiles() []string { return nil }

// CheckUsers implements dialect.Server. The right to manage users is the same for all of them.
func (*Deployment) CheckUsers(context.Context, func() (logins, accounts []string)) ([]string, error) {
	return nil, nil
}

// ServerAdvice implements dialect.Server. Check reports the settings that matter.
func (*Deployment) ServerAdvice(context.Context, []dialect.Role) ([]dialect.Advice, error) {
	return nil, nil
}

// AccountAdvice implements dialect.Accounts. A rotation removes all old passwords of a user.
func (*Deployment) AccountAdvice(context.Context, string) string { return "" }

// LacksToManageUsers implements dialect.Session. An account needs that right to change its own password.
func (*accountSession) LacksToManageUsers(context.Context) (string, error) { return "", nil }
