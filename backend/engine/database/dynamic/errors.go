package dynamic

import (
	"errors"
	"fmt"
	"strings"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database/core"
	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/lease"
)

// hintOfCreation says where to look if a statement of a role has failed in a way that an operator must fix. Otherwise it returns "".
func hintOfCreation(c *core.Connection, mount, role string, err error) string {
	isOfStatement := errors.As(err, new(*dialect.StatementError)) && !errors.Is(err, dialect.ErrHashRefused)
	if !isOfStatement || !dialect.NeedsOperator(c.Dialect(), err) {
		return ""
	}
	return fmt.Sprintf("correct creation_statements in %s%s%s, or provide what the statement needs; the leader's log has the "+
		"database's own message", mount, Roles.Prefix, role)
}

// destroyError returns the error of a failed drop, marked for the retries: as waiting if the server works and the drop must wait for
// something, and as permanent if an operator must fix it. Any other error is retried soon.
func destroyError(c *core.Connection, err error) error {
	doing, class := "end the login", c.Dialect().Classify(err)

	// The remedy comes before the server's error, because a lease keeps only the beginning of the text. A wait for sessions names its
	// remedy itself, and is recognized by how it begins.
	onlySessions := strings.HasPrefix(doing+": "+err.Error(), lease.SessionsPrefix)
	if class.Remedy != "" && !onlySessions && !errors.As(err, new(*dialect.OperatorError)) {
		doing += ": " + class.Remedy
	}

	// A login that could not even be disabled still works, and so does a session that is left, so the pauses before the retries stay short.
	waiting := backend.Waiting
	if errors.As(err, new(*dialect.NotDisabled)) || errors.As(err, new(*dialect.Unattributed)) {
		waiting = backend.WaitingUrgently
	}

	switch {
	case errors.As(err, new(*dialect.WaitError)):
		return waiting(c.Scrub(doing, err))

	case class.Locked:
		return waiting(c.Scrub(doing+": it is waiting for a lock that another session holds, such as a report or a dump", err))

	case errors.As(err, new(*dialect.OperatorError)), class.Permanent && !core.RefusesConnection(class, err):
		return backend.Permanent(c.Scrub(doing, err))

	// The connection or its account is refused, so every other call would fail too.
	case class.Permanent:
		return backend.Permanent(backend.Unusable(c.Scrub(doing, err)))
	}
	return c.Scrub(doing, err)
}
