package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
)

// openReplicas returns a pool for each server in the field replicas, and for each host of the URL if that has several.
func (d Dialect) openReplicas(c *dialect.Connection, config *pgx.ConnConfig) sqldb.Replicas {
	addrs := slices.Clone(c.Replicas)
	if hosts := strings.Split(d.Address(c), ", "); len(hosts) > 1 {
		addrs = append(addrs, hosts...)
	}

	// An address that is in both lists gets one pool, and counts as one of the field.
	var list sqldb.Replicas
	for i, addr := range addrs {
		if host, port, ok := dialect.SplitAddress(addr); ok && slices.Index(addrs, addr) == i {
			db := d.connect(c, configAt(c, config, host, port)).db
			list = append(list, &sqldb.Replica{Addr: addr, DB: db, InURL: i >= len(c.Replicas)})
		}
	}
	return list
}

// configAt returns a copy of config that leads to another host, with the settings of the URL's first one.
func configAt(c *dialect.Connection, config *pgx.ConnConfig, host string, port uint16) *pgx.ConnConfig {
	out := config.Copy()

	// The first host may be listed twice, with and without TLS, as sslmode says. These entries are kept, and get the new address.
	ways := append([]*pgconn.FallbackConfig{{Host: out.Host, Port: out.Port, TLSConfig: out.TLSConfig}}, out.Fallbacks...)
	ways = slices.DeleteFunc(ways, func(f *pgconn.FallbackConfig) bool { return f.Host != config.Host || f.Port != config.Port })
	for _, f := range ways {
		f.Host = host
		f.Port = port
		if f.TLSConfig != nil && c.TLS.ServerName == "" {
			f.TLSConfig.ServerName = host
		}
	}

	out.Host = host
	out.Port = port
	out.TLSConfig = ways[0].TLSConfig
	out.Fallbacks = ways[1:]
	meetDemand(c, out)

	// The host may be a standby, which target_session_attrs would refuse.
	out.ValidateConnect = nil
	return out
}

// IsReadOnlyInRecovery implements dialect.SQLServer. That holds for a standby, and for a recovery to a point in time.
func (*server) IsReadOnlyInRecovery() bool { return true }

// StayAtReplicas implements dialect.SQLServer.
func (s *server) StayAtReplicas(ctx context.Context) {
	s.replicas.Stay(ctx, Dialect{}, func(ctx context.Context, r *sqldb.Replica) error {
		return (&server{db: r.DB}).session(ctx, func(conn *pgconn.PgConn) error {
			results, err := query(ctx, conn, "SELECT pg_is_in_recovery()")
			// The primary has a pool of its own, so this connection to it is not kept.
			if err == nil && r.InURL && value(results) != "t" {
				return sqldb.ErrDiscard
			}
			return err
		})
	})
}

// serverIdentity is an expression that distinguishes a running server from others, whatever the address: the time at which it started.
const serverIdentity = "extract(epoch FROM pg_catalog.pg_postmaster_start_time())::text"

// endReplicaSessions ends the sessions of a disabled login at the replicas. It must precede the drop, which takes away the account's
// membership in the login and with it the right to end them.
//
// A standby admits the login until it has replayed the change that disabled it. So each is visited again and again until it refuses the
// login, and the sessions are ended at each visit at which the account may do so.
func (s *server) endReplicaSessions(ctx context.Context, name string, login disabledLogin) error {
	primary := login.primary

	// This is what each replica has said last. The replicas are visited concurrently, so each has its own element.
	lacksMembership := make([]bool, len(s.replicas))

	err := s.replicas.EndSessions(ctx, Dialect{}, func(ctx context.Context, r *sqldb.Replica) (closed bool, err error) {
		// One of the addresses may be known to lead to the primary, whose sessions have ended already.
		if was := r.Primary.Load(); was != nil && *was == primary {
			return true, nil
		}

		err = (&server{db: r.DB}).session(ctx, func(conn *pgconn.PgConn) error {
			at, err := loginAtReplica(ctx, conn, name)
			if err != nil {
				return err
			}

			i := slices.Index(s.replicas, r)
			lacksMembership[i] = false

			switch {
			case at.identity == primary:
				// The primary has a pool of its own, so this connection is not kept.
				r.Primary.Store(&primary)
				closed = true
				return sqldb.ErrDiscard

			case at.oid == "":
				// A standby has yet to replay the creation, and will then admit the login for a while. Any other server just does not have
				// it.
				closed = !at.standby
				return nil

			case at.standby && !at.mayEndSessions && !login.inAccount:
				// The standby has yet to replay that the account has joined the login.
				lacksMembership[i] = true
				return nil
			}

			// The state was read before the sessions are ended, so if the login was disabled by then, none is left afterwards.
			closed = !at.canLogIn
			err = endSessions(ctx, conn, at.oid)
			if denied(err) && login.inAccount {
				return &dialect.OperatorError{Err: errors.New("it is disabled, but owns objects and is a member of the connection's " +
					"account: to end its sessions, run GRANT pg_signal_backend TO " + syntax.QuoteName(s.conn.Username))}
			}
			return err
		})
		return closed, err
	})

	// A query of the login may be what holds up the replay, and then waiting does not help.
	if err != nil && slices.Contains(lacksMembership, true) {
		return fmt.Errorf("to end sessions despite a lag, the account needs pg_signal_backend: %w", err)
	}
	return err
}

// replicaLogin is what a replica says about itself and about a login.
type replicaLogin struct {
	identity       string // the server's identity (see serverIdentity)
	standby        bool   // the server is in recovery
	oid            string // "" if the replica does not have the login
	canLogIn       bool
	mayEndSessions bool // the account may end the login's sessions there
}

// loginAtReplica asks a replica about itself and about a login. The query has a row even if the login does not exist there.
func loginAtReplica(ctx context.Context, conn *pgconn.PgConn, name string) (replicaLogin, error) {
	results, err := query(ctx, conn, "SELECT "+serverIdentity+", pg_catalog.pg_is_in_recovery(), oid, rolcanlogin, "+
		"pg_catalog.pg_has_role(oid, 'USAGE') OR pg_catalog.pg_has_role('pg_signal_backend', 'USAGE') "+
		"FROM (SELECT) one LEFT JOIN pg_catalog.pg_roles ON rolname = "+syntax.QuoteText(name))
	if err != nil {
		return replicaLogin{}, err
	}

	row := firstRow(results, 5)
	return replicaLogin{identity: row[0], standby: row[1] == "t", oid: row[2], canLogIn: row[3] == "t", mayEndSessions: row[4] == "t"}, nil
}
