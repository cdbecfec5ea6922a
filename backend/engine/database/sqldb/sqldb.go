// Package sqldb has what the dialects of PostgreSQL and MySQL share: statements with placeholders, a pool of database/sql that
// tries several passwords and probes idle connections, the work at replicas, and placeholders in URLs. It knows no driver.
package sqldb

import (
	"fmt"
	"time"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

// MaxResponse limits the responses to one query or batch, in bytes (T24, malicious targets).
const MaxResponse = 1 << 20

// IdleLockTimeout is how long a server waits for a session that holds an account's lock and sends nothing, as that of a frozen leader.
const IdleLockTimeout = 10 * time.Second

// AccountLock returns the name of an account's lock.
func AccountLock(username string) string { return "static account " + username }

// Brief shortens a name from the server, so that the remedy after it still fits into a lease's error.
func Brief(text string, most int) string {
	if r := []rune(text); len(r) > most {
		return string(r[:most-1]) + "…"
	}
	return text
}

// Lacks returns the warning for something that the account cannot do.
func Lacks(what, statement string) string {
	return "the connection's account " + what + ": run " + statement
}

// TooFewConnections says, for Lacks, that the account may not fill the pool.
func TooFewConnections(limit int, c *dialect.Connection) string {
	return fmt.Sprintf("may open %d connections, and max_open_connections is %d", limit, c.MaxOpen)
}
