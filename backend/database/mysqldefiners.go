package database

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	// definersQuery selects, for each user that has defined something which the account can see, its name, how many objects there
	// are, and one of them. The server opens the definition of every table for it.
	definersQuery = `SELECT CONCAT(name, '@', COUNT(*), '@', MIN(what)) FROM (
			SELECT CAST(SUBSTRING_INDEX(DEFINER, '@', 1) AS BINARY) AS name, what FROM (
				SELECT DEFINER, CONCAT('view ', TABLE_SCHEMA, '.', TABLE_NAME) AS what FROM information_schema.VIEWS
					WHERE TABLE_SCHEMA NOT IN ` + systemSchemas + `
				UNION ALL SELECT DEFINER, CONCAT('trigger ', TRIGGER_SCHEMA, '.', TRIGGER_NAME) FROM information_schema.TRIGGERS
					WHERE EVENT_OBJECT_SCHEMA NOT IN ` + systemSchemas + `
				UNION ALL SELECT DEFINER, CONCAT(LOWER(ROUTINE_TYPE), ' ', ROUTINE_SCHEMA, '.', ROUTINE_NAME) FROM information_schema.ROUTINES
				UNION ALL SELECT DEFINER, CONCAT('event ', EVENT_SCHEMA, '.', EVENT_NAME) FROM information_schema.EVENTS
			) objects WHERE DEFINER IS NOT NULL) named GROUP BY name`
	systemSchemas = "('information_schema', 'performance_schema', 'sys')"

	// definitionsQuery selects how many statements that set a definer have begun. ALTER VIEW counts as CREATE VIEW.
	definitionsQuery = "SHOW GLOBAL STATUS WHERE Variable_name IN ('Com_create_view', 'Com_create_trigger', 'Com_create_procedure', " +
		"'Com_create_function', 'Com_create_event', 'Com_alter_event', 'Com_create_package', 'Com_create_package_body')"
	// definingQuery selects a session that may be running such a statement. The brackets keep it from finding itself.
	definingQuery = "SELECT ID FROM information_schema.PROCESSLIST WHERE UPPER(INFO) REGEXP '[C]REATE|[A]LTER' AND " +
		"UPPER(INFO) REGEXP '[V]IEW|[T]RIGGER|[P]ROCEDURE|[F]UNCTION|[E]VENT|[P]ACKAGE' AND INFO NOT LIKE 'SHOW %' LIMIT 1"
)

// definerScan is an answer to definersQuery. It is too slow for every drop, so it serves again while no statement has set a definer.
type definerScan struct {
	defined     map[string]string // by user: what it has defined
	definitions string            // the answer to definitionsQuery before the scan
	until       time.Time         // the counters know nothing of restarts, or of privileges that the account gains
}

// definedBy describes what a user without sessions has defined; "" for nothing.
func (m *mysqlServer) definedBy(ctx context.Context, c *sql.Conn, name string) (string, error) {
	definitions, err := statusValues(ctx, c, definitionsQuery)
	if err != nil {
		return "", err
	}
	last := m.definers.Load()
	if last != nil && last.definitions == definitions && time.Now().Before(last.until) && last.defined[name] == "" {
		return "", nil
	}
	// A statement is counted when it begins, so one that is still running would be neither in this scan nor change the counters.
	sees, err := seesSessions(ctx, c)
	if err != nil {
		return "", err
	}
	running, err := column(ctx, c, definingQuery)
	if err != nil {
		return "", err
	}
	begun := time.Now()
	rows, err := column(ctx, c, definersQuery)
	if err != nil {
		return "", err
	}
	scan := &definerScan{defined: map[string]string{}, definitions: definitions, until: time.Now().Add(max(time.Second, 20*time.Since(begun)))}
	for _, row := range rows {
		user, rest, _ := strings.Cut(row, "@")
		n, what, _ := strings.Cut(rest, "@")
		if scan.defined[user] = brief(what, 70); n != "1" {
			scan.defined[user] = n + " objects, such as " + scan.defined[user]
		}
	}
	if sees && len(running) == 0 && definitions != "" {
		m.definers.Store(scan)
	}
	return scan.defined[name], nil
}

// statusValues returns the values of a SHOW STATUS as one text.
func statusValues(ctx context.Context, c *sql.Conn, query string) (string, error) {
	rows, err := c.QueryContext(ctx, query)
	if err != nil {
		return "", err
	}
	defer rows.Close()
	var all, name, value string
	for len(all) < maxAnswer && rows.Next() {
		if err := rows.Scan(&name, &value); err != nil {
			return "", err
		}
		all += value + " "
	}
	return all, rows.Err()
}

// keepDefiner returns an error if a locked login has to stay: without their definer, triggers, views, routines and events fail. It
// also expires the login's password. Unlike the lock, that shows in mysql.user, so accounts that cannot see the objects know of them.
func (m *mysqlServer) keepDefiner(ctx context.Context, c *sql.Conn, l *login, hosts []string) error {
	what, err := m.definedBy(ctx, c, l.name)
	if err != nil {
		return err
	}
	if what == "" {
		if l.orphan {
			return keepMarkedOrphan(ctx, c, l.name)
		}
		return nil
	}
	for _, host := range hosts {
		if _, err := c.ExecContext(ctx, "ALTER USER "+account(l.name, host)+" PASSWORD EXPIRE"); unlessNumbered(err, errSyntax) != nil {
			return err
		}
	}
	return &operatorError{fmt.Errorf("it is locked, but is the DEFINER of %s, which would fail without it: "+
		"create that again with another DEFINER, or drop it", what)}
}

// keepMarkedOrphan keeps a comparison from dropping a login that was kept as a definer, unless the account sees all definers.
func keepMarkedOrphan(ctx context.Context, c *sql.Conn, name string) error {
	marks, err := expiredPasswords(ctx, c, name)
	if err != nil || !slices.Contains(marks, "Y") {
		return err
	}
	a, err := ownRights(ctx, c)
	if err == nil && len(a.forDefiners(a.mariadb)) > 0 {
		return &operatorError{errors.New("it is locked, and was kept as the DEFINER of something that the connection's account cannot see: " +
			"leasehold database check says what the account lacks")}
	}
	return err
}

// expiredPasswords returns "Y" or "N" for each account of a user.
func expiredPasswords(ctx context.Context, c *sql.Conn, name string) ([]string, error) {
	return column(ctx, c, "SELECT password_expired FROM mysql.user WHERE User = "+mysqlSyntax.QuoteText(name))
}
