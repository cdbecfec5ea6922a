package sql_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/backend/engine/database"
	"github.com/leasehold/leasehold/internal/lease"
	"github.com/leasehold/leasehold/lessor/lessortest"
	"github.com/leasehold/leasehold/lessor/reconcile"
	"github.com/leasehold/leasehold/lessor/replica"
	"github.com/leasehold/leasehold/test/sim/target"
	"github.com/leasehold/leasehold/test/sim/target/sql"
)

const (
	// aCheck is long enough for a check, and for its result to become a problem.
	aCheck = 20 * time.Second
	// untilQuiet is long enough for a connection without leases to fall silent.
	untilQuiet = 11 * time.Minute
)

// watched is a mount with the connection main and the role app, at a leader that does its periodic work.
type watched struct {
	*mount
	s        *simulated
	stepDown func()
}

func newWatched(t *testing.T, s *simulated) *watched {
	w := lessortest.NewWith(t, lessortest.Options{Backends: []backend.Backend{database.New(database.Options{})}})
	m := &watched{mount: &mount{w, t, w.Enable("sql", "database", lease.MountConfig{})}, s: s, stepDown: func() {}}
	t.Cleanup(func() { m.stepDown() })
	m.newLeader()

	m.write("config/main", with(s.model.Connection(), map[string]any{"plain_usernames": true}))
	m.write("roles/app", with(sql.Role(1), map[string]any{"db_name": "main", "default_ttl": "1h"}))
	return m
}

// newLeader replaces the leader by one that knows only what is stored.
func (m *watched) newLeader() {
	m.stepDown()
	engine := database.New(database.Options{Dialer: m.s.dialer, Dialects: sql.Dialects()})
	m.Backends = backend.NewRegistry(engine)
	m.Core = m.NewCore(nil)

	ctx, cancel := context.WithCancel(context.Background())
	loop, done := m.Periodic, make(chan error)
	go func() { done <- loop.Run(ctx) }()
	m.stepDown = func() {
		cancel()
		must(m.t, errors.Join(<-done, engine.Close()))
	}
	synctest.Wait()
}

// pass lets log time and the bubble's time pass together.
func (m *watched) pass(d time.Duration) {
	step := time.Second
	if d >= 10*time.Minute {
		step = 5 * time.Second
	}
	synctest.Wait()
	for range d / step {
		m.Clock.Advance(step)
		time.Sleep(step)
		synctest.Wait()
	}
}

func (m *watched) write(path string, params map[string]any) {
	m.t.Helper()
	m.handle(backend.Write, path, params)
}

// lose makes changes that a failover then takes back.
func (m *watched) lose(changes func()) {
	m.pass(aCheck)
	begun := time.Now()
	changes()
	m.s.model.FailOverLosing(time.Since(begun) + time.Second)
}

func (m *watched) restart() {
	host := m.s.model.Nodes()[0]
	m.s.model.Stop(host, false)
	m.s.model.Start(host)
}

type leased struct{ id, user, password string }

func (m *watched) issue() leased { return m.issueOf("app") }

func (m *watched) issueOf(role string) leased {
	m.t.Helper()
	issued, err := m.Lessor.Issue(m.t.Context(), m.Request(m.mount.mount, backend.Read, "creds/"+role))
	must(m.t, err)
	return leased{issued.Lease.ID, issued.Data["username"].(string), issued.Data["password"].(string)}
}

func (m *watched) renew(l leased, ttl time.Duration) {
	m.t.Helper()
	_, _, err := m.Lessor.Renew(m.t.Context(), replica.Progress{}, "", l.id, ttl)
	must(m.t, err)
}

func (m *watched) revoke(l leased) {
	m.t.Helper()
	_, err := m.RevokeLease(m.t.Context(), "", l.id, false)
	must(m.t, err)
	m.Settle()
}

// loseRevocation returns a login that a failover has brought back.
func (m *watched) loseRevocation() leased {
	l := m.issue()
	m.lose(func() { m.revoke(l) })
	return l
}

func (m *watched) freeze() { must(m.t, m.Mounts.Freeze(m.t.Context(), "", "sql/", "a test", 0)) }
func (m *watched) thaw()   { must(m.t, m.Mounts.Thaw(m.t.Context(), "", "sql/")) }

// createStatic creates the role static, and waits for the check that follows its first rotation.
func (m *watched) createStatic() {
	m.write("static-roles/static", map[string]any{"db_name": "main", "username": static.Name, "rotation_period": "1000h"})
	m.pass(70 * time.Second)
}

// staticCreds returns the account and password that the role static shows, and whether there is a warning.
func (m *watched) staticCreds() (u sql.User, warns bool) {
	m.t.Helper()
	resp, err := m.Router.Handle(m.t.Context(), m.Request(m.mount.mount, backend.Read, "static-creds/static"))
	must(m.t, err)
	return sql.User{Name: resp.Data["username"].(string), Password: resp.Data["password"].(string)}, len(resp.Warnings) > 0
}

func (m *watched) staticPassword() string {
	u, _ := m.staticCreds()
	return u.Password
}

func (m *watched) reconcile(fix bool) *reconcile.Report {
	m.t.Helper()
	report, err := m.Reconciler.Reconcile(m.t.Context(), "", "sql/", fix)
	must(m.t, err)
	return report
}

// problems returns the details of the problem database_differs.
func (m *watched) problems() string {
	if all := errors.Join(m.Reconciler.Differences()...); all != nil {
		return all.Error()
	}
	return ""
}

// wantProblem fails unless the problems contain all parts; without any, unless there is none.
func (m *watched) wantProblem(parts ...string) {
	m.t.Helper()
	got := m.problems()
	if len(parts) == 0 && got != "" {
		m.t.Errorf("got the problem %q, want none", got)
	}
	for _, part := range parts {
		if !strings.Contains(got, part) {
			m.t.Errorf("got the problem %q, want one with %q", got, part)
		}
	}
}

// wantFound fails unless a check has found a login whose revocation was lost: at PostgreSQL it is disabled, and at MySQL reported.
func (m *watched) wantFound(l leased) {
	m.t.Helper()
	if m.s.flavour == sql.Postgres {
		m.s.wantLogin(l.user, l.password, false)
	} else {
		m.wantProblem(runFix)
	}
}

// wantDifferences compares each difference of a report as "kind account", followed by " fixed" if it is.
func wantDifferences(t *testing.T, report *reconcile.Report, want ...string) {
	t.Helper()
	var got []string
	for _, d := range report.Differences {
		text := fmt.Sprint(d.Kind, " ", d.Account)
		if d.Fixed {
			text += " fixed"
		}
		got = append(got, text)
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("got the differences %q, want %q", got, want)
	}
}

// callsDuring returns the calls that all servers get while fn runs.
func (m *watched) callsDuring(fn func()) []target.Call {
	before := len(m.s.env.Gate.Calls())
	fn()
	return m.s.env.Gate.Calls()[before:]
}

// passWithoutWrites fails if a server gets a call that changes anything.
func (m *watched) passWithoutWrites(d time.Duration) {
	m.t.Helper()
	for _, c := range m.callsDuring(func() { m.pass(d) }) {
		if c.Writes {
			m.t.Errorf("nobody has asked for the call %q", c.What)
		}
	}
}

// passInSilence fails if a server gets any call, or has a connection at the end.
func (m *watched) passInSilence(d time.Duration) {
	m.t.Helper()
	if calls := m.callsDuring(func() { m.pass(d) }); len(calls) > 0 {
		m.t.Errorf("got %d calls, the first %q, want none", len(calls), calls[0].What)
	}
	if n := m.s.model.Connections(); n > 0 {
		m.t.Errorf("the server has %d connections, want none", n)
	}
}
