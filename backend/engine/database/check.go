package database

import (
	"context"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/dynamic"
	"github.com/leasehold/leasehold/backend/engine/database/static"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/dial"
)

// checkFields are the fields of the response of check/<name>.
var checkFields = field.NewTable(
	field.Field{Name: "ready", Kind: field.Bool, Help: "Whether the account has all required rights; " +
		"the warnings list any that are missing."},
).Named("DatabaseCheck")

// checkConnection serves check/<name>: it reports what the connection's account lacks, and which roles cannot work with the connection.
func (b *Backend) checkConnection(ctx context.Context, req *backend.Request, name string) (*backend.Response, error) {
	// A missing connection is the caller's mistake here, while Usable would report it as an internal error.
	if _, _, err := b.dialects.LoadConnection(req.Store, name); err != nil {
		return nil, core.MissingIsInvalid(err)
	}
	c, d, err := b.dialects.Usable(req.Store, name)
	if err != nil {
		return nil, err
	}

	err = c.Ping(ctx, b.pools.Dialer)
	core.ReportCheck(ctx, req, name, d, err)
	if err != nil {
		return nil, c.VerifyError(req, err, false)
	}

	// The sessions of the pool may keep the privileges with which they began, so the result would not hold for them.
	b.pools.Drop(core.PoolKey{Mount: req.Mount.ID, Name: name})

	problems := append(examine(ctx, c, b.pools.Dialer, req, name), dynamic.UnsafeRoles(c, req.Store, name)...)
	advice := append(checkAdvice(ctx, c, b.pools.Dialer, req, name), dynamic.AdviceOnAllowedRoles(c, req.Store, name)...)
	return &backend.Response{Data: map[string]any{"ready": len(problems) == 0}, Warnings: problems, Advice: advice}, nil
}

// examine returns a warning for each problem that the dialect finds, such as a right that the connection's account lacks, or a server that
// is read-only. It opens new sessions, which have the current rights.
func examine(ctx context.Context, c *core.Connection, dialer dial.Dialer, req *backend.Request, name string) (problems []string) {
	ctx, cancel := context.WithTimeout(ctx, core.VerifyTimeout)
	defer cancel()

	d := c.Dialect()
	srv, err := c.Open(dialer)
	if err == nil {
		defer srv.Close()
		problems, err = srv.Check(ctx)
	}

	// At some servers, the right to manage a user depends on that user, so the existing ones are checked too.
	if err == nil {
		var more []string
		more, err = srv.CheckUsers(ctx, func() (logins, accounts []string) { return usersOf(req, name) })
		problems = append(problems, more...)
	}
	if err != nil {
		problems = append(problems, "the account's rights could not be checked: "+dialect.Cause(d, err))
	}

	// The texts have names from the server, which may be long or have control characters, but none of its messages.
	for i, text := range problems {
		problems[i] = backend.Scrub(text, nil)
	}
	return problems
}

// usersOf returns the users of a connection for dialect.Server.CheckUsers.
func usersOf(req *backend.Request, connection string) (logins, accounts []string) {
	logins, accounts = dynamic.UsersAt(req, connection)
	return logins, append(accounts, static.AccountsAt(req.Store, connection)...)
}
