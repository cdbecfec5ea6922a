package mysql

import (
	"context"
	"errors"
	"io"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

// This file has the parts of the contract for which MySQL has nothing to do.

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

// CheckOwner implements dialect.Statements. Objects cannot be given another owner.
func (Dialect) CheckOwner(string, string) error { return errors.ErrUnsupported }

// Verifier implements dialect.Statements. The server does not use SCRAM.
func (Dialect) Verifier(io.Reader, string) (string, error) { return "", errors.ErrUnsupported }

// NodeFiles implements dialect.Connections. The driver reads no file by default.
func (Dialect) NodeFiles() []string { return nil }

// CheckUsers implements dialect.Server. The right to manage users is the same for all of them.
func (*server) CheckUsers(context.Context, func() (logins, accounts []string)) ([]string, error) {
	return nil, nil
}

// IsReadOnlyInRecovery implements dialect.SQLServer. A server takes changes while its binary log is replayed into it.
func (*server) IsReadOnlyInRecovery() bool { return false }

// DropsInBulk implements dialect.SQLServer. Each login is left to Drop.
func (*server) DropsInBulk() bool { return false }

// DropUnused implements dialect.SQLServer.
func (*server) DropUnused(context.Context, []string) (int, error) { return 0, errors.ErrUnsupported }
