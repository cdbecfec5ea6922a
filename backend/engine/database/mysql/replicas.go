package mysql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"

	gomysql "github.com/go-sql-driver/mysql"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/internal/lazy"
)

// openReplicas returns the servers of the field replicas. With an error, it returns those that the caller must close.
func (d Dialect) openReplicas(c *dialect.Connection, config *gomysql.Config) (sqldb.Replicas, error) {
	var list sqldb.Replicas
	for _, addr := range c.Replicas {
		db, err := d.openPool(c, configAt(c, config, addr))
		if err != nil {
			return list, err
		}
		list = append(list, &sqldb.Replica{Addr: addr, DB: db})
	}
	return list, nil
}

// awaitReplicas is the first step of a drop if the primary has no positions: it closes the login, and waits until the replicas know it.
// Otherwise a replica that has yet to learn of its creation would look like one that has learned of its drop.
func (s *server) awaitReplicas(ctx context.Context, l *dialect.Login) error {
	if len(s.replicas) == 0 {
		return nil
	}

	// If the position cannot be read, the login is closed at the primary all the same. The visit of the replicas then reports the error.
	reachedQuery, _ := s.reachedQuery(ctx)
	hasPositions := reachedQuery != ""
	if hasPositions {
		return nil
	}

	var login closedLogin
	doNothing := func(*sql.Conn) error { return nil }
	if err := s.withClosed(ctx, l, &login, doNothing); err != nil {
		return err
	}
	if len(login.hosts) == 0 {
		return nil
	}

	_, err := s.endSessionsAtReplicas(ctx, l, knowsUser, keepNoDoubts)
	if err == nil {
		return nil
	}

	// The drop stops here. What is left at the primary comes first, or the lease would seem to wait only for the replicas.
	if !login.locked {
		err = fmt.Errorf("it can still log in, because the server cannot lock accounts: %w", err)
	}
	left, watchErr := login.sessions.watch(ctx)
	return errors.Join(login.sweepErr, watchErr, err, left.asWait())
}

// endSessionsAtReplicas ends a user's sessions at each replica, again and again until the replica has learned that the user is closed.
// Without positions (GTIDs), the closedCheck decides that. It returns the sessions that could not be attributed. afterWatch is called
// for each replica at which the work is done.
func (s *server) endSessionsAtReplicas(ctx context.Context, l *dialect.Login, otherwise closedCheck,
	afterWatch func(*sessionKiller)) (*unattributed, error) {
	if len(s.replicas) == 0 {
		return nil, nil
	}
	reachedQuery, err := s.reachedQuery(ctx)
	if err != nil {
		return nil, err
	}

	// The replicas are visited concurrently, so each has its own element.
	left := make([]*unattributed, len(s.replicas))
	err = s.replicas.EndSessions(ctx, Dialect{}, func(ctx context.Context, r *sqldb.Replica) (bool, error) {
		sessions := s.instanceOf(r).newSessionKiller(l, loginTimeout)
		closed, err := sessions.sweepReplica(ctx, reachedQuery, otherwise)
		if err != nil || !closed {
			return false, err
		}

		leftHere, err := sessions.watch(ctx)
		if err != nil {
			return false, err
		}
		afterWatch(sessions)

		if leftHere != nil {
			leftHere.setReplica(r.Addr)
		}
		i := slices.Index(s.replicas, r)
		left[i] = leftHere
		return true, nil
	})
	return combine(left...), err
}

// sweepReplica is connectAndSweep at a replica. closed reports whether the replica had learned before the sweep that the user is closed. If
// not, the user may have opened new sessions since.
func (k *sessionKiller) sweepReplica(ctx context.Context, reachedQuery string, otherwise closedCheck) (closed bool, err error) {
	err = k.at.withConn(ctx, func(c *sql.Conn) (err error) {
		closed, err = closedAt(ctx, c, k.name, reachedQuery, otherwise)
		if err != nil {
			return err
		}
		return k.sweep(ctx, c)
	})
	return closed, err
}

// sweepReplicas ends the sessions at the replicas of a login that could not be closed. It ignores errors, since the drop has failed anyway.
func (s *server) sweepReplicas(ctx context.Context, l *dialect.Login) {
	_ = s.replicas.EndSessions(ctx, Dialect{}, func(ctx context.Context, r *sqldb.Replica) (bool, error) {
		c, err := sqldb.Take(ctx, r.DB, Dialect{})
		if err != nil {
			return false, err
		}
		defer c.Close()

		// There is no change that the replica could learn of, so one look is all.
		sessions := s.instanceOf(r).newSessionKiller(l, loginTimeout)
		return true, sessions.sweepOpen(ctx, c)
	})
}

// closedAt reports whether a replica has learned that a user is closed. That is so if it has reached the primary's position.
func closedAt(ctx context.Context, c *sql.Conn, name, reachedQuery string, otherwise closedCheck) (bool, error) {
	if reachedQuery == "" {
		return otherwise(ctx, c, name)
	}

	response, err := queryColumn(ctx, c, reachedQuery)
	if err != nil {
		return false, err
	}
	followsPositions := len(response) > 0
	if !followsPositions {
		return otherwise(ctx, c, name)
	}
	return slices.Contains(response, "1"), nil
}

// closedCheck reports whether a replica that has no positions has learned that a user is closed.
type closedCheck func(ctx context.Context, c *sql.Conn, name string) (bool, error)

// knowsUser is the closedCheck of awaitReplicas, which waits only for the creation of the user to arrive.
func knowsUser(ctx context.Context, c *sql.Conn, name string) (bool, error) {
	hosts, err := readHosts(ctx, c, name)
	return len(hosts) > 0, err
}

// isGoneOrKept is the closedCheck after a drop. Each account of the user must be gone, or marked by markKept.
func isGoneOrKept(ctx context.Context, c *sql.Conn, name string) (bool, error) {
	marks, err := expiredPasswords(ctx, c, name)
	return !slices.Contains(marks, "N"), err
}

// hasPrimarysPassword is the closedCheck for a user whose password was changed. Replication copies the hash. An account that cannot see
// hashes has nothing to wait for.
func (s *server) hasPrimarysPassword(ctx context.Context, replica *sql.Conn, name string) (bool, error) {
	primary, err := sqldb.Take(ctx, s.db, Dialect{})
	if err != nil {
		return false, err
	}
	user, err := readUser(ctx, primary, name)
	primary.Close()
	switch {
	case errors.Is(err, dialect.ErrAbsent):
		return true, nil
	case err != nil:
		return false, err
	}

	compared := user.defaultHosts()
	if compared == nil {
		compared = user.hosts
	}

	atReplica := user.readHashes(ctx, replica)
	for _, host := range compared {
		if atReplica[host] != user.hashes[host] {
			return false, nil
		}
	}
	return true, nil
}

// Each kind of server has a query for the primary's ID and position, and a format that makes the query for a replica from those two.
const (
	mariadbPosition = "SELECT @@server_id, @@gtid_binlog_pos"
	mariadbReached  = "SELECT MASTER_GTID_WAIT(%s, 0.1) = 0 FROM DUAL WHERE LENGTH(@@gtid_slave_pos) > 0 AND @@server_id <> %s"

	mysqlPosition = "SELECT @@server_id, IF(@@gtid_mode = 'ON', " +
		"GTID_SUBTRACT(@@GLOBAL.gtid_executed, @@GLOBAL.gtid_purged), NULL)"
	mysqlReached = "SELECT GTID_SUBSET(%s, @@GLOBAL.gtid_executed) FROM DUAL WHERE @@gtid_mode = 'ON' AND @@innodb_read_only = 0 " +
		"AND @@server_id <> %s"
)

// gtidStarts matches the beginning of each interval in a set of MySQL's GTIDs.
var gtidStarts = lazy.Regexp(`:\d+-`)

// newestGTIDs reduces each interval of a set to its last transaction, because a replica that was started from a file position never gets
// the first ones. Any interval may have the newest: in Group Replication, each member takes its numbers from a block of its own.
func newestGTIDs(set string) string { return gtidStarts().ReplaceAllString(set, ":") }

// reachedQuery returns a query for whether a replica has all that the primary has now; "" if the primary has no GTIDs. It selects no
// row at a replica that does not follow them.
func (s *server) reachedQuery(ctx context.Context) (string, error) {
	c, err := sqldb.Take(ctx, s.db, Dialect{})
	if err != nil {
		return "", err
	}
	defer c.Close()

	var primaryID string
	var position sql.NullString
	format := mariadbReached
	err = c.QueryRowContext(ctx, mariadbPosition).Scan(&primaryID, &position)

	// A server that does not know MariaDB's variable is taken for MySQL.
	if hasCode(err, errNoVariable) {
		format = mysqlReached
		err = c.QueryRowContext(ctx, mysqlPosition).Scan(&primaryID, &position)
		position.String = newestGTIDs(position.String)
	}

	// One that does not know MySQL's variables or function either has no GTIDs.
	if position.String == "" {
		return "", ignoreCodes(err, errNoVariable, errNoFunction)
	}
	return fmt.Sprintf(format, syntax.QuoteText(position.String), syntax.QuoteText(primaryID)), nil
}
