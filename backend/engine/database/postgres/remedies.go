package postgres

import (
	"errors"

	"github.com/jackc/pgx/v5/pgconn"
)

const insufficientPrivilege = "42501"

// absentRole is the Code of the error for a statement about a role that does not exist.
const absentRole = "SQLSTATE 42704"

func denied(err error) bool {
	e, ok := errors.AsType[*pgconn.PgError](err)
	return ok && e.Code == insufficientPrivilege
}

// grantAdmin returns the statement that lets an account, which is quoted already, manage a role without having its rights.
func grantAdmin(role, account string) string {
	return "GRANT " + syntax.QuoteName(role) + " TO " + account + " WITH ADMIN OPTION, INHERIT FALSE"
}

// remedy returns what to do about a lack of privileges, "" for other errors. It goes by the server's function that has refused, because
// messages are translated.
func remedy(e *pgconn.PgError) string {
	if e.Code != insufficientPrivilege {
		return ""
	}
	switch e.Routine {
	case "CreateRole":
		return "with ALTER ROLE, give the connection's account CREATEROLE, and each attribute that logins get, such as CREATEDB"
	case "AlterRole", "AlterRoleSet", "DropRole":
		return "the connection's account needs CREATEROLE, and from PostgreSQL 16 on GRANT <login> TO <account> WITH ADMIN OPTION, INHERIT FALSE"
	case "check_role_membership_authorization", "check_role_grantor", "AddRoleMems", "DelRoleMems":
		return "run GRANT <group> TO <the connection's account> WITH ADMIN OPTION"
	case "pg_terminate_backend":
		return "run GRANT pg_signal_backend TO the connection's account"
	case "CheckMyDatabase":
		return "run GRANT CONNECT ON DATABASE … TO the connection's account"
	}
	return "GRANT the connection's account what the statement uses, and WITH GRANT OPTION what it passes on"
}
