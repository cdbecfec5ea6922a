package dialect

import (
	"context"
	"time"

	"github.com/leasehold/leasehold/internal/dial"
)

// SQL is a Dialect whose server stores its users, and replicates them to its replicas.
type SQL interface {
	Dialect

	// Open returns the server of c. It does not connect yet.
	Open(dialer dial.Dialer, c *Connection) (SQLServer, error)
}

// SQLServer is the Server of an SQL dialect. It may lose confirmed changes, when it crashes or a replica takes its place. Of the methods
// below, only LockOut and DropUnused change anything at the server.
type SQLServer interface {
	Server

	// RunID returns a text that differs between servers, and after each restart of one. It is "" for a read-only server, such as a standby.
	RunID(ctx context.Context) (string, error)
	// LoginStates returns the logins that Logins.Names would, each with its state. If only a replica has failed, it returns both the logins
	// and the error.
	LoginStates(ctx context.Context, mark, after string, limit int) ([]LoginState, error)
	// IsReadOnlyInRecovery reports whether the server takes no change until it has replayed its log, so that a change cannot disturb a
	// recovery. Only at such a server does the engine disable logins unasked.
	IsReadOnlyInRecovery() bool

	// LockOut takes the first steps of Drop for many logins at once: it disables the logins with exactly these names and ends their
	// sessions. It returns how many are disabled now, also with an error. Drop follows for each, so it skips those that are absent or that
	// it cannot change at once. It may run during or after a Drop of the same login, and must not make that Drop fail.
	LockOut(ctx context.Context, names []string) (int, error)
	// DropsInBulk reports whether the server can also take the last step of Drop for many logins at once. If not, DropUnused is not called,
	// and returns errors.ErrUnsupported.
	DropsInBulk() bool
	// DropUnused drops those of the logins with exactly these names for which a Drop without statements would have nothing else to do: they
	// are disabled, leave nothing behind, and provably have no session, at the replicas too. It returns how many it has dropped, also with
	// an error. Drop follows for each, and takes an absent login for success, so DropUnused skips any login about which it has a doubt. It
	// may run during or after a Drop of the same login, like another Drop.
	DropUnused(ctx context.Context, names []string) (int, error)

	// StayAtReplicas keeps a connection open to each replica that it can reach, so that sessions can be ended even at a replica that is
	// full.
	StayAtReplicas(ctx context.Context)
	// CloseIdle closes the connections that no call is using, also those to replicas.
	CloseIdle()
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

// OlderSessions are the sessions that a server had before a login was created there. The zero value rules out none.
// Leases store it.
type OlderSessions struct {
	Server string `json:"server"`  // identifies the server until it restarts
	LastID uint64 `json:"last_id"` // the ID of the newest of those sessions
}
