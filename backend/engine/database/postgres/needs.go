package postgres

import (
	"cmp"
	"context"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
)

// Views, foreign keys and SECURITY DEFINER functions work with their owner's privileges, whoever uses them. An owner that has fewer than
// the login had would break them, and with them the application. The catalog says what a view or a foreign key uses. It does not say
// what a function uses, so a function needs everything that the login had on schemas, tables and sequences.
//
// A need is a row of (object, kind, target, part, privilege). The object is a relation, or 0 for all of the login's functions. Its owner
// needs the privilege on the target. The part is the number of a column, or the policy that admits rows, or else 0.

// needsQuery selects the needs of a login's objects as JSON. It leaves out the privileges that the login itself lacks, since nothing that
// works can rely on them.
func needsQuery(oid string) string {
	return `WITH privileges (kind, privilege) AS (
			SELECT 'table', privilege_type FROM aclexplode(acldefault('r', ` + oid + `))
			UNION ALL VALUES ('sequence', 'SELECT'), ('sequence', 'UPDATE'), ('sequence', 'USAGE'),
				('schema', 'CREATE'), ('schema', 'USAGE')),

		-- A view reads its tables, and writes to them as far as others may write to the view.
		of_views AS (SELECT v.oid, kind, d.refobjid, privilege
			FROM privileges, pg_class v JOIN pg_rewrite r ON r.ev_class = v.oid
			JOIN pg_depend d ON d.classid = 'pg_rewrite'::regclass AND d.objid = r.oid AND d.refclassid = 'pg_class'::regclass
			WHERE v.relowner = ` + oid + ` AND d.refobjid <> v.oid
			AND concat(v.reloptions) !~ 'security_invoker=(t|on|y|1)'
			AND kind = 'table' AND privilege IN ('SELECT', 'INSERT', 'UPDATE', 'DELETE')
			AND (privilege = 'SELECT' OR privilege IN (SELECT privilege_type FROM aclexplode(v.relacl) WHERE grantee <> v.relowner))),

		-- A function may use every schema, table and sequence, apart from those of the system.
		schemas AS (SELECT oid FROM pg_namespace WHERE nspname !~ '^pg_' AND nspname <> 'information_schema'
			AND EXISTS (SELECT FROM pg_proc WHERE proowner = ` + oid + ` AND prosecdef)),
		of_functions AS (SELECT 0::oid, kind, target, privilege FROM privileges JOIN (
			SELECT 'schema', oid FROM schemas
			UNION ALL SELECT CASE relkind WHEN 'S' THEN 'sequence' ELSE 'table' END, oid FROM pg_class
				WHERE relkind IN ('r', 'p', 'v', 'm', 'f', 'S') AND relnamespace IN (TABLE schemas)) targets (kind, target) USING (kind)),

		used (object, kind, target, privilege) AS (TABLE of_views UNION TABLE of_functions),

		-- The server checks each end of a foreign key as that table's owner, and locks the rows, which takes UPDATE.
		keys AS (SELECT c.oid, c.relnamespace, privilege FROM privileges, pg_constraint k, unnest(ARRAY[conrelid, confrelid]) side
			JOIN pg_class c ON c.oid = side WHERE contype = 'f' AND c.relowner = ` + oid + ` AND kind = 'table'
			AND (privilege IN ('SELECT', 'UPDATE') OR (privilege = 'DELETE' AND confdeltype = 'c' AND side = conrelid))),

		needs (object, kind, target, part, privilege) AS (
			SELECT object, kind, target, 0::oid, privilege FROM used
			UNION SELECT oid, 'table', oid, 0, privilege FROM keys
			UNION SELECT oid, 'schema', relnamespace, 0, 'USAGE' FROM keys

			-- A privilege on a column never replaces one on its table, but it may be all that the login had.
			UNION SELECT object, 'column', target, attnum::int::oid, privilege
				FROM used JOIN pg_attribute ON attrelid = target AND attnum > 0 AND attacl IS NOT NULL
				WHERE kind = 'table' AND privilege IN ('SELECT', 'INSERT', 'UPDATE', 'REFERENCES')

			-- Under row security, the login saw all rows, or those that its policies admit.
			UNION SELECT object, 'rows', target, policy, 'rows' FROM used JOIN pg_class c ON c.oid = target AND relrowsecurity,
				LATERAL (SELECT 0::oid UNION SELECT oid FROM pg_policy WHERE polrelid = target AND polpermissive) policies (policy)
				WHERE kind = 'table' AND privilege = 'SELECT'

			-- A foreign table is read with the owner's user mapping, and the login's own one ends with it.
			UNION SELECT object, 'mapping', target, 0, 'mapping' FROM used JOIN pg_foreign_table ON ftrelid = target
				WHERE kind = 'table' AND privilege = 'SELECT'

			-- Unlike a view, a materialized one calls its functions as its owner.
			UNION SELECT v.oid, 'function', d.refobjid, 0, 'EXECUTE' FROM pg_class v JOIN pg_rewrite r ON r.ev_class = v.oid
				JOIN pg_depend d ON d.classid = 'pg_rewrite'::regclass AND d.objid = r.oid AND d.refclassid = 'pg_proc'::regclass
				WHERE v.relowner = ` + oid + ` AND v.relkind = 'm'

			-- A function may refresh a materialized view, which takes the rights of that view's owner.
			UNION SELECT 0, 'owner', oid, 0, 'ownership' FROM pg_class WHERE relkind = 'm' AND relnamespace IN (TABLE schemas)),

		had AS (SELECT object, kind, target, part, array_agg(privilege ORDER BY privilege) AS privileges
			FROM needs, (SELECT ` + oid + `::oid AS owner) login WHERE ` + needIsMet + ` GROUP BY object, kind, target, part)

		-- Targets with the same privileges share a row, so that each takes only a few bytes.
		SELECT json_agg(packed) FROM (SELECT kind, privileges, array_agg(object)::text AS objects, array_agg(target)::text AS targets,
			array_agg(part)::text AS parts FROM had GROUP BY kind, privileges) packed`
}

// needIsMet is the condition that the role owner meets a need. It is NULL if the target no longer exists.
const needIsMet = `CASE kind
	WHEN 'table' THEN has_table_privilege(owner, target, privilege)
	WHEN 'column' THEN has_column_privilege(owner, target, part::int::smallint, privilege)
	WHEN 'sequence' THEN has_sequence_privilege(owner, target, privilege)
	WHEN 'schema' THEN has_schema_privilege(owner, target, privilege)
	WHEN 'function' THEN has_function_privilege(owner, target, privilege)
	WHEN 'owner' THEN (SELECT pg_has_role(owner, relowner, 'USAGE') FROM pg_class WHERE oid = target)
	WHEN 'mapping' THEN (SELECT ftserver IN (SELECT srvid FROM pg_user_mappings WHERE umuser IN (0, owner))
		FROM pg_foreign_table WHERE ftrelid = target)
	WHEN 'rows' THEN (SELECT rolsuper OR rolbypassrls FROM pg_roles WHERE oid = owner)
		OR (SELECT pg_has_role(owner, relowner, 'USAGE') AND NOT relforcerowsecurity FROM pg_class WHERE oid = target)
		OR EXISTS (SELECT FROM pg_policy p, unnest(polroles) grantee WHERE polrelid = target AND polpermissive
			AND (p.oid = part OR (polcmd = '*' AND pg_get_expr(polqual, polrelid) = 'true'))
			AND CASE grantee WHEN 0 THEN true ELSE pg_has_role(owner, grantee, 'USAGE') END) END`

// unmetNeedsQuery selects an object whose owner does not meet some of the needs, once what the login still owns has gone to next. The
// columns are the object, the kind, the privileges, their target, and the number of other targets with unmet needs.
func (h *holdings) unmetNeedsQuery(next newOwner) string {
	// The catalog cannot show yet what the new owner will have on the login's own objects, so those needs count as met.
	metByHandOver := "false"
	if next != unchanged {
		metByHandOver = `kind <> 'mapping' AND (` + h.ownsDatabase() + ` OR target IN (SELECT objid FROM pg_shdepend WHERE ` +
			ownedHereBy(h.owner) + `) AND NOT (kind = 'rows' AND (SELECT relforcerowsecurity FROM pg_class WHERE oid = target)))`
	}

	return `WITH needs AS MATERIALIZED (SELECT object, kind, target, part, privilege
			FROM json_to_recordset(` + syntax.QuoteText(h.needs) + `)
				packed (kind text, privileges text[], objects oid[], targets oid[], parts oid[]),
			unnest(objects, targets, parts) unpacked (object, target, part), unnest(privileges) privilege),

		-- One function stands for all that have the same owner.
		owners (object, classid, objid, owner) AS (
			SELECT oid, 'pg_class'::regclass, oid, ` + h.ownerAfter("relowner", next) + ` FROM pg_class WHERE relpersistence <> 't'
			UNION ALL SELECT 0, 'pg_proc'::regclass, min(oid), ` + h.ownerAfter("proowner", next) + ` FROM pg_proc
				WHERE prosecdef AND oid = ANY (` + syntax.QuoteText(cmp.Or(h.active, "{}")) + `::oid[]) GROUP BY proowner),

		unmet AS MATERIALIZED (SELECT * FROM needs JOIN owners USING (object)
			WHERE owner IS NOT NULL AND NOT (` + metByHandOver + `) AND NOT ` + needIsMet + `)

		SELECT pg_describe_object(classid, objid, 0), kind, string_agg(DISTINCT privilege, ', '), CASE kind
				WHEN 'schema' THEN 'schema ' || target::regnamespace::text
				WHEN 'function' THEN 'function ' || target::regproc::text
				WHEN 'sequence' THEN 'sequence ' || target::regclass::text ELSE target::regclass::text END,
			(SELECT count(DISTINCT target) - 1 FROM unmet)
		FROM unmet GROUP BY object, classid, objid, kind, target ORDER BY object DESC, kind DESC, target LIMIT 1`
}

// needsOf returns the needs of a login's objects in one database as JSON, or "" if there are none. It must be called before anything
// changes: a grant to the new owner, for example, cannot be told from its ownership afterwards.
func needsOf(ctx context.Context, conn *pgconn.PgConn, oid string) (string, error) {
	results, err := inspect(ctx, conn, needsQuery(oid))
	return value(results), err
}

// checkNeeds returns an error if one of the objects would not work once what the login still owns has gone to next. h may be nil.
func (h *holdings) checkNeeds(ctx context.Context, conn *pgconn.PgConn, next newOwner) error {
	if h == nil || h.needs == "" {
		return nil
	}

	results, err := inspect(ctx, conn, h.unmetNeedsQuery(next))
	row := firstRow(results, 5)
	object := row[0]
	kind := row[1]
	privileges := row[2]
	target := sqldb.Brief(row[3], 40)
	otherTargets := row[4]
	if object == "" {
		return err
	}

	broken := h.about(object)
	switch {
	case kind == "rows":
		return broken.mustStayError("row security would hide rows of "+target, "give it an owner with a policy USING (true) there")
	case kind == "mapping":
		return broken.mustStayError("that would lose its user mapping for "+target, "run CREATE USER MAPPING for its new owner")
	case kind == "owner":
		return broken.mustStayError("that could no longer refresh "+target, "give both the same owner")
	case otherTargets != "0":
		return broken.mustStayError("that would lose "+privileges+" on "+target+", and privileges on "+otherTargets+" more",
			"grant its new owner all that the login has")
	}
	return broken.mustStayError("that would lose "+privileges+" on "+target, "grant that to its new owner, or name another")
}
