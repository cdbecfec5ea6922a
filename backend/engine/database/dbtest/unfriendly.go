package dbtest

import (
	"context"
	"os"
	"strings"

	"github.com/jackc/pgx/v5"
)

// Unfriendly reports whether LEASEHOLD_UNFRIENDLY is set. SQL servers then start with unusual defaults, on which no result of the engine
// may depend. The tests' own sessions undo those that would disturb them.
func Unfriendly() bool { return os.Getenv("LEASEHOLD_UNFRIENDLY") != "" }

// unfriendly returns settings if Unfriendly is true, and otherwise none.
func unfriendly(settings []string) []string {
	if Unfriendly() {
		return settings
	}
	return nil
}

// unfriendlyPostgres are the unusual defaults of PostgreSQL.
var unfriendlyPostgres = []string{
	"default_transaction_read_only=on", "default_transaction_isolation=serializable", "default_transaction_deferrable=on",
	"synchronous_commit=off", "client_min_messages=error", "DateStyle=German,DMY", "TimeZone=Pacific/Chatham",
	"idle_in_transaction_session_timeout=100", "statement_timeout=900", "createrole_self_grant=set", "transaction_timeout=1000",
}

// befriendPostgres undoes such defaults in a new session of the tests.
func befriendPostgres(ctx context.Context, conn *pgx.Conn) error {
	if !Unfriendly() {
		return nil
	}

	var resets []string
	for _, setting := range []string{
		"default_transaction_read_only = off", "default_transaction_isolation = 'read committed'", "synchronous_commit = local",
		"DateStyle = ISO", "TimeZone = UTC", "idle_in_transaction_session_timeout = 0", "statement_timeout = 0", "transaction_timeout = 0",
	} {
		resets = append(resets, "SET "+setting)
	}
	return conn.PgConn().Exec(ctx, strings.Join(resets, "; ")).Close()
}

// unfriendlyMySQL are the unusual defaults of MySQL and MariaDB. A server ignores an option with "loose" if it does not know it.
var unfriendlyMySQL = []string{
	"--autocommit=0", "--transaction-isolation=SERIALIZABLE", "--completion-type=RELEASE", "--max-join-size=1",
	"--sql-mode=PIPES_AS_CONCAT,IGNORE_SPACE,ONLY_FULL_GROUP_BY,HIGH_NOT_PRECEDENCE,PAD_CHAR_TO_FULL_LENGTH,NO_UNSIGNED_SUBTRACTION",
	"--loose-max-execution-time=1", "--loose-max-statement-time=0.5", "--lock-wait-timeout=1", "--group-concat-max-len=4",
	"--loose-gtid-mode=OFF",
}

// friendlyMySQL returns the session variables that undo such defaults in the sessions of the tests.
func friendlyMySQL() map[string]string {
	if !Unfriendly() {
		return nil
	}
	return map[string]string{
		"autocommit": "1", "completion_type": "0", "sql_big_selects": "1", "sql_mode": "''", "lock_wait_timeout": "3600",
		"transaction_isolation": "'REPEATABLE-READ'", ByFlavour("max_statement_time", "max_execution_time"): "0",
	}
}
