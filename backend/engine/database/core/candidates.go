package core

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/field"
	"github.com/leasehold/leasehold/internal/dial"
	"github.com/leasehold/leasehold/internal/lazy"
	"github.com/leasehold/leasehold/internal/lease"
)

// This file is about the password of a connection's own account. After rotate-root (package rotateroot), only Leasehold knows that
// password, so nobody could write it again if it were lost. A connection therefore stores more than one:
//
//	Password     the confirmed password, which is tried first
//	Candidates   passwords that the server may have instead, newest first: that of an unfinished rotation, earlier confirmed ones, and
//	             one that was written without verification
//	SetAside     rotated passwords of an account to which the connection no longer leads, in case it is pointed there again
//
// A rotation moves passwords between the first two (AddCandidate, promote). A write of the connection can threaten them too: a tool may
// send the original password again, long after a rotation has replaced it. settlePasswords decides what is kept then.

// AddCandidate adds password as the first candidate, and removes the oldest beyond MaxCandidates.
func (c *Connection) AddCandidate(password string) {
	c.Candidates = append([]string{password}, c.Candidates...)
	c.Candidates = c.Candidates[:min(MaxCandidates, len(c.Candidates))]
}

// Promote makes password the confirmed one. The one that was confirmed before becomes a candidate.
func (c *Connection) Promote(password string) {
	if c.Password == password {
		return
	}

	c.Candidates = slices.DeleteFunc(c.Candidates, func(other string) bool { return other == password })
	c.AddCandidate(c.Password)
	c.Password = password
}

// AccountAtServer names the account and the server to which c leads, as far as its settings tell.
func (c *Connection) AccountAtServer() string {
	if c.Dialect() == nil {
		return ""
	}
	return c.User() + " at " + c.Address()
}

// rotatedPasswords are passwords that rotations have generated, so that only Leasehold knows them.
type rotatedPasswords struct {
	// Account is the account that they belong to, in the form of Connection.AccountAtServer.
	Account string `json:"login"`
	// Passwords has at least one, in the order in which to try them.
	Passwords []string `json:"passwords"`
}

// builtInForm matches the passwords of NewPassword.
var builtInForm = lazy.Regexp(fmt.Sprintf(`^[A-Za-z0-9]{%d}-[A-Za-z0-9]{%d}$`, passwordLen/2, passwordLen/2-1))

// isRotated reports whether a password may come from a rotation, because it has the built-in form or was drawn from a password policy. One
// from a policy can have any form, so it is recognized by its digest.
func (c *Connection) isRotated(password string) bool {
	return builtInForm().MatchString(password) || slices.Contains(c.Drawn, Digest(password))
}

// NoteDrawn records that a rotation has generated a password, which c must already have. It builds the list of digests anew, which drops
// those of passwords that c no longer has.
func (c *Connection) NoteDrawn(generated string) {
	held := c.Passwords()
	if c.SetAside != nil {
		held = append(held, c.SetAside.Passwords...)
	}

	var digests []string
	for _, password := range held {
		// A password of the built-in form is recognized without a digest.
		if builtInForm().MatchString(password) {
			continue
		}
		if password == generated || c.isRotated(password) {
			digests = append(digests, Digest(password))
		}
	}
	c.Drawn = digests
}

// Digest returns the SHA-256 hash of a password, by which it can be recognized without being stored again.
func Digest(password string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(password))) }

// irreplaceablePasswords returns the passwords that must not be lost when an operator writes another one: the rotated ones of the present
// account, or else those that are already set aside. It returns nil if there are none.
func (c *Connection) irreplaceablePasswords() *rotatedPasswords {
	rotated := slices.DeleteFunc(c.Passwords(), func(password string) bool { return !c.isRotated(password) })

	// A rotation always leaves a candidate. Without one, the password came from an operator, whatever it looks like.
	if len(c.Candidates) == 0 || len(rotated) == 0 {
		return c.SetAside
	}
	return &rotatedPasswords{Account: c.AccountAtServer(), Passwords: rotated}
}

// settlePasswords decides which passwords are kept by a write that has changed a connection from before to c. It also verifies the new
// settings with ping, unless the write has verify_connection=false. Nobody could write a rotated password again, so it is kept until
// another one has worked:
//
//	the write                            verified                              not verified
//	has a password, same account         the password replaces the rotated     the rotated ones stay, and the password
//	                                     ones                                  becomes a candidate
//	has a password, another account      the same                              the rotated ones are set aside
//	has none, and leads back to the      those passwords are used again        the same
//	account of passwords set aside
//	has none otherwise                   what was set aside is dropped         nothing changes
//
// If the verification fails, the write is refused, and nothing is stored.
func (c *Connection) settlePasswords(req *backend.Request, in *field.Reader, before *Connection,
	ping func() error) (advice []string, err error) {
	verify := in.Bool("verify_connection", true)
	if err := in.Err(); err != nil {
		return nil, err
	}

	// A password can also arrive within connection_url.
	hasPassword := in.Has("password") || c.Password != before.Password
	if hasPassword {
		c.Candidates = nil
		c.SetAside = before.irreplaceablePasswords()

		// A node of a distributed dialect that is new, or has not saved its users, has the written password even after rotations. So that
		// is remembered.
		setOption(c, writtenKey, "")
		if c.Distributed() {
			setOption(c, writtenKey, c.Password)
		}

		// Tools send the first password again and again. Only another one is newer than the last rotation (see RetiredPasswords).
		if c.Distributed() && c.SetAside != nil && c.Password != before.writtenPassword() {
			setOption(c, supersededKey, Digest(c.SetAside.Passwords[0]))
		}
	}

	// Passwords that are set aside for this very account are put back, unless the written password is about to be verified. That one
	// must then work by itself.
	hasRotatedForAccount := c.SetAside != nil && c.SetAside.Account == c.AccountAtServer()
	verifiesPassword := hasPassword && verify
	if hasRotatedForAccount && !verifiesPassword {
		c.restoreSetAside()
	}

	switch {
	// Once the new settings have worked, the passwords that were set aside are no longer needed.
	case verify:
		c.SetAside = nil
		return nil, c.VerifyError(req, ping(), hasPassword && hasRotatedForAccount)

	case hasRotatedForAccount:
		return []string{"the password that rotate-root generated is kept, and the one that you wrote is used if the server refuses it. " +
			"To replace it, write a working password without verify_connection=false"}, nil

	case hasPassword && c.SetAside != nil:
		return []string{fmt.Sprintf("the password that rotate-root generated is kept for %s, "+
			"and is used again if the connection points there. "+
			"To use it at another address, write that address without a password",
			ShownOfFormer(req, c.SetAside.Account, "the former account"))}, nil
	}
	return nil, nil
}

// restoreSetAside makes the passwords that were set aside the connection's own again. The one that it had becomes a candidate.
func (c *Connection) restoreSetAside() {
	displaced := c.Password
	c.Password = c.SetAside.Passwords[0]
	c.Candidates = slices.Clone(c.SetAside.Passwords[1:])
	c.SetAside = nil

	// At distributed nodes, the written password is tried in any case (see KnownPasswords). It must not push a candidate out of a full
	// list, since some node may have only that one.
	triedAnyway := displaced == c.writtenPassword()
	if !triedAnyway || len(c.Candidates) < MaxCandidates {
		c.AddCandidate(displaced)
	}
}

// Ping tests the settings with a new connection, and returns the driver's error.
func (c *Connection) Ping(ctx context.Context, dialer dial.Dialer) error {
	ctx, cancel := context.WithTimeout(ctx, VerifyTimeout)
	defer cancel()

	server, err := c.Open(dialer)
	if err != nil {
		return err
	}

	err = server.Ping(ctx)
	server.Close()
	return err
}

// VerifyError turns an error of ping into one for the caller of the API, and returns nil for nil. replacesRotated says that c has a written
// password instead of a rotated one.
func (c *Connection) VerifyError(req *backend.Request, err error, replacesRotated bool) error {
	if err == nil {
		return nil
	}

	class := c.Dialect().Classify(err)
	text := backend.Scrub(fromTokens.Replace(err.Error()), c.secrets())

	// The driver's text names the server, the account and the database, which this caller must not see.
	if c.isHiddenFrom(req) {
		text = dialect.Cause(c.Dialect(), err)
	}

	if replacesRotated && class.Login {
		text += "; rotate-root has changed the account's password: leave the password out to keep that one"
	}

	// The remedy is added unless the text has it already. An empty one is contained in any text.
	if !strings.Contains(text, class.Remedy) {
		text += "; " + class.Remedy
	}

	return &lease.Error{
		Code:    lease.Invalid,
		Message: "error creating database object: error verifying connection: " + text + c.tlsRemedy(err),
		Hint:    c.hintOfConnecting(err),
	}
}
