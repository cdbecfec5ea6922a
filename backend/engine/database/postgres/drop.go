package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/backend/engine/database/statement"
)

// Drop drops a login. Before the role's statements, it prevents new logins and ends the sessions. An absent login is success.
func (s *server) Drop(ctx context.Context, l *dialect.Login) error {
	err := s.drop(ctx, l)
	// A session that lists the account's memberships while another one joins the login may cache the list without it, until any role
	// changes (roles_is_member_of in the server's acl.c). Disabling the login again is such a change.
	if denied(err) && !errors.Is(err, sqldb.ErrOnlyStatementsFailed) {
		return s.drop(ctx, l)
	}
	return err
}

func (s *server) drop(ctx context.Context, l *dialect.Login) error {
	login, err := s.disable(ctx, l.Name, lockBriefly, lockName(l.Name))
	// The login itself may be in the way: it can take the lock of its name, and lock its row by changing its password in a transaction.
	if classify(err).Locked {
		if login.oid == "" {
			_, _ = s.disable(ctx, l.Name) // a failure is met again below
		}
		s.interrupt(ctx, l.Name)
		login, err = s.disable(ctx, l.Name, lockName(l.Name))
	}
	oid := login.oid
	if classify(err).Code != "" && oid != "" {
		s.interrupt(ctx, l.Name)
	}
	if denied(err) && oid != "" {
		return &dialect.OperatorError{Err: errors.New("it can still log in: the account needs CREATEROLE, and from PostgreSQL 16 on " +
			grantAdmin(l.Name, syntax.QuoteName(s.conn.Username)))}
	}
	if oid == "" || err != nil {
		return err
	}

	if err := s.endAllSessions(ctx, l.Name, login); err != nil {
		return err
	}

	if sqldb.Custom(l) {
		return s.dropBy(ctx, l, oid)
	}
	if gone, err := s.dropPlain(ctx, l.Name, oid); gone || err != nil {
		return err
	}
	return s.remove(ctx, l, oid)
}

// disabledLogin is what disable has found.
type disabledLogin struct {
	oid       string // "" if the login does not exist
	primary   string // the serverIdentity, if there are replicas
	inAccount bool   // the login is a member of the account, which therefore has not joined it
}

// disable prevents new logins. It also makes our account a member of the login, which is required to end its sessions and to
// reassign its objects, unless that takes a reversal. The steps in lock come first.
func (s *server) disable(ctx context.Context, name string, lock ...string) (login disabledLogin, err error) {
	identity := "''"
	if len(s.replicas) > 0 {
		identity = serverIdentity
	}
	look := "SELECT oid::text || ' ' || " + identity + " || ' ' || CASE WHEN pg_has_role(current_user, oid, 'USAGE') THEN 'joined' " +
		"WHEN " + inAccount + " THEN 'in account' ELSE '' END FROM pg_catalog.pg_roles u WHERE rolname = " + syntax.QuoteText(name)

	err = s.transactIn(ctx, outOfTurn, append(lock, idleBriefly, look), func(conn *pgconn.PgConn, found string) error {
		oid, rest, _ := strings.Cut(found, " ")
		primary, relation, _ := strings.Cut(rest, " ")
		login = disabledLogin{oid: oid, primary: primary, inAccount: relation == "in account"}
		if oid == "" {
			_, err := run(ctx, conn, "COMMIT")
			return err
		}

		_, err := run(ctx, conn, s.commitQuickly(), lockBriefly, "ALTER ROLE "+syntax.QuoteName(name)+" NOLOGIN", "COMMIT")
		if relation != "" || (err != nil && !classify(err).Locked) {
			return err
		}

		steps := []string{beginWrite, pinSettings, s.commitQuickly(), lockBriefly, join(conn, name), "COMMIT"}
		if err != nil {
			steps = slices.Insert(steps, 0, "ROLLBACK")
		}
		_, joined := run(ctx, conn, steps...)
		if errors.As(joined, new(*pgconn.PgError)) && !classify(joined).Locked { // later steps report the missing membership
			_, joined = run(ctx, conn, "ROLLBACK")
		}
		return cmp.Or(joined, err)
	})
	return login, err
}

// commitQuickly is for a transaction that is repeated if its commit is lost.
func (s *server) commitQuickly() string {
	if len(s.replicas) > 0 {
		return "SET LOCAL synchronous_commit = local" // only what is on the disk is replicated
	}
	return "SET LOCAL synchronous_commit = off"
}

// lockBriefly limits the wait for each lock in the rest of a transaction. A change of owner needs its table alone, and while it waits
// for a report or a dump, every other query of that table waits behind it.
const lockBriefly = "SET LOCAL lock_timeout = '1s'"

// ownsQuery selects whether a login may leave something: objects in any database, roles or memberships. It has no row
// if it does not exist.
func ownsQuery(oid string) string {
	return "SELECT rolcreaterole OR EXISTS (SELECT FROM pg_catalog.pg_shdepend WHERE " + dependsOn(oid) +
		" AND (deptype = 'o' OR classid = 'pg_catalog.pg_auth_members'::regclass)) FROM pg_catalog.pg_roles WHERE oid = '" + oid + "'"
}

// dependsOn is the condition for the rows of pg_shdepend about a role.
func dependsOn(oid string) string {
	return "refclassid = 'pg_catalog.pg_authid'::regclass::oid AND refobjid = '" + oid + "'"
}

// stillNeeded reports whether err is that of a DROP ROLE for a role that has objects or rights.
func stillNeeded(err error) bool {
	var e *pgconn.PgError
	return errors.As(err, &e) && e.Code == "2BP01"
}

// dropPlain drops the usual login in two round trips: one that owns nothing, and has no rights in other databases.
func (s *server) dropPlain(ctx context.Context, name, oid string) (gone bool, err error) {
	quoted := syntax.QuoteName(name)
	err = s.transact(ctx, name, ownsQuery(oid), func(conn *pgconn.PgConn, owns string) error {
		steps := []string{"COMMIT"} // without a row, a concurrent call has dropped it
		gone = owns != "t"
		if owns == "f" {
			steps = []string{lockBriefly, "DROP OWNED BY " + quoted, "DROP ROLE " + quoted, "COMMIT"}
		}
		_, err := run(ctx, conn, steps...)
		return err
	})
	if stillNeeded(err) {
		return false, nil
	}
	return gone, err
}

// remove hands over a login's objects and revokes its rights in all databases, and drops it.
func (s *server) remove(ctx context.Context, l *dialect.Login, oid string) error {
	if _, err := s.releaseElsewhere(ctx, l, oid); err != nil {
		return err
	}
	return s.release(ctx, l, oid, "DROP ROLE "+syntax.QuoteName(l.Name))
}

// releaseElsewhere releases what a login has in other databases, and reports whether there are any. A transaction is limited to one
// database. The connections are not kept, because they would prevent a DROP DATABASE.
func (s *server) releaseElsewhere(ctx context.Context, l *dialect.Login, oid string) (found bool, err error) {
	var results []*pgconn.Result
	err = s.session(ctx, func(conn *pgconn.PgConn) error {
		results, err = query(ctx, conn, "SELECT datname FROM pg_catalog.pg_database WHERE datname <> current_database() AND oid IN "+
			"(SELECT dbid FROM pg_catalog.pg_shdepend WHERE "+dependsOn(oid)+") ORDER BY 1")
		return err
	})
	if err != nil {
		return false, err
	}
	for _, row := range results[0].Rows {
		name := string(row[0])
		other := s.inDatabase(name)
		err := other.release(ctx, l, oid)
		other.Close()
		if refused := classify(err).Code; refused != "" && errors.As(err, new(*pgconn.ConnectError)) {
			err = fmt.Errorf("it is disabled, but has objects or rights in database %q, which refuses the connection's account (%s): "+
				"let the account connect, or run REASSIGN OWNED and DROP OWNED there: %w", sqldb.Brief(name, 32), refused, err)
			if needsOperator(err) || refused == "SQLSTATE 55000" { // it allows no connections
				err = &dialect.OperatorError{Err: err}
			}
		}
		if err != nil {
			return true, err
		}
	}
	return len(results[0].Rows) > 0, nil
}

// release hands over a login's objects and revokes its rights in the database of s, and runs the steps in last. It does all of that
// or nothing.
func (s *server) release(ctx context.Context, l *dialect.Login, oid string, last ...string) error {
	return s.transact(ctx, l.Name, oidOf(l.Name), func(conn *pgconn.PgConn, found string) error {
		if found != oid {
			_, err := run(ctx, conn, "COMMIT") // a concurrent call has dropped it
			return err
		}
		if _, err := run(ctx, conn, lockBriefly); err != nil {
			return err
		}
		granted, err := takeOverMemberships(ctx, conn, l, oid)
		if err != nil {
			return err
		}

		// The new owner is chosen before the reversal, which changes the login's groups and rights.
		reversal, err := reversalOf(ctx, conn, l.Name)
		if err != nil {
			return err
		}
		had, err := holdingsBefore(ctx, conn, oid, reversal)
		if err != nil {
			return err
		}
		steps, err := had.reassignment(ctx, conn, l)
		if err != nil {
			return err
		}

		if err := reversal.apply(ctx, conn); err != nil {
			return err
		}
		if err := had.handOver(ctx, conn, steps); err != nil {
			return err
		}
		if err := revokeRights(ctx, conn, l, oid); err != nil {
			return err
		}
		if err := reversal.undoForOwner(ctx, conn, oid); err != nil {
			return err
		}

		if err := granted.stillHold(ctx, conn); err != nil {
			return err
		}
		if err := had.stillWork(ctx, conn); err != nil {
			return err
		}
		_, err = run(ctx, conn, append(slices.Clone(last), "COMMIT")...)
		return err
	})
}

// revokeRights revokes the rights of a login that owns nothing. If its role has statements of its own, only these may take away what
// it has granted to others.
func revokeRights(ctx context.Context, conn *pgconn.PgConn, l *dialect.Login, oid string) error {
	if sqldb.Custom(l) && !slices.ContainsFunc(sqldb.Statements(l), (*statement.Template).DropsOwned) {
		results, err := inspect(ctx, conn, passedOnQuery(oid))
		if err != nil {
			return err
		}
		if what := value(results); what != "" {
			return &dialect.OperatorError{Err: fmt.Errorf("it is disabled, but has granted others rights to %s: "+
				"in revocation_statements, use REASSIGN OWNED BY {{name}} TO a permanent role, "+
				"and DROP OWNED BY {{name}}", sqldb.Brief(what, 60))}
		}
	}
	if _, err := run(ctx, conn, "DROP OWNED BY "+syntax.QuoteName(l.Name)); err != nil {
		return err
	}
	if err := revokeAsGrantors(ctx, conn, l.Name, oid); err != nil {
		return err
	}
	// The server only warns of rights that somebody else has granted.
	results, err := inspect(ctx, conn, "SELECT pg_describe_object(classid, objid, objsubid), current_database() FROM pg_shdepend WHERE "+
		dependsOn(oid)+" AND "+inThisDatabase+" ORDER BY 1 LIMIT 1")
	if left := firstRow(results, 2); err == nil && left[0] != "" {
		return &dialect.OperatorError{Err: fmt.Errorf("it is disabled, but has rights to %s in database %s that the connection's "+
			"account cannot revoke: have the role that granted them revoke them", sqldb.Brief(left[0], 60), sqldb.Brief(left[1], 32))}
	}
	return err
}

// grantorsQuery selects the roles that have granted rights to some logins, and whether the account can act as each.
func grantorsQuery(oids string) string {
	return `SELECT DISTINCT quote_ident(pg_get_userbyid(g.grantor)), pg_has_role(g.grantor,
		CASE WHEN current_setting('server_version_num')::int >= 160000 THEN 'SET' ELSE 'MEMBER' END) FROM (` + aclsQuery + `) o,
		aclexplode(o.acl) g WHERE g.grantee IN (` + oids + `) AND g.grantee <> g.grantor ORDER BY 1 LIMIT 16`
}

// revokeAsGrantors revokes the rights that a login without objects has from roles that the account can act as, such as a former account.
// DROP OWNED revokes only what one grantor has granted.
func revokeAsGrantors(ctx context.Context, conn *pgconn.PgConn, name, oid string) error {
	results, err := inspect(ctx, conn, grantorsQuery(oid))
	if err != nil {
		return err
	}
	login := syntax.QuoteName(name)
	for _, row := range results[0].Rows {
		grantor := string(row[0])
		err := attempt(ctx, conn, "GRANT "+login+" TO "+grantor, "SET LOCAL ROLE "+grantor, "DROP OWNED BY "+login,
			"SET LOCAL role TO DEFAULT", "REVOKE "+login+" FROM "+grantor)
		if err != nil {
			return err
		}
	}
	return nil
}

// passedOnQuery selects an object to which a login has granted others rights.
func passedOnQuery(oid string) string {
	return `SELECT pg_describe_object(o.classid, o.objid, 0) FROM (` + aclsQuery + `) o, aclexplode(o.acl) g
		WHERE g.grantor = ` + oid + ` AND g.grantee <> g.grantor ORDER BY 1 LIMIT 1`
}
