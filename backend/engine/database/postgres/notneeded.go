package postgres

import (
	"context"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

// This file has the parts of the contract for which PostgreSQL has nothing to do.

// Options implements dialect.Connections. The common fields are all that a connection needs.
func (Dialect) Options() ([]dialect.Option, string) { return nil, "" }

// CheckConnection implements dialect.Connections. Adopt refuses all that cannot work.
func (Dialect) CheckConnection(*dialect.Connection) error { return nil }

// CheckRole implements dialect.Statements. Parse and CheckStatements refuse all that a role must not have.
func (Dialect) CheckRole([]string) ([]string, error) { return nil, nil }

// CheckIssue implements dialect.Statements. No setting of a connection makes a role unsafe.
func (Dialect) CheckIssue(*dialect.Connection, []string) error { return nil }

// CheckAccount implements dialect.Statements. No name is reserved.
func (Dialect) CheckAccount(*dialect.Connection, string) error { return nil }

// CheckNewAccounts implements dialect.Statements. Any name can be quoted.
func (Dialect) CheckNewAccounts(*dialect.Connection, []string) ([]string, error) { return nil, nil }

// Retains implements dialect.Statements. A role has one password.
func (Dialect) Retains([]string) bool { return false }

// AccountAdvice implements dialect.Accounts. The default statement replaces the only password of a role.
func (*server) AccountAdvice(context.Context, string) string { return "" }
