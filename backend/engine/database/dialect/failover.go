package dialect

import (
	"context"
	"time"
)

// Replicated is a Server that may lose confirmed changes, when it crashes or a replica takes its place. Neither method changes anything.
type Replicated interface {
	// RunID returns a text that differs between servers, and after each restart of one; "" if the server is read-only.
	RunID(ctx context.Context) (string, error)
	// LoginStates is Logins.Names with the state of each login.
	LoginStates(ctx context.Context, mark, after string, limit int) ([]LoginState, error)
}

// LoginState is a login as its server has it.
type LoginState struct {
	Name  string
	Until time.Time // zero: it does not expire
	// Closed means that it cannot log in and has no session. A server whose Drop never succeeds while the login exists need not set it.
	Closed bool
}
