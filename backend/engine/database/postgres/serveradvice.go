package postgres

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/internal/lazy"
)

// This file warns of what a server does, or allows, that Leasehold cannot prevent.

// ServerAdvice implements dialect.Server.
func (s *server) ServerAdvice(ctx context.Context, roles []dialect.Role) (advice []dialect.Advice, err error) {
	steps := []func(*adviser, context.Context) error{
		(*adviser).checkPgpool, (*adviser).checkEncryption, (*adviser).checkSlots, (*adviser).checkStandbys,
		(*adviser).checkCreateRole, (*adviser).checkGroups,
	}

	// A view that the account may not read must not hide the other warnings.
	a := &adviser{server: s, roles: roles}
	for _, step := range steps {
		err = errors.Join(err, s.session(ctx, func(conn *pgconn.PgConn) error {
			a.conn = conn
			return step(a, ctx)
		}))
	}
	return a.advice, err
}

// adviser collects the advice on one server.
type adviser struct {
	server *server
	conn   *pgconn.PgConn
	roles  []dialect.Role
	advice []dialect.Advice
}

func (a *adviser) warn(text string) { a.advice = append(a.advice, dialect.Advice{Text: text}) }

// warnOfRoles adds a warning about the roles that have a fault, if there are any.
func (a *adviser) warnOfRoles(text string, hasFault func(dialect.Role) bool) {
	var names []string
	for _, role := range a.roles {
		if hasFault(role) {
			names = append(names, role.Name)
		}
	}

	if len(names) > 0 {
		a.advice = append(a.advice, dialect.Advice{Text: text, Roles: names})
	}
}

// checkPgpool warns if the connection leads through a Pgpool-II, but also ends sessions past it, at replicas (see terminate.go).
func (a *adviser) checkPgpool(ctx context.Context) error {
	if len(a.server.replicas) == 0 {
		return nil
	}
	if behind, err := behindPgpool(ctx, a.conn); !behind {
		return err
	}

	// A setting that cannot be read counts as on. Before version 4.3, the first one does not exist, and cannot be turned off.
	for _, setting := range []string{"failover_on_backend_shutdown", "failover_on_backend_error"} {
		results, _ := a.conn.Exec(ctx, "PGPOOL SHOW "+setting).ReadAll()
		if value(results) != "off" {
			a.warn("Pgpool-II takes a session that a revocation ends at a replica for a dead server, and detaches that: " +
				"turn off both failover_on_backend_shutdown and failover_on_backend_error, and let its health check decide")
			break
		}
	}
	return nil
}

// checkEncryption warns if the server gets passwords as text although nobody has asked for that. One that stores MD5 may have clients that
// know nothing else. A hash of that kind would be no better in a log, since it is enough to log in.
func (a *adviser) checkEncryption(ctx context.Context) error {
	if !a.server.conn.Conceals {
		return nil
	}

	// What a function does with its argument cannot be seen, so only the operator can say that a verifier will do.
	a.warnOfRoles("{{password}} is passed on as text, as to a function, and can end up in the server's log: if it only becomes the "+
		"user's password, write the connection with password_authentication=scram-sha-256", func(role dialect.Role) bool {
		return sqldb.KeepsPassword(role, func(statement, password string) string { return replacePassword(statement, password, "") })
	})

	storesSCRAM, err := storesVerifiers(ctx, a.conn, nil)
	if err == nil && !storesSCRAM {
		a.warn("passwords can end up in the server's log, because its password_encryption is md5: " +
			"if all clients know SCRAM, write the connection with password_authentication=scram-sha-256")
	}
	return err
}

// slotsQuery selects whether the server keeps slots for the account that other clients cannot take, the account's name, the sum of the
// limits of the users that have one, and the number of slots that users can take. reserved_connections exists from PostgreSQL 16 on.
const slotsQuery = `SELECT CASE WHEN current_setting('reserved_connections', true) <> '0'
			AND pg_has_role(session_user, to_regrole('pg_use_reserved_connections')::oid, 'USAGE') THEN true
		ELSE rolsuper AND current_setting('superuser_reserved_connections') <> '0' END,
	quote_ident(rolname),
	(SELECT sum(rolconnlimit) FROM pg_roles WHERE rolcanlogin AND rolconnlimit > 0 AND rolname <> session_user),
	current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int
	FROM pg_roles WHERE rolname = session_user`

// limitsConnections matches the clause that limits a login's sessions. A limit of -1 means that there is none.
var limitsConnections = lazy.Regexp(`(?i)\bCONNECTION\s+LIMIT\s+\d`)

// checkSlots warns if clients can take all of the server's connections. A new leader could then not connect to end their sessions.
func (a *adviser) checkSlots(ctx context.Context) error {
	results, err := query(ctx, a.conn, slotsQuery)
	row := firstRow(results, 4)
	reserved := row[0] == "t"
	if err != nil || reserved {
		return err
	}

	const harm = "clients can use up max_connections, and then cannot be revoked after a change of leader: "
	if hasGrantOptions(a.conn) {
		a.warn(fmt.Sprintf(harm+"set reserved_connections to at least %d, restart the server, and run "+
			"GRANT pg_use_reserved_connections TO %s",
			2*a.server.conn.MaxOpen, sqldb.Brief(row[1], 2*maxName)))
		return nil
	}

	// Older servers reserve slots only for superusers, so the users have to be limited.
	a.warnOfRoles(harm+"add a limit such as CONNECTION LIMIT 20 to CREATE ROLE, and keep limit times leases below max_connections",
		func(role dialect.Role) bool {
			return !limitsConnections().MatchString(sqldb.Code(role, dialect.ForCreation))
		})

	// The sum is NULL if no user has a limit.
	limits, _ := strconv.Atoi(row[2])
	slots, _ := strconv.Atoi(row[3])
	if limits >= slots {
		a.warn(fmt.Sprintf(harm+"the limits of the server's users add up to %d, and it has %d slots for them: "+
			"lower CONNECTION LIMIT, or raise max_connections", limits, slots))
	}
	return nil
}

// standbysQuery selects the server's identity, and the number of standbys that stream from it. Logical subscribers have users of their
// own, and the tools for backups have none.
const standbysQuery = `SELECT ` + serverIdentity + `, count(*) FROM pg_stat_replication
	WHERE application_name !~ '^(pg_basebackup|pg_receivewal|barman_)'
	AND pid NOT IN (SELECT active_pid FROM pg_replication_slots WHERE slot_type = 'logical' AND active_pid IS NOT NULL)`

// checkStandbys warns if the server has standbys that the connection does not name.
func (a *adviser) checkStandbys(ctx context.Context) error {
	results, err := query(ctx, a.conn, standbysQuery)
	row := firstRow(results, 2)
	primary := row[0]
	streaming, _ := strconv.Atoi(row[1])
	if streaming == 0 {
		return err
	}

	// The connection may name the primary, since that can become a standby, or one server by two addresses. Server.Check reports those that
	// do not respond.
	var mu sync.Mutex // guards seen and named
	seen := map[string]bool{primary: true}
	named := len(a.server.replicas)
	a.server.replicas.Check(ctx, Dialect{}, func(ctx context.Context, r *sqldb.Replica) error {
		return (&server{db: r.DB}).session(ctx, func(conn *pgconn.PgConn) error {
			results, err := query(ctx, conn, "SELECT "+serverIdentity)
			if err != nil {
				return err
			}

			mu.Lock()
			defer mu.Unlock()
			if seen[value(results)] {
				named--
			}
			seen[value(results)] = true
			return nil
		})
	})

	a.advice = append(a.advice, sqldb.ReplicaAdvice(streaming, named)...)
	return nil
}

// sharedServerQuery selects whether the account has CREATEROLE at a server that others seem to use too: it has a further database, or a
// further account that manages users.
const sharedServerQuery = `SELECT rolcreaterole AND NOT rolsuper AND (
		EXISTS (SELECT FROM pg_database WHERE NOT datistemplate AND datname NOT IN ('postgres', current_database()))
		OR EXISTS (SELECT FROM pg_roles WHERE rolcreaterole AND rolcanlogin AND NOT rolsuper AND rolname <> session_user))
	FROM pg_roles WHERE rolname = current_user`

// checkCreateRole warns if the account can make logins members of other teams' groups. From PostgreSQL 16 on, that takes the ADMIN OPTION.
func (a *adviser) checkCreateRole(ctx context.Context) error {
	if hasGrantOptions(a.conn) {
		return nil
	}

	results, err := query(ctx, a.conn, sharedServerQuery)
	if value(results) == "t" {
		a.warn("up to PostgreSQL 15, CREATEROLE lets whoever writes roles here reach the tables of every group at the server: " +
			"if other teams use it, give each its own server, or upgrade to 16 or later")
	}
	return err
}
