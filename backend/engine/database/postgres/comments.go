package postgres

import "github.com/leasehold/leasehold/backend/engine/database/statement"

// CheckComments implements dialect.Statements.
func (Dialect) CheckComments(text string) error {
	return statement.CheckComments(statement.PostgreSQL, text)
}
