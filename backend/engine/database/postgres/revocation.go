package postgres

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
)

// This file ends a disabled login whose role has revocation statements (see drop.go). An operator has written them, so they may do
// anything. What follows depends on what they do:
//
//	they drop the login                       the lease ends
//	they keep it, and disable it              the lease ends, and the login stays: that is what the operator wants
//	they rename it                            the lease ends, and the login stays under its new name, disabled; but for a member of
//	                                          the account that owns objects, the statements fail for good
//	they neither drop nor disable it          they are committed, and Leasehold releases and drops the login (release.go)
//	they fail, and a retry may help           the drop fails, and is retried
//	they fail for good, or fail a check       they are rolled back, and Leasehold releases and drops the login; sqldb.DropError
//	                                          decides whether their error still matters then
//	they disable it, but fail a check         they are rolled back, and the drop fails: a login that they mean to keep is not dropped
//	it can log in after their commit          it is disabled again, and the drop fails: code that they have set off has enabled it
//
// The statements run first, and may drop objects that they name. But before a DROP OWNED, Leasehold hands the login's objects over
// (dropowned.go).

// dropWithStatements drops a disabled login with the role's own statements, and then drops what they have left.
func (s *server) dropWithStatements(ctx context.Context, l *dialect.Login, oid string) error {
	settled, statementsErr := s.runRevocation(ctx, l, oid)

	// The statements reach only one database. If their DROP ROLE fails, what the login has in the others may be the reason.
	if stillNeeded(statementsErr) {
		found, err := s.releaseElsewhere(ctx, l, oid)
		if err != nil {
			return err
		}
		if found {
			settled, statementsErr = s.runRevocation(ctx, l, oid)
		}
	}

	retryMayHelp := statementsErr != nil && !needsOperator(statementsErr)
	if settled || retryMayHelp {
		return statementsErr
	}

	dropErr := s.releaseAndDrop(ctx, l, oid)

	// A lease's error has room for only one obstacle. If a guard has refused the owner in the statements, the release had no other owner to
	// try, so the error of the statements says more.
	sameError := statementsErr != nil && dropErr != nil && statementsErr.Error() == dropErr.Error()
	bothRefused := l.Faulty == nil && errors.As(statementsErr, new(*dialect.OperatorError)) && needsOperator(dropErr)
	switch {
	case bothRefused && l.Owner == "" && statementsMayNameOwner(l):
		return statementsErr
	case bothRefused, sameError:
		return dropErr
	}
	return sqldb.DropError(l, statementsErr, dropErr)
}

// runRevocation runs the role's statements in one transaction, and reports whether they settle what becomes of the login: they have
// dropped it, or they mean to keep it disabled, even if they had to be rolled back. It also reports true with an error of confirmDisabled.
func (s *server) runRevocation(ctx context.Context, l *dialect.Login, oid string) (settled bool, err error) {
	statements, renderErr := sqldb.Statements(l).Render(l.Values())
	if err := errors.Join(l.Faulty, renderErr); err != nil {
		return false, err
	}

	r := &revocation{login: l, oid: oid, statements: statements}
	err = s.transact(ctx, l.Name, leavesQuery(oid), func(conn *pgconn.PgConn, leaves string) error {
		return r.transaction(ctx, conn, leaves)
	})

	if err == nil {
		if err := s.confirmDisabled(ctx, l.Name, oid); err != nil {
			return true, err
		}
	}

	if l.KeepOwner && r.kept && err == nil {
		l.Kept = "its role's revocation_statements keep it"
	}

	dropped := r.gone && err == nil
	return dropped || r.kept, err
}

// errEnabledAtCommit is the error for a login that could log in after the commit of its role's statements.
var errEnabledAtCommit = &dialect.OperatorError{Err: errors.New("it could log in after its revocation_statements, " +
	"and was disabled again: look for a deferred trigger on a table that they write to")}

// confirmDisabled returns an error if a login can log in after the commit of the role's statements, and then disables it again. A deferred
// trigger runs at the commit, after every check within the transaction. The login may have been renamed, or created anew.
func (s *server) confirmDisabled(ctx context.Context, name, oid string) error {
	var results []*pgconn.Result
	err := s.session(ctx, func(conn *pgconn.PgConn) (err error) {
		results, err = query(ctx, conn, "SELECT rolname FROM pg_catalog.pg_roles WHERE rolcanlogin AND "+
			"(oid = "+syntax.QuoteText(oid)+" OR rolname = "+syntax.QuoteText(name)+")")
		return err
	})
	if err != nil || len(results[0].Rows) == 0 {
		return err
	}

	for _, enabled := range firstColumn(results[0]) {
		login, err := s.disableForDrop(ctx, enabled)
		if err == nil && login.exists() {
			err = s.endAllSessions(ctx, enabled, login)
		}
		if err != nil {
			return err
		}
	}
	return errEnabledAtCommit
}

// revocation runs a role's statements for one login.
type revocation struct {
	login      *dialect.Login
	oid        string
	statements []string // the role's statements, rendered

	// reassignment has the steps that hand the login's objects over before a DROP OWNED; nil if chooseOwner has found no safe owner.
	reassignment []string

	// These say what the latest transaction has found, whether or not it was committed.
	gone bool // the login does not exist any more
	kept bool // the statements disable the login, and do not drop it
}

// transaction is the body of the transaction, which may be repeated after a conflict. leaves is the result of leavesQuery.
func (r *revocation) transaction(ctx context.Context, conn *pgconn.PgConn, leaves string) error {
	r.gone = leaves == ""
	r.kept = false

	// A concurrent call may have dropped the login.
	if r.gone {
		return commitAbsence(ctx, conn, r.login.Name)
	}

	// The login is enabled again, to tell statements that disable it from those that do not. No other session sees that, since the login is
	// disabled or gone again by the commit.
	if _, err := run(ctx, conn, r.alterLogin()+" LOGIN", lockBriefly); err != nil {
		return err
	}

	// A login that has at most privileges has nothing to hand over, so no prior state is recorded for it.
	before := priorState{oid: r.oid}
	if leaves == leavesObjects {
		var err error
		before, err = prepareRelease(ctx, conn, r.login, r.oid)
		if err != nil {
			return err
		}
	}

	// The new owner is chosen before the reversal, which changes the login's groups and rights.
	if err := r.chooseOwner(ctx, conn, before); err != nil {
		return err
	}
	if err := r.execute(ctx, conn, before); err != nil {
		return err
	}
	if err := r.checkEffects(ctx, conn, before); err != nil {
		return err
	}
	return r.commit(ctx, conn)
}

// execute runs the statements, and notes what they have made of the login.
func (r *revocation) execute(ctx context.Context, conn *pgconn.PgConn, before priorState) error {
	if err := before.reversal.apply(ctx, conn); err != nil {
		return err
	}

	done, err := r.runGuarded(ctx, conn, before)
	if err != nil {
		return err
	}

	// These queries run under the search_path of the statements, where the login may have defined operators. So they name the schema of
	// each operator.
	hasName := "rolname OPERATOR(pg_catalog.=) " + syntax.QuoteText(r.login.Name)
	hasOID := "oid OPERATOR(pg_catalog.=) " + syntax.QuoteText(r.oid)
	canLogInQuery := "SELECT rolcanlogin FROM pg_catalog.pg_roles WHERE " + hasName
	newNameQuery := "SELECT rolname FROM pg_catalog.pg_roles WHERE rolcanlogin AND " + hasOID + " AND NOT (" + hasName + ")"

	// The statements may have used SET ROLE, and what follows must run as the account.
	results, err := r.runPart(ctx, conn, done, len(r.statements), "RESET ROLE", newNameQuery, canLogInQuery)
	if err != nil {
		return err
	}

	// A login that the statements have renamed counts as gone, but its password still works. It must not stay enabled.
	if newName := value(results[:len(results)-1]); newName != "" {
		if _, err := run(ctx, conn, "ALTER ROLE "+syntax.QuoteName(newName)+" NOLOGIN"); err != nil {
			return err
		}
	}

	canLogIn := value(results)
	r.gone = canLogIn == ""
	r.kept = canLogIn == "f"

	// The statements (see ownprivileges.go) or the reversal may have taken rights that the objects need. Put those back.
	if err := before.owned.restoreOwnPrivileges(ctx, conn); err != nil {
		return err
	}
	return before.reversal.undoForOwner(ctx, conn, r.oid)
}

// runGuarded runs the statements as far as they may concern the login's objects, and returns how many have run. Each of those is checked
// just before it runs, since the statements before it may have changed what it needs.
func (r *revocation) runGuarded(ctx context.Context, conn *pgconn.PgConn, before priorState) (done int, err error) {
	if before.owned == nil {
		return 0, nil
	}

	for i, statement := range r.statements {
		next, reassigns := newOwnerIn(statement, r.login.Name)
		mayDelete := mayDropOwned(sqldb.Statements(r.login)[i])
		if !reassigns && !mayDelete {
			continue
		}

		if _, err := r.runPart(ctx, conn, done, i); err != nil {
			return 0, err
		}
		done = i

		if reassigns {
			if err := before.checkStatements(ctx, conn, next, commandsOf(r.statements[i:], r.login.Name)); err != nil {
				r.kept = r.meanToKeep()
				return 0, err
			}
			if err := before.owned.handOverSchemas(ctx, conn, statement, r.login.Name); err != nil {
				return 0, err
			}
		}

		if mayDelete {
			if err := r.runSparingObjects(ctx, conn, before, i); err != nil {
				return 0, err
			}
			done = i + 1
		}
	}
	return done, nil
}

// meanToKeep reports whether the text of the statements disables the login and does not drop it. It is for those that do not run to
// their end.
func (r *revocation) meanToKeep() bool {
	text := commandsOf(r.statements, r.login.Name)
	return disablesRole().MatchString(text) && !dropsRole().MatchString(text)
}

// runPart runs the statements from one index up to another, and then lastSteps.
func (r *revocation) runPart(ctx context.Context, conn *pgconn.PgConn, from, to int, lastSteps ...string) ([]*pgconn.Result, error) {
	steps := slices.Concat(r.statements[from:to], lastSteps)
	if len(steps) == 0 {
		return nil, nil
	}

	results, err := run(ctx, conn, steps...)
	if err == nil {
		return results, nil
	}

	// The error has the number of the statement among all of the role's.
	err = stepError(err, results, to-from)
	if failed, ok := errors.AsType[*dialect.StatementError](err); ok {
		failed.Number += from
	}
	return nil, err
}

// checkEffects returns an error if the statements must not be committed.
func (r *revocation) checkEffects(ctx context.Context, conn *pgconn.PgConn, before priorState) error {
	if err := before.checkResult(ctx, conn); err != nil {
		return err
	}

	// A kept login that owns objects has got its memberships back, and with them the rights of the account.
	wasInAccount := len(before.reversal.groups) > 0
	if r.kept && wasInAccount {
		return checkNoCodeStaysInAccount(ctx, conn, r.oid)
	}
	return nil
}

// commit commits the transaction, and first disables the login again if the statements have left it enabled.
func (r *revocation) commit(ctx context.Context, conn *pgconn.PgConn) error {
	steps := []string{"COMMIT"}
	if !r.gone && !r.kept {
		steps = []string{r.alterLogin() + " NOLOGIN", "COMMIT"}
	}

	_, err := run(ctx, conn, steps...)
	return discardChanged(sqldb.Statements(r.login), err)
}

// alterLogin returns the beginning of a statement that changes the login.
func (r *revocation) alterLogin() string { return "ALTER ROLE " + syntax.QuoteName(r.login.Name) }

// checkNoCodeStaysInAccount returns an error if a login that stays a member of the account owns an active object (see activeQuery), which
// would have the account's rights with no lease to show it.
func checkNoCodeStaysInAccount(ctx context.Context, conn *pgconn.PgConn, oid string) error {
	left, err := holdingsOf(ctx, conn, oid)
	if err != nil {
		return err
	}

	// Whether an object in another database is active cannot be seen from here, so any object there counts.
	if !left.hasActive() {
		results, err := inspect(ctx, conn, "SELECT datname FROM pg_database WHERE datname <> current_database() AND oid IN "+
			"(SELECT dbid FROM pg_shdepend WHERE "+ownedBy(oid)+") ORDER BY 1 LIMIT 1")
		database := value(results)
		if err != nil || database == "" {
			return err
		}
		left = &holdings{example: "an object", database: database}
	}

	return &dialect.OperatorError{Err: fmt.Errorf("it is disabled, but owns %s in database %s, which would keep "+
		"the rights of the connection's account: run REASSIGN OWNED there",
		sqldb.Brief(left.example, 40), sqldb.Brief(left.database, 16))}
}
