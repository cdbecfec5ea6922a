//go:build integration

package redis_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/backend/engine/database/dbtest"
)

// wantCheck checks that the check has a warning with a text, or none for "".
func (m *mount) wantCheck(want string) {
	m.t.Helper()
	if got := m.write("check/main", nil); !strings.Contains(got, want) || (want == "" && got != "") {
		m.t.Errorf("the check says %q, want %q", got, want)
	}
}

func TestTheCheckFindsAnACLFileThatARewriteDoesNotSave(t *testing.T) {
	t.Parallel()
	const notSaved = "it has an aclfile, so CONFIG REWRITE saves no users"
	for want, srv := range map[string]*dbtest.Redis{"": dbtest.StartRedis(t).CloseDefault(), notSaved: dbtest.StartRedisWithACLFile(t)} {
		m := newMount(t, params{"nodes": srv.Addr, "persistence": "rewrite"})
		change := func(rule string) {
			_, err := srv.Try(dbtest.RedisUser, dbtest.RedisPassword, "ACL", "SETUSER", dbtest.RedisUser, rule)
			must(t, err)
		}
		m.wantCheck(want)
		change("-acl|save")
		m.wantCheck("lacks the rule +acl|save, so it is not known whether it has an aclfile")
		change("+config|get")
		m.wantCheck(want)
	}
}

func TestAnACLFileThatTheCheckHasSavedKeepsNoRevokedUser(t *testing.T) {
	t.Parallel()
	srv := dbtest.StartRedisWithACLFile(t)
	m := newMount(t, params{"nodes": srv.Addr, "persistence": "rewrite"})
	l := m.issue()
	m.write("check/main", nil)
	for range 5 { // more than the connection keeps passwords
		m.write("rotate-root/main", nil)
	}
	if err := m.revoke(l); err != "" {
		t.Fatal(err)
	}
	srv.Restart()
	l.wantAt(false, srv)
	m.issue().wantAt(true, srv)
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

	cases := map[string]string{
		"on nopass ~* +@all":      open,
		"on nopass ~app:* +@read": open,
		"on nopass ~* +@write":    open,
		"on nopass +@admin":       open,
		"on nopass +ping":         "",
		"off nopass ~* +@all":     "",
		"on >a ~* +@all":          "",
	}
	for kind := range strings.FieldsSeq("string hash list set sortedset stream bitmap hyperloglog geo keyspace pubsub scripting") {
		cases["on nopass ~* &* +@"+kind] = open
	}
	for kind := range strings.FieldsSeq("hash list set sortedset stream") {
		cases["on nopass ~* +@"+kind+" -@read"] = open
	}

	for rules, want := range cases {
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
