package database

import (
	"context"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/lazy"
)

// sameAccount reports whether both are the same account of the same server.
func sameAccount(a, b dialect.Identity) bool {
	return a.Name == b.Name && a.Host == b.Host && slices.Equal(a.Servers, b.Servers)
}

// userSuffix matches what may follow the name of an account in a login: nothing, or a suffix that managed servers and poolers expect, such
// as @server or .project.
var userSuffix = lazy.Regexp(`^($|[^\w-])`)

// logsInAs reports whether user is a name with which the account id logs in. If the server has truncated the account's name, any text may
// follow it.
func logsInAs(id dialect.Identity, user string) bool {
	suffix, ok := strings.CutPrefix(user, id.Name)
	return ok && id.Name != "" && (userSuffix().MatchString(suffix) || id.Truncated)
}

// logInWithAny opens a session with the first password that the server accepts. An error other than a refused login ends the search.
func (c *connection) logInWithAny(ctx context.Context, dialer dial.Dialer) (s dialect.Session, password string, err error) {
	d := c.dialect()
	for _, password = range c.knownPasswords() {
		if s, err = d.LogIn(ctx, dialer, c.settings(), password); !d.Classify(err).Login {
			break
		}
	}
	return s, password, err
}

// testPassword logs in with this password only. It adds no statement to the login, since a pooler may have no connection left for one.
func (c *connection) testPassword(ctx context.Context, dialer dial.Dialer, password string) error {
	s, err := c.dialect().LogIn(ctx, dialer, c.settings(), password)
	if err == nil {
		s.Close()
	}
	return err
}

// TryConnection logs in with a connection's account.
func (b *Backend) TryConnection(ctx context.Context, store backend.Store, path string) error {
	c, _, err := b.dialects.usable(store, strings.TrimPrefix(path, connections.Prefix))
	if err != nil {
		return err
	}
	backend.NoteContactAt(ctx, path)
	s, _, err := c.logInWithAny(ctx, b.dialer)
	return c.trySession(ctx, s, err)
}

// trySession tests the session that a login has returned along with err, and closes it. Its error is fit for a caller of the API.
func (c *connection) trySession(ctx context.Context, s dialect.Session, err error) error {
	if err == nil {
		defer s.Close()

		// A pooler logs in at the server only when it gets a statement, so the login alone proves too little.
		_, err = s.Identify(ctx)
	}
	if err != nil {
		return c.failure("connect", err)
	}
	return nil
}

// probe implements backend.Spec.Probe. It logs in with a new session, and observes the pauses that follow a wrong password.
func (b *Backend) probe(ctx context.Context, mountID string, store backend.Store, path string) error {
	return b.pools.use(ctx, store, poolKey{mountID, strings.TrimPrefix(path, connections.Prefix)}, func(p *pool) error {
		return p.logInUnasked(func(password string) error {
			backend.NoteContactAt(ctx, path)
			s, err := p.dialect.LogIn(ctx, b.dialer, p.conn.settings(), password)
			return p.conn.trySession(ctx, s, err)
		})
	})
}

// Connections returns the paths of a mount's connections.
func (*Backend) Connections(store backend.Store) ([]string, error) {
	return connections.Paths(store)
}
