package core

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/dial"
)

// LogInWithAny opens a session with the first password that the server accepts. An error other than a refused login ends the search.
func (c *Connection) LogInWithAny(ctx context.Context, dialer dial.Dialer) (s dialect.Session, password string, err error) {
	d := c.Dialect()
	for _, password = range c.KnownPasswords() {
		if s, err = d.LogIn(ctx, dialer, c.Settings(), password); !d.Classify(err).Login {
			break
		}
	}
	return s, password, err
}

// TestPassword logs in with this password only. It adds no statement to the login, since a pooler may have no connection left for one.
func (c *Connection) TestPassword(ctx context.Context, dialer dial.Dialer, password string) error {
	s, err := c.Dialect().LogIn(ctx, dialer, c.Settings(), password)
	if err == nil {
		s.Close()
	}
	return err
}

// TryConnection logs in with a connection's account.
func (ps *Pools) TryConnection(ctx context.Context, store backend.Store, path string) error {
	c, _, err := ps.Dialects.Usable(store, strings.TrimPrefix(path, Connections.Prefix))
	if err != nil {
		return err
	}
	backend.NoteContactAt(ctx, path)
	s, _, err := c.LogInWithAny(ctx, ps.Dialer)
	return c.trySession(ctx, s, err)
}

// trySession tests the session that a login has returned along with err, and closes it. Its error is fit for a caller of the API.
func (c *Connection) trySession(ctx context.Context, s dialect.Session, err error) error {
	if err == nil {
		defer s.Close()

		// A pooler logs in at the server only when it gets a statement, so the login alone proves too little.
		_, err = s.Identify(ctx)
	}
	if err != nil {
		return c.Failure("connect", err)
	}
	return nil
}

// Probe implements backend.Spec.Probe. It logs in with a new session, and observes the pauses that follow a wrong password.
func (ps *Pools) Probe(ctx context.Context, mountID string, store backend.Store, path string) error {
	return ps.Use(ctx, store, PoolKey{Mount: mountID, Name: strings.TrimPrefix(path, Connections.Prefix)}, func(p *Pool) error {
		return p.LogInUnasked(func(password string) error {
			backend.NoteContactAt(ctx, path)
			s, err := p.Dialect.LogIn(ctx, ps.Dialer, p.Conn.Settings(), password)
			return p.Conn.trySession(ctx, s, err)
		})
	})
}

// Connections returns the paths of a mount's connections.
func (*Pools) Connections(store backend.Store) ([]string, error) {
	return Connections.Paths(store)
}

// ReportCheck records in the mount's status whether the stored settings of a connection have worked. err is the driver's error, of which
// only the cause is recorded, without the server's message.
func ReportCheck(ctx context.Context, req *backend.Request, name string, d dialect.Dialect, err error) {
	if err != nil {
		err = errors.New(backend.Scrub(dialect.Cause(d, err), nil))
	}
	req.ReportCheck(ctx, Connections.Prefix+name, err)
}

// ServerIDs returns a text that identifies each server of a connection, or nothing if the connection does not work.
func (c *Connection) ServerIDs(ctx context.Context, dialer dial.Dialer) []string {
	ctx, cancel := context.WithTimeout(ctx, dialect.ConnectTimeout)
	defer cancel()

	session, _, err := c.LogInWithAny(ctx, dialer)
	if err != nil {
		return nil
	}
	defer session.Close()

	identity, _ := session.Identify(ctx)
	return slices.DeleteFunc(identity.Servers, func(id string) bool { return id == "" })
}
