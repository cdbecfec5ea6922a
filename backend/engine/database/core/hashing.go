package core

import (
	"context"
	"errors"
	"io"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/feature"
)

// These are the values of Connection.Authentication. With the empty one, the dialect puts a hash wherever the server would store that
// hash anyway. Terraform's provider always sends "password", so that means the same.
const (
	scramSHA256 = "scram-sha-256" // every {{password}} is a verifier
	plainText   = "plain"         // every {{password}} is the password
)

// readAuthentication applies password_authentication.
func (c *Connection) readAuthentication(in *field.Reader) {
	switch method := in.String("password_authentication"); {
	case !in.Has("password_authentication"):
	case method == "", method == "password":
		c.Authentication = ""
	case method == scramSHA256, method == plainText:
		c.Authentication = method
	default:
		in.Failf("password_authentication: %q is not known: send password, scram-sha-256 or plain", field.CleanText(method))
	}
}

// hashed reports whether statements get verifiers instead of passwords.
func (c *Connection) hashed() bool { return c.Authentication == scramSHA256 }

// SecretFor returns the text that replaces {{password}} in statements: the password or its verifier.
func (c *Connection) SecretFor(random io.Reader, password string) (string, error) {
	if c.hashed() {
		return c.Dialect().Verifier(random, password)
	}
	return password, nil
}

// conceals returns dialect.Connection.Conceals.
func (c *Connection) conceals() bool { return c.Authentication == "" && !c.SendsPlain }

// fallBack returns dialect.Connection.FallBack. A connection that has worked with plain text must go on working.
func (c *Connection) fallBack() func() {
	if c.InsistsOnHashes || c.hasFallenBack == nil {
		return nil
	}
	return func() { c.hasFallenBack.Store(true) }
}

// NoteFallBack stores that the connection's server has refused hashes, if it has. Later statements then have the passwords at once, and
// "operator diagnose" fails.
func (c *Connection) NoteFallBack(ctx context.Context, req *backend.Request, name string) {
	if !c.hasFallenBack.Swap(false) || !req.HasLevel(feature.HashedPasswords) {
		return
	}

	// After an error, the next password is refused as a hash again, and noted then.
	_ = c.dialects.UpdateConnection(ctx, req.Store, name, func(stored *Connection, exists bool) error {
		if !exists || stored.Address() != c.Address() {
			return errors.New("the connection no longer leads to that server")
		}
		stored.SendsPlain = true
		return nil
	})
}
