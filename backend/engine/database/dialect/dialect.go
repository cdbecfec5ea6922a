// Package dialect is the contract between the database engine and a kind of database. The engine decides what should happen to
// leases, pending passwords, overlaps and restores; a dialect carries out single steps at a server, and says what its errors mean.
// A dialect sees neither the engine's store nor its leases.
//
// Every dialect implements Dialect, Server and Session. The interfaces in optional.go, failover.go and nodes.go are optional: the engine
// looks for them with a type assertion, and never asks which dialect it has.
//
// To add a kind of database, write a package that implements the contract, and add its row to the engine's dialects.go. A test
// passes its own dialect in database.Options.
package dialect

import (
	"context"

	"github.com/leasehold/leasehold/internal/dial"
)

// Dialect is a kind of database. It is safe for concurrent use, and comparable (a pointer will do): two plugin names are the same
// kind if their dialects are equal.
type Dialect interface {
	// Traits returns the same value at each call.
	Traits() Traits
	// Parse reads and checks statements. It decides which are required, and which placeholders they may have. Without an error,
	// the Script is not nil, even if there are no statements.
	Parse(p Purpose, statements []string) (Script, error)
	// Address returns the canonical address of the server to which c leads; "" if c is invalid. The engine takes a change of it
	// for a move to another server.
	Address(c *Connection) string
	// Open returns the server of c. It does not connect yet.
	Open(dialer dial.Dialer, c *Connection) (Server, error)
	// LogIn opens a session of the account of c with this password only, and sends no statement.
	LogIn(ctx context.Context, dialer dial.Dialer, c *Connection, password string) (Session, error)
	// Classify returns the meaning of an error from a Server or Session, which may be wrapped. It returns the zero value for nil,
	// for errors of others, and if the server did not respond.
	Classify(err error) ErrorClass
}

// Traits are the fixed properties of a Dialect.
type Traits struct {
	// Level is the feature level that the cluster needs before a connection may have this dialect; 0: any.
	Level uint32
	// MaxLoginName is the maximum length of a leased login's name, in bytes. It must be at least 32.
	MaxLoginName int
	// MaxAccountName is the maximum length of a static account's name, in bytes; 0: the server refuses longer ones itself.
	MaxAccountName int
	// Passwords says how many passwords an account can have at once.
	Passwords PasswordCount
	// LocalRenewal means that Server.Renew contacts no server, so its success says nothing about the server's health.
	LocalRenewal bool
	// LocksAccounts means that the server can lock an account after wrong passwords in a row, however far apart they are.
	LocksAccounts bool
	// HidesHostRules means that a login from a host that the account does not allow looks like a wrong password.
	HidesHostRules bool
}

// PasswordCount is the number of passwords that an account can have at once.
type PasswordCount uint8

const (
	// OnePassword means that an overlap needs two accounts.
	OnePassword PasswordCount = iota
	// TwoPasswords means a primary and a second password, on the servers for which Server.Inspect says so.
	TwoPasswords
	// ManyPasswords means a set of passwords, none of which pushes another out.
	ManyPasswords
)

// Session is a session of a connection's own account, outside the pool. It stays open while the account's password is changed, so
// it can take the change back. One goroutine uses it at a time.
type Session interface {
	// Identify returns the account that has logged in, whatever role the session has taken. It comes before Change and Restore.
	Identify(ctx context.Context) (Identity, error)
	// Change runs steps, or without any gives the account a new password or verifier. After an error, changed reports whether
	// anything may have been changed. The advice is about what keeps an old password.
	Change(ctx context.Context, steps []string, secret string) (changed bool, advice []string, err error)
	// Restore gives the account the password with which the session has logged in. It must not overtake the Change of a session
	// that was lost.
	Restore(ctx context.Context) error
	// Close may be called twice.
	Close()
}

// Identity is an account as its server sees it.
type Identity struct {
	Name string
	// Truncated means that the server may have cut Name from a longer one.
	Truncated bool
	// Host tells accounts of the same name apart, if the server has such accounts.
	Host string
	// Servers has a text for each server of the connection, sorted, that distinguishes it from others at whatever address.
	Servers []string
	// Pooled means that a pooler is known to be in between.
	Pooled bool
}
