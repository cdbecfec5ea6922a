package database

import (
	"context"
	"errors"
	"slices"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/lazy"
)

// checkConnection serves check/<name>: it reports what the connection's account lacks, and which roles cannot work with the connection.
func (b *Backend) checkConnection(ctx context.Context, req *backend.Request, name string) (*backend.Response, error) {
	// A missing connection is the caller's mistake here, while usable would report it as an internal error.
	if _, _, err := b.dialects.loadConnection(req.Store, name); err != nil {
		return nil, missingIsInvalid(err)
	}
	c, d, err := b.dialects.usable(req.Store, name)
	if err != nil {
		return nil, err
	}

	err = c.ping(ctx, b.dialer)
	reportCheck(ctx, req, name, d, err)
	if err != nil {
		return nil, c.verifyError(req, err, false)
	}

	// The sessions of the pool may keep the privileges with which they began, so the result would not hold for them.
	b.pools.drop(poolKey{req.Mount.ID, name})

	problems := append(c.examine(ctx, b.dialer, req, name), c.unsafeRoles(req.Store, name)...)
	advice := append(c.checkAdvice(ctx, b.dialer, req, name), c.adviceOnAllowedRoles(req.Store, name)...)
	return &backend.Response{Data: map[string]any{"ready": len(problems) == 0}, Warnings: problems, Advice: advice}, nil
}

// reportCheck records in the mount's status whether the stored settings of a connection have worked. err is the driver's error, of which
// only the cause is recorded, without the server's message.
func reportCheck(ctx context.Context, req *backend.Request, name string, d dialect.Dialect, err error) {
	if err != nil {
		err = errors.New(backend.Scrub(dialect.Cause(d, err), nil))
	}
	req.ReportCheck(ctx, connections.Prefix+name, err)
}

// examine returns a warning for each problem that the dialect finds, such as a right that the connection's account lacks, or a server that
// is read-only. It opens new sessions, which have the current rights.
func (c *connection) examine(ctx context.Context, dialer dial.Dialer, req *backend.Request, name string) (problems []string) {
	ctx, cancel := context.WithTimeout(ctx, verifyTimeout)
	defer cancel()

	d := c.dialect()
	srv, err := c.open(dialer)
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

// callsFunction matches a statement that calls a function or a procedure.
var callsFunction = lazy.Regexp(`(?i)\b(SELECT|CALL|PERFORM)\s+[\w."]+\s*\(`)

// usersOf returns the users of a connection for Server.CheckUsers: logins, whose rights the connection's account must be able to revoke,
// and accounts, which it must only be able to change. It leaves out unreadable leases, and stops at the first unreadable static role.
func usersOf(req *backend.Request, connection string) (logins, accounts []string) {
	if req.Objects != nil {
		for name, internal := range req.Objects {
			switch k, err := decodeLeaseData(internal); {
			case err != nil || k.Connection != connection:
			// A function may revoke rights that the account itself cannot, so such a login gets only the check of an account.
			case slices.ContainsFunc(decoded(k.Revocation), callsFunction().MatchString):
				accounts = append(accounts, name)

			default:
				logins = append(logins, name)
			}
		}
	}

	statics, _ := staticRolesByConnection(req.Store)

	// A static role with its own statements may change the password through a function, so it is left out.
	for _, r := range statics[connection] {
		if len(r.Statements) == 0 {
			accounts = append(accounts, r.Usernames...)
		}
	}
	return logins, accounts
}
