//go:build integration || system || faults

package credentials

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
	"github.com/leasehold/leasehold/test/harness"
)

// target is the server at which an engine creates logins.
type target interface {
	// canLogIn reports whether the server accepts a login's password. The error is for everything else than a clear answer.
	canLogIn(ctx context.Context, username, password string) (bool, error)
	// logins returns the names of all logins.
	logins(t testing.TB) []string
}

type postgres struct{ *dbtest.Server }

func (p postgres) canLogIn(ctx context.Context, username, password string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, harness.WaitLimit)
	defer cancel()
	session, err := p.Login(ctx, username, password)
	if err == nil {
		return true, session.Close()
	}
	var refusal *pgconn.PgError
	if errors.As(err, &refusal) && strings.HasPrefix(refusal.Code, "28") { // invalid authorization
		return false, nil
	}
	return false, err
}

func (p postgres) logins(t testing.TB) []string { return p.Column(t, "SELECT rolname FROM pg_roles") }
