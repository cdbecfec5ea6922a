//go:build integration

package database_test

import (
	"context"
	"database/sql"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/backend"
)

// wantWaiting checks that a drop gives up by itself, with an error after which it is tried again without limit.
func (l *login) wantWaiting(text string) {
	l.t.Helper()
	ctx, cancel := context.WithTimeout(l.t.Context(), time.Minute)
	defer cancel()
	switch err := l.destroy(ctx); {
	case !backend.IsWaiting(err):
		l.t.Errorf("got %v, want an error that waits, with %q in it", err, text)
	case backend.IsPermanent(err):
		l.t.Errorf("got the permanent error %v, want one that is retried", err)
	case !strings.Contains(err.Error(), text):
		l.t.Errorf("got %v, want %q in it", err, text)
	}
}

// While a report reads a table, a drop that needs the table alone does not stay in the queue, where all other queries would wait
// behind it. The login is closed meanwhile.
func TestDropWaitsOnlyBrieflyForATable(t *testing.T) {
	for _, c := range []struct{ name, kind, statements string }{
		{"a change of owner", "postgres", ""},
		{"statements on PostgreSQL", "postgres", `REASSIGN OWNED BY "{{name}}" TO report_owner; DROP ROLE "{{name}}"`},
		{"statements on MariaDB", "mariadb", `ALTER TABLE test.reported COMMENT '{{name}}'; DROP USER '{{name}}'@'%'`},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := newMount(t, c.kind)
			m.connect(m.srv.Addr, nil)
			m.srv.Exec(t, "CREATE TABLE reported (id int)", "CREATE ROLE report_owner")
			defer m.srv.Exec(t, "DROP TABLE reported", "DROP ROLE report_owner")
			m.role("app", map[string]any{"revocation_statements": c.statements})
			l := m.issue("app")
			if c.kind == "postgres" {
				m.srv.Exec(t, "GRANT CREATE ON SCHEMA public TO report_owner")
				defer m.srv.Exec(t, "REVOKE CREATE ON SCHEMA public FROM report_owner")
				m.srv.Exec(t, `GRANT report_owner TO "`+l.name+`"`, `ALTER TABLE reported OWNER TO "`+l.name+`"`)
			}
			s := l.session()
			report, err := m.srv.DB(t).Begin()
			must(t, err)
			defer report.Rollback()
			_, err = report.Exec("SELECT * FROM reported")
			must(t, err)

			l.wantWaiting("waiting for a lock")
			l.wantRefused()
			l.wantLiving(true)
			wantEnded(t, s, true)
			m.srv.Exec(t, "SELECT * FROM reported")
			must(t, report.Commit())
			must(t, l.destroy(t.Context()))
			l.wantLiving(false)
		})
	}
}

// The tables that a drop has got stay locked while it waits for the others, so short waits must not add up.
func TestDropWaitsOnlyBrieflyForAllTablesTogether(t *testing.T) {
	m := newOwnersMount(t)
	m.role("app", map[string]any{"reassign_owned_to": "own_writer"})
	l := m.issue("app")

	db := m.srv.DB(t)
	reports := map[string]*sql.Tx{}
	for i := range 10 {
		table := "own.reported" + strconv.Itoa(i)
		m.srv.Exec(t, "CREATE TABLE "+table+" (id int)", "ALTER TABLE "+table+` OWNER TO "`+l.name+`"`)
		report, err := db.Begin()
		must(t, err)
		defer report.Rollback()
		_, err = report.Exec("SELECT * FROM " + table)
		must(t, err)
		reports[table] = report
	}

	ctx, stop := context.WithCancel(t.Context())
	var ender sync.WaitGroup
	ender.Go(func() { // each report ends before the wait for its table does
		for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
			var table string
			if db.QueryRow("SELECT relation::regclass::text FROM pg_locks WHERE NOT granted").Scan(&table) == nil && reports[table] != nil {
				time.Sleep(600 * time.Millisecond)
				reports[table].Rollback()
			}
		}
	})

	l.wantWaiting("waiting for a lock")
	stop()
	ender.Wait()

	for _, report := range reports {
		report.Rollback()
	}
	must(t, l.destroyPatiently(t))
	l.wantLiving(false)
}

// A dump's global lock keeps MariaDB from changing accounts. The sessions end all the same.
func TestDropWaitsForADumpOfMariaDB(t *testing.T) {
	m := newMount(t, "mariadb")
	m.connect(m.srv.Addr, nil)
	m.role("app", nil)
	l := m.issue("app")
	s := l.session()
	dump, err := m.srv.Login(t.Context(), m.srv.User, m.srv.Password)
	must(t, err)
	defer dump.Close()
	_, err = dump.ExecContext(t.Context(), "FLUSH TABLES WITH READ LOCK")
	must(t, err)
	l.wantWaiting("waiting for a lock")
	awaitEnded(t, s)
	_, err = dump.ExecContext(t.Context(), "UNLOCK TABLES")
	must(t, err)
	must(t, l.destroy(t.Context()))
	l.wantLiving(false)
}

// A holder cannot keep its login open by locking the login's row of the catalog.
func TestALoginCannotHoldUpItsOwnEnd(t *testing.T) {
	m := newOwnersMount(t)
	m.role("app", nil)
	l := m.issue("app")
	l.run("BEGIN", "ALTER ROLE CURRENT_USER PASSWORD 'another'")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	must(t, l.destroy(ctx))
	l.wantLiving(false)
}

// Nor by taking the lock with which calls for one login take turns: every session may take it.
func TestALoginCannotKeepItselfByTheLockOfItsName(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		m := newMount(t, kind)
		m.connect(m.srv.Addr, map[string]any{"max_open_connections": 1})
		m.role("app", nil)
		l := m.issue("app")
		l.run(map[string]string{
			"postgres": "SELECT pg_advisory_lock(('x' || " +
				"left(encode(sha256(('leasehold login ' || current_user)::bytea), 'hex'), 16))::bit(64)::bigint)",
			"mariadb": "DO GET_LOCK(CONCAT('leasehold-', LEFT(SHA2('" + l.name + "', 256), 32)), 0)",
		}[kind])
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		if err := l.destroy(ctx); err != nil {
			t.Error(err)
		}
		l.wantRefused()
		l.wantLiving(false)
	})
}
