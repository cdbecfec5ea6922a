package database

import (
	"context"
	"database/sql"
	"slices"

	"github.com/go-sql-driver/mysql"
)

// openReplicas returns the servers of the field replicas.
func (d mysqlDialect) openReplicas(c *connection, config *mysql.Config) (replicas, error) {
	var list replicas
	for _, addr := range c.Replicas {
		at := config.Clone()
		if at.Net, at.Addr = "tcp", addr; at.TLS != nil && c.ServerName == "" {
			at.TLS.ServerName, _, _ = splitAddr(addr)
		}
		db, err := d.connect(c, at)
		if err != nil {
			return list, err
		}
		list = append(list, &replica{addr: addr, db: db})
	}
	return list, nil
}

// endReplicaSessions ends the sessions of a locked or dropped user at the replicas.
func (m *mysqlServer) endReplicaSessions(ctx context.Context, l *login) (*unattributed, error) {
	return m.endSessionsAtReplicas(ctx, l, func(ctx context.Context, c *sql.Conn, name string) (bool, error) {
		marks, err := expiredPasswords(ctx, c, name) // the user must be gone there, or marked by keepDefiner
		return !slices.Contains(marks, "N"), err
	})
}

// closedCheck reports whether a replica that has no positions has learned that a user is closed.
type closedCheck func(ctx context.Context, c *sql.Conn, name string) (bool, error)

func (m *mysqlServer) endSessionsAtReplicas(ctx context.Context, l *login, otherwise closedCheck) (*unattributed, error) {
	if len(m.replicas) == 0 {
		return nil, nil
	}
	var primary, position string
	err := m.db.QueryRowContext(ctx, "SELECT @@server_id, @@gtid_binlog_pos").Scan(&primary, &position)
	if err := unlessNumbered(err, errNoVariable); err != nil { // MySQL has no such position
		return nil, err
	}
	left := make([]*unattributed, len(m.replicas))
	err = m.replicas.endSessions(ctx, mysqlDialect{}, func(ctx context.Context, r *replica) (bool, error) {
		c, err := r.db.Conn(ctx)
		if err != nil {
			return false, err
		}
		i := slices.Index(m.replicas, r)
		sessions := m.replicaHosts[i].endSessions(l, loginTimeout)
		closed, err := closedAt(ctx, c, l.name, primary, position, otherwise)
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
		if left[i], err = sessions.watch(ctx); left[i] != nil {
			left[i].replica = r.addr
		}
		return true, err
	})
	return gravest(left...), err
}

// closedAt reports whether a replica has learned that a user is closed. That is so if it has reached the primary's position.
func closedAt(ctx context.Context, c *sql.Conn, name, primary, position string, otherwise closedCheck) (bool, error) {
	if position != "" {
		reached, err := column(ctx, c, "SELECT MASTER_GTID_WAIT("+mysqlSyntax.QuoteText(position)+", 0.1) FROM DUAL "+
			"WHERE @@gtid_slave_pos <> '' AND @@server_id <> "+mysqlSyntax.QuoteText(primary))
		if err != nil || len(reached) > 0 {
			return slices.Contains(reached, "0"), err
		}
	}
	return otherwise(ctx, c, name)
}
