package mysql

import (
	"context"
	"database/sql"
	"maps"
	"slices"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
)

// RunID implements dialect.SQLServer.
func (s *server) RunID(ctx context.Context) (id string, err error) {
	const query = "SELECT IF(" + readOnlyCondition + ", SPACE(0), " + serverRun + ")"
	err = s.db.QueryRowContext(ctx, query).Scan(&id)
	return id, err
}

// LoginStates implements dialect.SQLServer.
func (s *server) LoginStates(ctx context.Context, mark, after string, limit int) (logins []dialect.LoginState, err error) {
	names, err := s.Names(ctx, mark, after, limit)
	if len(names) == 0 {
		return nil, err
	}

	c, err := sqldb.Take(ctx, s.db, Dialect{})
	if err != nil {
		return nil, err
	}
	defer c.Close()

	unlocked, err := unlockedUsers(ctx, c, names)
	locksHidden := needsOperator(err)
	if err != nil && !locksHidden {
		return nil, err
	}

	connected, err := s.connectedUsers(ctx, c, names, unlocked)
	if err != nil {
		return nil, err
	}

	// Where locks are hidden, an expired password shows that a login was locked and kept (see markKept).
	var expired []string
	if locksHidden {
		expired, err = expiredUsers(ctx, c, names)
		if err != nil {
			return nil, err
		}
	}

	for _, name := range names {
		logins = append(logins, dialect.LoginState{
			Name:          name,
			Connected:     connected[name],
			Expired:       slices.Contains(expired, name),
			Disabled:      !locksHidden && !unlocked[name],
			MayBeDisabled: locksHidden,
		})
	}

	err = s.replicas.MarkConnected(ctx, Dialect{}, logins, s.connectedAtReplica)
	return logins, err
}

// connectedAtReplica returns those of some locked users that have a session at a replica.
func (s *server) connectedAtReplica(ctx context.Context, r *sqldb.Replica, names []string) ([]string, error) {
	c, err := sqldb.Take(ctx, r.DB, Dialect{})
	if err != nil {
		return nil, err
	}
	defer c.Close()

	connected, err := s.instanceOf(r).connectedUsers(ctx, c, names, nil)
	return slices.Collect(maps.Keys(connected)), err
}

// connectedUsers returns those of the users that are known to have a session. Inside a stored program, the process list can show the
// program's definer in place of its caller, and a locked login may have been kept because it is such a definer.
func (in *instance) connectedUsers(ctx context.Context, c *sql.Conn, names []string, unlocked map[string]bool) (map[string]bool, error) {
	mayBeClient := func(p process) bool { return slices.Contains(names, p.user) && !p.showsDefiner() }
	_, processes, err := findProcesses(ctx, c, mayBeClient)
	if err != nil {
		return nil, err
	}

	connected := map[string]bool{}
	var definers *definerScan
	for _, p := range processes {
		if p.idle() || unlocked[p.user] {
			connected[p.user] = true
			continue
		}

		// A definer without a pattern in its host can look like a client. The scan is slow, so one serves for all processes.
		if definers == nil {
			definers, err = in.scanQuickly(ctx, c, p.user)
			if err != nil {
				return nil, err
			}
		}
		if !definers.shownBy(p) {
			connected[p.user] = true
		}
	}
	return connected, nil
}

// unlockedUsers returns those of the users that have an account which is not locked. MariaDB shows that only in a table that needs a
// grant of its own.
func unlockedUsers(ctx context.Context, c *sql.Conn, names []string) (map[string]bool, error) {
	query := "SELECT RTRIM(User), account_locked = 'Y' FROM mysql.user"
	if stateOf(c).mariadb {
		query = timeLimitPrefix + "SELECT RTRIM(User), JSON_CONTAINS(Priv, 'true', '$.account_locked') FROM mysql.global_priv"
	}
	query += " WHERE User IN (" + textList(names) + ")"
	rows, err := queryTable(ctx, c, query, 2)

	unlocked := map[string]bool{}
	for _, row := range rows {
		name := row[0]
		locked := row[1] == "1"
		if !locked {
			unlocked[name] = true
		}
	}
	return unlocked, err
}

// expiredUsers returns those of the users whose passwords have expired for all their accounts.
func expiredUsers(ctx context.Context, c *sql.Conn, names []string) ([]string, error) {
	query := timeLimitPrefix + "SELECT RTRIM(User) FROM mysql.user WHERE User IN (" + textList(names) + ") " +
		"GROUP BY User HAVING MIN(password_expired = 'Y') = 1"
	return queryColumn(ctx, c, query)
}

// CloseIdle implements dialect.SQLServer.
func (s *server) CloseIdle() { sqldb.CloseIdle(s.conn, s.db, s.replicas) }
