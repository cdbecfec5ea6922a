package postgres

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/backend/field"
)

// From PostgreSQL 16 on, DROP OWNED removes the memberships that a login has granted, such as those that a migration gives to permanent
// accounts. So the connection's account grants them again. If it may not, the login stays.

// membership is the membership of one role in another, which a login has granted.
type membership struct {
	role, member        string
	admin, inherit, set bool // the options that the member has, from any grantor
}

type memberships []membership

// takeOverMemberships replaces the login as the grantor of memberships wherever that is possible, and returns those that it had granted
// among other roles. The caller must check holdWithout before it commits. Before PostgreSQL 16, it does nothing.
func takeOverMemberships(ctx context.Context, conn *pgconn.PgConn, l *dialect.Login, oid string) (memberships, error) {
	if !hasGrantOptions(conn) {
		return nil, nil
	}
	if err := warnOfCreatedRoles(ctx, conn, l, oid); err != nil {
		return nil, err
	}

	results, err := inspect(ctx, conn, `SELECT pg_get_userbyid(roleid), pg_get_userbyid(member), bool_or(admin_option),
		bool_or(inherit_option), bool_or(set_option) FROM pg_auth_members WHERE `+oid+` NOT IN (roleid, member)
		GROUP BY roleid, member HAVING bool_or(grantor = `+oid+`) ORDER BY 1, 2`)
	if err != nil || len(results[0].Rows) == 0 {
		return nil, err
	}
	if err := lockGrantors(ctx, conn); err != nil {
		return nil, err
	}

	var list memberships
	for _, row := range results[0].Rows {
		m := membership{
			role:    string(row[0]),
			member:  string(row[1]),
			admin:   string(row[2]) == "t",
			inherit: string(row[3]) == "t",
			set:     string(row[4]) == "t",
		}
		if err := m.takeOver(ctx, conn, l.Name, oid); err != nil {
			return nil, err
		}
		list = append(list, m)
	}
	return list, nil
}

// warnOfCreatedRoles sets l.Warning if the login is the only administrator of a role, as it is of one that it has created. The creator's
// ADMIN OPTION cannot be handed on. An account that is a superuser needs no such warning.
func warnOfCreatedRoles(ctx context.Context, conn *pgconn.PgConn, l *dialect.Login, oid string) error {
	results, err := inspect(ctx, conn, "SELECT pg_get_userbyid(roleid) FROM pg_auth_members WHERE admin_option AND grantor <> "+oid+
		" AND current_setting('is_superuser') = 'off' GROUP BY roleid HAVING bool_and(member = "+oid+") ORDER BY 1 LIMIT 1")
	if role := value(results); role != "" {
		l.Warning = "without the login, only a superuser can manage the roles that it has created, such as " + field.CleanText(role) +
			": let migrations SET ROLE to a permanent role with CREATEROLE"
	}
	return err
}

// takeOver revokes the login's grant of the membership, once another grantor gives the same. If none can, the login's grant stays.
func (m membership) takeOver(ctx context.Context, conn *pgconn.PgConn, name, oid string) error {
	holds, err := m.holdsWithout(ctx, conn, oid)
	if err != nil {
		return err
	}

	// grantAgain returns no error if the server refuses the grant, so the catalog is asked again.
	if !holds {
		if err := m.grantAgain(ctx, conn, oid); err != nil {
			return err
		}
		holds, err = m.holdsWithout(ctx, conn, oid)
		if err != nil || !holds {
			return err
		}
	}

	return attempt(ctx, conn, "REVOKE "+syntax.QuoteName(m.role)+" FROM "+syntax.QuoteName(m.member)+" GRANTED BY "+syntax.QuoteName(name))
}

// grantAgain grants the membership anew. Unless the account is a superuser, it names the grantor: left to itself, the server might pick
// the login again, whose rights the account has.
func (m membership) grantAgain(ctx context.Context, conn *pgconn.PgConn, oid string) error {
	results, err := inspect(ctx, conn, `SELECT ' GRANTED BY ' || quote_ident(rolname) FROM pg_auth_members JOIN pg_roles r ON r.oid = member
		WHERE roleid = (`+oidOf(m.role)+`) AND admin_option AND `+oid+` NOT IN (member, grantor) AND pg_has_role(member, 'USAGE')
		AND current_setting('is_superuser') = 'off' ORDER BY rolname <> current_user, rolcanlogin LIMIT 1`)
	if err != nil {
		return err
	}
	return attempt(ctx, conn, m.grant()+value(results))
}

// attempt runs statements within a savepoint. If the server refuses one for a lasting reason, it takes all of them back and returns no
// error, so that the transaction can go on.
func attempt(ctx context.Context, conn *pgconn.PgConn, statements ...string) error {
	if len(statements) == 0 {
		return nil
	}

	_, err := run(ctx, conn, slices.Concat([]string{"SAVEPOINT attempt"}, statements, []string{"RELEASE attempt"})...)
	if needsOperator(err) {
		_, err = run(ctx, conn, "ROLLBACK TO attempt", "RELEASE attempt")
	}
	return err
}

// grant returns the statement that grants the membership with its options.
func (m membership) grant() string {
	return fmt.Sprintf("GRANT %s TO %s WITH ADMIN %t, INHERIT %t, SET %t",
		syntax.QuoteName(m.role), syntax.QuoteName(m.member), m.admin, m.inherit, m.set)
}

// holdsWithout reports whether the member would keep the membership and its options without the grant of one grantor. It is also true if
// one of the two roles has been dropped.
func (m membership) holdsWithout(ctx context.Context, conn *pgconn.PgConn, grantor string) (bool, error) {
	results, err := inspect(ctx, conn, fmt.Sprintf(`SELECT (%[1]s) IS NULL OR (%[2]s) IS NULL OR
		(bool_or(admin_option) >= %[4]t AND bool_or(inherit_option) >= %[5]t AND bool_or(set_option) >= %[6]t)
		FROM pg_auth_members WHERE roleid = (%[1]s) AND member = (%[2]s) AND grantor <> %[3]s`,
		oidOf(m.role), oidOf(m.member), grantor, m.admin, m.inherit, m.set))
	return value(results) == "t", err
}

// nobody is an OID that no role has. With it, holdWithout checks only that the memberships exist with their options.
const nobody = "0"

// holdWithout returns an error if one of the memberships, or one of its options, would not hold without the grantor with this OID.
func (list memberships) holdWithout(ctx context.Context, conn *pgconn.PgConn, grantor string) error {
	for _, m := range list {
		holds, err := m.holdsWithout(ctx, conn, grantor)
		if err != nil {
			return err
		}
		if !holds {
			return &dialect.OperatorError{Err: fmt.Errorf("it is disabled, but has granted a membership that would end with it: "+
				"have a superuser run %s; or see postgresql.md", sqldb.Brief(m.grant(), 108))}
		}
	}
	return nil
}
