package dialect

import (
	"context"
	"time"
)

// Replicated is a Server that may lose confirmed changes, when it crashes or a replica takes its place. None of these methods changes
// anything at the server.
type Replicated interface {
	// RunID returns a text that differs between servers, and after each restart of one. It is "" for a read-only server, such as a standby.
	RunID(ctx context.Context) (string, error)
	// LoginStates returns the logins that Logins.Names would, each with its state. If only a replica has failed, it returns both the logins
	// and the error.
	LoginStates(ctx context.Context, mark, after string, limit int) ([]LoginState, error)
	// CloseIdle closes the connections that no call is using, also those to replicas.
	CloseIdle()
}

// ReadOnlyInRecovery is a Replicated server that takes no change until it has replayed its log, so that a change cannot disturb a recovery.
// Only at such a server does the engine disable logins unasked.
type ReadOnlyInRecovery interface {
	Disabler
	// IsReadOnlyInRecovery only marks the type.
	IsReadOnlyInRecovery()
}

// LoginState is a login as its server has it.
type LoginState struct {
	Name      string
	Until     time.Time // when the login expires; zero if it does not
	Expired   bool      // Until has passed, by the server's clock, or the password has expired
	Connected bool      // it has a session
	Disabled  bool      // the server refuses new sessions of it
	// MayBeDisabled means that the server does not show the connection's account whether the login is disabled. At such a server, a Drop
	// without Login.KeepOwner must never succeed while the login exists.
	MayBeDisabled bool
}
