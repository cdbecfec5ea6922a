//go:build integration

package redis_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/database/dbtest"
)

// wantCheck checks that the check has a warning with a text, or none for "".
func (m *mount) wantCheck(want string) {
	m.t.Helper()
	if got := m.write("check/main", nil); !strings.Contains(got, want) || want == "" && got != "" {
		m.t.Errorf("the check says %q, want %q", got, want)
	}
}

func TestTheCheckFindsAnACLFileThatARewriteDoesNotSave(t *testing.T) {
	t.Parallel()
	const notSaved = "it has an aclfile, so CONFIG REWRITE saves no users"
	newMount(t, params{"nodes": dbtest.StartRedis(t).CloseDefault().Addr, "persistence": "rewrite"}).wantCheck("")

	srv := dbtest.StartRedisWithACLFile(t)
	m := newMount(t, params{"nodes": srv.Addr, "persistence": "rewrite"})
	m.write("rotate-root/main", nil)
	m.wantCheck(notSaved)
	for range 4 { // the check has saved a password that these forget
		m.write("rotate-root/main", nil)
	}
	srv.Restart()
	m.issue().wantAt(true, srv)

	srv.Do("ACL", "SETUSER", dbtest.RedisUser, "-acl|save")
	m.wantCheck("lacks the rule +acl|save, so it is not known whether it has an aclfile")
	srv.Do("ACL", "SETUSER", dbtest.RedisUser, "+config|get")
	m.wantCheck(notSaved)
}

func TestAServerWithoutINFOGetsAWarningAndIsRepaired(t *testing.T) {
	t.Parallel()
	srv := dbtest.StartRedis(t, `rename-command INFO ""`)
	m := newMount(t, listed(srv))
	m.wantCheck("does not have the command INFO")
	l := m.issue()
	m.write("rotate-root/main", nil)
	srv.Restart()
	m.round()
	l.wantAt(true, srv)
}

func TestTheCheckFindsAnOpenDefaultUser(t *testing.T) {
	t.Parallel()
	const open = "its user default needs no password"
	srv := dbtest.StartRedis(t, "user operator on >a +@all ~*")
	m := newMount(t, listed(srv))
	for rules, want := range map[string]string{
		"on nopass ~* +@all":      open,
		"on nopass ~app:* +@read": open,
		"on nopass ~* +@write":    open,
		"on nopass +@admin":       open,
		"on nopass +ping":         "",
		"off nopass ~* +@all":     "",
		"on >a ~* +@all":          "",
	} {
		cmd := []any{"ACL", "SETUSER", "default", "reset"}
		for rule := range strings.FieldsSeq(rules) {
			cmd = append(cmd, rule)
		}
		_, err := srv.Try("operator", "a", cmd...)
		must(t, err)
		m.wantCheck(want)
	}
	if keys, err := srv.Try("operator", "a", "DBSIZE"); keys != "0" {
		t.Errorf("the check has left %s keys (%v)", keys, err)
	}
}
