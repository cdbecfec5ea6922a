package postgres

import (
	"context"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
)

// Views, SECURITY DEFINER functions and foreign keys work with their owner's privileges, whoever uses them. An owner that has fewer than
// the login had would break them, and with them the application.
//
// A need is a row of (classid, objid, kind, target, privilege, policy): the object needs its owner to have the privilege on a target of
// the kind table, sequence or schema. For the kind rows, it needs the rows of a table that the policy admits, or all if that is 0.

// relationInSource matches the schema, if any, and the name of a relation in a function's source, in lower case and without double quotes.
// The catalog does not know what a function uses. A comma counts anywhere after the start of a list of tables, since it is better to
// keep a login than to miss a table.
const relationInSource = `(?:(?:\m(?:from|join|into|update|table|using|truncate|only|copy|nextval|currval)\M` +
	`|(?<=\m(?:from|using|truncate|format)\M[^;]*),)` +
	`(?:[\s('|]|--[^\n]*\n|/\*[^*]*\*/)*)+` + // brackets, comments, and the punctuation of dynamic SQL
	`(?:([\w%]+)\.)?(\w+)`

// usedByOthers is the condition that the view v may serve others than its owner: by a grant, a membership, or another object.
const usedByOthers = `(EXISTS (SELECT FROM aclexplode(v.relacl) WHERE grantee <> v.relowner)
	OR EXISTS (SELECT FROM pg_attribute WHERE attrelid = v.oid AND attacl IS NOT NULL)
	OR EXISTS (SELECT FROM pg_auth_members WHERE (roleid = v.relowner OR pg_get_userbyid(roleid) = 'pg_read_all_data')
		AND pg_get_userbyid(member) NOT IN (session_user, current_user))
	OR EXISTS (SELECT FROM pg_depend WHERE refclassid = 'pg_class'::regclass AND refobjid = v.oid AND deptype = 'n'
		AND (classid, objid) NOT IN (SELECT 'pg_rewrite'::regclass, oid FROM pg_rewrite WHERE ev_class = v.oid))
	OR EXISTS (SELECT FROM pg_proc WHERE pronamespace <> 'pg_catalog'::regnamespace AND strpos(lower(prosrc), lower(v.relname)) > 0))`

// needsQuery selects the needs of a login's objects as JSON. It leaves out what the login itself lacks, as nothing works because of that.
func needsQuery(oid string) string {
	return `WITH privileges (privilege) AS (VALUES ('SELECT'), ('INSERT'), ('UPDATE'), ('DELETE')),
		views AS (SELECT oid, relowner, relacl FROM pg_class v WHERE relowner = ` + oid + ` AND relhasrules
			AND concat(reloptions) !~ 'security_invoker=(t|on|y|1)' AND (relkind <> 'v' OR ` + usedByOthers + `)),
		functions AS (SELECT oid, lower(replace(CASE prosrc WHEN '' THEN pg_get_functiondef(oid) ELSE prosrc END, '"', '')) AS source
			FROM pg_proc WHERE proowner = ` + oid + ` AND prosecdef),
		named AS (SELECT f.*, c.oid AS relation, c.relkind, c.relnamespace
			FROM functions f, regexp_matches(source, ` + syntax.QuoteText(relationInSource) + `, 'g') parts,
				pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
			WHERE lower(c.relname) = parts[2] AND c.relkind IN ('r', 'p', 'v', 'm', 'f', 'S')
			AND (parts[1] IS NULL OR strpos(parts[1], '%') > 0 OR parts[1] = lower(n.nspname))),

		used (classid, objid, relation, privilege) AS (
			SELECT 'pg_class'::regclass, v.oid, d.refobjid, privilege FROM privileges, views v JOIN pg_rewrite r ON r.ev_class = v.oid
				JOIN pg_depend d ON d.classid = 'pg_rewrite'::regclass AND d.objid = r.oid AND d.refclassid = 'pg_class'::regclass
				WHERE d.refobjid <> v.oid
				AND (privilege = 'SELECT' OR privilege IN (SELECT privilege_type FROM aclexplode(v.relacl) WHERE grantee <> v.relowner))
			UNION SELECT 'pg_proc'::regclass, oid, relation, privilege FROM privileges, named
				WHERE relkind <> 'S' AND (privilege = 'SELECT' OR source ~* ('[[:<:]]' || privilege || '[[:>:]]'))
			UNION SELECT 'pg_proc'::regclass, f.oid, d.refobjid, 'SELECT' FROM functions f
				JOIN pg_depend d ON d.classid = 'pg_proc'::regclass AND d.objid = f.oid AND d.refclassid = 'pg_class'::regclass),

		-- The server checks each end of a foreign key as that table's owner, and locks the rows, which takes UPDATE.
		keys AS (SELECT c.oid, c.relnamespace, privilege FROM privileges, pg_constraint k, unnest(ARRAY[conrelid, confrelid]) side
			JOIN pg_class c ON c.oid = side WHERE contype = 'f' AND c.relowner = ` + oid + `
			AND (privilege IN ('SELECT', 'UPDATE') OR (privilege = 'DELETE' AND confdeltype = 'c' AND side = conrelid))),

		needs (classid, objid, kind, target, privilege, policy) AS (
			SELECT classid, objid, 'table', relation, privilege, 0::oid FROM used
			UNION SELECT 'pg_class'::regclass, oid, 'table', oid, privilege, 0 FROM keys
			UNION SELECT 'pg_class'::regclass, oid, 'schema', relnamespace, 'USAGE', 0 FROM keys
			UNION SELECT 'pg_proc'::regclass, oid, 'schema', relnamespace, 'USAGE', 0 FROM named
			UNION SELECT 'pg_proc'::regclass, oid, 'sequence', relation, 'USAGE', 0 FROM named WHERE relkind = 'S'
			UNION SELECT u.classid, u.objid, 'sequence', s.oid, 'USAGE', 0 FROM used u JOIN pg_attrdef a ON a.adrelid = u.relation
				JOIN pg_depend d ON d.classid = 'pg_attrdef'::regclass AND d.objid = a.oid AND d.refclassid = 'pg_class'::regclass
				JOIN pg_class s ON s.oid = d.refobjid AND s.relkind = 'S'
				WHERE u.classid = 'pg_proc'::regclass AND privilege = 'INSERT'
			UNION SELECT classid, objid, 'rows', relation, 'rows', policy FROM used JOIN pg_class c ON c.oid = relation AND relrowsecurity,
				LATERAL (SELECT 0::oid UNION SELECT oid FROM pg_policy WHERE polrelid = relation AND polpermissive) policies (policy))

		SELECT json_agg(needs) FROM needs, (SELECT ` + oid + `::oid AS owner) login WHERE ` + needIsMet
}

// needIsMet is the condition that the role owner meets a need. It is NULL if the target no longer exists.
const needIsMet = `CASE kind
	WHEN 'schema' THEN has_schema_privilege(owner, target, privilege)
	WHEN 'sequence' THEN has_sequence_privilege(owner, target, 'USAGE, UPDATE')
	WHEN 'rows' THEN (SELECT rolsuper OR rolbypassrls FROM pg_roles WHERE oid = owner)
		OR (SELECT pg_has_role(owner, relowner, 'USAGE') AND NOT relforcerowsecurity FROM pg_class WHERE oid = target)
		OR EXISTS (SELECT FROM pg_policy p, unnest(polroles) grantee WHERE polrelid = target AND polpermissive
			AND (p.oid = policy OR (polcmd = '*' AND pg_get_expr(polqual, polrelid) = 'true'))
			AND CASE grantee WHEN 0 THEN true ELSE pg_has_role(owner, grantee, 'USAGE') END)
	ELSE CASE privilege WHEN 'DELETE' THEN has_table_privilege(owner, target, privilege)
		ELSE has_any_column_privilege(owner, target, privilege) END END`

// unmetNeedsQuery selects an object whose present owner does not meet some of the needs: the object, the kind, the privileges and their
// target.
func unmetNeedsQuery(needs string) string {
	return `SELECT pg_describe_object(classid, objid, 0), kind, string_agg(DISTINCT privilege, ', '), CASE kind
			WHEN 'schema' THEN 'schema ' || target::regnamespace::text
			WHEN 'sequence' THEN 'sequence ' || target::regclass::text ELSE target::regclass::text END
		FROM json_to_recordset(` + syntax.QuoteText(needs) + `)
				needs (classid regclass, objid oid, kind text, target oid, privilege text, policy oid),
			LATERAL (SELECT proowner FROM pg_proc WHERE classid = 'pg_proc'::regclass AND oid = objid
				UNION ALL SELECT relowner FROM pg_class WHERE classid = 'pg_class'::regclass AND oid = objid) owners (owner)
		WHERE NOT ` + needIsMet + ` GROUP BY classid, objid, kind, target ORDER BY 1, 2 DESC, 4 LIMIT 1`
}

// needsOf returns the needs of a login's objects in one database as JSON, or "" if there are none. It must be called before anything
// changes: a grant to the new owner, for example, cannot be told from its ownership afterwards.
func needsOf(ctx context.Context, conn *pgconn.PgConn, oid string) (string, error) {
	results, err := inspect(ctx, conn, needsQuery(oid))
	return value(results), err
}

// stillWork returns an error if the transaction would break one of the objects. h may be nil.
func (h *holdings) stillWork(ctx context.Context, conn *pgconn.PgConn) error {
	if h == nil || h.needs == "" {
		return nil
	}

	results, err := inspect(ctx, conn, unmetNeedsQuery(h.needs))
	row := firstRow(results, 4)
	object, kind, privileges, target := row[0], row[1], row[2], sqldb.Brief(row[3], 40)
	if object == "" {
		return err
	}

	broken := holdings{example: object, database: h.database}
	if kind == "rows" {
		return broken.keeps("row security would hide rows of "+target, "give it an owner with a policy USING (true) there")
	}
	return broken.keeps("that would lose "+privileges+" on "+target, "grant that to its new owner, or name another")
}
