package mysql

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/backend/engine/database/dialect"
	"github.com/leasehold/leasehold/backend/engine/database/sqldb"
	"github.com/leasehold/leasehold/backend/field"
)

// keepDefiner returns an error if a locked login has to stay: without their definer, triggers, views, routines and events fail.
func (s *server) keepDefiner(ctx context.Context, c *sql.Conn, l *dialect.Login, hosts []string) error {
	scan, err := s.scanDefiners(ctx, c, l.Name, fullScanPrefix)
	if err != nil {
		return err
	}

	what := scan.defined[l.Name]
	if what == "" {
		if l.Orphan {
			return keepMarkedOrphan(ctx, c, l.Name)
		}
		return nil
	}

	if err := markKept(ctx, c, l.Name, hosts); err != nil {
		return err
	}
	return &dialect.OperatorError{Err: fmt.Errorf("it is locked, but is the DEFINER of %s, which would fail without it: "+
		"recreate that with another DEFINER, or drop it", what)}
}

// keepOwner sets l.Kept if a locked login has defined something, or if the role's statements may delete data.
func (s *server) keepOwner(ctx context.Context, c *sql.Conn, l *dialect.Login, hosts []string) error {
	scan, err := s.scanDefiners(ctx, c, l.Name, fullScanPrefix)
	if err != nil {
		return err
	}

	l.Kept = sqldb.DeletesData(l)
	what := scan.defined[l.Name]
	if what != "" {
		l.Kept = "it is the DEFINER of " + field.CleanText(what) + ". To remove it, recreate that with another DEFINER, and run DROP USER"
	}
	if l.Kept == "" {
		return nil
	}
	return markKept(ctx, c, l.Name, hosts)
}

// markKept expires the password of a login that stays, which marks it as kept. An account can read that mark in mysql.user even if it sees
// neither MariaDB's locks nor what the login has defined.
func markKept(ctx context.Context, c *sql.Conn, name string, hosts []string) error {
	for _, host := range hosts {
		_, err := c.ExecContext(ctx, alterLogin+account(name, host)+" PASSWORD EXPIRE")
		if err != nil && !hasCode(err, errSyntax) {
			return err
		}
	}
	return nil
}

// keepMarkedOrphan keeps a comparison from dropping a login that was kept as a definer, unless the account sees all definers.
func keepMarkedOrphan(ctx context.Context, c *sql.Conn, name string) error {
	marks, err := expiredPasswords(ctx, c, name)
	if err != nil {
		return err
	}
	wasKept := slices.Contains(marks, "Y")
	if !wasKept {
		return nil
	}

	rights, err := ownRights(ctx, c)
	if err != nil {
		return err
	}
	if rights.seesAllDefiners() {
		return nil
	}
	return &dialect.OperatorError{Err: errors.New("it is locked, and was kept as the DEFINER of something " +
		"that the connection's account cannot see: leasehold database check says what the account lacks")}
}

// expiredPasswords returns "Y" or "N" for each account of a user.
func expiredPasswords(ctx context.Context, c *sql.Conn, name string) ([]string, error) {
	return queryColumn(ctx, c, "SELECT password_expired FROM mysql.user WHERE User = "+syntax.QuoteText(name))
}
