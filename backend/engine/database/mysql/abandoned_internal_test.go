package mysql

import (
	"testing"
	"time"
)

// A server cannot be held in these states.
func TestNoSessionIsKilledWhileItChangesAnAccount(t *testing.T) {
	for _, c := range []struct {
		statement, state string
		age              time.Duration
		want             bool
	}{
		{"CREATE USER 'a'@'%'", "waiting for handler commit", time.Minute, false},
		{"/* app */ grant select on a.* to a", "Waiting for commit lock", time.Minute, false},
		{"CREATE USER 'a'@'%'", "Waiting for backup lock", 0, true},
		{"CALL make_login('a')", "executing", 0, false},
		{"UPDATE logins SET n = 1", "updating", stuckAfter, true},
	} {
		if got := safeToKill(process{command: "Query", running: true, statement: c.statement, state: c.state, age: c.age}); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}
