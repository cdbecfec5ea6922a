package postgres

import (
	"context"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/internal/lazy"
)

// This file has the guards that keep the promise in drop.go. They apply to Leasehold's own statements and to the role's.
//
// A transaction that hands objects over is checked twice. REASSIGN OWNED locks the application's tables, so before it, the catalog is asked
// what would result, as far as that can be foreseen. Before the commit, checkResult looks at what has resulted, whatever the statements
// were.

// priorState describes a login before a transaction takes its objects and rights. With only oid set, it is for a login that has no objects
// and has granted no memberships.
type priorState struct {
	oid      string
	granted  memberships // the memberships that it has granted to other roles
	reversal reversal    // what lets the account join it; not applied yet
	owned    *holdings   // its objects in this database; nil if there are none
}

// prepareRelease gives the memberships that a login has granted another grantor where that is possible, and returns the login's prior
// state. The caller must call checkResult before it commits.
func prepareRelease(ctx context.Context, conn *pgconn.PgConn, l *dialect.Login, oid string) (priorState, error) {
	granted, err := takeOverMemberships(ctx, conn, l, oid)
	if err != nil {
		return priorState{}, err
	}

	reversal, err := reversalOf(ctx, conn, l.Name)
	if err != nil {
		return priorState{}, err
	}

	owned, err := holdingsBefore(ctx, conn, oid, reversal)
	if err != nil {
		return priorState{}, err
	}
	return priorState{oid: oid, granted: granted, reversal: reversal, owned: owned}, nil
}

// checkHandOver returns an error if the login's objects cannot go to an owner: they would gain rights there or stop working, or the
// server would refuse.
func (p priorState) checkHandOver(ctx context.Context, conn *pgconn.PgConn, next newOwner) error {
	if err := p.owned.checkNoGain(ctx, conn, next); err != nil {
		return err
	}
	if err := p.owned.checkServerAllows(ctx, conn, next); err != nil {
		return err
	}
	return p.owned.checkNeeds(ctx, conn, next)
}

// checkRightsCanEnd returns an error if the login cannot lose its rights: the account cannot revoke one, or another role would lose a
// membership with them.
func (p priorState) checkRightsCanEnd(ctx context.Context, conn *pgconn.PgConn) error {
	if err := p.granted.holdWithout(ctx, conn, p.oid); err != nil {
		return err
	}
	return checkRevocable(ctx, conn, p.oid)
}

// checkRelease returns an error if Leasehold must not hand the login's objects over with the statements in reassignment, and then revoke
// its rights.
func (p priorState) checkRelease(ctx context.Context, conn *pgconn.PgConn, login string, reassignment []string) error {
	for _, step := range reassignment {
		if next, found := newOwnerIn(step, login); found {
			if err := p.checkHandOver(ctx, conn, next); err != nil {
				return err
			}
		}
	}

	if err := checkNothingPassedOn(ctx, conn, p.oid); err != nil {
		return err
	}
	return p.checkRightsCanEnd(ctx, conn)
}

// checkResult returns an error if the transaction must not be committed: code of the login has gained rights, one of its objects has
// stopped working, or another role has lost a membership.
func (p priorState) checkResult(ctx context.Context, conn *pgconn.PgConn) error {
	if err := p.owned.checkNoGain(ctx, conn, unchanged); err != nil {
		return err
	}
	if err := p.owned.checkNeeds(ctx, conn, unchanged); err != nil {
		return err
	}
	return p.granted.holdWithout(ctx, conn, nobody)
}

// These match the text of a role's statements, so that they also find what is within a DO block.
var (
	// mayRepair matches a statement that can give a new owner a privilege, or take an object away from it.
	mayRepair = lazy.Regexp(`(?im)^\s*SELECT\b|\b(GRANT|CREATE|CALL|PERFORM)\b|` +
		`\b(ALTER|DROP)\s+(TABLE|VIEW|MATERIALIZED|FUNCTION|PROCEDURE|ROUTINE|SCHEMA|POLICY|DATABASE)\b`)

	// These match statements that drop a role, revoke privileges, and disable a role.
	dropsRole    = lazy.Regexp(`(?i)\bDROP\s+(ROLE|USER)\s`)
	revokesGrant = lazy.Regexp(`(?i)\b(DROP\s+OWNED|REVOKE)\b`)
	disablesRole = lazy.Regexp(`(?i)\bNOLOGIN\b`)

	// noCommand matches the places where one of those words is not a command: in a quoted name, and as the privilege in a REVOKE.
	noCommand = lazy.Regexp(`(?i)"[^"\n]*"|\bGRANT\s+OPTION\b|\bCREATE\s*(,|ON\b)`)
)

// commandsOf returns the text of statements for the patterns above. It removes the login's name and what noCommand matches, so that a role
// named "on-call", for example, is not taken for a CALL.
func commandsOf(statements []string, login string) string {
	text := strings.ReplaceAll(strings.Join(statements, "\n"), login, "")
	return noCommand().ReplaceAllString(text, " ")
}

// checkStatements returns an error if the rest of a role's statements must not run, or would be rolled back anyway. The first of them gives
// the login's objects to next, and text is what commandsOf returns for them.
func (p priorState) checkStatements(ctx context.Context, conn *pgconn.PgConn, next newOwner, text string) error {
	// If the statements may repair what the other guards would find, those are left to checkResult. But code must not gain rights even for
	// a moment, since a later statement could call it.
	if mayRepair().MatchString(text) {
		return p.owned.checkNoGain(ctx, conn, next)
	}

	if err := p.checkHandOver(ctx, conn, next); err != nil {
		return err
	}
	if !dropsRole().MatchString(text) {
		return nil
	}

	// The statements have a DROP ROLE, which fails if the login has anything in another database.
	results, err := inspect(ctx, conn, otherDatabasesQuery(p.oid))
	if err != nil {
		return err
	}
	if value(results) != "" {
		return errInOtherDatabases
	}

	// Statements that revoke privileges may end what the login has passed on. That is the operator's choice.
	if !revokesGrant().MatchString(text) {
		if err := checkNothingPassedOn(ctx, conn, p.oid); err != nil {
			return err
		}
	}
	return p.checkRightsCanEnd(ctx, conn)
}
