//go:build integration

package database_test

import (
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
		calls := backend.NewCallLog(func() lease.Time { return 1 }, func(string) bool { return true })
		err = calls.Observe(t.Context(), "m", backend.CallIssue, l.create)
		if last, _ := calls.Last("m"); last.Result != backend.CallRefused {
			t.Errorf("got the last call %+v after the error %v, want one that was refused", last, err)
		}
	})
}
