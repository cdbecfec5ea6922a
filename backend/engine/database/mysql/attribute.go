package mysql

import (
	"context"
	"database/sql"
	"slices"
	"strconv"
	"strings"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
)

// The process list does not tell whose a busy session is (see sessionKiller). Four other sources help:
//
//   - performance_schema has the user who logged in, if it is on and the account may read it.
//   - A scan of the definers tells whether the user in the list may be a definer, or must be the client (see definers.go).
//   - A session that began before the login was created is not the login's.
//   - In MariaDB, InnoDB's status has the user who logged in, for a session that has a transaction (see transactions.go).

// attribute returns the busy processes that are the user's, and those that may be. own is the caller's session.
func (k *sessionKiller) attribute(ctx context.Context, c *sql.Conn, own process, busy []process) (users, unknown []process, err error) {
	if len(busy) == 0 {
		return nil, nil, nil
	}
	loggedIn, err := loggedInAs(ctx, c, k.name, busy)
	if err != nil {
		return nil, nil, err
	}

	for _, p := range busy {
		isUser, known := loggedIn[p.id]
		if !known {
			if err := k.loadDefiners(ctx, c); err != nil {
				return nil, nil, err
			}
			isUser, known = k.definers.attribute(p, own, k.name)
		}

		// An event is never left as unknown: it has no client that could turn out to be the user.
		switch {
		case isUser:
			users = append(users, p)
		case !known && !p.event():
			unknown = append(unknown, p)
		}
	}

	unknown, err = withoutOlder(ctx, c, k.older, unknown)
	if err != nil {
		return nil, nil, err
	}
	inTransaction, unknown, err := k.attributeByTransaction(ctx, c, unknown)
	return append(users, inTransaction...), unknown, err
}

// attributeByTransaction is the last step of attribute, for the processes about which no other source tells.
func (k *sessionKiller) attributeByTransaction(ctx context.Context, c *sql.Conn, list []process) (users, unknown []process, err error) {
	if len(list) == 0 {
		return nil, nil, nil
	}
	scan, err := k.at.scanTransactions(ctx, c)
	if err != nil {
		return nil, nil, err
	}

	for _, p := range list {
		switch isUser, known := scan.attribute(p, k.name); {
		case isUser:
			users = append(users, p)
		case !known:
			unknown = append(unknown, p)
		}
	}
	return users, unknown, nil
}

// loadDefiners sets k.definers, unless that is set already.
func (k *sessionKiller) loadDefiners(ctx context.Context, c *sql.Conn) (err error) {
	if k.definers == nil {
		k.definers, err = k.at.scanQuickly(ctx, c, k.name)
	}
	return err
}

// shortestCutUser is the length to which the oldest servers cut the users in performance_schema.
const shortestCutUser = 16

// loggedInAs reports for each process that performance_schema knows whether its client has logged in with the name.
func loggedInAs(ctx context.Context, c *sql.Conn, name string, list []process) (map[uint64]bool, error) {
	users, err := loggedInUsers(ctx, c, list)
	if err != nil {
		return nil, err
	}

	known := map[uint64]bool{}
	for id, user := range users {
		// A user that may be the name cut short proves nothing either way.
		isBeginningOfName := user != name && strings.HasPrefix(name, user)
		if isBeginningOfName && len(user) >= shortestCutUser {
			continue
		}
		known[id] = user == name
	}
	return known, nil
}

// loggedInUsers returns the user of each process that performance_schema knows. It knows none if it is off or the account may not read
// it, and not all if it has run out of room for threads.
func loggedInUsers(ctx context.Context, c *sql.Conn, list []process) (map[uint64]string, error) {
	ids := make([]string, len(list))
	for i, p := range list {
		ids[i] = strconv.FormatUint(p.id, 10)
	}

	query := "SELECT PROCESSLIST_ID, PROCESSLIST_USER FROM performance_schema.threads " +
		"WHERE PROCESSLIST_USER IS NOT NULL AND NAME NOT LIKE '%/event%' AND PROCESSLIST_ID IN (" + strings.Join(ids, ", ") + ")"
	rows, err := queryTable(ctx, c, query, 2)
	if worthRetrying(err) {
		return nil, err
	}

	users := map[uint64]string{}
	for _, row := range rows {
		id, err := strconv.ParseUint(row[0], 10, 64)
		if err == nil {
			users[id] = row[1]
		}
	}
	return users, nil
}

// serverRun identifies a server until its next restart, after which session IDs begin at 1 again. UUID_SHORT contains the time of the
// start.
const serverRun = "CONCAT_WS(' ', @@hostname, @@port, UUID_SHORT() >> 24)"

// sessionsSoFar returns the server's sessions up to now, or none if it refuses the query.
func sessionsSoFar(ctx context.Context, c *sql.Conn) (soFar dialect.OlderSessions, err error) {
	own, others, err := findProcesses(ctx, c, func(process) bool { return true })
	soFar.LastID = own.id
	for _, p := range others {
		soFar.LastID = max(soFar.LastID, p.id)
	}

	if err == nil {
		err = c.QueryRowContext(ctx, "SELECT "+serverRun).Scan(&soFar.Server)
	}
	if fromServer(err) {
		return dialect.OlderSessions{}, nil
	}
	return soFar, err
}

// maxIDDistance is how far apart the IDs of two sessions can be and still tell which began first: IDs wrap around at 32 bits. The
// difference below is unsigned, so one that would be negative is beyond this limit too.
const maxIDDistance = 1 << 31

// withoutOlder removes the older sessions from a list of the server's processes.
func withoutOlder(ctx context.Context, c *sql.Conn, older dialect.OlderSessions, list []process) ([]process, error) {
	isOlder := func(p process) bool { return older.LastID-p.id < maxIDDistance }
	if older.Server == "" || !slices.ContainsFunc(list, isOlder) {
		return list, nil
	}

	// The IDs of another run of the server say nothing.
	if same, err := isCurrentRun(ctx, c, older.Server); !same {
		return list, err
	}
	return slices.DeleteFunc(slices.Clone(list), isOlder), nil
}

// currentRun returns the value of serverRun, or "" if the server refuses the query.
func currentRun(ctx context.Context, c *sql.Conn) (run string, err error) {
	err = c.QueryRowContext(ctx, "SELECT "+serverRun).Scan(&run)
	if fromServer(err) {
		return "", nil
	}
	return run, err
}

// isCurrentRun reports whether the server is known not to have restarted since serverRun had this value.
func isCurrentRun(ctx context.Context, c *sql.Conn, run string) (bool, error) {
	current, err := currentRun(ctx, c)
	return run != "" && run == current, err
}
