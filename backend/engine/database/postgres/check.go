package postgres

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
)

// neededQuery checks the main tables and functions of the catalog that the dialect needs. It selects those that the account may not use,
// each in the form for a GRANT. By default, everybody may use them all.
const neededQuery = `SELECT 'SELECT ON pg_catalog.' || name FROM (VALUES ('pg_roles'), ('pg_stat_activity'), ('pg_locks'), ('pg_shdepend'),
		('pg_auth_members'), ('pg_database'), ('pg_class'), ('pg_attribute'), ('pg_namespace'), ('pg_proc'), ('pg_type'), ('pg_trigger'),
		('pg_index'), ('pg_depend'), ('pg_constraint'), ('pg_rewrite'), ('pg_policy')) t (name)
		WHERE NOT pg_catalog.has_table_privilege('pg_catalog.' || name, 'SELECT')
	UNION ALL SELECT 'EXECUTE ON FUNCTION pg_catalog.' || name FROM (VALUES ('pg_terminate_backend(integer, bigint)'),
		('pg_terminate_backend(integer)'), ('pg_stat_get_activity(integer)'), ('pg_lock_status()'),
			('pg_advisory_xact_lock(bigint)')) f (name)
		WHERE NOT pg_catalog.has_function_privilege(pg_catalog.to_regprocedure('pg_catalog.' || name)::oid, 'EXECUTE')`

// Check implements dialect.Server.
func (s *server) Check(ctx context.Context) (problems []string, err error) {
	err = s.session(ctx, func(conn *pgconn.PgConn) error {
		results, err := query(ctx, conn, neededQuery, "SELECT quote_ident(current_user::text), pg_catalog.pg_is_in_recovery()")
		if err != nil {
			return err
		}

		row := firstRow(results, 2)
		account := row[0]
		if row[1] == "t" {
			problems = append(problems, errStandby.Error())
		}

		for _, right := range results[0].Rows {
			problems = append(problems, sqldb.Lacks("cannot find logins and their objects, or end their sessions",
				"GRANT "+string(right[0])+" TO "+account))
		}

		// Read the account's attributes. The columns are SUPERUSER, CREATEROLE, INHERIT, the limit of connections, and whether it has
		// pg_signal_backend. A superuser needs none of the rights that are checked below.
		results, err = query(ctx, conn, "SELECT rolsuper, rolcreaterole, rolinherit, "+
			"(SELECT rolconnlimit FROM pg_catalog.pg_roles WHERE rolname = session_user AND NOT rolsuper), "+
			"pg_catalog.pg_has_role('pg_signal_backend', 'USAGE') FROM pg_catalog.pg_roles WHERE rolname = current_user")
		row = firstRow(results, 5)
		if err != nil || row[0] == "t" {
			return err
		}

		// Attributes are not inherited, so it does not help if a group has CREATEROLE.
		if row[1] != "t" {
			problems = append(problems, sqldb.Lacks("cannot create, disable or drop logins", "ALTER ROLE "+account+" CREATEROLE"))
		}

		// From PostgreSQL 16 on, each membership has its own INHERIT option, so the account's attribute is only a default.
		inherited := ""
		if row[2] != "t" && hasGrantOptions(conn) {
			inherited = " WITH INHERIT TRUE"
		} else if row[2] != "t" {
			problems = append(problems, sqldb.Lacks("is NOINHERIT, and so cannot end the sessions of logins or remove their rights",
				"ALTER ROLE "+account+" INHERIT"))
		}

		// The account's membership in a closed login reaches a replica with the replay, which the login can hold up.
		if row[4] != "t" && len(s.replicas) > 0 {
			problems = append(problems, sqldb.Lacks("cannot end sessions at a replica that lags, even if they cause the lag",
				"GRANT pg_signal_backend TO "+account+inherited))
		}

		// A limit of -1 means that there is none.
		if limit, err := strconv.Atoi(row[3]); err == nil && limit >= 0 && limit < s.conn.MaxOpen {
			problems = append(problems, sqldb.Lacks(sqldb.TooFewConnections(limit, s.conn), "ALTER ROLE "+account+" CONNECTION LIMIT -1"))
		}
		return nil
	})

	reach := func(ctx context.Context, r *sqldb.Replica) error { return r.DB.PingContext(ctx) }
	return append(problems, s.replicas.Check(ctx, Dialect{}, reach)...), err
}

// maxNamed is the number of users without the ADMIN OPTION that CheckUsers names. It only counts the others.
const maxNamed = 5

// lacksAdmin is the condition that the account cannot make itself a member of the role u. From PostgreSQL 16 on that takes the ADMIN
// OPTION, which the account lacks for a role that another account has created, or that was restored from a dump.
const lacksAdmin = `current_setting('server_version_num')::int >= 160000 AND current_setting('is_superuser') = 'off' AND NOT EXISTS (
	SELECT FROM pg_auth_members WHERE roleid = u.oid AND admin_option AND pg_has_role(member, 'USAGE'))`

// rolesNamed returns the FROM and WHERE clauses of a query for the roles with these names, under the alias u.
func rolesNamed(names []string) string {
	// NULL matches nothing, and keeps the list valid if there are no names.
	quoted := []string{"NULL"}
	for _, name := range names {
		quoted = append(quoted, syntax.QuoteText(name))
	}
	return " FROM pg_roles u WHERE rolname IN (" + strings.Join(quoted, ", ") + ")"
}

// CheckUsers implements dialect.Server.
func (s *server) CheckUsers(ctx context.Context, users func() (logins, accounts []string)) (problems []string, err error) {
	logins, accounts := users()
	if len(logins)+len(accounts) == 0 {
		return nil, nil
	}

	var results []*pgconn.Result
	err = s.session(ctx, func(conn *pgconn.PgConn) error {
		results, err = query(ctx, conn, grantorsQuery("SELECT oid"+rolesNamed(logins)),
			"SELECT rolname, quote_ident(current_user::text), count(*) OVER ()"+rolesNamed(slices.Concat(logins, accounts))+
				" AND "+lacksAdmin+" ORDER BY 1 LIMIT "+strconv.Itoa(maxNamed))
		return err
	})
	if err != nil {
		return nil, err
	}

	// The second query has the users that the account cannot manage. Its last column is their number, counted before the LIMIT.
	for _, row := range results[1].Rows {
		problems = append(problems, sqldb.Lacks("cannot change or end an existing login", grantAdmin(string(row[0]), string(row[1]))))
	}
	if all, _ := strconv.Atoi(firstRow(results, 3)[2]); all > maxNamed {
		problems = append(problems, fmt.Sprintf("it lacks the ADMIN OPTION for %d more logins: "+
			"docs/engines/postgresql.md has a statement for all of them", all-maxNamed))
	}

	// The first query has the roles that have granted something to the logins, and whether the account can act as each.
	for _, row := range results[0].Rows {
		if string(row[1]) != "t" {
			problems = append(problems, fmt.Sprintf("the connection's account cannot revoke what %s has granted to existing logins: "+
				"end them with the former account or, unless that role is a superuser or this account's creator, run GRANT %[1]s TO %s",
				row[0], syntax.QuoteName(s.conn.Username)))
		}
	}
	return problems, nil
}
