package postgres

import (
	"context"

	"github.com/jackc/pgx/v5/pgconn"
)

// hasSynchronousStandbys is the condition that this server's commits wait for a standby.
const hasSynchronousStandbys = "(pg_catalog.current_setting('synchronous_standby_names') OPERATOR(pg_catalog.<>) '' AND " +
	"pg_catalog.current_setting('synchronous_commit') OPERATOR(pg_catalog.<>) ALL ('{off,local}'::pg_catalog.text[]))"

// commitAbsence ends a transaction that has found a login absent. It returns once that absence is as durable as a drop would be.
//
// A commit that is interrupted while it waits for a synchronous standby takes effect at the primary all the same. So the login may be
// absent only there, after a drop that has timed out, and a failover would bring it back.
func commitAbsence(ctx context.Context, conn *pgconn.PgConn, name string) error {
	results, err := run(ctx, conn, "SELECT "+hasSynchronousStandbys)
	if err != nil {
		return err
	}
	if value(results) != "t" {
		_, err := run(ctx, conn, "COMMIT")
		return err
	}

	// Only a commit that has written something waits for the standbys, which then have all earlier commits too. This write leaves nothing
	// behind, and needs only the right that a drop needs.
	transient := syntax.QuoteName("leasehold_confirm_" + lockKey(name))
	_, err = run(ctx, conn, "CREATE ROLE "+transient, "DROP ROLE "+transient, "COMMIT")

	// An account without that right has dropped nothing. It must still be able to clean up after the creations that it was refused.
	if denied(err) {
		_, err = run(ctx, conn, "ROLLBACK")
	}
	return err
}
