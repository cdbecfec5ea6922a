package mysql

import (
	"context"
	"database/sql"
	"slices"

	gomysql "github.com/go-sql-driver/mysql"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
)

// openReplicas returns the servers of the field replicas.
func (d Dialect) openReplicas(c *dialect.Connection, config *gomysql.Config) (sqldb.Replicas, error) {
	var list sqldb.Replicas
	for _, addr := range c.Replicas {
		at := config.Clone()
		at.Net, at.Addr = "tcp", addr
		if at.TLS != nil && c.TLS.ServerName == "" {
			at.TLS.ServerName, _, _ = dialect.SplitAddress(addr)
		}
		db, err := d.connect(c, at)
		if err != nil {
			return list, err
		}
		list = append(list, &sqldb.Replica{Addr: addr, DB: db})
	}
	return list, nil
}

// endReplicaSessions ends the sessions of a locked or dropped user at the replicas.
func (s *server) endReplicaSessions(ctx context.Context, l *dialect.Login) (*unattributed, error) {
	return s.endSessionsAtReplicas(ctx, l, func(ctx context.Context, c *sql.Conn, name string) (bool, error) {
		marks, err := expiredPasswords(ctx, c, name) // the user must be gone there, or marked by keepDefiner
		return !slices.Contains(marks, "N"), err
	})
}

// closedCheck reports whether a replica that has no positions has learned that a user is closed.
type closedCheck func(ctx context.Context, c *sql.Conn, name string) (bool, error)

func (s *server) endSessionsAtReplicas(ctx context.Context, l *dialect.Login, otherwise closedCheck) (*unattributed, error) {
	if len(s.replicas) == 0 {
		return nil, nil
	}
	var primary, position string
	err := s.db.QueryRowContext(ctx, "SELECT @@server_id, @@gtid_binlog_pos").Scan(&primary, &position)
	if err := unlessNumbered(err, errNoVariable); err != nil { // MySQL has no such position
		return nil, err
	}
	left := make([]*unattributed, len(s.replicas))
	err = s.replicas.EndSessions(ctx, Dialect{}, func(ctx context.Context, r *sqldb.Replica) (bool, error) {
		c, err := r.DB.Conn(ctx)
		if err != nil {
			return false, err
		}
		i := slices.Index(s.replicas, r)
		sessions := s.atReplicas[i].newSessionEnd(l, loginTimeout)
		closed, err := closedAt(ctx, c, l.Name, primary, position, otherwise)
		if err == nil {
			err = sessions.sweep(ctx, c)
		}
		if err != nil {
			discard(c) // the next connection has the privileges that were granted meanwhile
			return false, err
		}
		if err := c.Close(); err != nil || !closed {
			return false, err
		}
		left[i], err = sessions.watch(ctx)
		if left[i] != nil {
			left[i].replica = r.Addr
		}
		return true, err
	})
	return gravest(left...), err
}

// closedAt reports whether a replica has learned that a user is closed. That is so if it has reached the primary's position.
func closedAt(ctx context.Context, c *sql.Conn, name, primary, position string, otherwise closedCheck) (bool, error) {
	if position != "" {
		reached, err := column(ctx, c, "SELECT MASTER_GTID_WAIT("+syntax.QuoteText(position)+", 0.1) FROM DUAL "+
			"WHERE @@gtid_slave_pos <> '' AND @@server_id <> "+syntax.QuoteText(primary))
		if err != nil || len(reached) > 0 {
			return slices.Contains(reached, "0"), err
		}
	}
	return otherwise(ctx, c, name)
}
