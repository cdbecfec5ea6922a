// Package sqldb has what the dialects of PostgreSQL and MySQL share: statements with placeholders, a pool of database/sql that
// tries several passwords and probes idle connections, the work at replicas, and placeholders in URLs. It knows no driver.
package sqldb

import (
	"fmt"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

// MaxResponse limits the responses to one query or batch, in bytes (T24, malicious targets). MySQL's process list has limits of its own.
const MaxResponse = 1 << 20

// ErrTooLarge is the error for a response beyond MaxResponse.
var ErrTooLarge = fmt.Errorf("the database returned more than %d bytes", MaxResponse)

// IdleLockTimeout is how long a server waits for a session that holds an account's lock and sends nothing, such as that of a leader whose
// process is paused.
const IdleLockTimeout = 10 * time.Second

// AccountLock returns the name of the lock that is held at the server while a static account is changed.
func AccountLock(username string) string { return "static account " + username }

// Brief shortens a name from the server to a number of characters, so that the remedy after it still fits into a lease's error.
func Brief(text string, most int) string {
	if r := []rune(text); len(r) > most {
		return string(r[:most-1]) + "…"
	}
	return text
}

// Lacks returns the warning for something that the account cannot do, with the statement that fixes it.
func Lacks(what, statement string) string {
	return "the connection's account " + what + ": run " + statement
}

// TooFewConnections returns the text for Lacks if the server allows the account fewer connections than the pool may open.
func TooFewConnections(limit int, c *dialect.Connection) string {
	return fmt.Sprintf("may open %d connections, and max_open_connections is %d", limit, c.MaxOpen)
}
