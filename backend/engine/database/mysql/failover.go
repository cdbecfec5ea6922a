package mysql

import (
	"context"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

var _ dialect.Replicated = (*server)(nil)

func (s *server) RunID(ctx context.Context) (id string, err error) {
	err = s.db.QueryRowContext(ctx, "SELECT IF(CONCAT(@@read_only) IN ('0', 'OFF'), "+serverRun+", SPACE(0))").Scan(&id)
	return id, err
}

func (s *server) LoginStates(ctx context.Context, mark, after string, limit int) (logins []dialect.LoginState, err error) {
	names, err := s.Names(ctx, mark, after, limit)
	for _, name := range names {
		logins = append(logins, dialect.LoginState{Name: name})
	}
	return logins, err
}
