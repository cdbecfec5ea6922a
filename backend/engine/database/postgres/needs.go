package postgres

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/backend/field"
)

// Views, SECURITY DEFINER functions and foreign keys work with their owner's privileges, whoever uses them. An owner that has fewer than
// the login had would break them, and with them the application.

// unmetNeedsQuery selects the privileges that some objects need and their owners lack: the object, the privilege, and what it is for.
// objects is an array of OIDs. The catalog does not know what a function uses, so that goes by the words in its source.
func unmetNeedsQuery(objects string) string {
	chosen := "ANY (" + syntax.QuoteText(objects) + "::oid[])"
	return `WITH privileges (privilege) AS (VALUES ('SELECT'), ('INSERT'), ('UPDATE'), ('DELETE')),
		functions AS (SELECT oid, proowner, regexp_split_to_array(lower(prosrc), '[^[:alnum:]_]+') AS words FROM pg_proc
			WHERE prosecdef AND oid = ` + chosen + `),
		named AS (SELECT f.*, c.oid AS relation, c.relnamespace FROM functions f, unnest(words) word, pg_class c
			WHERE lower(c.relname) = word AND c.relkind IN ('r', 'p', 'v', 'm', 'f')),

		relations (classid, objid, owner, relation, privilege) AS (
			SELECT 'pg_class'::regclass, v.oid, v.relowner, d.refobjid, privilege
				FROM privileges, pg_class v JOIN pg_rewrite r ON r.ev_class = v.oid
				JOIN pg_depend d ON d.classid = 'pg_rewrite'::regclass AND d.objid = r.oid AND d.refclassid = 'pg_class'::regclass
				WHERE v.oid = ` + chosen + ` AND d.refobjid <> v.oid AND concat(v.reloptions) !~ 'security_invoker=(t|on|y|1)'
				AND (privilege = 'SELECT' OR privilege IN (SELECT privilege_type FROM aclexplode(v.relacl) WHERE grantee <> v.relowner))
			UNION SELECT 'pg_proc'::regclass, oid, proowner, relation, privilege FROM privileges, named
				WHERE privilege = 'SELECT' OR lower(privilege) = ANY (words)
			UNION SELECT 'pg_proc'::regclass, f.oid, f.proowner, d.refobjid, 'SELECT' FROM functions f
				JOIN pg_depend d ON d.classid = 'pg_proc'::regclass AND d.objid = f.oid AND d.refclassid = 'pg_class'::regclass),

		schemas (classid, objid, owner, schema) AS (
			SELECT 'pg_class'::regclass, oid, relowner, relnamespace FROM pg_class WHERE oid = ` + chosen + ` AND ` + inForeignKey + `
			UNION SELECT 'pg_proc'::regclass, oid, proowner, relnamespace FROM named)

		SELECT pg_describe_object(classid, objid, 0), privilege, relation::regclass::text FROM relations
			WHERE NOT has_table_privilege(owner, relation, privilege)
			AND CASE WHEN privilege = 'DELETE' THEN true ELSE NOT has_any_column_privilege(owner, relation, privilege) END
		UNION ALL SELECT pg_describe_object(classid, objid, 0), 'USAGE', 'schema ' || schema::regnamespace::text FROM schemas
			WHERE NOT has_schema_privilege(owner, schema, 'USAGE')
		ORDER BY 1, 2, 3`
}

// inForeignKey is the condition for rows of pg_class at either end of a foreign key. The server checks each end as that table's owner.
const inForeignKey = "oid IN (SELECT unnest(ARRAY[conrelid, confrelid]) FROM pg_constraint WHERE contype = 'f')"

// need is a privilege that an object needs its owner to have.
type need struct{ object, privilege, on string }

// needs describes the objects of a login in one database before it ends.
type needs struct {
	objects string // the OIDs of those that use their owner's privileges, as an array; "": none
	unmet   []need // what the login itself lacks, so that nothing works because of it
}

func needsOf(ctx context.Context, conn *pgconn.PgConn, oid string) (needs, error) {
	results, err := inspect(ctx, conn, "SELECT array_agg(oid) FROM (SELECT oid FROM pg_proc WHERE proowner = "+oid+" AND prosecdef "+
		"UNION ALL SELECT oid FROM pg_class WHERE relowner = "+oid+" AND (relhasrules OR "+inForeignKey+")) objects")
	if err != nil {
		return needs{}, err
	}

	n := needs{objects: value(results)}
	n.unmet, err = n.unmetNow(ctx, conn)
	return n, err
}

func (n needs) unmetNow(ctx context.Context, conn *pgconn.PgConn) ([]need, error) {
	if n.objects == "" {
		return nil, nil
	}

	results, err := inspect(ctx, conn, unmetNeedsQuery(n.objects))
	if err != nil {
		return nil, err
	}
	var unmet []need
	for _, row := range results[0].Rows {
		unmet = append(unmet, need{object: string(row[0]), privilege: string(row[1]), on: string(row[2])})
	}
	return unmet, nil
}

// lost returns a privilege that one of the objects needs and that the transaction has taken from it, or nil. h may be nil.
func (h *holdings) lost(ctx context.Context, conn *pgconn.PgConn) (*need, error) {
	if h == nil {
		return nil, nil
	}

	unmet, err := h.needs.unmetNow(ctx, conn)
	for _, n := range unmet {
		if !slices.Contains(h.needs.unmet, n) {
			return &n, nil
		}
	}
	return nil, err
}

// stillWork returns an error if the transaction would break one of the objects. h may be nil.
func (h *holdings) stillWork(ctx context.Context, conn *pgconn.PgConn) error {
	lost, err := h.lost(ctx, conn)
	if lost == nil {
		return err
	}

	broken := holdings{example: lost.object, database: h.database}
	return broken.keeps("that would lose "+lost.privilege+" on "+sqldb.Brief(lost.on, 40), "give it an owner that has this privilege")
}

// stillWorkOrWarn is stillWork for a hand-over by Leasehold. An operator who has set reassign_owned_to may mean to restrict the objects,
// and gets only a warning. That does not hold for a login in the account, whose natural successor the operator is not allowed to name.
func (h *holdings) stillWorkOrWarn(ctx context.Context, conn *pgconn.PgConn, l *dialect.Login) error {
	if h == nil || l.Owner == "" || len(h.accountGroups) > 0 {
		return h.stillWork(ctx, conn)
	}

	lost, err := h.lost(ctx, conn)
	if lost != nil {
		l.Warning = field.CleanText(lost.object + " may fail now: run GRANT " + lost.privilege + " ON " + lost.on +
			" TO " + syntax.QuoteName(l.Owner))
	}
	return err
}
