package postgres

import (
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"
)

// These are the SQLSTATEs of two warnings. PostgreSQL may merely warn if the account cannot grant or revoke all rights that a statement
// names. The login then has other rights than the role defines.
const (
	privilegeNotRevoked = "01006"
	privilegeNotGranted = "01007"
)

// These are the keys of a connection's CustomData, through which onNotice learns what the connection is doing.
const (
	statementKey   = "leasehold statement"   // the number of the current statement in its batch, from 1
	warningsKey    = "leasehold remarks"     // the *privilegeWarnings that collects the warnings, if any does
	unconfirmedKey = "leasehold unconfirmed" // set if a commit of the current batch has not waited for the synchronous standby
)

// privilegeWarnings counts the server's warnings about privileges. Each object causes one.
type privilegeWarnings struct {
	order []privilegeWarning       // the different warnings, in the order in which they first came
	count map[privilegeWarning]int // how often each has come
}

// privilegeWarning is one kind of warning about one statement.
type privilegeWarning struct {
	statement int    // the number of the statement, from 1
	code      string // the SQLSTATE
}

// listen collects the server's warnings on a connection until stop is called. It forgets those that were collected before.
func (r *privilegeWarnings) listen(conn *pgconn.PgConn) (stop func()) {
	*r = privilegeWarnings{count: map[privilegeWarning]int{}}
	conn.CustomData()[warningsKey] = r
	return func() { delete(conn.CustomData(), warningsKey) }
}

// onNotice is called by the driver for every notice of the server. It counts a warning about privileges if somebody listens for them.
func onNotice(conn *pgconn.PgConn, n *pgconn.Notice) {
	// This warning has no code of its own, and its text may be translated.
	if n.Routine == "SyncRepWaitForLSN" && n.SeverityUnlocalized == "WARNING" {
		conn.CustomData()[unconfirmedKey] = true
		return
	}

	r, ok := conn.CustomData()[warningsKey].(*privilegeWarnings)
	if !ok || (n.Code != privilegeNotGranted && n.Code != privilegeNotRevoked) {
		return
	}

	at, _ := conn.CustomData()[statementKey].(int)
	c := privilegeWarning{at, n.Code}
	if r.count[c] == 0 {
		r.order = append(r.order, c)
	}
	r.count[c]++
}

// warnings returns the texts for the caller of the API. They do not contain the server's messages (T24, malicious targets).
func (r *privilegeWarnings) warnings() []string {
	var out []string
	for _, c := range r.order {
		what := "grant everything that it names"
		if c.code == privilegeNotRevoked {
			what = "revoke everything that it names"
		}

		out = append(out, fmt.Sprintf("statement %d of the role's creation_statements did not %s (SQLSTATE %s, objects: %d): "+
			"the login has too few or too many rights. "+
			"The connection's account needs these rights WITH GRANT OPTION, or logins must be members of a role that has them",
			c.statement, what, c.code, r.count[c]))
	}
	return out
}
