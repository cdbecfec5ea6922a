package database

import (
	"context"
	"regexp"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/internal/dial"
)

// accountSession is a session of a connection's own account, outside the pool. It stays open while the account's password is
// changed, so it can take the change back. Its methods return the errors of the driver.
type accountSession interface {
	// identify returns the account that has logged in, whatever role the session has taken. It comes before change and restore.
	identify(ctx context.Context) (identity, error)
	// change runs steps, or without any gives the account a new password or verifier. After an error, changed reports whether
	// anything may have been changed.
	change(ctx context.Context, steps []string, secret string) (changed bool, err error)
	// restore gives the account the password with which the session has logged in.
	restore(ctx context.Context) error
	// close may be called twice.
	close()
}

// identity is an account as its server sees it.
type identity struct {
	name   string
	host   string // of a MySQL account
	server string // distinguishes the server from others, at whatever address it is reached
	pooled bool   // a pooler is known to be in between
}

// is reports whether both are the same account of the same server.
func (id identity) is(other identity) bool {
	id.pooled = other.pooled
	return id == other
}

// userSuffix matches what managed servers and poolers expect after the name of an account, such as @server or .project.
var userSuffix = regexp.MustCompile(`^($|[^\w-])`)

// logsInAs reports whether user is the name with which the account logs in.
func (id identity) logsInAs(user string) bool {
	suffix, ok := strings.CutPrefix(user, id.name)
	return ok && id.name != "" && (userSuffix.MatchString(suffix) || len(id.name) == postgresDialect{}.maxName())
}

// logInWithAny opens a session with the first password of c that the server accepts.
func logInWithAny(ctx context.Context, dialer dial.Dialer, d dialect, c *connection) (s accountSession, password string, err error) {
	for _, password = range c.knownPasswords() {
		if s, err = d.logIn(ctx, dialer, c, password); !d.classify(err).login {
			break
		}
	}
	return s, password, err
}

// testPassword logs in with this password only. It sends no statement, for which a pooler may have no connection left.
func testPassword(ctx context.Context, dialer dial.Dialer, d dialect, c *connection, password string) error {
	s, err := d.logIn(ctx, dialer, c, password)
	if err == nil {
		s.close()
	}
	return err
}

// TryConnection logs in with a connection's account.
func (b *Backend) TryConnection(ctx context.Context, store backend.Store, path string) error {
	c, d, err := usable(store, strings.TrimPrefix(path, connections.Prefix))
	if err != nil {
		return err
	}
	backend.NoteContactAt(ctx, path)
	s, _, err := logInWithAny(ctx, b.dialer, d, c)
	if err == nil {
		defer s.close()
		_, err = s.identify(ctx) // a pooler logs in at the server only for a statement
	}
	if err != nil {
		return (&pool{dialect: d, conn: c}).failure("connect", err)
	}
	return nil
}

// Connections returns the paths of a mount's connections.
func (*Backend) Connections(store backend.Store) ([]string, error) {
	names, err := connections.Names(store)
	for i, name := range names {
		names[i] = connections.Prefix + name
	}
	return names, err
}
