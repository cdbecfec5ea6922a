package sql

import (
	"context"
	"errors"
	"io"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

// This file has the parts of the contract that the models leave out. Their URL is only an address, they have no TLS, every account may
// manage the others, and nothing is refused or warned of beyond Parse.

func (modelDialect) Options() ([]dialect.Option, string)                  { return nil, "" }
func (modelDialect) CheckConnection(*dialect.Connection) error            { return nil }
func (modelDialect) Adopt(*dialect.Connection) error                      { return nil }
func (modelDialect) MayNameAccount(string) bool                           { return false }
func (modelDialect) User(c *dialect.Connection) string                    { return c.Username }
func (modelDialect) VerifiesTLS(*dialect.Connection) bool                 { return false }
func (modelDialect) TLSRemedy() string                                    { return "" }
func (modelDialect) TakesFromNode(*dialect.Connection) []dialect.Borrowed { return nil }
func (modelDialect) NodeFiles() []string                                  { return nil }

func (modelDialect) CheckComments(string) error                     { return nil }
func (modelDialect) CheckStatements(dialect.Role) error             { return nil }
func (modelDialect) CheckRole([]string) ([]string, error)           { return nil, nil }
func (modelDialect) RoleAdvice(dialect.Role) []string               { return nil }
func (modelDialect) CheckOwner(string, string) error                { return errors.ErrUnsupported }
func (modelDialect) CheckIssue(*dialect.Connection, []string) error { return nil }

func (modelDialect) CheckAccount(*dialect.Connection, string) error { return nil }
func (modelDialect) CheckNewAccounts(*dialect.Connection, []string) ([]string, error) {
	return nil, nil
}
func (modelDialect) CheckAlphabet(*dialect.Connection, string, []dialect.Script) error { return nil }
func (modelDialect) CheckPassword(string, []dialect.Script) error                      { return nil }

func (modelDialect) Verifier(io.Reader, string) (string, error) { return "", errors.ErrUnsupported }

func (*pool) CheckUsers(context.Context, func() (logins, accounts []string)) ([]string, error) {
	return nil, nil
}

func (*pool) ServerAdvice(context.Context, []dialect.Role) ([]dialect.Advice, error) { return nil, nil }
func (*pool) AccountAdvice(context.Context, string) string                           { return "" }

func (*session) LacksToManageUsers(context.Context) (string, error) { return "", nil }

// Like package mysql, the flavour MySQL takes changes during a recovery, and drops each login by itself.

func (*mysqlServer) IsReadOnlyInRecovery() bool { return false }
func (*mysqlServer) DropsInBulk() bool          { return false }
func (*mysqlServer) DropUnused(context.Context, []string) (int, error) {
	return 0, errors.ErrUnsupported
}
