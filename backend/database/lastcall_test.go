//go:build integration

package database_test

import (
	"context"
	"slices"
	"testing"

	"github.com/leasehold/leasehold/backend"
	"github.com/leasehold/leasehold/lease"
)

func TestAWrongStatementIsNoFailureOfTheTarget(t *testing.T) {
	bothKinds(t, func(t *testing.T, kind string) {
		m := newMount(t, kind)
		m.connect(server(t, kind).Addr, nil)
		m.role("app", map[string]any{"creation_statements": "CREATE NONSENSE '{{name}}' '{{password}}'"})
		l, err := m.prepare("app")
		must(t, err)
		calls := backend.NewCallLog(func() lease.Time { return 1 }, func(_, _ string) bool { return true })
		err = calls.Observe(t.Context(), "m", backend.CallIssue, l.create)
		if last, _ := calls.Last("m"); last.Result != backend.CallRefused || last.Connection != "config/main" {
			t.Errorf("got the last call %+v after the error %v, want one that config/main refused", last, err)
		}
	})
}

func TestOnlyChecksOfStoredSettingsAreRecorded(t *testing.T) {
	m := newMount(t, "postgres")
	broken := map[string]any{"connection_url": "postgresql://{{username}}:{{password}}@" + m.srv.Addr + "/missing?sslmode=disable"}
	want := func(what, path string, params map[string]any, want ...bool) {
		t.Helper()
		var passed []bool
		req := m.request(backend.Write, path, params)
		req.Checked = func(_ context.Context, connection string, err error) {
			passed = append(passed, err == nil && connection == "config/main")
		}
		if _, err := m.engine.Handle(t.Context(), req); !slices.Equal(passed, want) {
			t.Errorf("%s: got the checks %v and the error %v, want %v", what, passed, err, want)
		}
	}
	m.connect(m.srv.Addr, nil)
	want("a check", "check/main", nil, true)
	want("a verified write", "config/main", map[string]any{"max_open_connections": "3"}, true)
	want("a write of wrong settings", "config/main", broken)
	broken["verify_connection"] = false
	want("a write without verification", "config/main", broken)
	want("a check of wrong settings", "check/main", nil, false)
}
